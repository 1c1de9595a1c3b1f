import type {
  ObservedInterface,
  NodeLinkLayerState,
  ProbeResult,
  ObservedNeighbor,
} from "../../../diagnosis/observations.ts"
import { formatMac } from "../../../protocols/ethernet/mac.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { parseIp } from "../../../protocols/ip.ts"
import { type ProbeLink, type ProbeContext, toProbeSystemError, toProbeSuccess, maxNeighborsRead } from "../context.ts"
import { findSourceAddress } from "../resolver.ts"

const maxInterfaces = 32
/** The maximum number of addresses reported per interface. In IPVS mode, one interface has all Service addresses. */
const maxAddresses = 32
const maxNeighbors = 1_000

/** Reads the sysctls and the ARP and NDP table entries of the interfaces that may carry the Service's traffic. */
export function probeInterfaces(context: ProbeContext): ProbeResult<NodeLinkLayerState> {
  const { host, links, subject } = context
  const own = new Set(subject.addresses)
  const ips = subject.addresses.flatMap((text) => parseIp(text) ?? [])
  const relevant = links.filter(
    (link) =>
      subject.leader?.interfaces?.includes(link.name) || ips.some((ip) => findSourceAddress(link, ip) !== undefined),
  )
  const reported = [...new Set([...relevant, ...links.filter(({ canAnnounce }) => canAnnounce)])].slice(
    0,
    maxInterfaces,
  )

  const interfaces: ObservedInterface[] = []
  for (const link of reported) {
    const settings = host.settings(link.name)
    // The interface was removed since it was listed.
    if (!settings.ok && settings.error.code === "ENOENT") continue
    if (!settings.ok) return toProbeSystemError(settings.error)
    const master = links.find(({ index }) => index === link.masterIndex)?.name
    interfaces.push(
      omitUndefined({ ...describeLink(link, own), ...settings.value, restriction: link.restriction, master }),
    )
  }

  const neighbors = host.neighbors(maxNeighborsRead)
  if (!neighbors.ok) return toProbeSystemError(neighbors.error)
  const names = new Map(reported.map(({ index, name }) => [index, name]))
  const entries = neighbors.value.flatMap(({ address, interfaceIndex, mac, state }): ObservedNeighbor[] => {
    const name = names.get(interfaceIndex)
    // Skip neighbor cache entries in the state NOARP. They are for multicast and loopback addresses.
    return name === undefined || state === "noarp" ? [] : [{ address, interface: name, mac: formatMac(mac), state }]
  })
  return toProbeSuccess({ interfaces, neighbors: entries.slice(0, maxNeighbors) })
}

const describeLink = ({ name, mac, loopback, up, canAnnounce, addresses }: ProbeLink, own: ReadonlySet<string>) => ({
  name,
  mac: loopback ? "" : formatMac(mac),
  up,
  canAnnounce,
  addresses: addresses.slice(0, maxAddresses).map(({ address, prefixLength }) => `${address}/${prefixLength}`),
  serviceAddresses: addresses.map(({ address }) => address).filter((address) => own.has(address)),
})
