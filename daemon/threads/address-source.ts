import { listenerActor } from "../../actors/address-source/listener.ts"
import { hostNetworkReader } from "../../io/host.ts"
import { servePacketThread } from "./packet-thread.ts"

servePacketThread(listenerActor, () => ({ host: hostNetworkReader }))
