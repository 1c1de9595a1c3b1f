import { type ConflictDetectorConfig, conflictDetectorActor } from "../../actors/address-probe/conflict-detector.ts"
import { type PacketThreadConfig, servePacketThread } from "./packet-thread.ts"

export type AddressProbeThreadConfig = ConflictDetectorConfig & PacketThreadConfig

servePacketThread(conflictDetectorActor)
