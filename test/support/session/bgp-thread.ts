// The daemon's BGP thread, with logging disabled.
import { bgpPeerSupervisorActor } from "../../../actors/session/bgp.ts"
import { createRealActorEnvironment } from "../../../supervision/real-environment.ts"
import { runActorInThisThread } from "../../../supervision/thread.ts"
import { network } from "./network.ts"

const nothing = (): void => {}
runActorInThisThread(bgpPeerSupervisorActor, {
  environment: () => createRealActorEnvironment(process.platform === "linux" ? { network } : {}),
  log: () => ({ debug: nothing, info: nothing, warn: nothing, error: nothing }),
})
