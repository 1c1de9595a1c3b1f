import type { ServiceKey } from "../../config/objects.ts"
import type { SourcedHistoryEntry } from "./merge.ts"

/** Describes a moment in the past: which nodes announced each Service address, and which BGP sessions were up. */
export interface HistoricalState {
  /** The nodes that announce each address. Addresses are in order of first appearance. */
  readonly addresses: ReadonlyMap<string, AnnouncedAddress>
  readonly sessions: readonly { readonly node: string; readonly peer: string; readonly isUp: boolean }[]
}

interface AnnouncedAddress {
  readonly services: readonly ServiceKey[]
  /** The node that answers ARP or NDP for the address, if any. */
  readonly layer2?: string
  /** The nodes that announce the address by BGP. */
  readonly bgp: readonly string[]
}

/** Reconstructs the announcements and BGP sessions at `atMs` (Unix milliseconds) from history entries, sorted oldest first. */
export function reconstructState(entries: readonly SourcedHistoryEntry[], atMs: number): HistoricalState {
  const addresses = new Map<string, AnnouncedAddress>()
  const sessions = new Map<string, HistoricalState["sessions"][number]>()
  const change = (ips: readonly string[], update: (address: AnnouncedAddress) => AnnouncedAddress) => {
    for (const ip of ips) addresses.set(ip, update(addresses.get(ip) ?? { services: [], bgp: [] }))
  }

  for (const entry of entries) {
    if (entry.atMs > atMs) break
    const { by } = entry
    switch (entry.type) {
      case "address-assigned":
      case "address-kept":
        change(entry.ips, (address) => ({ ...address, services: addName(address.services, entry.service) }))
        break
      case "address-released":
        change(entry.ips, (address) => ({ ...address, services: removeName(address.services, entry.service) }))
        break
      case "announcement-started":
        change(entry.ips, (address) => {
          const known = { ...address, services: addName(address.services, entry.service) }
          return entry.protocol === "bgp" ? { ...known, bgp: addName(address.bgp, by) } : { ...known, layer2: by }
        })
        break
      case "announcement-ended":
        if (entry.protocol === "bgp") change(entry.ips, (address) => ({ ...address, bgp: removeName(address.bgp, by) }))
        // Clear this node as the layer 2 announcer of the addresses, unless it is handing them over to another node
        // (`to`). In a handover, the node keeps answering ARP and NDP, so it stays the announcer until the
        // `handed-over` event.
        else if (entry.to === undefined) change(entry.ips, (address) => replaceAnnouncer(address, by))
        break
      case "taken-over":
        change(entry.ips, (address) => ({ ...address, layer2: by }))
        break
      case "stood-in":
        change(entry.ips, (address) => ({ ...address, layer2: entry.node }))
        break
      case "handed-back":
      case "handed-over":
        change(entry.ips, (address) => replaceAnnouncer(address, by, entry.to))
        break
      case "session-up":
      case "session-down": {
        const { peer } = entry
        sessions.set(`${by} ${peer}`, { node: by, peer, isUp: entry.type === "session-up" })
        break
      }
      case "started":
      case "stopped":
        if (entry.component === "controller") break
        change([...addresses.keys()], (address) =>
          replaceAnnouncer({ ...address, bgp: removeName(address.bgp, by) }, by),
        )
        for (const [key, { node }] of sessions) if (node === by) sessions.delete(key)
        break
      case "address-refused":
      case "conflict":
      case "split-brain":
      case "routes-sent":
      case "path-up":
      case "path-down":
      case "configuration-adopted":
      case "configuration-refused":
      case "actor-crashed":
        break
    }
  }

  return { addresses, sessions: [...sessions.values()] }
}

const addName = (names: readonly string[], name: string) => (names.includes(name) ? names : [...names, name])
const removeName = (names: readonly string[], name: string) => names.filter((other) => other !== name)

/** Changes the address's layer 2 announcer from `node` to `to`. Does nothing unless `node` is the current announcer. */
function replaceAnnouncer(address: AnnouncedAddress, node: string, to?: string): AnnouncedAddress {
  if (address.layer2 !== node) return address
  const { layer2: _, ...rest } = address
  return to === undefined ? rest : { ...rest, layer2: to }
}
