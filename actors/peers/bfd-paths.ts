import { selectsAny } from "../../config/selector.ts"
import type { Peer } from "../../config/snapshot.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { bfdKey, type BfdReport, type DesiredBfdSession } from "../bfd/messages.ts"
import type { Paths, SessionReport } from "../session/messages.ts"

/** The BFD session of each peer that has one, by the peer's name. */
export type WatchedPaths = ReadonlyMap<string, DesiredBfdSession>

/** By the peer's name: the link-local address that its BGP session has found on the link, if it has no other. */
export type FoundRouters = ReadonlyMap<string, string>

/**
 * The peers of this node whose path BFD watches. An unnumbered peer has no address until BGP has found the router. An
 * internal peer may be several hops away, as in FRR; an external peer is on the link unless its BGPPeer says otherwise.
 */
export function watchedPaths(
  peers: readonly Peer[],
  labels: Readonly<Record<string, string>>,
  found: FoundRouters,
): WatchedPaths {
  const watched = new Map<string, DesiredBfdSession>()
  for (const { name, session, bfd, nodeSelectors, multihop = false } of peers) {
    const { sourceAddress, interface: device, vrf, myASN, peerASN } = session
    const address = device === undefined ? session.address : found.get(name)
    if (bfd === undefined || address === undefined || !selectsAny(nodeSelectors, labels)) continue
    const internal = peerASN === "internal" || peerASN === myASN
    const desired: DesiredBfdSession = omitUndefined({
      peer: address,
      local: sourceAddress,
      interface: device,
      vrf,
      multihop,
      multihopOffLink: (internal && !multihop && device === undefined) || undefined,
      profile: bfd,
    })
    watched.set(name, desired)
  }
  return watched
}

/** Adds the routers that BGP has found. A lost session takes none away: BFD has to say when the router is back. */
export function foundRouters(known: FoundRouters, sessions: readonly SessionReport[]): FoundRouters {
  const news = sessions.flatMap(({ name, transport: { interface: device, remote } }) =>
    device !== undefined && remote.address !== device && known.get(name) !== remote.address
      ? [[name, remote.address] as const]
      : [],
  )
  return news.length === 0 ? known : new Map([...known, ...news])
}

/** Peers that differ only in their port share one BFD session, with the profile of the first. */
export function bfdSessionsOf(watched: WatchedPaths): readonly DesiredBfdSession[] {
  const byKey = new Map<string, DesiredBfdSession>()
  for (const session of watched.values()) if (!byKey.has(bfdKey(session))) byKey.set(bfdKey(session), session)
  return [...byKey.values()]
}

/** What the BGP thread needs to know of each path. A peer is left out until BFD has reported its session. */
export function pathsOf(watched: WatchedPaths, report: BfdReport | undefined): Paths {
  const byKey = new Map(report?.sessions.map((session) => [session.key, session]))
  const paths = [...watched].flatMap(([name, desired]) => {
    const session = byKey.get(bfdKey(desired))
    if (session === undefined) return []
    return [[name, { losses: session.counters.pathLosses, up: session.state === "up" }] as const]
  })
  return Object.fromEntries(paths)
}
