import type { Socket } from "node:net"

export interface ConnectionLimits {
  /** All connections of a port together. */
  readonly total: number
  /** Connections from one address. */
  readonly perSource: number
}

interface Connection {
  readonly socket: Socket
  readonly source: string
  /** Requests that arrived in full and are being answered. */
  answering: number
}

/**
 * The connections of one port. When there are too many, the oldest idle one is closed and the new one stays: whoever opens
 * connections and leaves them idle loses them to those who ask something. A connection is idle unless a request of it is
 * being answered: also while a handshake, headers or a body are still on their way.
 */
export class Connections {
  readonly #limits: ConnectionLimits
  readonly #refused: (reason: "connections" | "connections-of-source") => void
  /** By their two ends; the oldest first. */
  readonly #open = new Map<unknown, Connection>()

  constructor(limits: ConnectionLimits, refused: (reason: "connections" | "connections-of-source") => void) {
    this.#limits = limits
    this.#refused = refused
  }

  add(socket: Socket): void {
    const source = socket.remoteAddress ?? ""
    const key = keyOf(socket)
    const connection = { socket, source, answering: 0 }
    this.#open.set(key, connection)
    socket.once("close", () => {
      if (this.#open.get(key) === connection) this.#open.delete(key)
    })
    // Who opens the debug socket is the owner of this process.
    if (source === "") return
    const all = [...this.#open.values()]
    const own = all.filter((one) => one.source === source)
    if (own.length > this.#limits.perSource) return this.#giveWay(own, connection, "connections-of-source")
    if (all.length > this.#limits.total) this.#giveWay(ofGreediest(all), connection, "connections")
  }

  /** A request has arrived in full. The connection stays until what is returned has been called. */
  answering(socket: Ends): () => void {
    const connection = this.#open.get(keyOf(socket))
    if (connection === undefined) return () => undefined
    connection.answering++
    return () => {
      connection.answering--
    }
  }

  closeAll(): void {
    for (const { socket } of this.#open.values()) socket.destroy()
  }

  #giveWay(among: readonly Connection[], newest: Connection, reason: "connections" | "connections-of-source"): void {
    const { socket } = among.find(({ answering }) => answering === 0) ?? newest
    this.#refused(reason)
    socket.destroy()
  }
}

/** Of the address that has the most, so that many connections from one place do not push out those of others. */
function ofGreediest(all: readonly Connection[]): readonly Connection[] {
  const bySource = Map.groupBy(all, ({ source }) => source)
  return [...bySource.values()].reduce((most, own) => (own.length > most.length ? own : most))
}

type Ends = Pick<Socket, "remoteAddress" | "remotePort" | "localAddress">

/** TLS and HTTP/2 hand out other objects for the same connection; its two ends are the same. A Unix socket has none. */
const keyOf = (socket: Ends): unknown => {
  const { remoteAddress, remotePort, localAddress } = socket
  return remoteAddress === undefined ? socket : `${remoteAddress} ${remotePort} ${localAddress}`
}
