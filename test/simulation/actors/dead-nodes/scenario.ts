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

/** Small, fast and good enough to choose events; the simulator has its own source of chance from the same seed. */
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

/** A machine that stands still for as long cannot be told from a dead one. */
const maxShortPauseMs = 300
/** The controller waits for so long for an answer of the node. A node may come back just then. */
const answerWithinMs = 100
/** Maximum time until a recovered node is unfenced. */
const takenBackWithinMs = 5_000

/** A cluster of 3 to 7 nodes to which something happens again and again. */
export async function runScenario(seed: number): Promise<Outcome> {
  const random = chance(seed)
  const environment = await fleet(seed, random.between(3, 7), {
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
    const machine = environment.machines.get(name)
    return machine !== undefined && (!environment.answers(machine) || machine.side !== 0)
  }
  const violated = (what: string) => {
    broken.push(`${(environment.nowMs() / 1000).toFixed(2)} s: ${what}`)
  }

  /** After every 50 ms. */
  function check(): void {
    for (const { node, machine, atMs } of environment.fences.slice(seen)) {
      const reachableForMs = atMs - Math.max(machine.stateSinceMs, machine.sideSinceMs)
      if (environment.answers(machine) && machine.side === 0 && reachableForMs > answerWithinMs)
        violated(`${node} is fenced, and lives`)
      const lostNow = environment.names.filter((name) => {
        const other = environment.machines.get(name)
        return name !== node && isLost(name) && other !== undefined && atMs - other.sideSinceMs > 1_000
      })
      const unknown = lostNow.filter(
        (name) =>
          environment.cluster.nodes.get(name)?.taints === undefined &&
          environment.cluster.podReadiness.get(name) !== "not-ready",
      )
      if (unknown.length > 0) violated(`${node} is fenced while ${unknown.join(", ")} cannot be reached either`)
    }
    seen = environment.fences.length
    const fenced = environment.names.filter(
      (name) =>
        environment.cluster.podReadiness.get(name) === "not-ready" &&
        environment.cluster.nodes.get(name)?.taints === undefined,
    )
    if (fenced.length > 1) violated(`${fenced.join(" and ")} are fenced at the same time`)
    for (const name of environment.names) {
      if (isLost(name) || environment.isAway()) aliveSinceMs.delete(name)
      else if (!aliveSinceMs.has(name)) aliveSinceMs.set(name, environment.nowMs())
      const forMs = environment.nowMs() - (aliveSinceMs.get(name) ?? environment.nowMs())
      if (fenced.includes(name) && forMs > takenBackWithinMs)
        violated(`${name} lives for ${forMs} ms, and is still fenced`)
    }
  }

  async function during(what: string, ms: number, inject: () => void, end: () => void): Promise<void> {
    faultLog.push(`${(environment.nowMs() / 1000).toFixed(2)} s: ${what} for ${ms} ms`)
    inject()
    await environment.pass(ms, check)
    end()
    await environment.pass(random.between(0, 90) * 1000, check)
  }

  const node = () => random.of(environment.names)
  const events: readonly (() => Promise<void>)[] = [
    async () => {
      const name = node()
      const [before, fromMs] = [environment.fences.length, environment.nowMs()]
      await during(
        `${name} loses its power`,
        random.between(2, 80) * 1000,
        () => environment.powerOff(name),
        () => environment.recover(name),
      )
      const fence = environment.fences.slice(before).find((fence) => fence.node === name)
      if (fence !== undefined) fencedAfterMs.push(fence.atMs - fromMs)
    },
    async () => {
      const name = node()
      const ms = random.between(50, maxShortPauseMs)
      await during(
        `the machine of ${name} stands still`,
        ms,
        () => environment.pause(name, "machine"),
        () => environment.recover(name),
      )
    },
    async () => {
      const name = node()
      const ms = random.between(100, 5_000)
      const inject = () => environment.pause(name, "process")
      await during(`all processes of ${name} are stopped`, ms, inject, () => environment.recover(name))
    },
    async () => {
      const name = node()
      const ms = random.between(1, 30) * 1000
      await during(
        `the speaker of ${name} is gone`,
        ms,
        () => environment.crashSpeaker(name),
        () => environment.recover(name),
      )
    },
    async () => {
      const sides = new Map(environment.names.map((name) => [name, random.between(0, 2)]))
      const what = `the network is cut: ${[...sides].map(([name, side]) => `${name} ${side}`).join(", ")}`
      await during(
        what,
        random.between(1, 60) * 1000,
        () => environment.cut(sides),
        () => environment.cut(new Map()),
      )
    },
    async () => {
      const ms = random.between(1, 60) * 1000
      await during(
        "the API server is away",
        ms,
        () => environment.apiServer("away"),
        () => environment.apiServer("back"),
      )
    },
    async () => {
      // A node dies during an outage of the API server.
      const name = node()
      const inject = () => {
        environment.apiServer("away")
        environment.powerOff(name)
      }
      const end = () => {
        environment.apiServer("back")
        environment.recover(name)
      }
      await during(`the API server is away, and ${name} loses its power`, random.between(1, 60) * 1000, inject, end)
    },
  ]
  await environment.pass(15_000, check)
  for (let i = random.between(2, 6); i > 0 && broken.length === 0; i--) await random.of(events)()
  return omitUndefined({ faultLog, fencedAfterMs, violation: broken[0] })
}
