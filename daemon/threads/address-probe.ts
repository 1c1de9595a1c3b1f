import {
  type AddressConflictDetectorConfig,
  addressConflictDetectorActor,
} from "../../actors/address-probe/conflict-detector.ts"
import { type PacketSocketThreadConfig, runActorWithRawSocketSupport } from "./packet-thread.ts"

/** The start-up settings of the thread that probes whether an address is already in use. */
export type AddressConflictDetectorThreadConfig = AddressConflictDetectorConfig & PacketSocketThreadConfig

runActorWithRawSocketSupport(addressConflictDetectorActor)
