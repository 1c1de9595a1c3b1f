// Measures a speaker and a controller in a cluster of thousands of nodes. The programs take turns on node 0.
import fs from "node:fs"
import path from "node:path"
import { setTimeout } from "node:timers/promises"
import { isDeepStrictEqual } from "node:util"
import type { SpeakerStatus } from "../../../actors/announcer/messages.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { ip, nodeAddress } from "../../support/bundled/network.ts"
import type { Program } from "../../support/bundled/program.ts"
import { get } from "../../support/cli/get.ts"
import type { BenchCluster } from "./cluster.ts"
import { type Daemon, startDaemon } from "./daemon.ts"
import { type Ring, startRing } from "./ring.ts"

export interface NodesOptions {
  readonly programs: readonly Program[]
  /** The numbers of Nodes, in rising order. */
  readonly sizes: readonly number[]
  /** How many Nodes have a speaker, at most. */
  readonly speakers: number
  /** The memory limits of Troupe's speaker and controller, if any. */
  readonly limitsMib: readonly number[]
  readonly runs: number
  readonly record: (row: string, daemon: Daemon, value: number) => void
}

type Recorder = (row: string, value: number) => void

const loadBalancers = 100
/** Kubernetes supports 5,000 nodes and 150,000 Pods. */
const podsPerNode = 30
const secret = "the secret of the benchmark"

export async function measureNodes(cluster: BenchCluster, options: NodesOptions): Promise<void> {
  const { programs, sizes, limitsMib, record } = options
  const keyDirectory = path.dirname(cluster.kubeconfig)
  fs.writeFileSync(path.join(keyDirectory, "secretkey"), secret)
  const flags = [`--ml-secret-key-path=${keyDirectory}`]
  // The real speaker is elected for few addresses or none, so one Service can be announced only there.
  await cluster.addService(0, 0)
  await cluster.addServices(1, loadBalancers)

  let [nodes, speakers] = [0, 1]
  for (const size of sizes) {
    const ringSize = Math.min(size, options.speakers)
    await cluster.addNodes(nodes, size)
    await cluster.addClusterIps(loadBalancers + nodes, loadBalancers + size, podsPerNode)
    await cluster.addPods(speakers, ringSize, "large")
    ip(Array.from({ length: ringSize - speakers }, (_, i) => `route add local ${nodeAddress(speakers + i)} dev lo`))
    ;[nodes, speakers] = [size, ringSize]

    for (const program of programs) {
      const [speakerMib, controllerMib] = program.isTroupe ? limitsMib : []
      const recordAs = (role: string, daemon: Daemon): Recorder => {
        return (row, value) => record(`N=${size}, ring of ${ringSize}, ${role}: ${row}`, daemon, value)
      }

      const ring = await startRing(ringSize, Buffer.from(secret))
      const speaker = await startDaemon(cluster, program, 0, {
        gossip: true,
        ring: "large",
        flags,
        limitMib: speakerMib,
      })
      await measureSpeaker(cluster, speaker, ring, options.runs, recordAs("speaker", speaker))
      await speaker.stop()
      ring.stop()

      const controller = await startDaemon(cluster, program, 0, { role: "controller", limitMib: controllerMib })
      await measureController(cluster, controller, recordAs("controller", controller))
      await controller.stop()
    }
  }
}

async function measureSpeaker(cluster: BenchCluster, speaker: Daemon, ring: Ring, runs: number, record: Recorder) {
  const others = ring.listAlive().slice(1)
  let count = 0
  const forHalfSecond = async (set: (node: string, isUp: boolean) => unknown) => {
    const node = others[count++ % others.length] ?? ""
    for (const isUp of [false, true]) await Promise.all([set(node, isUp), setTimeout(500)])
  }
  const restartOne = () => forHalfSecond((node, isUp) => ring.setState(node, isUp ? "alive" : "left"))
  const notReady = [{ key: "node.kubernetes.io/not-ready", effect: "NoSchedule" }]
  const taintOne = () =>
    forHalfSecond((node, isUp) => cluster.patch(`/api/v1/nodes/${node}`, { spec: { taints: isUp ? null : notReady } }))

  const recordCpu = async (what: string, change: () => Promise<void>) => {
    for (let run = 0; run < runs; run++) {
      const before = speaker.cpuMs()
      await Promise.all([change(), setTimeout(3000)])
      record(`3 s in which ${what}, CPU ms`, speaker.cpuMs() - before)
    }
  }

  const isWorking = async () => speaker.seen.announcements > 0 && speaker.seen.hasJoined
  if (await recordStart(speaker, isWorking, record)) {
    await recordCpu("nothing changes", async () => {})
    record("at rest, working set, MiB", speaker.workingSetMib())
    await recordCpu("a speaker restarts", restartOne)
    await recordRestarts(speaker, ring, restartOne, record)
    await recordCpu("a Node is tainted and back", taintOne)
  }
  record("peak of the cgroup, MiB", speaker.peakMib())
  record("major page faults", speaker.majorFaults())
  record("peak RSS, MiB", speaker.memoryMib("VmHWM"))
}

/** One speaker restarts each second, for a minute. */
async function recordRestarts(speaker: Daemon, ring: Ring, restartOne: () => Promise<void>, record: Recorder) {
  for (let part = 0; part < 5; part++) {
    const before = speaker.cpuMs()
    for (let second = 0; second < 12; second++) await restartOne()
    record("a minute of restarts, CPU ms for each", (speaker.cpuMs() - before) / 12)
  }
  if (!speaker.program.isTroupe) return

  // One speaker stays away, so that an outdated list cannot be right.
  ring.setState("node-1", "left")
  const [alive, fromMs] = [ring.listAlive().toSorted(), performance.now()]
  const isRight = async () => {
    const { body } = await get({ socketPath: speaker.socket }, "/debug/status?services=none")
    // The answer is null if the announcer does not reply in time.
    const gossip = (JSON.parse(body) as SpeakerStatus | null)?.gossip
    return typeof gossip === "object" && isDeepStrictEqual(gossip.speakers, alive)
  }
  const waitMs = await pollUntil("waiting for the right members", 30_000, isRight, 50).then(
    () => performance.now() - fromMs,
    () => Infinity,
  )
  record("from the last change to a status with the right members, ms", waitMs)
  ring.setState("node-1", "alive")
}

async function measureController(cluster: BenchCluster, controller: Daemon, record: Recorder): Promise<void> {
  // This index is above those of the other Services.
  const index = 20_000
  await cluster.requestService(index)
  await recordStart(controller, () => cluster.hasAddress(index), record)
  record("peak of the cgroup, MiB", controller.peakMib())
  record("peak RSS, MiB", controller.memoryMib("VmHWM"))
  await cluster.deleteService(index)
}

const startWithinMs = 120_000
/** In a large ring, gossip alone takes several percent of a core. */
const restPercent = 10

/** The start ends when the daemon does its job and is at rest. Returns false if it has not ended in time. */
async function recordStart(daemon: Daemon, isWorking: () => Promise<boolean>, record: Recorder): Promise<boolean> {
  const endMs = performance.now() + startWithinMs
  let isAtRest = false
  while (!isAtRest && performance.now() < endMs) {
    const wasWorking = await isWorking()
    isAtRest = (await measureLoad(daemon, wasWorking ? 4000 : 1000)) < restPercent && wasWorking
  }
  record(`at rest within ${startWithinMs / 1000} s (1 is yes)`, Number(isAtRest))
  record("start, CPU ms", daemon.cpuMs())
  record("start, MB from the API server", daemon.apiBytes() / 1e6)
  return isAtRest
}

/** Returns the share of one core, in percent. */
async function measureLoad(daemon: Daemon, forMs: number): Promise<number> {
  const [cpuMs, fromMs] = [daemon.cpuMs(), performance.now()]
  await setTimeout(forMs)
  return (100 * (daemon.cpuMs() - cpuMs)) / (performance.now() - fromMs)
}
