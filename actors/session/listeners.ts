import { omitUndefined } from "../../common/omit-undefined.ts"
import type { ActorContext } from "../../supervision/actor.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import {
  type AllowedInboundBgpPeer,
  bgpListenerActor,
  type BgpListenerConfig,
  type BgpListenerMessage,
  getWildcardAddressOfSameFamily,
} from "./listener.ts"
import type { DesiredBgpPeer, BgpListenSocketStatus } from "./messages.ts"
import type { BgpPeerActorMessage } from "./peer-state.ts"
import { computeGtsmMinimumTtl } from "./transport.ts"

interface RunningBgpListener {
  readonly ref: ActorRef<BgpListenerMessage>
  readonly allowedPeers: readonly AllowedInboundBgpPeer[]
  readonly report?: BgpListenSocketStatus
}
/** Listener actors by ID: `listener:FAMILY:PORT[:VRF]`. */
export type BgpListenersById = ReadonlyMap<string, RunningBgpListener>

type DesiredListener = Pick<BgpListenerConfig, "id" | "at"> & { readonly allowedPeers: AllowedInboundBgpPeer[] }

/** Returns one listener for each family, port and VRF on which a peer may connect. */
function listDesiredListeners(
  peers: readonly DesiredBgpPeer[],
  getPeerRef: (name: string) => ActorRef<BgpPeerActorMessage> | undefined,
): ReadonlyMap<string, DesiredListener> {
  const byId = new Map<string, DesiredListener>()
  for (const { name, session } of peers) {
    const { listenPort, address, vrf, password, authentication, ttlSecurityHops } = session
    const wildcard = getWildcardAddressOfSameFamily(address)
    const ref = getPeerRef(name)
    if (listenPort === undefined || wildcard === undefined || ref === undefined) continue
    const id = ["listener", wildcard === "::" ? "ipv6" : "ipv4", listenPort, ...(vrf === undefined ? [] : [vrf])].join(
      ":",
    )
    const at: DesiredListener["at"] = omitUndefined({ address: wildcard, port: listenPort, device: vrf })
    const known = byId.get(id) ?? { id, at, allowedPeers: [] }
    byId.set(id, known)
    known.allowedPeers.push(
      omitUndefined({
        name,
        address,
        key: omitUndefined({ md5Password: password, authentication }),
        minimumTtl: ttlSecurityHops === undefined ? undefined : computeGtsmMinimumTtl(ttlSecurityHops),
        ref,
      }),
    )
  }
  return byId
}

/** Starts and stops BGP listeners to match the desired peers, and sends each listener the peers that may connect. */
export function reconcileBgpListeners<M>(
  listeners: BgpListenersById,
  peers: readonly DesiredBgpPeer[],
  getPeerRef: (name: string) => ActorRef<BgpPeerActorMessage> | undefined,
  context: ActorContext<M>,
  started: (id: string) => M,
): BgpListenersById {
  const desired = listDesiredListeners(peers, getPeerRef)
  const next = new Map<string, RunningBgpListener>()
  for (const [id, { ref }] of listeners) if (!desired.has(id)) context.stop(ref)
  for (const [id, { at, allowedPeers }] of desired) {
    const known = listeners.get(id)
    const parent = context.self as ActorRef<never>
    const ref =
      known?.ref ??
      context.spawn({ id, actor: bgpListenerActor, config: { id, at, parent }, started: () => started(id) })
    // If the listener is already running, send it the BGP peers that may connect. A new listener gets them after it starts.
    if (known !== undefined) context.send(ref, { kind: "set-allowed-peers", allowedPeers })
    next.set(id, { ...known, ref, allowedPeers })
  }
  return next
}
