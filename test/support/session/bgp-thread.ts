// The daemon's BGP thread, with logging disabled.
import { bgpActor } from "../../../actors/session/bgp.ts"
import { createRealEnvironment } from "../../../supervision/real-environment.ts"
import { serveThread } from "../../../supervision/thread.ts"
import { network } from "./network.ts"

const nothing = (): void => {}
serveThread(bgpActor, {
  environment: () => createRealEnvironment(process.platform === "linux" ? { network } : {}),
  log: () => ({ debug: nothing, info: nothing, warn: nothing, error: nothing }),
})
