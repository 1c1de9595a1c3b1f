import { gossipActor } from "../../cluster/gossip.ts"
import type { GossipConfig } from "../../cluster/gossip-config.ts"
import { realEnvironment } from "../../supervision/real-environment.ts"
import { serveThread } from "../../supervision/thread.ts"
import { type ThreadCommon, threadLog } from "./thread.ts"

export type GossipThreadConfig = GossipConfig & ThreadCommon

serveThread(gossipActor, {
  environment: () => realEnvironment(),
  log: (_, config: GossipThreadConfig) => threadLog(config),
})
