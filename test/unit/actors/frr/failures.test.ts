import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import path from "node:path"
import test, { type ExecutionContext } from "ava"
import { buildFrrConfiguration } from "../../../../actors/frr/neighbors.ts"
import { createFrrSidecarClient } from "../../../../daemon/frr/files-host.ts"
import { getFrrReloaderPaths } from "../../../../daemon/frr/reloader-files.ts"
import type { FrrStatus } from "../../../../config/frr-host.ts"
import { err, ok, type Result } from "../../../../common/result.ts"
import { clock } from "../../../support/kubernetes/client/clock.ts"
import { memoryLog } from "../../../support/kubernetes/client/fake-api.ts"
import { exampleRouter } from "../../../support/frr/examples.ts"

/** Sets up the speaker's FRR host. The test simulates FRR and the reloader. */
function setUp(t: ExecutionContext) {
  const directory = mkdtempSync(path.join(tmpdir(), "troupe-test-"))
  t.teardown(() => rmSync(directory, { recursive: true }))
  const files = getFrrReloaderPaths(directory)
  const { time, pass } = clock()
  const log = memoryLog()
  const frr: { answer: Result<string, string> } = { answer: err("no such file") }
  const query = async () => frr.answer
  const host = createFrrSidecarClient({
    files,
    hostname: "node-a",
    logLevel: "error",
    debounceMs: 100,
    query,
    log,
    time,
  })
  t.teardown(() => host.stop())
  let seen: FrrStatus | undefined
  host.follow((one) => {
    seen = one
  })
  host.extras("")
  host.desire(buildFrrConfiguration([exampleRouter]).configuration)
  return { files, frr, log, pass, seen: () => seen }
}

test("a missing reloader or a stale PID is logged once and retried, without sending a signal", async (t) => {
  const { files, log, pass, seen } = setUp(t)
  await pass(200)
  t.true(readFileSync(files.configuration, "utf8").includes("router bgp 64512"))
  t.regex(seen()?.problem ?? "", /^the FRR reloader is not running: /)
  await pass(20_000)
  t.is(log.lines.filter((line) => line.includes("cannot reload FRR")).length, 1)
  for (const [number, problem] of [
    ["soon", "does not contain a PID"],
    ["999999999", "the FRR reloader is not running: there is no process 999999999"],
    // A SIGHUP would end this test.
    [String(process.pid), `the FRR reloader is not running: its PID ${process.pid} now belongs to another program`],
  ] as const) {
    writeFileSync(files.pid, number)
    await pass(6_000)
    t.true(seen()?.problem?.includes(problem), `${problem}: ${seen()?.problem}`)
  }
})

test("an unreadable status is logged as an error and changes nothing", async (t) => {
  const { files, log, pass, seen } = setUp(t)
  await pass(200)
  const before = seen()?.problem
  writeFileSync(files.status, "yesterday\0 perhaps")
  await pass(6_000)
  t.is(log.lines.filter((line) => line.includes("cannot parse the status file of the FRR reloader")).length, 1)
  t.is(seen()?.problem, before)
})

test("the speaker handles an FRR that is down, responds with garbage, and recovers", async (t) => {
  const { frr, log, pass, seen } = setUp(t)
  const session = () => seen()?.sessions.get("192.0.2.254")
  await pass(10_000)
  t.deepEqual(session(), { state: "idle", lastError: "cannot read the session state from FRR: no such file" })
  t.is(log.lines.filter((line) => line.includes("cannot read the session states from FRR")).length, 1)
  frr.answer = ok("% Unknown command: {]")
  await pass(4_000)
  t.is(session(), undefined)
  frr.answer = ok(JSON.stringify({ default: { "192.0.2.254": { bgpState: "Established" }, vrfId: 0 } }))
  await pass(4_000)
  t.is(session()?.state, "established")
})
