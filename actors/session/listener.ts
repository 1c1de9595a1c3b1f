import { omitUndefined } from "../../common/omit-undefined.ts"
import { getIpFamily, parseIp } from "../../protocols/ip.ts"
import type { Actor, ActorContext } from "../../supervision/actor.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { TcpListenOptions, TcpListener } from "../../supervision/environment.ts"
import { type InboundConnection, receiveConnection } from "./incoming.ts"
import type { ListenerReport } from "./messages.ts"
import { describeNetworkError } from "./network-error.ts"
import { bgpSocketOptions } from "./transport.ts"
import type { PeerMessage } from "./peer-state.ts"

/*
 * Peers with the same family, `listenPort` and VRF share a socket. Keys are installed before a peer is admitted. TTL
 * security applies after the handshake.
 */

/*
 * This file accepts inbound BGP connections on one TCP socket, and passes each to the actor of the matching peer.
 *
 *    set-allowed-peers                incoming, listening
 *   bgp ──────────► listener ────────────────────────────► peer
 *       ◄──────────    ▲
 *        listener      └── TCP: inbound connections
 */

/** One listening socket for all peers of one family, port and VRF that may connect to this node. */
export interface ListenerConfig {
  readonly id: string
  readonly at: Pick<TcpListenOptions, "address" | "port" | "device">
  readonly parent: ActorRef<ListenerEvent>
}

export interface ListenerEvent {
  readonly kind: "listener"
  readonly id: string
  readonly report: ListenerReport
}

/** A peer that may connect, with the key that must sign its connection. */
export interface ConnectionAdmission {
  readonly name: string
  readonly address: string
  readonly password?: string
  readonly minimumTtl?: number
  readonly ref: ActorRef<PeerMessage>
}

export type ListenerMessage =
  /** Sets the complete list of peers that may connect. */
  | { readonly kind: "set-allowed-peers"; readonly allowedPeers: readonly ConnectionAdmission[] }
  | {
      readonly kind: "accepted"
      readonly incoming: InboundConnection
      readonly secure: (minimumTtl: number) => string | undefined
    }
  | { readonly kind: "failed"; readonly error: string }
  | { readonly kind: "retry" }
  | { readonly kind: "check-device" }

interface ListenerState {
  readonly config: ListenerConfig
  readonly listener?: TcpListener
  /** The ifindex that the socket is bound to. A recreated VRF has the same name and another index. */
  readonly deviceIndex?: number | undefined
  readonly error?: string
  /** The BGP peers that may connect to this listening socket, by IP address. */
  readonly allowedByAddress: ReadonlyMap<string, ConnectionAdmission>
  /** The addresses of the peers whose TCP MD5 key is installed on the listening socket. */
  readonly keyed: ReadonlySet<string>
  readonly accepted: number
  readonly refused: number
  readonly refusalLoggedMs: number
}

/** The interval for retrying a failed listening socket, and for checking whether its VRF device was recreated. */
const retryMs = 3_000
const refusalEveryMs = 10_000

export const listenerActor: Actor<ListenerConfig, ListenerState, ListenerMessage> = {
  kind: "bgp-listener",
  async start(config, context) {
    if (config.at.device !== undefined) context.timers.every("check-device", retryMs, { kind: "check-device" })
    const state = await open(
      {
        config,
        allowedByAddress: new Map(),
        keyed: new Set(),
        accepted: 0,
        refused: 0,
        refusalLoggedMs: Number.NEGATIVE_INFINITY,
      },
      context,
    )
    return report(state, context)
  },
  async receive(state, message, context) {
    switch (message.kind) {
      case "set-allowed-peers":
        return report(setAllowedPeers(state, message.allowedPeers, context), context)
      case "accepted":
        return report(onAccept(state, message, context), context)
      case "failed":
        return report(state.listener === undefined ? state : { ...state, error: message.error }, context)
      case "retry":
        return reopen(state, context)
      case "check-device":
        return state.listener === undefined || getDeviceIndex(state, context) === state.deviceIndex
          ? state
          : reopen(state, context)
    }
  },
  stop: ({ listener }) => listener?.close(),
}

const getDeviceIndex = ({ config: { at } }: ListenerState, { environment }: ActorContext<ListenerMessage>) =>
  at.device === undefined ? undefined : environment.network.interfaceIndex?.(at.device)

async function reopen(state: ListenerState, context: ActorContext<ListenerMessage>): Promise<ListenerState> {
  state.listener?.close()
  const next = await open(state, context)
  return report(setAllowedPeers(next, [...next.allowedByAddress.values()], context), context)
}

async function open(state: ListenerState, context: ActorContext<ListenerMessage>): Promise<ListenerState> {
  const { environment, self } = context
  const { at } = state.config
  const hasOptions = environment.network.supportsTcpListening === true
  const options = omitUndefined<TcpListenOptions>({
    ...at,
    ...(hasOptions && bgpSocketOptions),
    onlyIpv6: (hasOptions && at.address === "::") || undefined,
  })

  const deviceIndex = getDeviceIndex(state, context)
  const opened = await environment.network.listenTcp(options, {
    connection: (tcp) =>
      receiveConnection(environment, tcp, (incoming) =>
        context.send(self, {
          kind: "accepted",
          incoming,
          secure(minimumTtl) {
            const result = tcp.setMinimumTtl?.(minimumTtl)
            if (result === undefined) return "TTL security is not supported on this host"
            return result.ok ? undefined : result.error.message
          },
        }),
      ),
    error: ({ message }) => context.send(self, { kind: "failed", error: message }),
  })

  const { error: _, listener: _old, ...rest } = state
  if (opened.ok) {
    context.log.info("listening for BGP peers", { op: "listen", ...buildLogFields(state) })
    return { ...rest, listener: opened.value, deviceIndex, keyed: new Set() }
  }

  const error = describeNetworkError(opened.error)
  if (error !== state.error)
    context.log.error("cannot listen for BGP peers", { op: "listen", ...buildLogFields(state), error })
  context.timers.set("retry", retryMs, { kind: "retry" })
  return { ...rest, error }
}

const buildLogFields = ({ config: { at } }: ListenerState): Readonly<Record<string, unknown>> =>
  omitUndefined({ address: at.address, port: at.port, vrf: at.device })

/**
 * Sets the peers that may connect. Each peer's TCP MD5 key is installed on the socket first, so that no unsigned
 * connection from that peer is accepted.
 */
function setAllowedPeers(
  state: ListenerState,
  allowedPeers: readonly ConnectionAdmission[],
  context: ActorContext<ListenerMessage>,
): ListenerState {
  const { listener } = state
  const allowedByAddress = new Map<string, ConnectionAdmission>()
  const keyed = new Set<string>()
  const notify = ({ ref }: ConnectionAdmission, error: string | undefined): void =>
    context.send(ref, omitUndefined({ kind: "listening", error }))
  for (const peer of allowedPeers) {
    const { address, password, name } = peer
    const other = allowedByAddress.get(address)
    if (other !== undefined) {
      notify(peer, `BGPPeer ${other.name} already accepts connections from ${address} on the same port`)
      continue
    }
    const needsKey = password !== undefined
    const keyResult = needsKey || state.keyed.has(address) ? listener?.setKey?.(address, password) : undefined
    if (keyResult?.ok === true && needsKey) keyed.add(address)
    const isKeyMissing = listener !== undefined && needsKey && keyResult?.ok !== true
    const error = keyResult?.ok === false ? keyResult.error.message : "TCP MD5 is not supported on this host"
    notify(peer, isKeyMissing ? `${name}: ${error}` : state.error)
    if (!isKeyMissing) allowedByAddress.set(address, peer)
  }
  for (const address of state.keyed) if (!allowedByAddress.has(address)) listener?.setKey?.(address, undefined)
  return { ...state, allowedByAddress, keyed }
}

function onAccept(
  state: ListenerState,
  { incoming, secure }: Extract<ListenerMessage, { kind: "accepted" }>,
  context: ActorContext<ListenerMessage>,
): ListenerState {
  const { address } = incoming.remote
  const peer = state.allowedByAddress.get(address)
  if (peer === undefined)
    return refuse(state, incoming, `no BGPPeer on this node accepts connections from ${address}`, context)
  const { minimumTtl, ref } = peer
  const ttlError = minimumTtl === undefined ? undefined : secure(minimumTtl)
  if (ttlError !== undefined) return refuse(state, incoming, ttlError, context)
  context.send(ref, { kind: "incoming", incoming })
  return { ...state, accepted: state.accepted + 1 }
}

/** Closes an inbound connection. No NOTIFICATION is sent, so that an unknown host learns nothing about this speaker. */
function refuse(
  state: ListenerState,
  incoming: InboundConnection,
  error: string,
  { environment, log }: ActorContext<ListenerMessage>,
): ListenerState {
  incoming.refuse()
  const refused = state.refused + 1
  const nowMs = environment.clock.monotonicMs()
  if (nowMs - state.refusalLoggedMs < refusalEveryMs) return { ...state, refused }
  const from = incoming.remote.address
  log.warn("BGP connection refused", { op: "accept", from, ...buildLogFields(state), refused, error })
  return { ...state, refused, refusalLoggedMs: nowMs }
}

function report(state: ListenerState, context: ActorContext<ListenerMessage>): ListenerState {
  const { config, listener, error, allowedByAddress, accepted, refused } = state
  const { address, port, device } = config.at
  context.send(config.parent, {
    kind: "listener",
    id: config.id,
    report: omitUndefined<ListenerReport>({
      address,
      port: listener?.local.port ?? port,
      vrf: device,
      peers: allowedByAddress.size,
      accepted,
      refused,
      error,
    }),
  })
  return state
}

/** Returns the wildcard address of the same family, or undefined if `address` is not an IP address. */
export const getWildcardAddress = (address: string): "0.0.0.0" | "::" | undefined => {
  const ip = parseIp(address)
  if (ip === undefined) return undefined
  return getIpFamily(ip) === "ipv4" ? "0.0.0.0" : "::"
}
