import { FrameReader } from "../../protocols/bgp/framing.ts"
import type { Notification } from "../../protocols/bgp/notification.ts"
import { speaksFourOctetAs } from "../../protocols/bgp/open.ts"
import { decode, encode, type Message, type Received } from "../../protocols/bgp/packet.ts"
import type { Event } from "../../protocols/bgp/session.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { familyOf, type Ip, parseIp } from "../../protocols/ip.ts"
import type {
  Endpoint,
  NetworkError,
  TcpConnection,
  TcpHandlers,
  TcpTarget,
  Environment,
} from "../../supervision/environment.ts"
import type { Counters } from "./counters.ts"
import type { Incoming } from "./incoming.ts"
import { describeNetworkError } from "./network-error.ts"

/**
 * One TCP connection to a peer. It turns bytes into events of the session, so that the mailbox only gets small
 * messages.
 */
export interface Connection {
  /** Absent until opened. */
  readonly local: Ip | undefined
  /** Our end, with its port. */
  readonly localEnd: Endpoint | undefined
  readonly remoteEnd: Endpoint
  /** All addresses of the interface that has it. */
  readonly interfaceAddresses: readonly string[]
  send(message: Message): boolean
  /**
   * Sends bytes that are a whole message. False: the socket's buffer is full, and `drained` tells when there is room.
   */
  write(bytes: Uint8Array): boolean
  /** The session has handled one call of `events`. */
  heard(): void
  /** Closes the connection after what was sent has left. Whatever arrives after this is ignored. */
  finish(): void
  destroy(): void
}

export interface ConnectionHandlers {
  /** What the session should handle, in this order. Not called within a turn of the actor. */
  events(events: readonly Event[]): void
  /** After a `write` that was false. */
  drained(): void
  /** Called once when the connection is gone, also after `finish`. */
  gone(): void
}

/** So many chunks may wait for the session before this node stops reading from the peer. A chunk has 64 KiB at most. */
const mostUnheard = 4

/** The peer has this time to read the last NOTIFICATION and to close. Then this node closes. */
const lingerMs = 1_000

/**
 * A peer that sends KEEPALIVEs and reads nothing would keep old routes for ever. So the connection ends when the socket's buffer
 * has been full for this time. RFC 9687 suggests it for its Send Hold Timer.
 */
const sendHoldMinutes = 8

export interface ConnectionOptions {
  readonly counters: Counters
  /** False: only the number of UPDATEs matters, not their content. */
  readonly keepUpdates: boolean
}

export const openConnection = (
  environment: Environment,
  target: TcpTarget,
  options: ConnectionOptions,
  on: ConnectionHandlers,
): Connection =>
  carry(
    environment,
    options,
    on,
    (handlers) => environment.network.connectTcp(target, handlers),
    (error, open) => describe(error, target, open),
  )

/** Takes over a connection that the peer has opened, and returns the first event for the session. */
export function takeConnection(
  environment: Environment,
  incoming: Incoming,
  options: ConnectionOptions,
  on: ConnectionHandlers,
): { readonly connection: Connection; readonly opened: Event } {
  const connection = carry(environment, options, on, (handlers) => incoming.take(handlers), describeNetworkError, true)
  return { connection, opened: connection.opening() ?? { kind: "tcp-closed", error: noLocal } }
}

const noLocal = "the connection has no local address"

function carry(
  environment: Environment,
  { counters, keepUpdates }: ConnectionOptions,
  on: ConnectionHandlers,
  begin: (handlers: TcpHandlers) => TcpConnection,
  explain: (error: NetworkError, open: boolean) => string,
  isOpen = false,
): Connection & { readonly opening: () => Event | undefined } {
  const reader = new FrameReader()
  let fourOctet = false
  let open = isOpen
  let deaf = false
  let unheard = 0
  let over = false
  let stopLinger = (): void => {}
  /** Defined while the socket's buffer is full. */
  let cancelSendHold: (() => void) | undefined

  const tcp = begin({
    opened() {
      open = true
      if (deaf) return
      const event = opening()
      if (event === undefined) fail(noLocal)
      else on.events([event])
    },
    data(bytes) {
      if (deaf) return
      const frames = reader.push(bytes)
      const events: Event[] = []
      for (const message of frames.messages) {
        const event = eventOf(message)
        // A peer that sends its whole table causes thousands of events which only say that it is alive. One is enough.
        const bare = event.kind === "keepalive" || (event.kind === "update" && event.update === undefined)
        const again = bare && events.at(-1)?.kind === event.kind
        if (!again) events.push(event)
        if (event.kind === "fault") return last(events)
      }
      if (frames.fault !== undefined) return last([...events, { kind: "fault", fault: frames.fault }])
      if (events.length === 0) return
      unheard++
      if (unheard === mostUnheard) tcp.pause?.()
      on.events(events)
    },
    drained() {
      stopSendHold()
      if (!deaf) on.drained()
    },
    closed(error) {
      over = true
      stopSendHold()
      stopLinger()
      if (!deaf) last([omitUndefined({ kind: "tcp-closed", error: error && explain(error, open) })])
      on.gone()
    },
  })

  function last(events: readonly Event[]): void {
    deaf = true
    on.events(events)
  }

  function fail(error: string): void {
    last([{ kind: "tcp-closed", error }])
    tcp.destroy()
  }

  function opening(): Event | undefined {
    const local = localOf()
    return local === undefined ? undefined : { kind: "tcp-opened", local, ...identifierOf() }
  }

  function localOf(): Ip | undefined {
    return tcp.local === undefined ? undefined : parseIp(tcp.local.address)
  }

  /** As MetalLB has it: an IPv4 address of the same interface. */
  function identifierOf(): { readonly identifier?: Ip } {
    const ips = (tcp.interfaceAddresses ?? []).map((text) => parseIp(text))
    const identifier = ips.find((ip) => ip !== undefined && familyOf(ip) === "ipv4")
    return tcp.local?.address.includes(":") === true && identifier !== undefined ? { identifier } : {}
  }

  function put(bytes: Uint8Array): boolean {
    counters.sent.count(bytes)
    const hasRoom = tcp.send(bytes)
    if (!hasRoom && !over)
      cancelSendHold ??= environment.timers.after(sendHoldMinutes * 60_000, () =>
        fail(`the peer has not read what was sent for ${sendHoldMinutes} minutes (Send Hold Timer Expired)`),
      )
    return hasRoom
  }

  function stopSendHold(): void {
    cancelSendHold?.()
    cancelSendHold = undefined
  }

  function eventOf(bytes: Uint8Array): Event {
    counters.received.count(bytes)
    const message = decode(bytes, { fourOctet })
    if (!message.ok) return { kind: "fault", fault: message.error }
    if (message.value.kind === "open") fourOctet = speaksFourOctetAs(message.value)
    if (keepUpdates && message.value.kind === "update") return { kind: "update", update: message.value }
    return asEvent(message.value)
  }

  return {
    opening,
    get local() {
      return localOf()
    },
    get localEnd() {
      // Before the connection is open the system returns an invalid address, and Node would remember it.
      return open ? tcp.local : undefined
    },
    remoteEnd: tcp.remote,
    get interfaceAddresses() {
      return tcp.interfaceAddresses ?? []
    },
    send: (message) => put(encode(message, { fourOctet })),
    write: put,
    heard() {
      if (unheard === mostUnheard) tcp.resume?.()
      unheard = Math.max(0, unheard - 1)
    },
    finish() {
      deaf = true
      if (over) return
      tcp.resume?.()
      if (!open) return tcp.destroy()
      tcp.end()
      stopLinger = environment.timers.after(lingerMs, () => tcp.destroy())
    },
    destroy() {
      deaf = true
      stopLinger()
      tcp.destroy()
    },
  }
}

function asEvent(message: Received): Event {
  switch (message.kind) {
    case "open":
      return { kind: "open", open: message }
    case "notification":
      return { kind: "notification", notification: message satisfies Notification }
    case "route-refresh":
      return { kind: "route-refresh", refresh: message }
    case "update":
    case "keepalive":
      return { kind: message.kind }
  }
}

function describe(error: NetworkError, target: TcpTarget, open: boolean): string {
  if (open) return describeNetworkError(error)
  if (error.code === "EADDRNOTAVAIL" && target.sourceAddress !== undefined) {
    return `address "${target.sourceAddress}" doesn't exist on this host`
  }
  return `failed to connect to ${target.address} port ${target.port}: ${describeNetworkError(error)}`
}
