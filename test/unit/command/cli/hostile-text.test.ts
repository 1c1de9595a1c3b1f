// Untrusted text, such as annotations and log lines, must be processed in linear time.
import test from "ava"
import { redactText } from "../../../../command/cli/collect/redact.ts"
import { SecretScrubber } from "../../../../command/cli/collect/scrub.ts"
import { checkPrometheusRules } from "../../../../command/cli/check/metallb/monitoring.ts"
import { parseDurationMs } from "../../../../common/duration.ts"
import { validateLabelKey, validateLabelValue } from "../../../../config/name-syntax.ts"

const scrub = (text: string): void => {
  const scrubber = new SecretScrubber()
  scrubber.add(text)
  scrubber.clean(text)
}

/** A text without such a word is not searched. */
const redact = (text: string) => redactText(`password\n${text}`)

const checkRule = (expr: string) => [
  ...checkPrometheusRules([{ kind: "PrometheusRule", spec: { groups: [{ rules: [{ expr }] }] } }], undefined, false),
]

const attacks: readonly (readonly [string, (text: string) => unknown, (length: number) => string])[] = [
  ["label selectors that never end", checkRule, (n) => "go_a{".repeat(n / 5)],
  ["secrets that are never closed", redact, (n) => 'password="\\'.repeat(n / 8)],
  ["passwords of routers", redact, (n) => "neighbor \t".repeat(n / 10)],
  ["lines with a password", redact, (n) => "'password aaaaaa".repeat(n / 16)],
  ["a neighbor and blanks", redact, (n) => `neighbor${" ".repeat(n)}`],
  ["addresses without a host", redact, (n) => "a://a:".repeat(n / 6)],
  ["tokens that might be a scheme", redact, (n) => "a".repeat(n)],
  ["secrets of one letter", scrub, (n) => `password=${"A".repeat(n)}`],
  ["digits of a duration", parseDurationMs, (n) => "1".repeat(n)],
  ["the key of a label", validateLabelKey, (n) => `${"a.".repeat(n / 4)}${"a-".repeat(n / 4)}/${"a".repeat(n / 2)}!`],
  ["the value of a label", validateLabelValue, (n) => `${"a.".repeat(n / 2)}!`],
]

/** Returns this thread's CPU time, as the minimum of two runs to reduce noise. */
function cpuMs(run: () => void): number {
  const each = [0, 1].map(() => {
    const before = process.threadCpuUsage()
    run()
    return process.threadCpuUsage(before).user / 1000
  })
  return Math.min(...each)
}

const pieces = 16
const pieceLength = 16_000

for (const [name, run, make] of attacks)
  test.serial(name, (t) => {
    const [piece, whole] = [make(pieceLength), make(pieces * pieceLength)]
    run(piece)
    const piecesMs = cpuMs(() => {
      for (let i = 0; i < pieces; i++) run(piece)
    })
    const wholeMs = cpuMs(() => void run(whole))
    // In linear time, the whole text costs as much as its pieces. In quadratic time it costs 16 times as much.
    t.true(wholeMs < 5 * Math.max(piecesMs, 20), `${piecesMs} ms in pieces, ${wholeMs} ms at once`)
  })
