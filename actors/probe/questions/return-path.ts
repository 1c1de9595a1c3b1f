import type { ArrivingSeen, Looked, SourceSeen, ReturnPathSeen } from "../../../diagnosis/observations.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { parsePrefix } from "../../../protocols/prefix.ts"
import type { HostWay } from "../../../supervision/environment.ts"
import { hindered, type Link, type Looking, pause, refused, seen } from "../looking.ts"
import { condensed, exampleOf } from "../sources.ts"

const mostInterfaces = 8
/** A node that takes routes from a router may have a hundred thousand. */
const mostRoutes = 500
const mostSources = 100
/** Packets that are dropped again and again show in this time. */
const watchedMs = 500
const dropCounter = "IPReversePathFilter"

/** Asks the kernel what it would do with packets from each part of the environment, where the Service's traffic arrives. */
export async function probeReturnPath({ environment, host, links, subject }: Looking): Promise<Looked<ReturnPathSeen>> {
  if (subject.addresses.every((address) => address.includes(":")))
    return hindered("not-applicable", "rp_filter is about IPv4, and the Service has no IPv4 address")
  const before = host.tcpCounters().get(dropCounter) ?? 0
  const ways = host.ways(mostRoutes)
  if (!ways.ok) return refused(ways.error)
  const names = new Map(links.map(({ index, name }) => [index, name]))
  // In IPVS mode a node has the addresses of all Services.
  const ownAddresses = new Set(links.flatMap((link) => link.addresses.map(({ address }) => address)))
  const arriving: ArrivingSeen[] = []
  for (const link of links.filter((link) => arrivesBy(link, subject)).slice(0, mostInterfaces)) {
    const settings = host.settings(link.name)
    const own = link.addresses.find(({ address }) => !address.includes(":"))
    if (!settings.ok || own === undefined) continue
    const accepts = (from: string) => host.accepts(from, own.address, link.index)
    const sources = sourcesOf(ways.value, names, ownAddresses, accepts)
    arriving.push({
      interface: link.name,
      rpFilter: settings.value.rpFilter,
      sources: sources.slice(0, mostSources),
      sourcesLeftOut: Math.max(0, sources.length - mostSources) + Number(ways.value.length >= mostRoutes),
    })
  }
  if (arriving.length === 0) return hindered("not-applicable", "no interface where traffic arrives has an IPv4 address")
  await pause(environment, watchedMs)
  const reversePathDrops = host.tcpCounters().get(dropCounter) ?? 0
  return seen({ arriving, reversePathDrops, reversePathDropsNow: reversePathDrops - before })
}

/** By layer 2 where this node can announce; by BGP where a session to a router ends. */
const arrivesBy = ({ canAnnounce, addresses }: Link, { sessions }: Looking["subject"]): boolean =>
  canAnnounce || sessions.some(({ transport }) => addresses.some(({ address }) => address === transport.local?.address))

function sourcesOf(
  ways: readonly HostWay[],
  names: ReadonlyMap<number, string>,
  own: ReadonlySet<string>,
  accepts: (from: string) => ReturnType<Looking["host"]["accepts"]>,
): readonly SourceSeen[] {
  // The kernel lists the routes of a prefix by metric, so the first one must win.
  const known = new Map(ways.toReversed().map((way) => [way.prefix, way]))
  const everywhere = "0.0.0.0/0"
  const prefixes = [...new Set([...known.keys(), everywhere])].flatMap((text) => parsePrefix(text) ?? [])
  const sources = prefixes.flatMap((prefix): SourceSeen[] => {
    const example = exampleOf(prefix, prefixes, own)
    const accepted = example === undefined ? undefined : accepts(example)
    // One that the kernel cannot say anything about is none that a client has.
    if (accepted?.ok !== true) return []
    const way = known.get(prefix.text)
    const backBy = way && names.get(way.interfaceIndex)
    return [
      omitUndefined({
        prefix: prefix.text,
        accepted: accepted.value,
        backBy,
        ...(way?.gateway === undefined ? {} : { gateway: way.gateway }),
      }),
    ]
  })
  return condensed(sources)
}
