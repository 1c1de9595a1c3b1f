import type { SocketApi } from "../../supervision/environment.ts"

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
