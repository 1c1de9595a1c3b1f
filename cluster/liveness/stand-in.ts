import { getIpFamily, type Ip, type IpFamily } from "../../protocols/ip.ts"
import { isStandingIn } from "./address-state.ts"
import type { AddressTable } from "./address-table.ts"
import type { FailureDetector } from "./detector.ts"
import type { Holders } from "./holders.ts"
import type { MonitoredPeer } from "./peer.ts"
import { RepeatedRequests } from "./repeated-requests.ts"
import { minAckTimeoutMs } from "./settings.ts"
import type { RankedAddress, SegmentContext } from "./state.ts"

interface Ownership {
  readonly table: AddressTable
  readonly holders: Holders
  isPresent(name: string): boolean
}

/** One absence of an owner's speaker. */
interface Absence {
  isReported: boolean
  readonly requests: RepeatedRequests
  /** The families in which a host does not get the replies. ARP and NDP are inspected separately. */
  readonly dropped: Set<IpFamily>
}

/**
 * Decides when this node answers with the MAC of the *owner*: a node that has an address's clients, but whose speaker is silent.
 * That lasts while the owner's machine answers, and at most for the restart time.
 *
 * If the owner's Pod is being replaced, it ends when a host keeps asking. Otherwise it ends when gossip gives the owner up.
 */
export class StandIn {
  readonly #context: SegmentContext
  readonly #detector: FailureDetector
  readonly #ownership: Ownership
  readonly #absences = new Map<MonitoredPeer, Absence>()

  constructor(context: SegmentContext, detector: FailureDetector, ownership: Ownership) {
    this.#context = context
    this.#detector = detector
    this.#ownership = ownership
  }

  /** Returns the owner for which this node stands in, if any. Adds the silent nodes ahead to `dependencies`. */
  findOwner(watched: RankedAddress, dependencies: Set<string>): MonitoredPeer | undefined {
    const owner = this.#findSilentOwner(watched, dependencies)
    if (owner === undefined || !this.#detector.machines.mayRestart(owner)) return undefined
    if (this.#detector.testMachine(owner).state !== "up") return undefined
    if (!this.#absences.has(owner))
      this.#absences.set(owner, { isReported: false, requests: new RepeatedRequests(), dropped: new Set() })
    return this.#shouldTakeOver(watched, owner) ? undefined : owner
  }

  /** Handles a request of a host that is no speaker. Returns true if it is the first sign that the replies are dropped. */
  onRequest(ip: Ip, mac: string): boolean {
    const state = this.#ownership.table.get(ip)
    const owner = isStandingIn(state) ? this.#detector.peers.get(state.owner) : undefined
    const absence = owner && this.#absences.get(owner)
    const family = getIpFamily(ip)
    if (owner === undefined || absence === undefined || absence.dropped.has(family)) return false
    if (!absence.requests.add(ip, mac, this.#context.host.nowMs())) return false
    absence.dropped.add(family)
    this.#context.host.report({ kind: "stand-in-unheard", node: owner.name, ip, mac })
    return true
  }

  /** Returns true if a host does not get the replies that this node sends for the owner in the address's family. */
  isUnheard(owner: MonitoredPeer, ip: Ip): boolean {
    return this.#absences.get(owner)?.dropped.has(getIpFamily(ip)) === true
  }

  /** Reports each absence once, unless the speaker may only have stalled. Forgets the owners that are back. */
  report(): void {
    for (const [owner, absence] of this.#absences) {
      if (!owner.isSilent) this.#absences.delete(owner)
      const isGone = owner.phase === "failed" || this.#detector.machines.get(owner)?.isRefused === true
      if (absence.isReported || !isGone) continue
      absence.isReported = true
      const { name: node, mac = "" } = owner
      const ips = [...this.#ownership.table.states].flatMap(([ip, state]) =>
        isStandingIn(state) && state.owner === node ? ip : [],
      )
      if (ips.length > 0) this.#context.host.report({ kind: "standing-in", node, mac, ips })
    }
  }

  #shouldTakeOver({ ip, role }: RankedAddress, owner: MonitoredPeer): boolean {
    const member = this.#context.members.get(owner.name)
    // The election lags behind gossip, so this node may still be elected when the owner's new speaker has joined.
    const isElected = role === "own" && member?.state !== "alive"
    // Nothing says that a crashed speaker will return, or that its node still forwards.
    if (member?.isRestarting !== true) return isElected
    if (!this.isUnheard(owner, ip)) return false
    // MetalLB's speaker would have left gossip, so the host does not have to wait for its verdict.
    return isElected || (owner.phase === "failed" && this.#detector.machines.get(owner)?.isRefused === true)
  }

  /** Returns the silent node that has the address's clients, unless a running speaker ranks above this one. */
  #findSilentOwner({ ip, ahead }: RankedAddress, dependencies: Set<string>): MonitoredPeer | undefined {
    const { table, holders } = this.#ownership
    let owner: MonitoredPeer | undefined
    for (const name of ahead) {
      const peer = this.#detector.peers.get(name)
      if (peer?.isSilent === true && !holders.has(name)) {
        // Gossip may have given it up already, and the death of its machine would then go unnoticed.
        dependencies.add(name)
        if (this.#hasClients(peer, ip)) owner = peer
      } else if (this.#context.members.get(name)?.state === "alive" || this.#ownership.isPresent(name)) {
        if (peer?.isResponsive === true) this.#assumeAnnouncer(ip, name)
        // A speaker that has just started has never met the owner, so it cannot relieve this node.
        return isStandingIn(table.get(ip)) ? owner : undefined
      }
    }
    return owner
  }

  #hasClients({ name, heardMs }: MonitoredPeer, ip: Ip): boolean {
    const announcer = this.#ownership.table.announcers.get(ip)
    const hasLeft = this.#context.members.get(name)?.state === "left"
    return !hasLeft && announcer?.name === name && heardMs > announcer.sinceMs
  }

  /** If this node has missed the announcement, the leader has the clients, provided that its speaker still runs. */
  #assumeAnnouncer(ip: Ip, leader: string): void {
    const { announcers } = this.#ownership.table
    if (announcers.has(ip)) return
    announcers.set(ip, { name: leader, sinceMs: this.#context.host.nowMs() - minAckTimeoutMs })
    this.#detector.probe(leader, "deferred")
  }
}
