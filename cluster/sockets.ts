import type { IpAndPort } from "../common/host-network.ts"
import type { ListenHandlers, SocketApi, TcpListener, UdpHandlers, BoundUdpSocket } from "../supervision/environment.ts"

/** The maximum number of attempts to bind port 0. The UDP port that the kernel selects may be in use for TCP. */
const MAX_BIND_ATTEMPTS = 20

export interface GossipSockets {
  readonly udp: BoundUdpSocket
  readonly listener: TcpListener
}

/**
 * Opens UDP and TCP on the same port.
 * @throws {Error} if either cannot be bound.
 */
export async function openGossipSockets(
  network: SocketApi,
  bind: IpAndPort,
  onUdp: UdpHandlers,
  onTcp: ListenHandlers,
): Promise<GossipSockets> {
  for (let attempt = 1; ; attempt++) {
    const udp = await network.openUdp(bind, onUdp)
    if (!udp.ok) throw new Error(`gossip cannot bind UDP ${bind.address} port ${bind.port}: ${udp.error.message}`)
    const { port } = udp.value.local
    const listener = await network.listenTcp({ address: bind.address, port }, onTcp)
    if (listener.ok) return { udp: udp.value, listener: listener.value }
    udp.value.close()
    if (bind.port !== 0 || listener.error.code !== "EADDRINUSE" || attempt === MAX_BIND_ATTEMPTS)
      throw new Error(`gossip cannot listen on TCP ${bind.address} port ${port}: ${listener.error.message}`)
  }
}
