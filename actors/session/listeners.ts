import { omitUndefined } from "../../common/omit-undefined.ts"
import type { ActorContext } from "../../supervision/actor.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import {
  type ConnectionAdmission,
  listenerActor,
  type ListenerConfig,
  type ListenerMessage,
  getWildcardAddress,
} from "./listener.ts"
import type { DesiredBgpPeer, ListenerReport } from "./messages.ts"
import type { PeerMessage } from "./peer-state.ts"
import { computeMinimumTtl } from "./transport.ts"

interface ListenerEntry {
  readonly ref: ActorRef<ListenerMessage>
  readonly allowedPeers: readonly ConnectionAdmission[]
  readonly report?: ListenerReport
}
/** Listener actors by ID: `listener:FAMILY:PORT[:VRF]`. */
export type Listeners = ReadonlyMap<string, ListenerEntry>

type DesiredListener = Pick<ListenerConfig, "id" | "at"> & { readonly allowedPeers: ConnectionAdmission[] }

/** Returns one listener for each family, port and VRF on which a peer may connect. */
function listDesiredListeners(
  peers: readonly DesiredBgpPeer[],
  getPeerRef: (name: string) => ActorRef<PeerMessage> | undefined,
): ReadonlyMap<string, DesiredListener> {
  const byId = new Map<string, DesiredListener>()
  for (const { name, session } of peers) {
    const { listenPort, address, vrf, password, ttlSecurityHops } = session
    const wildcard = getWildcardAddress(address)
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
        password,
        minimumTtl: ttlSecurityHops === undefined ? undefined : computeMinimumTtl(ttlSecurityHops),
        ref,
      }),
    )
  }
  return byId
}

/** Starts and stops BGP listeners to match the desired peers, and sends each listener the peers that may connect. */
export function reconcileBgpListeners<M>(
  listeners: Listeners,
  peers: readonly DesiredBgpPeer[],
  getPeerRef: (name: string) => ActorRef<PeerMessage> | undefined,
  context: ActorContext<M>,
  started: (id: string) => M,
): Listeners {
  const desired = listDesiredListeners(peers, getPeerRef)
  const next = new Map<string, ListenerEntry>()
  for (const [id, { ref }] of listeners) if (!desired.has(id)) context.stop(ref)
  for (const [id, { at, allowedPeers }] of desired) {
    const known = listeners.get(id)
    const parent = context.self as ActorRef<never>
    const ref =
      known?.ref ?? context.spawn({ id, actor: listenerActor, config: { id, at, parent }, started: () => started(id) })
    // If the listener is already running, send it the BGP peers that may connect. A new listener gets them after it starts.
    if (known !== undefined) context.send(ref, { kind: "set-allowed-peers", allowedPeers })
    next.set(id, { ...known, ref, allowedPeers })
  }
  return next
}
