import type { Socket } from "node:net"

export interface ConnectionLimits {
  /** Maximum number of connections on one port. */
  readonly total: number
  /** Maximum number of connections from one address. */
  readonly perSource: number
}

interface Connection {
  readonly socket: Socket
  readonly source: string
  /** The number of complete requests that are being handled. */
  activeRequests: number
}

/**
 * Limits the connections of one port by closing the oldest idle one. A connection is idle unless a complete request is
 * being handled, so slow handshakes, headers and bodies count as idle.
 */
export class ConnectionLimiter {
  readonly #limits: ConnectionLimits
  readonly #onRefused: (reason: "connections" | "connections-of-source") => void
  /** The open connections by their endpoints, oldest first. */
  readonly #open = new Map<unknown, Connection>()

  constructor(limits: ConnectionLimits, onRefused: (reason: "connections" | "connections-of-source") => void) {
    this.#limits = limits
    this.#onRefused = onRefused
  }

  add(socket: Socket): void {
    const source = socket.remoteAddress ?? ""
    const key = getConnectionKey(socket)
    const connection = { socket, source, activeRequests: 0 }
    this.#open.set(key, connection)
    socket.once("close", () => {
      if (this.#open.get(key) === connection) this.#open.delete(key)
    })
    // Only the owner of this process can open the Unix socket, so it has no limit.
    if (source === "") return
    const all = [...this.#open.values()]
    const ofSource = all.filter((other) => other.source === source)
    if (ofSource.length > this.#limits.perSource) return this.#evict(ofSource, connection, "connections-of-source")
    if (all.length > this.#limits.total) this.#evict(selectBusiestSource(all), connection, "connections")
  }

  /** Marks the connection as busy, so that it is not closed to make room for others. The returned function removes the mark. */
  protect(socket: Endpoints): () => void {
    const connection = this.#open.get(getConnectionKey(socket))
    if (connection === undefined) return () => undefined
    connection.activeRequests++
    return () => {
      connection.activeRequests--
    }
  }

  closeAll(): void {
    for (const { socket } of this.#open.values()) socket.destroy()
  }

  #evict(among: readonly Connection[], newest: Connection, reason: "connections" | "connections-of-source"): void {
    const { socket } = among.find(({ activeRequests }) => activeRequests === 0) ?? newest
    this.#onRefused(reason)
    socket.destroy()
  }
}

/** Returns the connections of the source address that has the most. */
function selectBusiestSource(all: readonly Connection[]): readonly Connection[] {
  const bySource = Map.groupBy(all, ({ source }) => source)
  return [...bySource.values()].reduce((largest, ofSource) => (ofSource.length > largest.length ? ofSource : largest))
}

type Endpoints = Pick<Socket, "remoteAddress" | "remotePort" | "localAddress">

/**
 * Returns a map key for a connection, made of its addresses and remote port. The socket object cannot be the key, because TLS
 * and HTTP/2 wrap it. Unix sockets have no addresses, so for them the key is the socket object.
 */
const getConnectionKey = (socket: Endpoints): unknown => {
  const { remoteAddress, remotePort, localAddress } = socket
  return remoteAddress === undefined ? socket : `${remoteAddress} ${remotePort} ${localAddress}`
}
