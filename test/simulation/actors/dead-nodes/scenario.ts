import { omitUndefined } from "../../../../common/omit-undefined.ts"
import { fleet } from "../../../support/dead-nodes/fleet.ts"

/** The result of one seed. */
export interface Outcome {
  /** The first violated invariant. */
  readonly violation?: string
  /** Descriptions of the injected failures. */
  readonly faultLog: readonly string[]
  /** From the loss of power of a single node to its fence. */
  readonly fencedAfterMs: readonly number[]
}

/** A small, fast generator for choosing faults. The simulator has its own generator with the same seed. */
function chance(seed: number) {
  let state = (seed * 2_654_435_761) >>> 0 || 1
  const next = () => {
    state ^= state << 13
    state ^= state >>> 17
    state ^= state << 5
    return (state >>> 0) / 2 ** 32
  }
  for (let i = 0; i < 8; i++) next()
  return {
    between: (low: number, high: number) => low + Math.floor(next() * (high - low + 1)),
    of: <T>(all: readonly T[]): T => all[Math.floor(next() * all.length)] as T,
    share: next,
  }
}

/** A longer machine pause cannot be distinguished from a dead node. */
const maxShortPauseMs = 300
/** The controller waits this long for the node's reply. A node may recover just then. */
const answerWithinMs = 100
/** Maximum time until a recovered node is unfenced. */
const takenBackWithinMs = 5_000

/** Injects a series of faults into a cluster of 3 to 7 nodes. */
export async function runScenario(seed: number): Promise<Outcome> {
  const random = chance(seed)
  const cluster = await fleet(seed, random.between(3, 7), {
    loss: random.share() < 0.3 ? 0.05 : 0,
    onOneSegment: random.share() < 0.7,
    missedUntilSilent: random.of([2, 5]),
  })
  const faultLog: string[] = []
  const fencedAfterMs: number[] = []
  const broken: string[] = []
  let seen = 0
  const aliveSinceMs = new Map<string, number>()

  const isLost = (name: string) => {
    const machine = cluster.machines.get(name)
    return machine !== undefined && (!cluster.answers(machine) || machine.side !== 0)
  }
  const violated = (what: string) => {
    broken.push(`${(cluster.nowMs() / 1000).toFixed(2)} s: ${what}`)
  }

  /** Checks the invariants. Runs every 50 ms. */
  function check(): void {
    for (const { node, machine, atMs } of cluster.fences.slice(seen)) {
      const reachableForMs = atMs - Math.max(machine.stateSinceMs, machine.sideSinceMs)
      if (cluster.answers(machine) && machine.side === 0 && reachableForMs > answerWithinMs)
        violated(`${node} is fenced, and lives`)
      const lostNow = cluster.names.filter((name) => {
        const other = cluster.machines.get(name)
        return name !== node && isLost(name) && other !== undefined && atMs - other.sideSinceMs > 1_000
      })
      const unknown = lostNow.filter(
        (name) =>
          cluster.cluster.nodes.get(name)?.taints === undefined &&
          cluster.cluster.podReadiness.get(name) !== "not-ready",
      )
      if (unknown.length > 0) violated(`${node} is fenced while ${unknown.join(", ")} cannot be reached either`)
    }
    seen = cluster.fences.length

    const fenced = cluster.names.filter(
      (name) =>
        cluster.cluster.podReadiness.get(name) === "not-ready" && cluster.cluster.nodes.get(name)?.taints === undefined,
    )
    if (fenced.length > 1) violated(`${fenced.join(" and ")} are fenced at the same time`)

    for (const name of cluster.names) {
      if (isLost(name) || cluster.isAway()) aliveSinceMs.delete(name)
      else if (!aliveSinceMs.has(name)) aliveSinceMs.set(name, cluster.nowMs())
      const forMs = cluster.nowMs() - (aliveSinceMs.get(name) ?? cluster.nowMs())
      if (fenced.includes(name) && forMs > takenBackWithinMs)
        violated(`${name} lives for ${forMs} ms, and is still fenced`)
    }
  }

  async function during(what: string, ms: number, inject: () => void, end: () => void): Promise<void> {
    faultLog.push(`${(cluster.nowMs() / 1000).toFixed(2)} s: ${what} for ${ms} ms`)
    inject()
    await cluster.pass(ms, check)
    end()
    await cluster.pass(random.between(0, 90) * 1000, check)
  }

  const node = () => random.of(cluster.names)
  const events: readonly (() => Promise<void>)[] = [
    async () => {
      const name = node()
      const [before, fromMs] = [cluster.fences.length, cluster.nowMs()]
      await during(
        `${name} loses its power`,
        random.between(2, 80) * 1000,
        () => cluster.powerOff(name),
        () => cluster.recover(name),
      )
      const fence = cluster.fences.slice(before).find((fence) => fence.node === name)
      if (fence !== undefined) fencedAfterMs.push(fence.atMs - fromMs)
    },

    async () => {
      const name = node()
      const ms = random.between(50, maxShortPauseMs)
      await during(
        `the machine of ${name} stands still`,
        ms,
        () => cluster.pause(name, "machine"),
        () => cluster.recover(name),
      )
    },

    async () => {
      const name = node()
      const ms = random.between(100, 5_000)
      const inject = () => cluster.pause(name, "process")
      await during(`all processes of ${name} are stopped`, ms, inject, () => cluster.recover(name))
    },

    async () => {
      const name = node()
      const ms = random.between(1, 30) * 1000
      await during(
        `the speaker of ${name} is gone`,
        ms,
        () => cluster.crashSpeaker(name),
        () => cluster.recover(name),
      )
    },

    async () => {
      const sides = new Map(cluster.names.map((name) => [name, random.between(0, 2)]))
      const what = `the network is cut: ${[...sides].map(([name, side]) => `${name} ${side}`).join(", ")}`
      await during(
        what,
        random.between(1, 60) * 1000,
        () => cluster.cut(sides),
        () => cluster.cut(new Map()),
      )
    },

    async () => {
      const ms = random.between(1, 60) * 1000
      await during(
        "the API server is away",
        ms,
        () => cluster.apiServer("away"),
        () => cluster.apiServer("back"),
      )
    },

    async () => {
      // A node dies during an outage of the API server.
      const name = node()
      const inject = () => {
        cluster.apiServer("away")
        cluster.powerOff(name)
      }
      const end = () => {
        cluster.apiServer("back")
        cluster.recover(name)
      }
      await during(`the API server is away, and ${name} loses its power`, random.between(1, 60) * 1000, inject, end)
    },
  ]

  await cluster.pass(15_000, check)
  for (let i = random.between(2, 6); i > 0 && broken.length === 0; i--) await random.of(events)()
  return omitUndefined({ faultLog, fencedAfterMs, violation: broken[0] })
}
