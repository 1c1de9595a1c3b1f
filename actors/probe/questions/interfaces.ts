import type { InterfaceSeen, InterfacesSeen, Looked, NeighbourSeen } from "../../../diagnosis/observations.ts"
import { formatMac } from "../../../protocols/ethernet/mac.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { parseIp } from "../../../protocols/ip.ts"
import { type Link, type Looking, refused, seen } from "../looking.ts"
import { ownAddress } from "../neighbourhood.ts"

const mostInterfaces = 32
/** In IPVS mode a node has the addresses of all Services on one interface. */
const mostAddresses = 32
const mostNeighbours = 1_000
/** A node with many Pods has many neighbours that are of no interest here. */
const mostRead = 20_000

/** How the kernel is set up where the Service's traffic arrives, and whom it knows there. */
export function lookAtInterfaces({ host, links, subject }: Looking): Looked<InterfacesSeen> {
  const own = new Set(subject.addresses)
  const ips = subject.addresses.flatMap((text) => parseIp(text) ?? [])
  const relevant = links.filter(
    (link) => subject.leader?.interfaces?.includes(link.name) || ips.some((ip) => ownAddress(link, ip) !== undefined),
  )
  const concerned = [...new Set([...relevant, ...links.filter(({ canAnnounce }) => canAnnounce)])].slice(
    0,
    mostInterfaces,
  )
  const interfaces: InterfaceSeen[] = []
  for (const link of concerned) {
    const settings = host.settings(link.name)
    // Gone since the list was made.
    if (!settings.ok && settings.error.code === "ENOENT") continue
    if (!settings.ok) return refused(settings.error)
    const master = links.find(({ index }) => index === link.masterIndex)?.name
    interfaces.push(omitUndefined({ ...shown(link, own), ...settings.value, restriction: link.restriction, master }))
  }
  const neighbours = host.neighbours(mostRead)
  if (!neighbours.ok) return refused(neighbours.error)
  const names = new Map(concerned.map(({ index, name }) => [index, name]))
  const near = neighbours.value.flatMap(({ address, interfaceIndex, mac, state }): NeighbourSeen[] => {
    const name = names.get(interfaceIndex)
    // Groups, and the addresses of loopback.
    return name === undefined || state === "noarp" ? [] : [{ address, interface: name, mac: formatMac(mac), state }]
  })
  return seen({
    interfaces,
    neighbours: near.slice(0, mostNeighbours),
    neighboursLeftOut: Math.max(0, near.length - mostNeighbours),
  })
}

const shown = ({ name, mac, loopback, up, canAnnounce, addresses }: Link, own: ReadonlySet<string>) => ({
  name,
  mac: loopback ? "" : formatMac(mac),
  up,
  canAnnounce,
  addresses: addresses.slice(0, mostAddresses).map(({ address, prefixLength }) => `${address}/${prefixLength}`),
  serviceAddresses: addresses.map(({ address }) => address).filter((address) => own.has(address)),
})
