import { selectorsAllow } from "../../config/selector.ts"
import type { Peer } from "../../config/snapshot.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { toBfdSessionKey, type BfdReport, type DesiredBfdSession } from "../bfd/messages.ts"
import type { BfdPathStates, BgpSessionReport } from "../session/messages.ts"

/** The BFD session of each peer that has one, by the peer's name. */
export type BfdSessionsByPeer = ReadonlyMap<string, DesiredBfdSession>

/** The discovered address of each unnumbered peer, by peer name. */
export type RouterAddressByPeer = ReadonlyMap<string, string>

/**
 * Returns the BFD session of each peer that has a BFD profile. An unnumbered peer has none until its address is discovered.
 * As in FRR, multihop BFD is allowed for iBGP peers, and for eBGP peers with `ebgpMultiHop`.
 */
export function selectBfdSessions(
  peers: readonly Peer[],
  labels: Readonly<Record<string, string>>,
  routerAddresses: RouterAddressByPeer,
  reports: readonly BgpSessionReport[] = [],
): BfdSessionsByPeer {
  const established = reports.filter(({ state }) => state === "established")
  const sources = new Map(established.map(({ name, transport }) => [name, transport.local?.address]))
  const bfdSessions = new Map<string, DesiredBfdSession>()
  for (const { name, session, bfd, nodeSelectors, multihop = false } of peers) {
    const { sourceAddress, interface: device, vrf, myASN, peerASN } = session
    const address = device === session.address ? routerAddresses.get(name) : session.address
    if (bfd === undefined || address === undefined || !selectorsAllow(nodeSelectors, labels)) continue
    const isInternal = peerASN === "internal" || peerASN === myASN
    const desired: DesiredBfdSession = omitUndefined({
      peer: address,
      local: sourceAddress,
      interface: device,
      vrf,
      multihop,
      multihopOffLink: (isInternal && !multihop && device === undefined) || undefined,
      profile: bfd,
      bgpSource: sourceAddress === undefined ? sources.get(name) : undefined,
    })
    bfdSessions.set(name, desired)
  }
  return bfdSessions
}

/** Returns the addresses of unnumbered BGP peers: those already `known`, plus those that `sessions` discovered. */
export function addRouterAddresses(
  known: RouterAddressByPeer,
  sessions: readonly BgpSessionReport[],
): RouterAddressByPeer {
  const discovered = sessions.flatMap(({ name, transport: { interface: device, remote } }) =>
    device !== undefined && remote.address !== device && known.get(name) !== remote.address
      ? [[name, remote.address] as const]
      : [],
  )
  // Remember a router's address after its BGP session goes down, so that BFD can detect when the router is back.
  return discovered.length === 0 ? known : new Map([...known, ...discovered])
}

/**
 * Returns the BFD sessions without duplicates. BGP peers that differ only in their TCP port share one BFD session, which uses the
 * BFD profile of the first peer.
 */
export function listBfdSessions(bfdSessions: BfdSessionsByPeer): readonly DesiredBfdSession[] {
  const byKey = new Map<string, DesiredBfdSession>()
  for (const session of bfdSessions.values())
    if (!byKey.has(toBfdSessionKey(session))) byKey.set(toBfdSessionKey(session), session)
  return [...byKey.values()]
}

/**
 * Returns the state of each BGP peer's BFD session, by peer name. A peer is left out until the BFD thread has reported its
 * session.
 */
export function mapBfdPathStates(bfdSessions: BfdSessionsByPeer, report: BfdReport | undefined): BfdPathStates {
  const byKey = new Map(report?.sessions.map((session) => [session.key, session]))
  const paths = [...bfdSessions].flatMap(([name, desired]) => {
    const session = byKey.get(toBfdSessionKey(desired))
    if (session === undefined) return []
    return [[name, { losses: session.counters.pathLosses, isUp: session.state === "up" }] as const]
  })
  return Object.fromEntries(paths)
}
