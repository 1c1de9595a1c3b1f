import { type ConflictDetectorConfig, conflictDetectorActor } from "../../actors/address-probe/conflict-detector.ts"
import { type PacketThreadConfig, servePacketThread } from "./packet-thread.ts"

/** The start-up settings of the thread that probes whether an address is already in use. */
export type AddressProbeThreadConfig = ConflictDetectorConfig & PacketThreadConfig

servePacketThread(conflictDetectorActor)
