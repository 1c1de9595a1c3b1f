import { gossipActor } from "../../cluster/gossip.ts"
import type { GossipConfig } from "../../cluster/gossip-config.ts"
import { keepHeapCompact } from "../../io/small-heap.ts"
import { createRealEnvironment } from "../../supervision/real-environment.ts"
import { serveThread } from "../../supervision/thread.ts"
import { type CommonThreadConfig, createThreadLog } from "./thread.ts"

/** The start-up settings of the gossip thread. */
export type GossipThreadConfig = GossipConfig & CommonThreadConfig

keepHeapCompact()
serveThread(gossipActor, {
  environment: () => createRealEnvironment(),
  log: (_, config: GossipThreadConfig) => createThreadLog(config),
})
