import { kernelRouteProtocolId } from "../../actors/session/kernel-plan.ts"
import { type BgpConfig, bgpActor } from "../../actors/session/bgp.ts"
import { usePermittedCapabilities } from "../../io/capabilities.ts"
import { createKernelRoutingApi } from "../../io/routing.ts"
import { sendToAllNodes } from "../../io/link-messages.ts"
import { keepHeapCompact } from "../../io/small-heap.ts"
import { tcpWithOptions } from "../../io/tcp-socket.ts"
import { createTcpConnector, createTcpListenFunction } from "../../supervision/real-tcp.ts"
import { createRealEnvironment } from "../../supervision/real-environment.ts"
import { serveThread } from "../../supervision/thread.ts"
import { type CommonThreadConfig, createThreadLog } from "./thread.ts"

/** The start-up settings of the BGP thread. */
export type BgpThreadConfig = BgpConfig & CommonThreadConfig

const { prepare, prepareListener, ...capabilities } = tcpWithOptions
const network = {
  connectTcp: createTcpConnector(prepare),
  listenTcp: createTcpListenFunction(prepareListener),
  sendToAllNodes: sendToAllNodes,
  ...capabilities,
}

keepHeapCompact()
serveThread(bgpActor, {
  environment() {
    usePermittedCapabilities()
    return createRealEnvironment({ network, routing: createKernelRoutingApi(kernelRouteProtocolId) })
  },
  log: (_, config: BgpThreadConfig) => createThreadLog(config),
})
