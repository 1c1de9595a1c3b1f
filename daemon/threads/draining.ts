import { type DrainingConfig, drainingActor } from "../../actors/draining/draining.ts"
import { hostNetworkReader } from "../../io/host.ts"
import { createPassTableApi } from "../../io/pass-table.ts"
import { type PacketThreadConfig, servePacketThread } from "./packet-thread.ts"

/** The start-up settings of the thread of connection draining. */
export type DrainingThreadConfig = DrainingConfig & PacketThreadConfig

servePacketThread(drainingActor, (_, config) => {
  const { tableName } = config as DrainingThreadConfig
  return { host: hostNetworkReader, openPassTable: (family, link) => createPassTableApi(tableName, family, link) }
})
