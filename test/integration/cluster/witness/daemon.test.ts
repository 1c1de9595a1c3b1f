// Tests the daemon's witness flags, metrics and messages.
import fs from "node:fs"
import os from "node:os"
import path from "node:path"
import ava from "ava"
import type { SpeakerMetrics, WitnessStatus } from "../../../../actors/announcer/messages.ts"
import { UserError } from "../../../../common/user-error.ts"
import { scrape } from "../../../support/scrape.ts"
import { exportSpeakerMetrics } from "../../../../daemon/metrics/speaker.ts"
import { speakerFlags } from "../../../../daemon/flags/daemon.ts"
import { parseFlags } from "../../../../daemon/flags/parse.ts"
import { openWitness } from "../../../../daemon/witness/open.ts"
import { requires } from "../../../support/requires.ts"
import { RedisServer } from "../../../support/witness/redis-server.ts"
import { until } from "../../../support/until.ts"

const test = requires("redis-server", "redis-cli")

const directory = fs.mkdtempSync(path.join(os.tmpdir(), "troupe-witness-"))
ava.after.always(() => fs.rmSync(directory, { recursive: true }))

async function opened(args: readonly string[], env: Readonly<Record<string, string>> = {}) {
  const flags = parseFlags(speakerFlags, args, env)
  if (!flags.ok) throw new Error(flags.error)
  const witness = openWitness(flags.value, env)
  witness?.close()
  return witness
}

test("the witness is off by default, is set by flag or environment, and is not needed at start-up", async (t) => {
  t.is(await opened([]), undefined)
  const witness = await opened(["--witness=redis://:hidden@192.0.2.1:7000/2"])
  t.is(witness?.displayUrl, "redis://192.0.2.1:7000/2")
  const other = await opened([], { TROUPE_WITNESS: "unix:///run/redis.sock" })
  t.is(other?.displayUrl, "unix:///run/redis.sock")
  const file = path.join(directory, "password")
  fs.writeFileSync(file, "secret\n")
  t.truthy(await opened(["--witness=redis://h", `--witness-password-file=${file}`]))
  t.truthy(await opened(["--witness=redis://h"], { TROUPE_WITNESS_PASSWORD: "secret" }))
})

for (const [args, message] of [
  [["--witness=http://:hunter2@h"], /^--witness must be redis:\/\/HOST/],
  [["--witness=redis://h", "--witness-prefix=a b"], /^--witness-prefix must be/],
] as const) {
  test(`invalid flags get a one-line error: ${args.join(" ")}`, async (t) => {
    const error = await t.throwsAsync(opened(args), { instanceOf: UserError })
    t.regex(error.message, message)
    t.notRegex(error.message, /hunter2/)
  })
}

test("a missing password is read again for each request", async (t) => {
  const file = path.join(directory, "later")
  const witness = await opened(["--witness=redis://127.0.0.1:1", `--witness-password-file=${file}`])
  const exchange = async () => witness?.exchange({ node: "a", macs: [], ttlMs: 1_000 }, [])
  await t.throwsAsync(exchange, { message: `witness-password-file: cannot read ${file}: ENOENT` })
  fs.writeFileSync(file, "secret")
  await t.throwsAsync(exchange, { message: /ECONNREFUSED/ })
  witness?.close()
})

test("a password that is changed while the speaker runs is read again", async (t) => {
  const redis = await new RedisServer("--requirepass", "first").start()
  const file = path.join(directory, "changing")
  fs.writeFileSync(file, "first")
  const witness = await opened([`--witness=${redis.url}`, `--witness-password-file=${file}`])
  t.teardown(async () => {
    witness?.close()
    await redis.remove()
  })
  const exchange = () => witness?.exchange({ node: "a", macs: [], ttlMs: 1_000 }, [])
  const isRight = () =>
    exchange()
      ?.then(() => true as const)
      .catch(() => undefined)
  await until(isRight, "the first password does not fit")
  await redis.cli("-a", "first", "CONFIG", "SET", "requirepass", "second")
  await redis.cli("-a", "second", "CLIENT", "KILL", "TYPE", "normal")
  await until(async () => ((await isRight()) ? undefined : true), "the connection is still there")
  fs.writeFileSync(file, "second")
  await until(isRight, "the second password does not fit")
  t.pass()
})

const metrics: SpeakerMetrics = {
  node: "alpha",
  announced: [],
  handovers: { confirmed: 0, timeout: 0 },
  layer2: { requestsReceived: {}, responsesSent: {}, gratuitousSent: {} },
  sessions: [],
  bfd: [],
  updates: 0,
  isConfigurationLoaded: true,
  isConfigurationStale: false,
}
const witness: WitnessStatus = {
  displayUrl: "redis://h:6379",
  up: true,
  claims: 3,
  unclaimed: 0,
  conflicts: [{ ip: "192.0.2.1", node: "bravo", macs: [], epoch: 2, ownEpoch: 1 }],
  counts: { failures: 4, splits: 5 },
}
const lines = async (of: SpeakerMetrics): Promise<string[]> => {
  const text = await scrape((to) => exportSpeakerMetrics(to, of))
  return text.split("\n").filter((line) => /^troupe_(witness|layer2_election)/.test(line))
}

test("metrics are exported only with a witness or a policy", async (t) => {
  t.deepEqual(await lines(metrics), [])
  t.deepEqual(await lines({ ...metrics, witness }), [
    "troupe_witness_up 1",
    "troupe_witness_claims 3",
    "troupe_witness_unclaimed 0",
    "troupe_witness_conflicts 1",
    "troupe_witness_split_brains_total 5",
    "troupe_witness_failures_total 4",
  ])
  for (const up of [false, undefined])
    t.is((await lines({ ...metrics, witness: { ...witness, up } }))[0], "troupe_witness_up 0")
  t.deepEqual(await lines({ ...metrics, policies: { state: "off", reason: "bravo is no speaker of ours" } }), [
    "troupe_layer2_election_policies 0",
  ])
})
