import type { SocketApi, TcpConnection } from "../../supervision/environment.ts"

export interface TcpProbeTarget {
  readonly address: string
  readonly port: number
  readonly timeoutMs: number
}

/** Probes a node with a TCP connection. Calls `onReply` if its kernel accepts or refuses the connection. */
export function probeNodeByTcp(network: SocketApi, target: TcpProbeTarget, onReply: () => void): void {
  const connection = network.connectTcp(target, {
    opened() {
      onReply()
      connection.destroy()
    },
    data: () => undefined,
    closed(error) {
      if (error?.code === "ECONNREFUSED") onReply()
    },
  })
}

/**
 * Probes like `probeNodeByTcp`, and also notices a speaker that hangs. Such a speaker leaves the probes in its accept queue.
 * Once the queue is full, its kernel drops them, and a live node looks dead.
 */
export class GossipPortProber {
  readonly #network: SocketApi
  /** Each node's last connection, until its speaker closes it. */
  readonly #open = new Map<string, TcpConnection>()

  constructor(network: SocketApi) {
    this.#network = network
  }

  /** The nodes whose kernel has accepted a probe that their speaker has not closed yet. */
  get stalled(): ReadonlySet<string> {
    return new Set(this.#open.keys())
  }

  probe(node: string, target: TcpProbeTarget, onReply: (isAccepted: boolean) => void): void {
    const connection = this.#network.connectTcp(target, {
      opened: () => {
        this.forget(node)
        this.#open.set(node, connection)
        connection.end()
        onReply(true)
      },
      data: () => undefined,
      closed: (error) => {
        const isRefused = error?.code === "ECONNREFUSED"
        if (isRefused || this.#open.get(node) === connection) this.forget(node)
        if (isRefused) onReply(false)
      },
    })
  }

  forget(node: string): void {
    this.#open.get(node)?.destroy()
    this.#open.delete(node)
  }
}
