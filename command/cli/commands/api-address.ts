import { exitCode } from "../../../common/exit-code.ts"
import { print } from "../../../common/output.ts"
import { wrapText } from "../../../common/plain-text.ts"
import { UserError } from "../../../common/user-error.ts"
import { apiKey } from "../../../decisions/api-address/settings.ts"
import { judgeFindings } from "../../../diagnosis/findings.ts"
import { parseIp } from "../../../protocols/ip.ts"
import { type DaemonOptions, withDaemons } from "../../admin/connect/daemons.ts"
import { checkApiAddress, describeApiAddress } from "../../admin/health/api-address.ts"
import { describeFindings } from "../../admin/health/text.ts"
import { readSpeakerStatuses, type SpeakerStatuses } from "../../admin/status/read.ts"
import type { OutputFormat } from "../connect-options.ts"
import { getTextWidth, isStructuredOutput, printStructured } from "../output.ts"
import { formatList } from "../../../diagnosis/text.ts"

type Options = DaemonOptions & { readonly output: OutputFormat }

/**
 * Runs `explain` or `diagnose` for a name that no Service has. If it stands for the API server's address, this prints what each
 * speaker does with that, and returns the exit code.
 * @throws `notFound` otherwise.
 */
export async function explainApiAddress(
  name: string | undefined,
  options: Options,
  notFound: unknown,
): Promise<number> {
  const ip = parseIp(name ?? "")
  if (!(notFound instanceof UserError) || (ip === undefined && name !== apiKey)) throw notFound
  const read = await withDaemons(options, async ({ daemons, missing }) => {
    const speakers = daemons.filter(({ component }) => component !== "controller")
    return { ...(await readSpeakerStatuses(speakers, () => ({ service: apiKey }))), missing }
  }).catch(() => undefined)
  const isMeant = read?.answers.some(
    ({ status: { apiAddress } }) => apiAddress && apiAddress.ip === (ip ?? apiAddress.ip),
  )
  if (read === undefined || !isMeant) throw notFound
  return show(read.answers, [...read.missing, ...read.silent.values()], options)
}

function show(answers: SpeakerStatuses["answers"], unasked: readonly string[], options: Options): number {
  const statuses = answers.map(({ status }) => status)
  const findings = [
    ...checkApiAddress(statuses, unasked.length === 0),
    ...unasked.map((message) => ({ kind: "unchecked", result: "unknown", message }) as const),
  ]
  const nodes = statuses.map(({ node, apiAddress, services: [own] }) => ({
    node,
    ...apiAddress,
    reasons: (apiAddress?.advertisement === undefined ? own?.layer2 : own?.bgp)?.reasons ?? [],
  }))

  if (isStructuredOutput(options.output)) printStructured(options.output, { nodes, findings })
  else {
    const width = getTextWidth()
    // Most reasons are the same on all nodes.
    const said = nodes.flatMap(({ node, reasons }) => reasons.map((reason) => ({ node, reason })))
    const lines = [...Map.groupBy(said, ({ reason }) => reason)].flatMap(([reason, all]) => {
      const by = all.length === nodes.length ? "" : `${formatList(all.map(({ node }) => node))}: `
      return wrapText(by + reason, width, "  ", "    ")
    })
    const head = [describeFindings(findings, width, options), describeApiAddress(statuses).join("\n")]
    print([...head, lines.join("\n")].filter(Boolean).join("\n\n"))
  }
  return findings.length === 0 ? exitCode.ok : judgeFindings(findings).exitCode
}
