import type { ServiceKey } from "../../config/objects.ts"
import type { SourcedHistoryEntry } from "./merge.ts"
import { SilentNodes } from "./silence.ts"
import { WantedSessions } from "./wanted-sessions.ts"

export interface ReplayedAddress {
  readonly services: Set<ServiceKey>
  readonly bgp: Set<string>
  /** The nodes that believe that they answer ARP or NDP, the latest last. */
  readonly claims: Set<string>
  /** The one among them that clients use. */
  layer2: string | undefined
  /** True while another node answers for `layer2`, which then keeps the address through a restart of its speaker. */
  hasStandIn: boolean
}

/** Works out the announcements and sessions from history entries. Apply them oldest first, after `markStandIns`. */
export class Replay {
  readonly addresses = new Map<string, ReplayedAddress>()
  readonly sessions = new WantedSessions()
  readonly silent = new SilentNodes()
  readonly #assigned = new Map<ServiceKey, readonly string[]>()

  /** Calls `onMove` for each address whose layer 2 node the entry changes. */
  apply(entry: SourcedHistoryEntry, onMove?: (ip: string, address: ReplayedAddress) => void): void {
    const { type, by } = entry
    this.silent.apply(entry)
    this.sessions.apply(entry)
    // An assignment replaces all addresses of its Service.
    if (type === "address-assigned" || type === "address-kept") {
      for (const ip of this.#assigned.get(entry.service) ?? []) this.addresses.get(ip)?.services.delete(entry.service)
      this.#assigned.set(entry.service, entry.ips)
    }

    const concernsAll = ["started", "stopped", "node-silent", "node-responds"].includes(type)
    for (const ip of "ips" in entry ? entry.ips : concernsAll ? this.addresses.keys() : []) {
      const address = this.addresses.get(ip) ?? createAddress()
      this.addresses.set(ip, address)
      const before = address.layer2
      // The replaced node may be dead, and never record that it has stopped.
      if (type === "taken-over" && !this.silent.isDown(by)) address.claims.delete(entry.from)
      const candidates = [change(address, entry), before, ...[...address.claims].reverse()]
      address.layer2 = candidates.find((node) => node && address.claims.has(node) && !this.silent.isDown(node))
      if (address.layer2 !== before) onMove?.(ip, address)
    }
  }
}

const createAddress = (): ReplayedAddress => ({
  services: new Set(),
  bgp: new Set(),
  claims: new Set(),
  layer2: undefined,
  hasStandIn: false,
})

/** Returns the node that claims the address by this entry, if any. */
function change(address: ReplayedAddress, entry: SourcedHistoryEntry): string | undefined {
  const { services, bgp, claims } = address
  const { type, by } = entry
  const claim = (node: string) => {
    claims.delete(node)
    claims.add(node)
    address.hasStandIn = type === "stood-in"
    return node
  }

  if (entry.isStandIn) return undefined
  if (type === "taken-over") return claim(by)
  if (type === "stood-in") return claim(entry.node)
  if (type === "address-assigned" || type === "address-kept") services.add(entry.service)
  if (type === "address-released") services.delete(entry.service)
  if (type === "announcement-started") {
    services.add(entry.service)
    if (entry.protocol === "layer2") return claim(by)
    bgp.add(by)
  }
  if (type === "announcement-ended") {
    if (entry.protocol === "bgp") bgp.delete(by)
    // In a hand-over, the node answers until its entry `handed-over`.
    else if (entry.to === undefined) claims.delete(by)
  }
  if (type === "handed-back" || type === "handed-over") {
    claims.delete(by)
    if (address.layer2 === by && entry.to !== undefined) return claim(entry.to)
  }
  if (type === "started" || type === "stopped") {
    bgp.delete(by)
    if (!address.hasStandIn) claims.delete(by)
  }
  return undefined
}
