import { isDeepStrictEqual } from "node:util"
import type { Log } from "../../supervision/actor.ts"
import type { DesiredBgpPeersWithoutRoutes } from "../session/messages.ts"

export type BgpPeerChange =
  | { readonly kind: "added"; readonly name: string; readonly address: string }
  | {
      readonly kind: "removed"
      readonly name: string
      readonly address: string
      readonly reason: "removedFromConfig" | "filteredByNodeSelector"
    }

/** Returns the added and removed BGP sessions. As in MetalLB, a session with changed settings is both removed and added. */
export function diffDesiredBgpPeers(
  before: DesiredBgpPeersWithoutRoutes,
  after: DesiredBgpPeersWithoutRoutes,
  /** The names of all BGPPeers in the cluster. They show whether a peer was deleted or only stopped selecting this node. */
  configured: ReadonlySet<string>,
): readonly BgpPeerChange[] {
  const wanted = new Map(after.map((peer) => [peer.name, peer]))
  const known = new Map(before.map((peer) => [peer.name, peer]))
  const hasSameSession = (
    a: DesiredBgpPeersWithoutRoutes[number],
    b: DesiredBgpPeersWithoutRoutes[number] | undefined,
  ) => isDeepStrictEqual(a.session, b?.session)
  const removed = before
    .filter((peer) => !hasSameSession(peer, wanted.get(peer.name)))
    .map(({ name, session: { address } }): BgpPeerChange => {
      const isForOtherNodes = !wanted.has(name) && configured.has(name)
      return {
        kind: "removed",
        name,
        address,
        reason: isForOtherNodes ? "filteredByNodeSelector" : "removedFromConfig",
      }
    })
  const added = after
    .filter((peer) => !hasSameSession(peer, known.get(peer.name)))
    .map(({ name, session: { address } }): BgpPeerChange => ({ kind: "added", name, address }))
  return [...removed, ...added]
}

/**
 * Logs that a BGP peer was added or removed, with the same text as MetalLB. An unnumbered peer is identified by its interface.
 */
export function logBgpPeerChange(log: Log, change: BgpPeerChange): void {
  const { kind, name, address: peer } = change
  if (kind === "added") return log.info("peer configured, starting BGP session", { event: "peerAdded", peer, name })
  const { reason } = change
  log.info("peer deconfigured, closing BGP session", { event: "peerRemoved", peer, name, reason })
}
