// These tests starve other processes, so `runLabs` in test/runner/stages.ts runs this file alone.
import type { ExecutionContext } from "ava"
import { type ChildProcess, spawn } from "node:child_process"
import { once } from "node:events"
import { createInterface } from "node:readline"
import { fileURLToPath } from "node:url"
import { until } from "../../support/until.ts"
import { namespaces } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"
import type { PriorityReport } from "./programs/priority-worker.ts"

const live = requires(namespaces, "taskset").serial
const roundRobin = 2
/** Pins the test to one CPU, so that its threads compete. */
const onOne = (command: string, ...args: string[]) =>
  spawn("taskset", ["--cpu-list", "0", command, ...args], { stdio: ["pipe", "pipe", "inherit"] })

interface Program {
  readonly child: ChildProcess
  readonly reports: PriorityReport[]
}

/** Runs the program on one CPU that three other processes keep busy. */
function onBusyNode(t: ExecutionContext, what: "collect" | "spin" | "hang" | "nothing", busy = 3): Program {
  const script = fileURLToPath(new URL("./programs/priority-process.ts", import.meta.url))
  const hogs = Array.from({ length: busy }, () => onOne("timeout", "60", "sh", "-c", "while :; do :; done"))
  const child = onOne("timeout", "--signal=KILL", "60", process.execPath, script, what)
  const reports: PriorityReport[] = []
  createInterface({ input: child.stdout }).on("line", (line) => reports.push(JSON.parse(line) as PriorityReport))
  t.teardown(() => {
    for (const hog of hogs) hog.kill()
    child.stdin.end()
  })
  return { child, reports }
}

const find = <Kind extends PriorityReport["kind"]>({ reports }: Program, kind: Kind) =>
  reports.filter((one): one is Extract<PriorityReport, { kind: Kind }> => one.kind === kind)

live("real-time priority applies only to the requesting thread", async (t) => {
  const program = onBusyNode(t, "nothing", 0)
  const started = await until(() => find(program, "started")[0])
  t.true(started?.ok)
  t.is(started?.policies.filter(({ policy }) => policy === roundRobin).length, 1)
  t.is(started?.policies.find(({ main }) => main)?.policy, 0)
})

live("garbage collection in a real-time thread does not starve a busy node", async (t) => {
  const program = onBusyNode(t, "collect")
  t.truthy(await until(() => find(program, "idle").length >= 25))
  // CPU time within 300 ms in which garbage collection was the only work.
  const spun = find(program, "idle").filter(({ usedMs }) => usedMs > 150)
  t.deepEqual(spun, [])
})

live("a thread that runs without blocking loses real-time priority, whatever the cause", async (t) => {
  const program = onBusyNode(t, "spin")
  const changed = await until(() => find(program, "changed")[0])
  t.false(changed?.change.isRealTime)
  t.true((changed?.change.share ?? 0) > 0.1)
  t.deepEqual(
    changed?.policies.filter(({ policy }) => policy === roundRobin),
    [],
  )
})

live("a hung real-time thread cannot monopolize a node's only processor", async (t) => {
  const fromMs = performance.now()
  const { child } = onBusyNode(t, "hang")
  const [code, signal] = (await once(child, "exit")) as [number | null, string | null]
  // The kernel kills the process, and `timeout` passes the status on.
  t.true(signal === "SIGKILL" || code === 137, `${code} ${signal}`)
  t.true(performance.now() - fromMs < 50_000)
})
