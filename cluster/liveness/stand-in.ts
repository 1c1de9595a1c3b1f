import { getIpFamily, type Ip } from "../../protocols/ip.ts"
import type { AddressTable } from "./address-table.ts"
import type { FailureDetector } from "./detector.ts"
import type { Holders } from "./holders.ts"
import type { MonitoredPeer } from "./peer.ts"
import { minAckTimeoutMs } from "./settings.ts"
import type { RankedAddress, SegmentContext } from "./state.ts"

/** Hosts repeat an unanswered request within a second (RFC 1122 §2.3.2.1, RFC 4861 §10). */
const repeatWithinMs = 1500
const maxRequests = 3
const maxRequesters = 256
const askIntervalMs = 400

interface Ownership {
  readonly table: AddressTable
  readonly holders: Holders
  isPresent(name: string): boolean
}

/**
 * Decides when this node answers with the MAC of a node whose speaker is gone. The switch counts as dropping these replies if a
 * host keeps asking, unless another speaker has received one: some hosts ask often for reasons of their own.
 */
export class StandIn {
  readonly #context: SegmentContext
  readonly #detector: FailureDetector
  readonly #ownership: Ownership
  /** The silent owners, and whether each was reported. */
  readonly #owners = new Map<MonitoredPeer, boolean>()
  /** By address family, because ARP and NDP are inspected separately. */
  readonly #results = new Map<string, "passed" | "dropped">()
  readonly #requests = new Map<string, { readonly count: number; readonly atMs: number }>()
  /** The address that this node requests for another stand-in. */
  #asked: { readonly ip: Ip; readonly atMs: number; hasReply: boolean } | undefined

  constructor(context: SegmentContext, detector: FailureDetector, ownership: Ownership) {
    this.#context = context
    this.#detector = detector
    this.#ownership = ownership
  }

  /** Returns the node that has the address's clients, if only its speaker is gone and this node is next. */
  findOwner({ ip, role, ahead }: RankedAddress, dependencies: Set<string>): MonitoredPeer | undefined {
    const { peers, machines } = this.#detector
    const { announcers } = this.#ownership.table
    const announcer = announcers.get(ip)
    let owner: MonitoredPeer | undefined
    for (const name of ahead) {
      const [peer, state] = [peers.get(name), this.#context.members.get(name)?.state]
      if (peer?.isSilent !== true || this.#ownership.holders.has(name)) {
        if (announcer === undefined && peer?.isResponsive === true) {
          // This node has missed the announcement. The leader has the clients, provided that its speaker still runs.
          announcers.set(ip, { name, sinceMs: this.#context.host.nowMs() - minAckTimeoutMs })
          this.#detector.probe(name, "deferred")
        }
        if (state !== "alive" && !this.#ownership.isPresent(name)) continue
        // A speaker that has just started has never met the owner, so it cannot relieve this node.
        if (this.#ownership.table.getState(ip) === "standing-in") break
        return undefined
      }
      dependencies.add(name)
      const hasClients = state !== "left" && name === announcer?.name && peer.heardMs > announcer.sinceMs
      if (hasClients && machines.mayRestart(peer)) owner ??= peer
    }
    const machine = owner && this.#detector.testMachine(owner)
    if (owner === undefined || machine?.state !== "up") return undefined
    if (!this.#owners.has(owner)) this.#owners.set(owner, false)
    const isFutile = machine.isStopped === true || this.#results.get(getIpFamily(ip)) === "dropped"
    // Gossip alone would have moved the address by now.
    return role === "own" && isFutile ? undefined : owner
  }

  /** Reports each owner once, unless it has only stalled for a moment. Forgets those that are back. */
  report(): void {
    for (const [peer, isReported] of this.#owners) {
      const { name: node, mac = "", isSilent, failure } = peer
      if (!isSilent) for (const map of [this.#results, this.#requests]) map.clear()
      if (!isSilent) this.#owners.delete(peer)
      if (isReported || (failure === undefined && this.#detector.machines.get(peer)?.isRefused !== true)) continue
      const ips = [...this.#ownership.table.entries].flatMap(([ip, entry]) =>
        "owner" in entry && entry.owner === node ? ip : [],
      )
      if (ips.length > 0) this.#context.host.report({ kind: "standing-in", node, mac, ips })
      this.#owners.set(peer, true)
    }
  }

  /** Returns an address for which this node stands in, until another speaker has received such a reply. */
  findUnchecked(): Ip | undefined {
    const { table } = this.#ownership
    const isUnchecked = (ip: Ip) =>
      table.getState(ip) === "standing-in" && this.#results.get(getIpFamily(ip)) !== "passed"
    return this.#owners.size === 0 ? undefined : table.entries.keys().find(isUnchecked)
  }

  /** Returns true if this request shows that the replies are dropped. */
  onRequest(ip: Ip, mac: string): boolean {
    if (this.#ownership.table.getState(ip) !== "standing-in" || this.#results.has(getIpFamily(ip))) return false
    const [key, atMs] = [`${ip} ${mac}`, this.#context.host.nowMs()]
    const last = this.#requests.get(key)
    const count = last !== undefined && atMs - last.atMs <= repeatWithinMs ? last.count + 1 : 1
    if (this.#requests.size < maxRequesters || last !== undefined) this.#requests.set(key, { count, atMs })
    else for (const [old, seen] of this.#requests) if (atMs - seen.atMs > repeatWithinMs) this.#requests.delete(old)
    if (count >= maxRequests) this.#results.set(getIpFamily(ip), "dropped")
    return count >= maxRequests
  }

  onPassed(ip: Ip): void {
    this.#results.set(getIpFamily(ip), "passed")
  }

  /** Requests `ip` for another stand-in. Returns true once a reply has arrived. */
  ask(ip: Ip): boolean {
    const atMs = this.#context.host.nowMs()
    const { ip: last, atMs: lastMs = -Infinity, hasReply = false } = this.#asked ?? {}
    if (last === ip && hasReply && atMs - lastMs < repeatWithinMs) return true
    if ((hasReply || atMs - lastMs >= askIntervalMs) && this.#context.host.resolve(ip, undefined) === "sent")
      this.#asked = { ip, atMs, hasReply: false }
    return false
  }

  onClaim(ip: Ip): void {
    if (this.#asked?.ip === ip) this.#asked.hasReply = true
  }
}
