import {
  type AddressConflictDetectorConfig,
  addressConflictDetectorActor,
} from "../../actors/address-probe/conflict-detector.ts"
import { type PacketThreadConfig, runActorInPacketThread } from "./packet-thread.ts"

export type AddressProbeThreadConfig = AddressConflictDetectorConfig & PacketThreadConfig

runActorInPacketThread(addressConflictDetectorActor)
