import type { IpAndPort, NetworkError } from "../../common/host-network.ts"
import { encodeBgpMessage } from "../../protocols/bgp/packet.ts"
import type { BgpNotification } from "../../protocols/bgp/notification.ts"
import type { TcpConnection, TcpHandlers, Environment } from "../../supervision/environment.ts"

/** An accepted connection. It buffers input until a session adopts it. */
export interface InboundConnection {
  readonly remote: IpAndPort
  /** Hands the open TCP connection over to a BGP session. Call it only once. `handlers.opened` is not called. */
  take(handlers: TcpHandlers): TcpConnection
  /** Closes the connection, after the NOTIFICATION if there is one. */
  refuse(notification?: BgpNotification): void
}

/** The maximum number of bytes that are buffered until a BGP session takes over the connection. Any OPEN fits. */
const maxBufferedBytes = 8_192
/** An inbound connection is closed if no BGP session takes it over within this time. */
const adoptTimeoutMs = 5_000
/** Time for the peer to read the NOTIFICATION before the socket is destroyed. */
const lingerMs = 1_000

/**
 * Returns the TCP handlers for a connection that a peer has opened. They pass the connection to `onOpen`, and buffer received
 * bytes until a BGP session takes it over.
 */
export function receiveConnection(
  environment: Environment,
  tcp: TcpConnection,
  onOpen: (incoming: InboundConnection) => void,
): TcpHandlers {
  let handlers: TcpHandlers | undefined
  let buffered: Uint8Array[] = []
  let closure: { readonly error?: NetworkError } | undefined
  const stopWaiting = environment.timers.after(adoptTimeoutMs, () => tcp.destroy())

  function flush(): void {
    const waiting = buffered
    buffered = []
    for (const bytes of waiting) handlers?.data(bytes)
    if (closure !== undefined) handlers?.closed(closure.error)
  }

  const incoming: InboundConnection = {
    remote: tcp.remote,
    take(sessionHandlers) {
      stopWaiting()
      handlers = sessionHandlers
      if (buffered.length > 0 || closure !== undefined) environment.immediate(flush)
      return tcp
    },

    refuse(notification) {
      stopWaiting()
      if (notification === undefined) return tcp.destroy()
      tcp.send(encodeBgpMessage(notification, { fourOctet: false }))
      tcp.end()
      environment.timers.after(lingerMs, () => tcp.destroy())
    },
  }

  return {
    opened: () => onOpen(incoming),
    data(bytes) {
      if (handlers !== undefined && buffered.length === 0) return handlers.data(bytes)
      buffered.push(bytes)
      if (buffered.reduce((sum, { length }) => sum + length, 0) > maxBufferedBytes) tcp.destroy()
    },
    drained: () => handlers?.drained?.(),
    closed(error) {
      stopWaiting()
      closure = error === undefined ? {} : { error }
      if (handlers !== undefined && buffered.length === 0) handlers.closed(error)
    },
  }
}
