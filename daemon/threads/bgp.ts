import { kernelRouteProtocolId } from "../../actors/session/kernel-plan.ts"
import { type BgpActorConfig, bgpActor } from "../../actors/session/bgp.ts"
import { enablePermittedCapabilities } from "../../io/capabilities.ts"
import { createKernelRoutingApi } from "../../io/routing.ts"
import { sendIcmpv6ToAllNodes } from "../../io/link-messages.ts"
import { nativeTcpSocketApi } from "../../io/tcp-socket.ts"
import { createTcpConnectFunction, createTcpListenWithSocketOptions } from "../../supervision/real-tcp.ts"
import { createRealActorEnvironment } from "../../supervision/real-environment.ts"
import { runActorInThisThread } from "../../supervision/thread.ts"
import { type ConfigForEveryWorkerThread, createThreadLogger } from "./thread.ts"

/** The start-up settings of the BGP thread. */
export type BgpThreadConfig = BgpActorConfig & ConfigForEveryWorkerThread

const { prepare, prepareListener, ...capabilities } = nativeTcpSocketApi
const network = {
  connectTcp: createTcpConnectFunction(prepare),
  listenTcp: createTcpListenWithSocketOptions(prepareListener),
  sendToAllNodes: sendIcmpv6ToAllNodes,
  ...capabilities,
}

runActorInThisThread(bgpActor, {
  environment() {
    enablePermittedCapabilities()
    return createRealActorEnvironment({ network, routing: createKernelRoutingApi(kernelRouteProtocolId) })
  },
  log: (_, config: BgpThreadConfig) => createThreadLogger(config),
})
