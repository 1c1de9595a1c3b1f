import { isDeepStrictEqual } from "node:util"
import type { Log } from "../../common/log.ts"
import type { PeerList } from "../session/messages.ts"

export type PeerChange =
  | { readonly kind: "added"; readonly name: string; readonly address: string }
  | { readonly kind: "unresolved"; readonly name: string; readonly reason: string }
  | {
      readonly kind: "removed"
      readonly name: string
      readonly address: string
      readonly reason: "removedFromConfig" | "filteredByNodeSelector"
    }

/** Returns the added and removed BGP sessions. As in MetalLB, a session with changed settings is both removed and added. */
export function diffPeers(
  before: PeerList,
  after: PeerList,
  /** The names of all BGPPeers in the cluster. They show whether a peer was deleted or only stopped selecting this node. */
  configured: ReadonlySet<string>,
): readonly PeerChange[] {
  const wanted = new Map(after.map((peer) => [peer.name, peer]))
  const known = new Map(before.map((peer) => [peer.name, peer]))
  const hasSameSession = (a: PeerList[number], b: PeerList[number] | undefined) =>
    isDeepStrictEqual(a.session, b?.session)
  const removed = before
    .filter((peer) => peer.session.unresolved === undefined && !hasSameSession(peer, wanted.get(peer.name)))
    .map(({ name, session: { address } }): PeerChange => {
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
    .map(
      ({ name, session: { address, unresolved: reason } }): PeerChange =>
        reason === undefined ? { kind: "added", name, address } : { kind: "unresolved", name, reason },
    )
  return [...removed, ...added]
}

/**
 * Logs that a BGP peer was added or removed, with the same text as MetalLB. An unnumbered peer is identified by its interface.
 */
export function logPeerChange(log: Log, change: PeerChange): void {
  if (change.kind === "unresolved")
    return log.warn("this node has no BGP session for a BGPPeer", {
      event: "peerUnresolved",
      name: change.name,
      error: change.reason,
    })
  const { kind, name, address: peer } = change
  if (kind === "added") return log.info("peer configured, starting BGP session", { event: "peerAdded", peer, name })
  const { reason } = change
  log.info("peer deconfigured, closing BGP session", { event: "peerRemoved", peer, name, reason })
}
