// Measures the ARP outage after a leader fails, as seen by a client that sends a request every 10 ms: `node bin/with-node.mjs
// test/bench/failover.ts [--runs 50] [--nodes 3,5] [--faults kill,link,stop] [--gossip-runs 5] [--detection-time 1.5s]`.
// The speakers run with `--restart-time=0`, and only gossip replaces a hung one. A hold-down delays each run with `link`.
//
// `--quiet-minutes 10` counts false take-overs instead, with both cores loaded and speakers paused for 300 ms. `--probe-loss
// 5` also drops that percentage of the heartbeat and ARP frames at each node.
import { type ChildProcess, spawn } from "node:child_process"
import fs from "node:fs"
import os from "node:os"
import { setTimeout } from "node:timers/promises"
import { addService, applyConfiguration } from "../../command/lab/actions.ts"
import { debugStatus } from "../support/lab/speaker-status.ts"
import { checkPrerequisites } from "../../command/lab/lock.ts"
import { type TestLab, startTestLab } from "../../command/lab/lab.ts"
import { lossyNodes } from "./failover/lossy.ts"
import { createLabLayout } from "../../command/lab/layout.ts"
import { runProgram } from "../../command/lab/run.ts"
import { pollUntil } from "../../command/lab/wait.ts"
import { monotonicMs, type Prober, probe } from "../support/lab/arp-watch.ts"
import { parseBenchOptions } from "./support/arguments.ts"

const values = parseBenchOptions({
  runs: 50,
  nodes: [3, 5],
  faults: ["kill", "link"],
  "gossip-runs": 5,
  "detection-time": "1.5s",
  "quiet-minutes": 0,
  "probe-loss": 0,
  name: "failover",
})

type Fault = "kill" | "link" | "stop"
interface Repair {
  (): Promise<void>
}

const inject: Readonly<Record<Fault, (lab: TestLab, node: string) => Promise<Repair>>> = {
  async kill(lab, node) {
    await lab.processes.kill(node)
    return async () => lab.startSpeaker(node)
  },
  async link(lab, node) {
    const set = (state: string) => runProgram("ip", ["-n", lab.layout.switch.namespace, "link", "set", node, state])
    await set("down")
    return async () => {
      await set("up")
      // A new speaker starts with the shortest hold-down.
      await lab.processes.kill(node)
      lab.startSpeaker(node)
    }
  },
  async stop(lab, node) {
    const pid = lab.processes.pid(node)
    if (pid === undefined) throw new Error(`${node} does not run`)
    process.kill(pid, "SIGSTOP")
    return async () => void process.kill(pid, "SIGCONT")
  },
}

/** Waits until the ring is complete and the elected leader answers. */
async function waitForSteadyState(
  lab: TestLab,
  prober: Prober,
  leader: string | undefined,
  liveness: boolean,
): Promise<void> {
  await pollUntil("waiting for calm", 60_000, async () => {
    if (leader !== undefined && prober.now() !== leader) return undefined
    for (const { name } of lab.layout.nodes) {
      const status = await debugStatus(lab, name)
      if (status?.speakers !== lab.layout.nodes.length) return undefined
      if (liveness && status.liveness !== "on") return undefined
    }
    return true
  })
  // Vary the phase relative to the heartbeats.
  await setTimeout(1200 + Math.random() * 300)
  // A node that was replaced answers for a moment before its hold-down begins.
  if (leader !== undefined && prober.now() !== leader) await waitForSteadyState(lab, prober, leader, liveness)
}

/** The leader when all nodes are healthy. */
async function leaderOf(lab: TestLab, prober: Prober, liveness: boolean): Promise<string> {
  await waitForSteadyState(lab, prober, undefined, liveness)
  return pollUntil("waiting for an answer", 30_000, async () => prober.now())
}

async function measure(lab: TestLab, prober: Prober, fault: Fault, runs: number, liveness: boolean): Promise<number[]> {
  const leader = await leaderOf(lab, prober, liveness)
  const took: number[] = []
  for (let i = 0; i < runs; i++) {
    await waitForSteadyState(lab, prober, leader, liveness)
    const fromMs = monotonicMs()
    const repair = await inject[fault](lab, leader)
    const moved = await prober.moved(leader, fromMs, 30_000)
    await repair()
    took.push(moved === undefined ? Number.POSITIVE_INFINITY : moved.atMs - fromMs)
  }
  await waitForSteadyState(lab, prober, leader, liveness)
  return took
}

function row(what: string, took: readonly number[]): string {
  const sorted = [...took].sort((a, b) => a - b)
  const at = (share: number) => (sorted[Math.min(sorted.length - 1, Math.floor(share * sorted.length))] ?? 0).toFixed(0)
  const cells = [at(0.5), at(0.95), at(1), `${sorted.length}`].map((cell) => cell.padStart(8))
  return `${what.padEnd(44)}${cells.join("")}`
}

async function withLab(
  nodes: number,
  speakerFlags: readonly string[],
  work: (lab: TestLab, prober: Prober) => Promise<void>,
): Promise<void> {
  const lab = await startTestLab(
    createLabLayout(values.name, nodes),
    { report: () => undefined },
    { speakerFlags: ["--restart-time=0", `--detection-time=${values["detection-time"]}`, ...speakerFlags] },
  )
  try {
    await applyConfiguration(lab)
    const prober = probe(lab, await addService(lab, "web"))
    try {
      await work(lab, prober)
    } finally {
      prober.stop()
    }
  } finally {
    await lab.stop()
  }
}

/** Counts matching lines in the logs of all speakers. */
const logged = (lab: TestLab, event: string): string[] =>
  lab.layout.nodes.flatMap(({ name }) =>
    fs
      .readFileSync(`${lab.layout.directory}/${name}.log`, "utf8")
      .split("\n")
      .filter((line) => line.includes(`"event":"${event}"`)),
  )

async function probes(lab: TestLab): Promise<{ readonly sent: number; readonly missed: number }> {
  const statuses = await Promise.all(lab.layout.nodes.map(({ name }) => debugStatus(lab, name)))
  const sum = (of: "probesSent" | "probesMissed") => statuses.reduce((all, one) => all + (one?.[of] ?? 0), 0)
  return { sent: sum("probesSent"), missed: sum("probesMissed") }
}

async function quiet(nodes: number, minutes: number): Promise<void> {
  await withLab(nodes, [], async (lab, prober) => {
    const leader = await leaderOf(lab, prober, true)
    const before = { changes: prober.changes.length, taken: logged(lab, "takeOver").length }
    const hogs: ChildProcess[] = [0, 1].map(() => spawn(process.execPath, ["-e", "for(;;);"], { stdio: "ignore" }))
    const percent = values["probe-loss"]
    const lossy = percent > 0 ? await lossyNodes(lab, percent) : undefined
    const probesBefore = await probes(lab)
    const endMs = monotonicMs() + minutes * 60_000
    let pauses = 0
    try {
      while (monotonicMs() < endMs) {
        const { name } = lab.layout.nodes[Math.floor(Math.random() * nodes)] ?? { name: leader }
        const resume = await inject.stop(lab, name)
        await setTimeout(300)
        await resume()
        pauses++
        await setTimeout(4700)
      }
    } finally {
      for (const hog of hogs) hog.kill("SIGKILL")
    }
    const taken = logged(lab, "takeOver").slice(before.taken)
    const { sent, missed } = await probes(lab)
    console.log(
      `${nodes} nodes, ${minutes} minutes, both cores loaded, ${pauses} pauses of 300 ms: ` +
        `${taken.length} take-overs, ${prober.changes.length - before.changes} changes of the answering node; ` +
        `${sent - probesBefore.sent} probes, ${missed - probesBefore.missed} missed; load ${os.loadavg()[0]?.toFixed(1)}`,
    )
    if (lossy !== undefined) {
      const { seen, lost } = await lossy.stop()
      console.log(`${lost} of ${seen} frames lost on their way to the nodes (${((100 * lost) / seen).toFixed(1)} %)`)
    }
    for (const line of taken) console.log(line)
  })
}

await checkPrerequisites()
if (values["quiet-minutes"] > 0) {
  for (const nodes of values.nodes) await quiet(nodes, values["quiet-minutes"])
} else {
  console.log("milliseconds until another node answers ARP; a client sends a request every 10 ms")
  console.log(`${"".padEnd(44)}${["p50", "p95", "max", "runs"].map((cell) => cell.padStart(8)).join("")}`)
  const faults = values.faults as readonly Fault[]
  const descriptions = { kill: "kill -9 of the speaker", link: "its link goes down", stop: "SIGSTOP of the speaker" }
  for (const nodes of values.nodes) {
    await withLab(nodes, [], async (lab, prober) => {
      for (const fault of faults)
        console.log(row(`${nodes} nodes, ${descriptions[fault]}`, await measure(lab, prober, fault, values.runs, true)))
    })
    if (values["gossip-runs"] === 0) continue
    await withLab(nodes, ["--layer2-liveness=false"], async (lab, prober) => {
      for (const fault of faults) {
        const took = await measure(lab, prober, fault, values["gossip-runs"], false)
        console.log(row(`${nodes} nodes, ${descriptions[fault]}, gossip alone`, took))
      }
    })
  }
}
