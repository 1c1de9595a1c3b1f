import { setTimeout } from "node:timers/promises"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { UserError } from "../../common/user-error.ts"
import type { Known, Network } from "../../diagnosis/known.ts"
import type { Observations, ProbeTargets, Question } from "../../diagnosis/observations.ts"
import { planProbes } from "../../diagnosis/plan.ts"
import { addressesOf } from "../../diagnosis/words.ts"
import type { Daemon } from "../connect/daemons.ts"
import { requestProbe } from "../connect/debug-client.ts"

/** Keeps a node below 7 ARP and NDP packets a second, replies included, and below the speaker's 10 requests a second. */
const packetIntervalMs = 150
/** Bounds the queue at the speaker's own rate limit. */
const maxServicesPerNode = 4
const maxBusyRetries = 5

const timedOut = "--timeout was reached"

/** Runs the planned probes of Services on the speakers, within the packet limits. */
export class Prober {
  readonly #speakers: readonly Daemon[]
  readonly #signal: AbortSignal
  readonly #freeAtMs = new Map<string, number>()
  readonly #running = new Map<Promise<unknown>, readonly string[]>()
  #queue: Promise<unknown> = Promise.resolve()

  constructor(speakers: readonly Daemon[], signal: AbortSignal) {
    this.#speakers = speakers
    this.#signal = signal
  }

  /** Probes one Service when its nodes are free. `countsRequests` also reads how many requests reached the announcing node. */
  async probe(known: Known, countsRequests: boolean): Promise<Network> {
    const finished = Promise.withResolvers<void>()
    this.#queue = this.#queue.then(() => this.#admit(known, finished.promise))
    await this.#queue
    try {
      if (this.#signal.aborted) return { kind: "not-asked", because: timedOut }
      return { kind: "asked", observations: await this.#run(known, countsRequests) }
    } finally {
      this.#running.delete(finished.promise)
      finished.resolve()
    }
  }

  async #admit(known: Known, finished: Promise<void>): Promise<void> {
    const { questions, leader, resolvers } = planProbes(known)
    const nodes = [...questions.keys()]
    const isBusy = (node: string) =>
      [...this.#running.values()].filter((used) => used.includes(node)).length >= maxServicesPerNode
    while (nodes.some(isBusy)) await Promise.race(this.#running.keys())
    await this.#sleep(Math.max(0, ...nodes.map((node) => (this.#freeAtMs.get(node) ?? 0) - performance.now())))
    for (const node of nodes) {
      const packets =
        addressesOf(known).length * (node === leader ? resolvers.length : Number(resolvers.includes(node)))
      this.#freeAtMs.set(node, performance.now() + Math.max(1, packets) * packetIntervalMs)
    }
    this.#running.set(finished, nodes)
  }

  #sleep(ms: number): Promise<void> {
    return setTimeout(ms, undefined, { signal: this.#signal }).catch(() => undefined)
  }

  async #run(known: Known, countsRequests: boolean): Promise<readonly Observations[]> {
    const { questions, leader, nextHops } = planProbes(known)
    const { interfaces } = known.announced.layer2 ?? {}
    const targetsOf = (node: string): ProbeTargets =>
      omitUndefined({
        leader,
        interfaces: interfaces === "all" ? undefined : interfaces,
        nextHop: nextHops.find(({ prober }) => prober === node)?.node,
      })
    const runAll = () =>
      Promise.all([...questions].map(([node, names]) => this.#request(known, node, names, targetsOf(node))))
    if (leader === undefined || !countsRequests) return runAll()
    const before = await this.#request(known, leader, ["requestsHeard"], {})
    const observations = await runAll()
    return [...observations, ...countedBetween(before, await this.#request(known, leader, ["requestsHeard"], {}))]
  }

  async #request(
    known: Known,
    node: string,
    questions: readonly Question[],
    targets: ProbeTargets,
  ): Promise<Observations> {
    const service = known.service.key
    const failure = (because: string): Observations => {
      const answers = Object.fromEntries(
        questions.map((name) => [name, { couldNotLook: { reason: "failed", because } }]),
      )
      return { service, node, atMs: Date.now(), tookMs: 0, answers }
    }
    const speaker = this.#speakers.find(({ name }) => name === node)
    if (speaker === undefined || known.silentSpeakers.has(node)) return failure("the speaker does not respond")
    for (let retries = 0; ; retries++) {
      try {
        return await requestProbe(speaker.at, service, questions, targets, this.#signal)
      } catch (thrown) {
        if (!(thrown instanceof UserError)) throw thrown
        if (this.#signal.aborted) return failure(timedOut)
        // Other users share the speaker's request limit.
        if (retries === maxBusyRetries || !thrown.message.includes("requests a second")) return failure(thrown.message)
        await this.#sleep(500)
      }
    }
  }
}

/** Subtracts two readings of the announcing node's request counters. Returns nothing if one is missing. */
function countedBetween(before: Observations, after: Observations): readonly Observations[] {
  const [old, now] = [before.answers.requestsHeard, after.answers.requestsHeard]
  if (old === undefined || now === undefined || !("seen" in old) || !("seen" in now)) return []
  const seen = now.seen.map((counts) => ({
    ...counts,
    probes: counts.probes.map((count) => {
      const earlier = old.seen
        .find(({ address }) => address === counts.address)
        ?.probes.find((one) => one.mac === count.mac && one.interface === count.interface)
      // A lower count means that the counters were reset.
      if (earlier === undefined || earlier.byBroadcast > count.byBroadcast) return count
      return {
        ...count,
        byBroadcast: count.byBroadcast - earlier.byBroadcast,
        toThisNodeAlone: count.toThisNodeAlone - earlier.toThisNodeAlone,
        repliesSent: count.repliesSent - earlier.repliesSent,
      }
    }),
  }))
  return [{ ...after, answers: { requestsHeard: { seen } } }]
}
