import { sendToAllNodes } from "../../../io/link-messages.ts"
import { tcpWithOptions } from "../../../io/tcp-socket.ts"
import { createTcpConnector, createTcpListenFunction } from "../../../supervision/real-tcp.ts"
import type { SocketApi } from "../../../supervision/environment.ts"

const { prepare, prepareListener, ...abilities } = tcpWithOptions
const connect = createTcpConnector(prepare)

/** The BGP thread's TCP implementation, with a shorter connect timeout. */
export const network: Partial<SocketApi> = {
  connectTcp: (to, on) => connect({ ...to, timeoutMs: Math.min(to.timeoutMs, 2_000) }, on),
  listenTcp: createTcpListenFunction(prepareListener),
  sendToAllNodes: sendToAllNodes,
  ...abilities,
}
