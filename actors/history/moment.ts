import type { ServiceKey } from "../../config/facts.ts"
import type { Told } from "./merge.ts"

/** Who announced what at a moment. */
export interface Moment {
  /** In the order in which they were first heard of. */
  readonly addresses: ReadonlyMap<string, AnnouncedAddress>
  readonly sessions: readonly { readonly node: string; readonly peer: string; readonly isUp: boolean }[]
}

export interface AnnouncedAddress {
  readonly services: readonly ServiceKey[]
  /** The node that answers by ARP or NDP. Absent: none. */
  readonly layer2?: string
  /** Nodes that announce it by BGP. */
  readonly bgp: readonly string[]
}

/** From merged entries, the oldest first. What happened later than `atMs` does not count. */
export function momentAt(told: readonly Told[], atMs: number): Moment {
  const addresses = new Map<string, AnnouncedAddress>()
  const sessions = new Map<string, Moment["sessions"][number]>()
  const change = (ips: readonly string[], how: (one: AnnouncedAddress) => AnnouncedAddress) => {
    for (const ip of ips) addresses.set(ip, how(addresses.get(ip) ?? { services: [], bgp: [] }))
  }
  for (const entry of told) {
    if (entry.atMs > atMs) break
    const { by } = entry
    switch (entry.what) {
      case "address-given":
      case "address-kept":
        change(entry.ips, (one) => ({ ...one, services: withOne(one.services, entry.service) }))
        break
      case "address-freed":
        change(entry.ips, (one) => ({ ...one, services: without(one.services, entry.service) }))
        break
      case "announcement-begun":
        change(entry.ips, (one) => {
          const known = { ...one, services: withOne(one.services, entry.service) }
          return entry.protocol === "bgp" ? { ...known, bgp: withOne(one.bgp, by) } : { ...known, layer2: by }
        })
        break
      case "announcement-ended":
        if (entry.protocol === "bgp") change(entry.ips, (one) => ({ ...one, bgp: without(one.bgp, by) }))
        // With a new leader this node goes on answering until it hears that one.
        else if (entry.to === undefined) change(entry.ips, (one) => notAnsweredBy(one, by))
        break
      case "taken-over":
        change(entry.ips, (one) => ({ ...one, layer2: by }))
        break
      case "given-back":
      case "handed-over":
        change(entry.ips, (one) => notAnsweredBy(one, by, entry.to))
        break
      case "session-up":
      case "session-down": {
        const { peer } = entry
        sessions.set(`${by} ${peer}`, { node: by, peer, isUp: entry.what === "session-up" })
        break
      }
      case "started":
      case "stopped":
        if (entry.component === "controller") break
        change([...addresses.keys()], (one) => notAnsweredBy({ ...one, bgp: without(one.bgp, by) }, by))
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

const withOne = (all: readonly string[], one: string) => (all.includes(one) ? all : [...all, one])
const without = (all: readonly string[], one: string) => all.filter((other) => other !== one)

/** If it was this node that answered. `to`: who does now. */
function notAnsweredBy(address: AnnouncedAddress, node: string, to?: string): AnnouncedAddress {
  if (address.layer2 !== node) return address
  const { layer2: _, ...rest } = address
  return to === undefined ? rest : { ...rest, layer2: to }
}
