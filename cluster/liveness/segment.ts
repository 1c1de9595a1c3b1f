import type { Heartbeat } from "../../protocols/heartbeat/message.ts"
import type { Ip } from "../../protocols/ip.ts"
import { ConflictHandler } from "./conflicts.ts"
import { FailureDetector, type FailureDetectorListener, type FailureDetectorOptions } from "./detector.ts"
import { AddressOwnership } from "./ownership.ts"
import { ReachabilityChecker, type ReachabilityResult } from "./reachability.ts"
import { heartbeatIntervalMs } from "./settings.ts"
import {
  type ElectionOverrides,
  type AddressClaim,
  type SegmentConfig,
  type LivenessCounts,
  noLivenessCounts,
  type SegmentContext,
  type SegmentEnvironment,
} from "./state.ts"

/** The state of heartbeats on one interface, for `troupe status`. */
export interface HeartbeatStatus {
  /** The names of the speakers that this node monitors and that answer its heartbeats. */
  readonly responsive: readonly string[]
  /** Live gossip members that do not answer on this interface. */
  readonly unresponsive: readonly string[]
}

/**
 * Detects failed speakers on one interface, and decides which addresses this node announces there.
 * Deterministic, with no I/O.
 */
export class SegmentLiveness {
  readonly #context: SegmentContext
  readonly #detector: FailureDetector
  readonly #ownership: AddressOwnership
  readonly #conflicts: ConflictHandler
  readonly #reachability: ReachabilityChecker
  #members: SegmentConfig["members"] = []

  constructor(host: SegmentEnvironment, options: FailureDetectorOptions) {
    const config = { self: "", mac: "", liveness: false, conflictPolicy: "defend" } as const
    this.#context = { host, config, members: new Map(), counts: { ...noLivenessCounts } }
    this.#detector = new FailureDetector(this.#context, this.#createListener(), options)
    this.#ownership = new AddressOwnership(this.#context, this.#detector)
    this.#conflicts = new ConflictHandler(this.#context, this.#detector, this.#ownership)
    this.#reachability = new ReachabilityChecker(this.#context, this.#ownership)
  }

  /** When the caller must next call `tick`, or Infinity if no timer is running. Any method call can change this time. */
  get dueMs(): number {
    return Math.min(this.#detector.dueMs, this.#ownership.dueMs, this.#conflicts.dueMs)
  }

  /**
   * The sets of Service addresses that this node has taken over, has given up or is handing over.
   * These sets override the election result when this node decides whether to answer an ARP or NDP request.
   */
  get answering(): ElectionOverrides {
    return this.#ownership.answering
  }

  get reachability(): ReachabilityResult {
    return this.#reachability.result
  }

  get heartbeats(): HeartbeatStatus {
    const { peers, responsive } = this.#detector
    const isAlive = (name: string) => this.#context.members.get(name)?.state === "alive"
    const silent = [...peers.values()].filter(({ name, cause }) => cause !== undefined && isAlive(name))
    return { responsive, unresponsive: silent.map(({ name }) => name) }
  }

  /** Returns the numbers of address takeovers, conflicts, heartbeat pings and similar events since the previous call. */
  takeCounts(): LivenessCounts {
    const counts = { ...this.#context.counts }
    Object.assign(this.#context.counts, noLivenessCounts)
    return counts
  }

  /**
   * Gives this liveness monitor new settings, gossip members and layer 2 election results.
   * @param removed If given, the update is incremental and deletes these addresses.
   * Otherwise it replaces all addresses.
   */
  update(desired: SegmentConfig, removed?: readonly Ip[], inherited?: ElectionOverrides): void {
    const { self, mac, liveness, conflictPolicy, members, addresses } = desired
    const { config, members: before } = this.#context
    const ownership = this.#ownership
    this.#context.config = { self, mac, liveness, conflictPolicy }
    const removedIps = removed ?? new Set(ownership.table.keys()).difference(new Set(addresses.map(({ ip }) => ip)))
    for (const ip of removedIps) ownership.remove(ip)
    for (const watched of addresses) {
      const { ip } = watched
      // After a restart of the failure detector, keep answering ARP and NDP for an address whose takeover or hand-over
      // was in progress.
      ownership.upsert(watched, inherited?.taken.has(ip) === true || inherited?.handingOver?.has(ip) === true)
    }
    if (members !== this.#members || liveness !== config.liveness) {
      this.#members = members
      this.#context.members = indexByName(members)
      this.#detector.update(before)
      this.#conflicts.invalidate()
      ownership.evaluateAll()
      // A speaker that was out of contact may have announced this node's addresses. So announce them again when a
      // speaker joins or leaves gossip, as MetalLB does.
      const changed = before.size === 0 ? [] : members.filter(({ name, state }) => state !== before.get(name)?.state)
      // Announce this node's addresses again if heartbeats are unreliable for a speaker that joined or left gossip.
      // Where heartbeats are reliable, they already reveal an address that both nodes announce.
      if (changed.some(({ name }) => !this.#detector.covers(name))) this.#reannounce()
    }
    for (const { ip } of addresses) ownership.evaluate(ip)
  }

  /** Handles a heartbeat whose authentication tag has been verified. */
  onHeartbeat(message: Heartbeat): void {
    this.#detector.receive(message)
  }

  /** Handles an ARP or NDP packet that claims an address. The caller must drop packets that this node's other interfaces sent. */
  onClaim(claim: AddressClaim): void {
    if (claim.mac === this.#context.config.mac) return
    this.#reachability.onClaim(claim.ip)
    this.#conflicts.onClaim(claim)
  }

  /** Handles the result of a TCP connection attempt to a peer's gossip port. It is not called if the attempt times out. */
  onPortProbe(name: string, result: "accepts" | "refused"): void {
    this.#detector.onPortProbe(name, result)
  }

  /** Runs the timers that are due. */
  tick(): void {
    this.#detector.tick()
    this.#conflicts.tick()
    this.#ownership.tick()
  }

  #reannounce(): void {
    for (const ip of this.#ownership.listAnnounced())
      if (this.#context.host.isOnLink(ip)) this.#ownership.reannounce(ip, heartbeatIntervalMs)
  }

  #createListener(): FailureDetectorListener {
    return {
      dependsOn: (name) => this.#ownership.dependsOn(name),
      isNextAfter: (name) => this.#ownership.isNextAfter(name),
      listQueriedPeers: () => this.#ownership.queries.keys(),
      buildPingPayload: (name) => this.#ownership.buildPingPayload(name),
      buildAckPayload: (ping) => ({
        addresses: this.#ownership.buildAckPayload(ping),
        sample: ping.from === this.#detector.firstMonitor ? this.#reachability.takeSample() : undefined,
      }),
      onAck: (ack) => {
        this.#ownership.onAck(ack)
        this.#reachability.onAck(ack)
      },
      onPeerChange: (peer) => {
        this.#ownership.onPeerChange(peer)
        this.#reachability.forget(peer.name)
      },
      onRejoin: () => this.#ownership.onRejoin(),
    }
  }
}

/**
 * Caches a lookup table by node name for each gossip member list, so that it is not rebuilt for every network
 * interface.
 */
const indexes = new WeakMap<SegmentConfig["members"], SegmentContext["members"]>()

function indexByName(members: SegmentConfig["members"]): SegmentContext["members"] {
  const index = indexes.get(members) ?? new Map(members.map((member) => [member.name, member]))
  indexes.set(members, index)
  return index
}
