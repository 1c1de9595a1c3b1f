import type { Watched } from "../../cluster/liveness/state.ts"
import { formatMac } from "../../protocols/ethernet/mac.ts"
import { familyOf, type Ip, parseIp } from "../../protocols/ip.ts"
import type { NetworkInterface } from "../../supervision/environment.ts"
import type { Table } from "./answers.ts"
import type { InterfaceWatch } from "./interface.ts"
import type { Layer2Wire } from "./messages.ts"

/** What to watch on one interface. Undefined: nothing. `ownMacs`: the MACs of all interfaces by which this node announces. */
export function watchOf(
  table: Table,
  wire: Layer2Wire,
  on: { readonly link: NetworkInterface; readonly arp: boolean; readonly ndp: boolean },
  ownMacs: readonly string[],
): InterfaceWatch | undefined {
  const { link, arp, ndp } = on
  const { self, liveness, strangers, members, standby, handingOver = [], watchesNodesOn = [], gossip } = wire
  const here = (interfaces: "all" | ReadonlySet<string> | readonly string[]): boolean =>
    interfaces === "all" || new Set(interfaces).has(link.name)
  const audible = (ip: Ip): boolean => (familyOf(ip) === "ipv4" ? arp : ndp)
  const addresses = new Map<Ip, Watched>()
  const watch = (text: string, interfaces: "all" | readonly string[], rest: Omit<Watched, "ip">) => {
    const ip = parseIp(text)
    if (ip !== undefined && audible(ip) && here(interfaces)) addresses.set(ip, { ip, ...rest })
  }
  for (const { ip, interfaces } of handingOver) watch(ip, interfaces, { role: "handing-over", ahead: [] })
  for (const { ip, interfaces, ahead, interfacesOf = {} } of standby) {
    const elsewhere = ahead.filter((name) => interfacesOf[name]?.includes(link.name) === false)
    watch(ip, interfaces, { role: "standby", ahead, ...(elsewhere.length > 0 && { elsewhere }) })
  }
  // Without gossip this node does not know its members, so it cannot tell a stranger from one of them.
  for (const [ip, interfaces] of gossip === undefined ? [] : table.entries) {
    if (!audible(ip) || !here(interfaces)) continue
    const aheadIfGossipIsLate = table.aheadIfGossipIsLate.get(ip)
    addresses.set(ip, {
      ip,
      role: "own",
      ahead: table.ahead.get(ip) ?? [],
      ...(aheadIfGossipIsLate && { aheadIfGossipIsLate }),
    })
  }
  if (addresses.size === 0 && !(liveness && here(watchesNodesOn))) return undefined
  const mac = formatMac(link.mac)
  const desired = { self, mac, ownMacs, members, addresses: [...addresses.values()], liveness, strangers }
  return { ...(gossip === undefined ? {} : { gossip }), desired }
}
