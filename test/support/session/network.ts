import { sendIcmpv6ToAllNodes } from "../../../io/link-messages.ts"
import { syscallBasedTcpSocketFactory } from "../../../io/tcp-socket.ts"
import { createTcpConnectFunction, createTcpListenFunction } from "../../../supervision/real-tcp.ts"
import type { SocketApi } from "../../../supervision/environment.ts"

const { prepare, prepareListener, ...abilities } = syscallBasedTcpSocketFactory
const connect = createTcpConnectFunction(prepare)

/** The BGP thread's TCP implementation, with a shorter connect timeout. */
export const network: Partial<SocketApi> = {
  connectTcp: (to, on) => connect({ ...to, timeoutMs: Math.min(to.timeoutMs, 2_000) }, on),
  listenTcp: createTcpListenFunction(prepareListener),
  sendToAllNodes: sendIcmpv6ToAllNodes,
  ...abilities,
}
