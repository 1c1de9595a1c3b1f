import { encode } from "../../protocols/bgp/packet.ts"
import type { Notification } from "../../protocols/bgp/notification.ts"
import type { Endpoint, NetworkError, TcpConnection, TcpHandlers, Environment } from "../../supervision/environment.ts"

/** A connection that a listener has accepted. It keeps what arrives until a session takes it. */
export interface Incoming {
  readonly remote: Endpoint
  /** Call this once. The connection is open already, so `opened` is not called. */
  take(on: TcpHandlers): TcpConnection
  /** Closes the connection, after the NOTIFICATION if there is one. */
  refuse(notification?: Notification): void
}

/** More than any OPEN. */
const longestKept = 8_192
const takenWithinMs = 5_000
/** As for our last words on any connection. */
const lingerMs = 1_000

export function receiveConnection(
  environment: Environment,
  tcp: TcpConnection,
  hand: (incoming: Incoming) => void,
): TcpHandlers {
  let taker: TcpHandlers | undefined
  let kept: Uint8Array[] = []
  let over: { readonly error?: NetworkError } | undefined
  const stopWaiting = environment.timers.after(takenWithinMs, () => tcp.destroy())

  function flush(): void {
    const waiting = kept
    kept = []
    for (const bytes of waiting) taker?.data(bytes)
    if (over !== undefined) taker?.closed(over.error)
  }

  const incoming: Incoming = {
    remote: tcp.remote,
    take(on) {
      stopWaiting()
      taker = on
      if (kept.length > 0 || over !== undefined) environment.immediate(flush)
      return tcp
    },
    refuse(notification) {
      stopWaiting()
      if (notification === undefined) return tcp.destroy()
      tcp.send(encode(notification, { fourOctet: false }))
      tcp.end()
      environment.timers.after(lingerMs, () => tcp.destroy())
    },
  }
  return {
    opened: () => hand(incoming),
    data(bytes) {
      if (taker !== undefined && kept.length === 0) return taker.data(bytes)
      kept.push(bytes)
      if (kept.reduce((sum, { length }) => sum + length, 0) > longestKept) tcp.destroy()
    },
    drained: () => taker?.drained?.(),
    closed(error) {
      stopWaiting()
      over = error === undefined ? {} : { error }
      if (taker !== undefined && kept.length === 0) taker.closed(error)
    },
  }
}
