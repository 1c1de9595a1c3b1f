import { kernelRouteProtocolId } from "../../actors/session/kernel-plan.ts"
import { type BgpPeerSupervisorConfig, bgpPeerSupervisorActor } from "../../actors/session/bgp.ts"
import { enablePermittedCapabilities } from "../../io/capabilities.ts"
import { createKernelRoutingApi } from "../../io/routing.ts"
import { sendIcmpv6ToAllNodes } from "../../io/link-messages.ts"
import { syscallBasedTcpSocketFactory } from "../../io/tcp-socket.ts"
import { createTcpConnectFunction, createTcpListenFunction } from "../../supervision/real-tcp.ts"
import { createRealActorEnvironment } from "../../supervision/real-environment.ts"
import { runActorInThisThread } from "../../supervision/thread.ts"
import { type BaseWorkerThreadConfig, createThreadLogger } from "./thread.ts"

/** The start-up settings of the BGP thread. */
export type BgpThreadConfig = BgpPeerSupervisorConfig & BaseWorkerThreadConfig

const { prepare, prepareListener, ...capabilities } = syscallBasedTcpSocketFactory
const network = {
  connectTcp: createTcpConnectFunction(prepare),
  listenTcp: createTcpListenFunction(prepareListener),
  sendToAllNodes: sendIcmpv6ToAllNodes,
  ...capabilities,
}

runActorInThisThread(bgpPeerSupervisorActor, {
  environment() {
    enablePermittedCapabilities()
    return createRealActorEnvironment({ network, routing: createKernelRoutingApi(kernelRouteProtocolId) })
  },
  log: (_, config: BgpThreadConfig) => createThreadLogger(config),
})
