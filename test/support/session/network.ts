import { sendIcmpv6ToAllNodes } from "../../../io/link-messages.ts"
import { nativeTcpSocketApi } from "../../../io/tcp-socket.ts"
import { createTcpConnectFunction, createTcpListenWithSocketOptions } from "../../../supervision/real-tcp.ts"
import type { SocketApi } from "../../../supervision/environment.ts"

const { prepare, prepareListener, ...abilities } = nativeTcpSocketApi
const connect = createTcpConnectFunction(prepare)

/** The BGP thread's TCP implementation, with a shorter connect timeout. */
export const network: Partial<SocketApi> = {
  connectTcp: (to, on) => connect({ ...to, timeoutMs: Math.min(to.timeoutMs, 2_000) }, on),
  listenTcp: createTcpListenWithSocketOptions(prepareListener),
  sendToAllNodes: sendIcmpv6ToAllNodes,
  ...abilities,
}
