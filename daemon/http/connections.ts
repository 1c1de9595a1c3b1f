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
  /** The number of fully received requests on this connection that are being handled. */
  activeRequests: number
}

/** Limits the HTTP connections to one port, in total and per source address. At a limit, it closes an idle connection. */
export class ConnectionLimiter {
  readonly #limits: ConnectionLimits
  readonly #onRefused: (reason: "connections" | "connections-of-source") => void
  /** The open HTTP connections, oldest first. The keys come from `getConnectionKey`. */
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
    // Connections to the Unix socket are not limited, because only the user who runs this process can open that socket.
    if (source === "") return
    const all = [...this.#open.values()]
    const ofSource = all.filter((other) => other.source === source)
    if (ofSource.length > this.#limits.perSource) return this.#evict(ofSource, connection, "connections-of-source")
    if (all.length > this.#limits.total) this.#evict(sortByBusiestSource(all), connection, "connections")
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
    // Close the oldest idle connection.
    // One that is still sending its request counts as idle, so slow clients cannot block others.
    const { socket } = among.find(({ activeRequests }) => activeRequests === 0) ?? newest
    this.#onRefused(reason)
    // `close` comes later. Until then, each further connection would evict this one again.
    this.#open.delete(getConnectionKey(socket))
    socket.destroy()
  }
}

/** Puts the connections of the busiest address first. If none of them is idle, the next busiest address loses one. */
function sortByBusiestSource(all: readonly Connection[]): readonly Connection[] {
  const bySource = Map.groupBy(all, ({ source }) => source)
  return [...bySource.values()].sort((a, b) => b.length - a.length).flat()
}

type Endpoints = Pick<Socket, "remoteAddress" | "remotePort" | "localAddress">

/**
 * Returns a map key that identifies a connection by its addresses and remote port. The socket object is unsuitable as a key,
 * because TLS wraps it in another object. Only a Unix socket, which has no addresses, is its own key.
 */
const getConnectionKey = (socket: Endpoints): unknown => {
  const { remoteAddress, remotePort, localAddress } = socket
  return remoteAddress === undefined ? socket : `${remoteAddress} ${remotePort} ${localAddress}`
}
