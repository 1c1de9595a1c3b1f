import {
  type AddressConflictDetectorConfig,
  addressConflictDetectorActor,
} from "../../actors/address-probe/conflict-detector.ts"
import { type PacketSocketThreadConfig, runActorInPacketSocketThread } from "./packet-thread.ts"

export type AddressProbeThreadConfig = AddressConflictDetectorConfig & PacketSocketThreadConfig

runActorInPacketSocketThread(addressConflictDetectorActor)
