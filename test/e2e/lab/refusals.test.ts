import fs from "node:fs"
import { setTimeout } from "node:timers/promises"
import type { ExecutionContext } from "ava"
import { labTest, leftovers, troupe } from "../../support/lab/support.ts"
import { pollUntil } from "../../../lab/wait.ts"

const name = `refuse${process.pid}`
const test = labTest("setpriv")

/** Asserts that the speaker Pods are ready, as `kubectl get pods` shows them. */
async function everySpeakerReady(t: ExecutionContext, count: number): Promise<void> {
  const config = JSON.parse(fs.readFileSync(`/run/troupe-${name}/kubeconfig`, "utf8"))
  const url = `${config.clusters[0].cluster.server}/api/v1/pods`
  for (let i = 0; i < 300; i++) {
    const { items } = (await (await fetch(url)).json()) as {
      items: { status: { containerStatuses?: { ready: boolean }[] } }[]
    }
    const ready = items.filter(({ status }) => status.containerStatuses?.every((one) => one.ready) === true)
    if (ready.length === count) {
      t.pass()
      return
    }
    await setTimeout(100)
  }
  t.fail("the Pods of the speakers are not ready")
}

test("a second lab of the same name is rejected, and Ctrl-C removes the first completely", async (t) => {
  t.timeout(120_000)
  const first = troupe(["lab", "--name", name])
  for (let i = 0; i < 600 && !first.output().includes("Inspect the lab"); i++) await setTimeout(100)
  t.regex(first.output(), /Inspect the lab/)
  await everySpeakerReady(t, 3)
  const second = await troupe(["lab", "--name", name]).ended
  t.is(second.code, 1)
  t.regex(second.out, new RegExp(`^troupe: A test lab named ${name} is already running \\(process \\d+\\)`))
  first.child.kill("SIGINT")
  const ended = await first.ended
  t.is(ended.code, 0, ended.out)
  t.deepEqual(leftovers(name), [])
})

test("the next lab cleans up after a killed one", async (t) => {
  t.timeout(120_000)
  const first = troupe(["lab", "--name", name, "--nodes", "1"], { under: ["setsid", "--wait"] })
  for (let i = 0; i < 600 && !first.output().includes("Inspect the lab"); i++) await setTimeout(100)
  const group = first.child.pid
  t.truthy(group)
  // Kill the lab process. Its children exit when their standard input ends.
  const { runProgram } = await import("../../../lab/run.ts")
  const { out } = await runProgram("sh", ["-c", `cut -d" " -f1 /run/troupe-${name}/pid`])
  process.kill(Number(out), "SIGKILL")
  await first.ended
  t.not(leftovers(name).length, 0, "something was left")
  const next = troupe(["lab", "--name", name, "--nodes", "1"])
  for (let i = 0; i < 600 && !next.output().includes("Inspect the lab"); i++) await setTimeout(100)
  next.child.kill("SIGTERM")
  t.is((await next.ended).code, 0)
  t.deepEqual(leftovers(name), [])
})

test("--network real does not fall back to the simulated network", async (t) => {
  const { code, out } = await troupe(["lab", "--name", name, "--network", "real"], { path: "/nowhere" }).ended
  t.regex(
    out,
    /^troupe: Cannot create the network namespaces that --network real needs. To fix this, install iproute2, curl/,
  )
  t.is(code, 1)
  t.deepEqual(leftovers(name), [])
})

test("without CAP_NET_ADMIN the lab uses a user namespace, and its page, API server and client are reachable", async (t) => {
  const lab = troupe(["lab", "--name", name, "--nodes", "1"], { under: ["setpriv", "--bounding-set", "-net_admin"] })
  t.teardown(() => void lab.child.kill())
  await pollUntil("waiting for an HTTP response", 90_000, async () => lab.output().includes("web 192.0.2.200 answers"))
  t.regex(lab.output(), /nsenter/)
  t.is((await fetch(/http:\/\/127\S+/.exec(lab.output())?.[0] ?? "")).status, 200)
  await everySpeakerReady(t, 1)
  const diagnosis = await troupe(["diagnose", "web", "--lab", name, "--wait"]).ended
  t.regex(diagnosis.out.replaceAll("\n", " "), /default\/web works at .* from the lab's client/)
  lab.child.kill("SIGINT")
  t.is((await lab.ended).code, 0)
  t.deepEqual(leftovers(name), [])
})

test("invalid options are reported", async (t) => {
  for (const [args, message] of [
    [["--script", "tragedy"], /Unknown script "tragedy". Available: demo, chaos./],
    [["--nodes", "many"], /--nodes must be a number from 1 to 9/],
    [["--name", "../x"], /Use lowercase letters, digits and dashes/],
  ] as const) {
    const { code, out } = await troupe(["lab", ...args]).ended
    t.regex(out, message)
    t.is(code, 1)
  }
})
