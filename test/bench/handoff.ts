// Measures planned hand-overs from a client's view in a lab. HTTP requests, each on a new connection, run while the announcing
// node is stopped, drained, tainted or marked out of service, and then returns: `node bin/with-node.mjs test/bench/handoff.ts
// [--runs 5] [--nodes 3] [--rate 200] [--forget-ms 50] [--only sigterm,drain]`.
import { setTimeout } from "node:timers/promises"
import { requestDrain } from "../../command/admin/connect/debug-client.ts"
import {
  addService,
  applyConfiguration,
  waitForArpReply,
  waitForRoute,
  waitForConvergence,
} from "../../command/lab/actions.ts"
import { checkPrerequisites } from "../../command/lab/lock.ts"
import { getTestLabNode, type TestLab, startTestLab } from "../../command/lab/lab.ts"
import { getDebugSocketPath } from "../../command/admin/connect/local-labs.ts"
import { createLabLayout } from "../../command/lab/layout.ts"
import { buildNode as nodeObject } from "../../command/lab/objects.ts"
import { pollUntil } from "../../command/lab/wait.ts"
import { debugStatus } from "../support/lab/speaker-status.ts"
import { probe } from "../support/lab/arp-watch.ts"
import { load, type LoadOptions, type Outcome } from "../support/lab/load.ts"
import { parseBenchOptions } from "./support/arguments.ts"

interface Way {
  readonly description: string
  readonly leave: (lab: TestLab, node: string) => Promise<void>
  readonly back: (lab: TestLab, node: string) => Promise<void>
}

const taints = (lab: TestLab, node: string, ...keys: readonly string[]) =>
  lab.kube.apply({
    ...nodeObject(getTestLabNode(lab.layout, node)),
    spec: { taints: keys.length === 0 ? null : keys.map((key) => ({ key, effect: "NoSchedule" })) },
  })
const taint = (key: string): Way => ({
  description: `taint ${key}`,
  leave: (lab, node) => taints(lab, node, key),
  back: (lab, node) => taints(lab, node),
})

const ways: Readonly<Record<string, Way>> = {
  nothing: { description: "nothing happens", leave: async () => undefined, back: async () => undefined },
  sigterm: {
    description: "replaced as in an upgrade",
    async leave(lab, node) {
      const pid = lab.processes.pid(node)
      if (pid !== undefined) process.kill(pid, "SIGTERM")
    },
    back: async () => undefined,
  },
  reboot: {
    description: "stopped as for a reboot, started again at once",
    async leave(lab, node) {
      const pid = lab.processes.pid(node)
      if (pid !== undefined) process.kill(pid, "SIGINT")
    },
    back: async () => undefined,
  },
  drain: {
    description: "troupe drain, troupe undrain",
    leave: async (lab, node) => void (await requestDrain(getDebugSocketPath(lab.layout, node), "drain", false)),
    back: async (lab, node) => void (await requestDrain(getDebugSocketPath(lab.layout, node), "undo", false)),
  },
  taint: taint("troupe.dev/drain"),
  "out-of-service": taint("node.kubernetes.io/out-of-service"),
}

const values = parseBenchOptions({
  runs: 5,
  nodes: 3,
  rate: 200,
  "forget-ms": 50,
  only: Object.keys(ways),
  name: "handoff",
})

const settleMs = 2000

/** Measures from before the node leaves until it has its addresses back. */
async function run(
  lab: TestLab,
  { leave, back }: Way,
  node: string,
  ip: string,
  isBack: () => Promise<unknown>,
  options: LoadOptions,
): Promise<Outcome> {
  const requests = load(lab, ip, options)
  await setTimeout(1000)
  await leave(lab, node)
  await setTimeout(settleMs)
  await back(lab, node)
  await isBack()
  await setTimeout(settleMs)
  return requests.end()
}

const sum = (runs: readonly Outcome[], pick: (run: Outcome) => number) => runs.reduce((all, one) => all + pick(one), 0)
const maxOf = (runs: readonly Outcome[], pick: (run: Outcome) => number) => Math.max(...runs.map(pick)).toFixed(0)

function row(description: string, runs: readonly Outcome[]): string {
  const cells = [
    `${sum(runs, ({ requests }) => requests)}`,
    `${sum(runs, ({ failed }) => failed)}`,
    `${sum(runs, ({ cut }) => cut)}`,
    maxOf(runs, ({ maxGapMs }) => maxGapMs),
    maxOf(runs, ({ slowestMs }) => slowestMs),
    maxOf(runs, ({ lateMs }) => lateMs),
  ]
  const reasons = Object.entries(Object.assign({}, ...runs.map(({ failures }) => failures))).join(" ")
  return `${description.padEnd(44)}${cells.map((cell) => cell.padStart(10)).join("")}  ${reasons}`.trimEnd()
}

await checkPrerequisites()
const lab = await startTestLab(createLabLayout(values.name, values.nodes), { report: () => undefined })
try {
  await applyConfiguration(lab)
  const [ip, routed] = [await addService(lab, "web"), await addService(lab, "routed", "routed")]
  await waitForConvergence(lab)
  const leader = await waitForArpReply(lab, ip)
  const all = lab.layout.nodes.map(({ name }) => name)
  const prober = probe(lab, ip)
  const ready = async () => {
    // A speaker starts slowly on a busy machine.
    await pollUntil("waiting for gossip to converge", 120_000, async () => {
      for (const name of all) {
        const status = await debugStatus(lab, name)
        if (status?.speakers !== all.length || status.liveness !== "on") return undefined
      }
      return true
    })
    await pollUntil(`waiting for ${leader} to answer`, 60_000, async () => (prober.now() === leader ? true : undefined))
    if (lab.hasRouter) await waitForRoute(lab, `${routed}/32`, all, 60_000)
  }
  const perSecond = values.rate
  console.log(
    `${perSecond} requests a second, ${values.runs} runs each; gap, slowest and how late the client itself was in milliseconds`,
  )
  console.log(
    `${"".padEnd(44)}${["requests", "failed", "cut", "gap", "slowest", "late"].map((cell) => cell.padStart(10)).join("")}`,
  )
  for (const [where, to, options] of [
    ["layer 2", ip, { perSecond, forgetEveryMs: values["forget-ms"] }],
    ...(lab.hasRouter ? [["BGP", routed, { perSecond }] as const] : []),
  ] as const) {
    for (const name of values.only) {
      const way = ways[name]
      if (way === undefined) throw new Error(`no such way: ${name}`)
      const runs: Outcome[] = []
      for (let i = 0; i < values.runs; i++) {
        await ready()
        runs.push(await run(lab, way, leader, to, ready, options))
      }
      console.log(row(`${where}, ${way.description}`, runs))
    }
  }
  prober.stop()
} finally {
  await lab.stop()
}
