import type { ActorRef } from "../../supervision/reference.ts"

/**
 * A client for the Redis server that detects split brains. Nodes reach the server over a separate network. Each node stores one
 * record for each address that it announces. Records expire unless renewed. Times use the server's clock.
 */
export interface WitnessStore {
  /** The URL of the Redis server for display, without the password. */
  readonly displayUrl: string
  /**
   * Reads or updates the Redis records of which nodes announce which addresses. Returns one response per request, in
   * order. Rejects on failure.
   */
  exchange(by: ClaimingNode, requests: readonly WitnessRequest[]): Promise<readonly WitnessResponse[]>
  /** Closes the connection without waiting. */
  close(): void
}

/** Identifies this node in Redis, where each speaker records the addresses that it announces. */
export interface ClaimingNode {
  readonly node: string
  /** The MAC addresses that the node uses in its ARP and NDP announcements. */
  readonly macs: readonly string[]
  /** How long Redis keeps this node's record of an announced address, unless the record is renewed. */
  readonly ttlMs: number
}

/** A request to read or update the Redis records that say which nodes announce one address. */
export interface WitnessRequest {
  readonly ip: string
  /** The operation to perform in Redis. `claim` records that this node announces the address. */
  readonly operation:
    | {
        readonly kind: "claim"
        /**
         * Redis numbers the nodes in the order in which they begin to announce an address.
         * This is the number of this node. Absent until Redis has assigned it.
         */
        readonly epoch?: number
      }
    /** Deletes the Redis record that says that this node announces the address. */
    | { readonly kind: "release" }
}

/** The nodes that currently announce one address, according to the Redis server that detects split brains. */
export interface WitnessResponse {
  /**
   * This node's own record in Redis, which lists it as announcing the address.
   * Present only if the request created or renewed the record.
   */
  readonly own?: WitnessClaim
  /** The Redis records of the other nodes that announce the address. At most 8 are returned, and none that have expired. */
  readonly others: readonly WitnessClaim[]
}

/** A Redis record stating that `node` announces an address. Times are in milliseconds on the Redis server's clock. */
export interface WitnessClaim {
  readonly node: string
  readonly macs: readonly string[]
  readonly epoch: number
  readonly sinceMs: number
  readonly renewedMs: number
}

/** Messages to the actor that detects split brains by recording this node's announced addresses in an external store. */
export type WitnessCommand =
  /** The addresses that this node announces. */
  | { readonly kind: "track-addresses"; readonly macs: readonly string[]; readonly announcedIps: readonly string[] }
  /**
   * Asks the split-brain detector to send its status reports to `subscriber`.
   * The detector has only one subscriber at a time.
   */
  | { readonly kind: "subscribe"; readonly subscriber: ActorRef<WitnessReport> }

/**
 * The status of the detector that finds addresses that two nodes announce at once.
 * It is sent on subscription and after each change.
 */
export interface WitnessReport {
  readonly kind: "witness-report"
  readonly displayUrl: string
  /** Whether the external store that detects split brains is reachable. Undefined until the first request has completed. */
  readonly up: boolean | undefined
  /** The number of announced addresses that this node has recorded in Redis for split-brain detection. */
  readonly claims: number
  /**
   * The number of addresses that this node announces beyond the limit of 4096.
   * Split-brain detection skips these addresses.
   */
  readonly unclaimed: number
  /**
   * The addresses that both this node and another node announce.
   * Brief overlaps, as in a normal failover, are not listed.
   */
  readonly conflicts: readonly WitnessConflict[]
  readonly counts: WitnessCounts
}

/** Describes a split brain: another node announces `ip` too. */
export interface WitnessConflict {
  readonly ip: string
  readonly node: string
  readonly macs: readonly string[]
  readonly epoch: number
  /** Shows when this node began to announce the address. Higher is later. */
  readonly ownEpoch: number
}

export interface WitnessCounts {
  /** The number of failed requests to the external store that detects split brains (the witness). */
  readonly failures: number
  /** The number of detected split brains. */
  readonly splits: number
}
