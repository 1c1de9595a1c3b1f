import { gossipActor } from "../../cluster/gossip.ts"
import type { GossipConfig } from "../../cluster/gossip-config.ts"
import { createRealActorEnvironment } from "../../supervision/real-environment.ts"
import { runActorInThisThread } from "../../supervision/thread.ts"
import { type BaseWorkerThreadConfig, createThreadLogger } from "./thread.ts"

/** The start-up settings of the gossip thread. */
export type GossipThreadConfig = GossipConfig & BaseWorkerThreadConfig

runActorInThisThread(gossipActor, {
  environment: () => createRealActorEnvironment(),
  log: (_, config: GossipThreadConfig) => createThreadLogger(config),
})
