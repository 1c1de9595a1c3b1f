import type { IpAndPort, NetworkError } from "../../common/host-network.ts"
import { FrameReader } from "../../protocols/bgp/framing.ts"
import { messageType } from "../../protocols/bgp/iana.ts"
import type { BgpNotification } from "../../protocols/bgp/notification.ts"
import { supportsFourOctetAs } from "../../protocols/bgp/open.ts"
import {
  decodeBgpMessage,
  encodeBgpMessage,
  type OutgoingMessage,
  type ReceivedBgpMessage,
} from "../../protocols/bgp/packet.ts"
import type { BgpEvent } from "../../protocols/bgp/session.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { getIpFamily, type Ip, parseIp } from "../../protocols/ip.ts"
import type {
  TcpConnection,
  TcpHandlers,
  TcpRetransmits,
  TcpTarget,
  Environment,
} from "../../supervision/environment.ts"
import type { MessageCounters } from "./counters.ts"
import type { InboundConnection } from "./incoming.ts"
import { describeNetworkError } from "./network-error.ts"
import { sendHoldMinutes } from "./transport.ts"
import { type LocalLink, readLocalLink } from "./local-link.ts"

/** A TCP connection to a BGP peer. It decodes the received bytes into events for the BGP state machine. */
export interface BgpConnection {
  /** Local address. Undefined until the connection is open. */
  readonly local: Ip | undefined
  /** The local address and port of the connection. */
  readonly localEnd: IpAndPort | undefined
  readonly remoteEnd: IpAndPort
  readonly retransmits: TcpRetransmits | undefined
  /** Reads the interface that has the local address. Undefined if there is none. */
  readLink(): LocalLink | undefined
  send(message: OutgoingMessage): boolean
  /**
   * Sends an encoded message. Returns false if the socket's buffer is full. The `drained` handler is called when it has space
   * again.
   */
  write(bytes: Uint8Array): boolean
  /** Confirms that one batch of received BGP events was processed. Reading pauses while too many batches are unconfirmed. */
  acknowledge(): void
  /** Flushes and closes the connection. Later input is ignored. */
  finish(): void
  destroy(): void
}

export interface BgpConnectionHandlers {
  /** The connection calls this with the next events for the BGP state machine, in order and always asynchronously. */
  events(events: readonly BgpEvent[]): void
  /** Called when the buffer has space again after `write` returned false. */
  drained(): void
  /** Called once when the connection has closed, even if this node closed it by calling `finish`. */
  onClosed(): void
}

/** Reading from the socket pauses when this many received chunks are waiting to be processed. A chunk has at most 64 KiB. */
const maxPendingChunks = 4

/** How long this node waits for the peer to read the last NOTIFICATION and close the connection. */
const lingerMs = 1_000

const sendHoldError = `the peer has not read any data for ${sendHoldMinutes} minutes (Send Hold Timer Expired)`

export interface BgpConnectionOptions {
  readonly counters: MessageCounters
  /** If false, the content of received UPDATEs is discarded, and they are only counted. */
  readonly shouldKeepUpdates: boolean
}

export const openConnection = (
  environment: Environment,
  target: TcpTarget,
  options: BgpConnectionOptions,
  handlers: BgpConnectionHandlers,
): BgpConnection =>
  createConnection(
    environment,
    options,
    handlers,
    (tcpHandlers) => environment.network.connectTcp(target, tcpHandlers),
    (error) => describeConnectError(error, target),
  )

/** Takes over a connection that the peer has opened. `opened` is the event to pass to the BGP state machine. */
export function adoptConnection(
  environment: Environment,
  incoming: InboundConnection,
  options: BgpConnectionOptions,
  handlers: BgpConnectionHandlers,
): { readonly connection: BgpConnection; readonly opened: BgpEvent } {
  const connection = createConnection(
    environment,
    options,
    handlers,
    (tcpHandlers) => incoming.take(tcpHandlers),
    describeLoss,
    true,
  )
  return { connection, opened: connection.buildOpenedEvent() ?? { kind: "tcp-closed", error: noLocalAddressError } }
}

const noLocalAddressError = "the TCP connection to the peer has no local address"

function createConnection(
  environment: Environment,
  { counters, shouldKeepUpdates }: BgpConnectionOptions,
  handlers: BgpConnectionHandlers,
  startTcp: (handlers: TcpHandlers) => TcpConnection,
  explainConnect: (error: NetworkError) => string,
  isOpen = false,
): BgpConnection & { readonly buildOpenedEvent: () => BgpEvent | undefined } {
  const reader = new FrameReader()
  let fourOctet = false
  let offersFourOctet = true
  let hasPeerOpen = false
  let isConnected = isOpen
  let ignoresInput = false
  let pendingChunks = 0
  let isClosed = false
  let link: LocalLink | undefined
  let stopLinger = (): void => {}
  /** Cancels the Send Hold Timer, which runs only while the socket's buffer is full. Undefined at other times. */
  let cancelSendHold: (() => void) | undefined

  const tcp: TcpConnection = startTcp({ opened: onOpened, data: onData, drained: onDrained, closed: onClosed })

  function onOpened(): void {
    isConnected = true
    if (ignoresInput) return
    const event = buildOpenedEvent()
    if (event === undefined) fail(noLocalAddressError)
    else handlers.events([event])
  }

  function onData(bytes: Uint8Array): void {
    if (ignoresInput) return
    const frames = reader.push(bytes)
    const events: BgpEvent[] = []
    for (const message of frames.messages) {
      const event = decodeEvent(message)
      if (event === undefined) continue
      // Merge a run of KEEPALIVEs, or of discarded UPDATEs, into one event. They only restart the hold timer, and a full
      // routing table takes thousands of UPDATEs.
      const onlyResetsHoldTimer = event.kind === "keepalive" || (event.kind === "update" && event.update === undefined)
      const isRepeat = onlyResetsHoldTimer && events.at(-1)?.kind === event.kind
      if (!isRepeat) events.push(event)
      if (event.kind === "protocol-error") return deliverLastEvents(events)
    }

    if (frames.error !== undefined)
      return deliverLastEvents([...events, { kind: "protocol-error", error: frames.error }])
    if (events.length === 0) return

    pendingChunks++
    if (pendingChunks === maxPendingChunks) tcp.pause?.()
    handlers.events(events)
  }

  function onDrained(): void {
    stopSendHold()
    if (!ignoresInput) handlers.drained()
  }

  function onClosed(error?: NetworkError): void {
    isClosed = true
    stopSendHold()
    stopLinger()
    if (!ignoresInput)
      deliverLastEvents([
        omitUndefined({
          kind: "tcp-closed",
          error: error && (isConnected ? describeLoss : explainConnect)(error),
          errno: error?.code,
        }),
      ])
    handlers.onClosed()
  }

  function deliverLastEvents(events: readonly BgpEvent[]): void {
    ignoresInput = true
    handlers.events(events)
  }

  function fail(error: string): void {
    deliverLastEvents([{ kind: "tcp-closed", error }])
    tcp.destroy()
  }

  function buildOpenedEvent(): BgpEvent | undefined {
    const local = getLocalAddress()
    return local === undefined ? undefined : { kind: "tcp-opened", local, ...selectIdentifier() }
  }

  function getLocalAddress(): Ip | undefined {
    return tcp.local === undefined ? undefined : parseIp(tcp.local.address)
  }

  /** Selects an IPv4 address of the interface as the BGP Identifier of an IPv6 session, as MetalLB does. */
  function selectIdentifier(): { readonly identifier?: Ip } {
    if (tcp.local?.address.includes(":") !== true) return {}
    return omitUndefined({ identifier: readLink()?.addresses.find((ip) => getIpFamily(ip) === "ipv4") })
  }

  function readLink(): LocalLink | undefined {
    link = readLocalLink(environment, tcp, link)
    return link
  }

  function writeBytes(bytes: Uint8Array): boolean {
    counters.sent.count(bytes)
    const canWrite = tcp.send(bytes)
    if (!canWrite && !isClosed)
      cancelSendHold ??= environment.timers.after(sendHoldMinutes * 60_000, () => fail(sendHoldError))
    return canWrite
  }

  function stopSendHold(): void {
    cancelSendHold?.()
    cancelSendHold = undefined
  }

  function decodeEvent(bytes: Uint8Array): BgpEvent | undefined {
    counters.received.count(bytes)
    const message = decodeBgpMessage(bytes, { fourOctet })
    if (!message.ok) {
      const type = bytes[18]
      const isUpdate = type === messageType.update
      const isNeeded = type === messageType.notification || (isUpdate && shouldKeepUpdates)
      if (isNeeded || !hasPeerOpen) return { kind: "protocol-error", error: message.error }
      // A reset would cost the router all our routes, and repair nothing that this node uses. MetalLB stays up, too.
      counters.malformed++
      return isUpdate ? { kind: "update" } : type === messageType.keepalive ? { kind: "keepalive" } : undefined
    }

    if (message.value.kind === "open") {
      fourOctet = offersFourOctet && supportsFourOctetAs(message.value)
      hasPeerOpen = true
    }
    if (message.value.kind === "update") {
      if (shouldKeepUpdates) return { kind: "update", update: message.value }
      if (message.value.errors.length > 0) counters.malformed++
    }
    return toEvent(message.value)
  }

  return {
    buildOpenedEvent,
    get local() {
      return getLocalAddress()
    },
    get localEnd() {
      // Do not read the local address before the connection is open. It would be invalid, and Node.js would cache that value.
      return isConnected ? tcp.local : undefined
    },
    remoteEnd: tcp.remote,
    retransmits: tcp.retransmits,
    readLink,

    send(message) {
      // Both OPENs must have the capability (RFC 6793 §4.1), and a bare one has not.
      if (message.kind === "open") offersFourOctet = supportsFourOctetAs(message)
      fourOctet &&= offersFourOctet
      return writeBytes(encodeBgpMessage(message, { fourOctet }))
    },
    write: writeBytes,

    acknowledge() {
      if (pendingChunks === maxPendingChunks) tcp.resume?.()
      pendingChunks = Math.max(0, pendingChunks - 1)
    },

    finish() {
      ignoresInput = true
      if (isClosed) return
      tcp.resume?.()
      if (!isConnected) return tcp.destroy()
      tcp.end()
      stopLinger = environment.timers.after(lingerMs, () => tcp.destroy())
    },

    destroy() {
      ignoresInput = true
      stopLinger()
      tcp.destroy()
    },
  }
}

function toEvent(message: ReceivedBgpMessage): BgpEvent {
  switch (message.kind) {
    case "open":
      return { kind: "open", open: message }
    case "notification":
      return { kind: "notification", notification: message satisfies BgpNotification }
    case "route-refresh":
      return { kind: "route-refresh", refresh: message }
    case "update":
    case "keepalive":
      return { kind: message.kind }
  }
}

/** An open connection times out only by the `userTimeoutMs` of `bgpSocketOptions`. */
const describeLoss = (error: NetworkError): string =>
  error.code === "ETIMEDOUT" ? sendHoldError : describeNetworkError(error)

function describeConnectError(error: NetworkError, target: TcpTarget): string {
  if (error.code === "EADDRNOTAVAIL" && target.sourceAddress !== undefined) {
    return `address "${target.sourceAddress}" doesn't exist on this host`
  }
  return `failed to connect to ${target.address} port ${target.port}: ${describeNetworkError(error)}`
}
