import { getPartKey } from "../../../decisions/announcement/parts.ts"
import { setTimeout } from "node:timers/promises"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { UserError } from "../../../common/user-error.ts"
import { countConnections, planConnections, planWatchers } from "../../../diagnosis/connections.ts"
import type { Diagnosis } from "../../../diagnosis/diagnosis.ts"
import type { ClientTarget, DiagnosisInput, Neighbor, NetworkEvidence } from "../../../diagnosis/input.ts"
import type { Observations, ProbeTargets, ProbeName } from "../../../diagnosis/observations.ts"
import { isAnnounced, planProbes } from "../../../diagnosis/plan.ts"
import { planSolicited } from "../../../diagnosis/steps/metallb/neighbors.ts"
import { deduplicate, listServiceAddresses } from "../../../diagnosis/text.ts"
import type { Daemon } from "../connect/daemons.ts"
import { RateLimitError, requestProbe } from "../connect/debug-client.ts"
import type { TestClient } from "./client.ts"
import type { ClientTest, SparedPorts } from "./spared-ports.ts"

/** The pause per ARP or NDP probe that keeps `troupe diagnose` below a speaker's limit of 10 requests per second. */
const packetIntervalMs = 150
/** The pause for a node that also watches a connection, and so gets three requests. */
const watchIntervalMs = 340
/** The maximum number of Services that one speaker probes at a time. More would only wait for the speaker's rate limit. */
const maxServicesPerNode = 4
const maxBusyRetries = 5

const timedOut = "--timeout was reached"

/** Asks the speakers to run the network probes for Services, and paces the requests to stay within the speakers' rate limits. */
export class SpeakerProber {
  readonly #speakers: readonly Daemon[]
  readonly #client: TestClient | undefined
  readonly #spared: SparedPorts
  readonly #signal: AbortSignal
  readonly #freeAtMs = new Map<string, number>()
  readonly #running = new Map<Promise<unknown>, readonly string[]>()
  #queue: Promise<unknown> = Promise.resolve()

  constructor(speakers: readonly Daemon[], client: TestClient | undefined, spared: SparedPorts, signal: AbortSignal) {
    this.#client = client
    this.#spared = spared
    this.#speakers = speakers
    this.#signal = signal
  }

  /**
   * Runs the network probes for one Service, as soon as the speakers' rate and concurrency limits allow.
   * @param previous The last attempt's result. What failed there is examined more closely.
   */
  async probe(input: DiagnosisInput, previous: Diagnosis | undefined): Promise<NetworkEvidence> {
    const watchers = planWatchers(input, planProbes(input), previous)
    const finished = Promise.withResolvers<void>()
    this.#queue = this.#queue.then(() => this.#admit(input, watchers, finished.promise))
    await this.#queue

    try {
      if (this.#signal.aborted) return { kind: "skipped", reason: timedOut }

      const before = await this.#readNeighbors(input, [])
      const [probed, { watched, connections }] = await Promise.all([
        this.#run(input, previous?.cause?.startsWith("arp-") === true),
        this.#connect(input, watchers),
      ])

      const after = await this.#resolveNeighbors(input)
      const wasCached = (entry: Neighbor) => before?.some(({ address, mac }) => address === entry.address && mac !== "")
      const neighbors = after?.map((entry) => ({ ...entry, wasCached: wasCached(entry) === true }))
      return omitUndefined({ kind: "probed", observations: [...probed, ...watched], connections, neighbors })
    } finally {
      this.#running.delete(finished.promise)
      finished.resolve()
    }
  }

  async #admit(input: DiagnosisInput, watchers: readonly string[], finished: Promise<void>): Promise<void> {
    const { listProbes, leader, resolvers, announcers } = planProbes(input)
    // MetalLB's nodes get no request, but the connections to them are paced too.
    const nodes = deduplicate([...listProbes().keys(), ...watchers, ...announcers])
    const isBusy = (node: string) =>
      [...this.#running.values()].filter((used) => used.includes(node)).length >= maxServicesPerNode
    while (nodes.some(isBusy)) await Promise.race(this.#running.keys())
    await this.#sleep(Math.max(0, ...nodes.map((node) => (this.#freeAtMs.get(node) ?? 0) - performance.now())))

    for (const node of nodes) {
      // The leader receives the requests that each resolver sends.
      const perAddress = node === leader ? resolvers.length : Number(resolvers.includes(node))
      const packets = listServiceAddresses(input).length * perAddress
      const minMs = watchers.includes(node) ? watchIntervalMs : packetIntervalMs
      this.#freeAtMs.set(node, performance.now() + Math.max(minMs, packets * packetIntervalMs))
    }
    this.#running.set(finished, nodes)
  }

  #sleep(ms: number): Promise<void> {
    return setTimeout(ms, undefined, { signal: this.#signal }).catch(() => undefined)
  }

  /** Reads the client's neighbor cache, which stands in for the probes that MetalLB's nodes cannot make. */
  async #readNeighbors(input: DiagnosisInput, solicited: readonly string[]) {
    if (!planProbes(input).isClientOnly || planConnections(input).length === 0) return undefined
    return this.#client?.readNeighbors(listServiceAddresses(input), solicited)
  }

  /** Also resolves the nodes. The Service's entries are read once, because two rivals keep overwriting them. */
  async #resolveNeighbors(input: DiagnosisInput) {
    const plan = planProbes(input)
    const known = await this.#readNeighbors(input, planSolicited(input, plan, []))
    if (known === undefined) return undefined
    const others = await this.#client?.readNeighbors([], planSolicited(input, plan, known))
    return [...known, ...(others ?? [])]
  }

  /** Connects to the Service as a client, while the `watchers` watch. */
  async #connect(input: DiagnosisInput, watchers: readonly string[]): Promise<ClientTest> {
    const client = this.#client
    const plan = planProbes(input)
    const targets = planConnections(input)
    // A router may keep the routes of a lost session.
    const mayAnswer = isAnnounced(plan) || input.announced.bgp.length > 0
    if (client === undefined || targets.length === 0 || !mayAnswer) return { watched: [], connections: [] }
    return this.#spared.test(targets, async (fresh) => {
      const started = await Promise.all(watchers.map((node) => this.#request(input, node, ["watch"], {})))
      const connect = (target: ClientTarget) => client.connect(target, countConnections(input, plan, target))
      const series = this.#signal.aborted ? [] : await Promise.all(fresh.map(connect))
      const ended = started.flatMap(({ node, answers: { watch } }) => {
        if (watch === undefined || !("observation" in watch)) return []
        const more = plan.listProbes().get(node)?.includes("interfaces") ? [] : (["interfaces"] as const)
        return this.#request(input, node, ["handshakes", ...more], { watch: watch.observation })
      })
      return { watched: await Promise.all(ended), connections: series.flatMap((made) => made ?? []) }
    })
  }

  /** @param shouldCountRequests If true, also asks the announcing node how many ARP and NDP requests it received. */
  async #run(input: DiagnosisInput, shouldCountRequests: boolean): Promise<readonly Observations[]> {
    const { listProbes, leader, nextHops } = planProbes(input)
    const { interfaces } = input.announced.layer2 ?? {}
    const getTargets = (node: string): ProbeTargets =>
      omitUndefined({
        leader,
        interfaces: interfaces === "all" ? undefined : interfaces,
        nextHop: nextHops.find(({ prober }) => prober === node)?.node,
      })
    const runAll = () =>
      Promise.all([...listProbes()].map(([node, names]) => this.#request(input, node, names, getTargets(node))))
    if (leader === undefined || !shouldCountRequests) return runAll()
    const before = await this.#request(input, leader, ["receivedRequests"], {})
    const observations = await runAll()
    return [...observations, ...subtractCounters(before, await this.#request(input, leader, ["receivedRequests"], {}))]
  }

  async #request(
    input: DiagnosisInput,
    node: string,
    probeNames: readonly ProbeName[],
    targets: ProbeTargets,
  ): Promise<Observations> {
    const service = getPartKey(input.service)
    const buildFailure = (message: string): Observations => {
      const answers = Object.fromEntries(probeNames.map((name) => [name, { error: { reason: "failed", message } }]))
      return { service, node, atMs: Date.now(), durationMs: 0, answers }
    }

    const speaker = this.#speakers.find(({ name }) => name === node)
    if (speaker === undefined || input.silentSpeakers.has(node)) return buildFailure("the speaker does not respond")

    for (let retries = 0; ; retries++) {
      try {
        // A speaker reports only for its own node.
        return { ...(await requestProbe(speaker.at, service, probeNames, targets, this.#signal)), service, node }
      } catch (thrown) {
        if (!(thrown instanceof UserError)) throw thrown
        if (this.#signal.aborted) return buildFailure(timedOut)
        // Retry if the speaker's rate limit rejected the request. Other clients may be using up the same limit.
        if (retries === maxBusyRetries || !(thrown instanceof RateLimitError)) return buildFailure(thrown.message)
        await this.#sleep(500)
      }
    }
  }
}

/** Subtracts two readings of a node's ARP and NDP probe counters. Returns an empty list if either reading is missing. */
function subtractCounters(before: Observations, after: Observations): readonly Observations[] {
  const [old, now] = [before.answers.receivedRequests, after.answers.receivedRequests]
  if (old === undefined || now === undefined || !("observation" in old) || !("observation" in now)) return []

  const observation = now.observation.map((counts) => ({
    ...counts,
    probes: counts.probes.map((count) => {
      const earlier = old.observation
        .find(({ address }) => address === counts.address)
        ?.probes.find((probe) => probe.mac === count.mac && probe.interface === count.interface)
      // Use the later packet count as it is if there is no earlier count, or if the speaker has reset the counter.
      if (earlier === undefined || earlier.byBroadcast > count.byBroadcast) return count
      return {
        ...count,
        byBroadcast: count.byBroadcast - earlier.byBroadcast,
        unicastToThisNode: count.unicastToThisNode - earlier.unicastToThisNode,
        repliesSent: count.repliesSent - earlier.repliesSent,
      }
    }),
  }))
  return [{ ...after, answers: { receivedRequests: { observation } } }]
}
