import type { HostRoutingTableEntry } from "../../../common/host-network.ts"
import type {
  IngressInterface,
  ProbeResult,
  SourceRoute,
  ReturnPathObservation,
} from "../../../diagnosis/observations.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { parsePrefix } from "../../../protocols/prefix.ts"
import {
  toProbeFailure,
  type ProbeLink,
  type ProbeContext,
  sleepInProbe,
  toProbeSystemError,
  toProbeSuccess,
} from "../context.ts"
import { aggregateSourceRoutes, pickAddressInPrefix } from "../sources.ts"

const maxInterfaces = 8
/** The `rp_filter` test reads at most this many routes from the kernel, because a node that runs BGP may have 100,000. */
const maxRoutes = 500
const maxSources = 100
/** The time between two readings of the kernel's counter of packets that the reverse path filter dropped. */
const watchedMs = 500
const dropCounter = "IPReversePathFilter"

/**
 * Tests whether `rp_filter` accepts client packets on each interface that receives Service traffic. The test uses one
 * example client address from each prefix in the routing table.
 */
export async function probeReturnPath({
  environment,
  host,
  links,
  subject,
}: ProbeContext): Promise<ProbeResult<ReturnPathObservation>> {
  if (subject.addresses.every((address) => address.includes(":")))
    return toProbeFailure("not-applicable", "rp_filter applies only to IPv4, and the Service has no IPv4 address")

  const before = host.tcpCounters().get(dropCounter) ?? 0
  const routes = host.listRoutes(maxRoutes)
  if (!routes.ok) return toProbeSystemError(routes.error)

  const names = new Map(links.map(({ index, name }) => [index, name]))
  // The `rp_filter` test simulates a client, so it must not use this node's own addresses as the source.
  // With kube-proxy in IPVS mode, those include every Service address.
  const ownAddresses = new Set(links.flatMap((link) => link.addresses.map(({ address }) => address)))

  const findIpv4 = (link: ProbeLink) => link.addresses.find(({ address }) => !address.includes(":"))?.address
  const ingress = links.filter((link) => link.canAnnounce || hasSession(link, subject))
  // A node has many interfaces without an address, and clients use only those that an advertisement or a session names.
  const isNamed = (link: ProbeLink) =>
    subject.leader?.interfaces?.includes(link.name) === true || hasSession(link, subject)
  const anyOwn = links
    .filter(({ loopback }) => !loopback)
    .map(findIpv4)
    .find(Boolean)
  const numbered = ingress.filter((link) => findIpv4(link) !== undefined)

  const arriving: IngressInterface[] = []
  for (const link of [...new Set([...ingress.filter(isNamed), ...numbered])].slice(0, maxInterfaces)) {
    const settings = host.settings(link.name)
    const own = findIpv4(link) ?? anyOwn
    if (!settings.ok || own === undefined) continue
    const checkReversePath = (from: string) => host.accepts(from, own, link.index)
    const sources = listSourceRoutes(routes.value, names, ownAddresses, checkReversePath)
    arriving.push({
      interface: link.name,
      rpFilter: settings.value.rpFilter,
      ...(findIpv4(link) === undefined && { isUnnumbered: true }),
      sources: sources.slice(0, maxSources),
      omittedSources: Math.max(0, sources.length - maxSources) + Number(routes.value.length >= maxRoutes),
    })
  }
  if (arriving.length === 0)
    return toProbeFailure("not-applicable", "the node's layer 2 and BGP interfaces have no IPv4 address")

  await sleepInProbe(environment, watchedMs)
  const reversePathDrops = host.tcpCounters().get(dropCounter) ?? 0
  return toProbeSuccess({ arriving, reversePathDrops, reversePathDropsNow: reversePathDrops - before })
}

const hasSession = ({ addresses }: ProbeLink, { sessions }: ProbeContext["subject"]): boolean =>
  sessions.some(({ transport }) => addresses.some(({ address }) => address === transport.local?.address.split("%")[0]))

function listSourceRoutes(
  routes: readonly HostRoutingTableEntry[],
  names: ReadonlyMap<number, string>,
  own: ReadonlySet<string>,
  checkReversePath: (from: string) => ReturnType<ProbeContext["host"]["accepts"]>,
): readonly SourceRoute[] {
  // The kernel lists the routes to a prefix by ascending metric. Reverse them, so that the Map keeps the preferred one.
  // A rule may lead to another table, so a route that discards packets counts only if its prefix has no other.
  const { discarding = [], usable = [] } = Object.groupBy(routes.toReversed(), ({ interfaceIndex }) =>
    interfaceIndex === undefined ? "discarding" : "usable",
  )
  const known = new Map([...discarding, ...usable].map((route) => [route.prefix, route]))
  const defaultRoute = "0.0.0.0/0"
  const prefixes = [...new Set([...known.keys(), defaultRoute])].flatMap((text) => parsePrefix(text) ?? [])
  const sources = prefixes.flatMap((prefix): SourceRoute[] => {
    const example = pickAddressInPrefix(prefix, prefixes, own)
    const accepted = example === undefined ? undefined : checkReversePath(example)
    // Skip this route if the kernel could not be asked whether `rp_filter` accepts packets from its prefix.
    if (accepted?.ok !== true) return []
    const route = known.get(prefix.text)
    const returnInterface = route?.interfaceIndex === undefined ? undefined : names.get(route.interfaceIndex)
    return [omitUndefined({ prefix: prefix.text, accepted: accepted.value, returnInterface, gateway: route?.gateway })]
  })
  return aggregateSourceRoutes(sources)
}
