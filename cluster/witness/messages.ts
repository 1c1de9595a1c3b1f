import type { ActorRef } from "../../supervision/reference.ts"

/**
 * The split-brain witness: an external store, reached over a separate network, in which each node claims the addresses that it
 * announces. A new claim increments the address's epoch counter. Claims expire unless renewed. Times use the store's clock.
 */
export interface SplitBrainDetectionStore {
  /** The store's address for display, without the password. */
  readonly displayUrl: string
  /** Sends the requests to the store that detects split brains. Returns one response each, in order. Rejects on failure. */
  exchange(
    by: SplitBrainDetectorIdentity,
    requests: readonly SplitBrainStoreRequest[],
  ): Promise<readonly SplitBrainStoreResponse[]>
  /** Closes the connection without waiting. */
  close(): void
}

/** Identifies this node in the address claims that its speaker records in the split-brain witness, an external store. */
export interface SplitBrainDetectorIdentity {
  readonly node: string
  /** The MAC addresses that the node uses in its ARP and NDP announcements. */
  readonly macs: readonly string[]
  /** How long the split-brain witness keeps its record that this node announces an address, unless the record is renewed. */
  readonly ttlMs: number
}

/** A request to the external store that detects split brains. It records, reads or removes nodes' claims to one address. */
export interface SplitBrainStoreRequest {
  readonly ip: string
  /**
   * `claim` records in the split-brain witness that this node announces the address, and `release` deletes that record. `watch`
   * only reads other nodes' records. `epoch` is the sequence number of this node's existing record, if any.
   */
  readonly operation:
    | { readonly kind: "claim"; readonly epoch?: number }
    | { readonly kind: "watch" }
    | { readonly kind: "release" }
}

/** The nodes that now claim an address, as returned by the external store that detects split brains (the witness). */
export interface SplitBrainStoreResponse {
  /** The requesting node's own claim to the address, as stored in the split-brain witness. Set only for a `claim` request. */
  readonly own?: StoredAddressOwnershipClaim
  /** Other nodes' unexpired claims to the address, as stored in the split-brain witness. The Redis store returns at most 8. */
  readonly others: readonly StoredAddressOwnershipClaim[]
}

/** A record in the split-brain witness that a node announces an address. Times are in milliseconds on the witness's clock. */
export interface StoredAddressOwnershipClaim {
  readonly node: string
  readonly macs: readonly string[]
  readonly epoch: number
  readonly sinceMs: number
  readonly renewedMs: number
}

/** Messages to the actor that detects split brains by recording this node's announced addresses in an external store. */
export type SplitBrainDetectorCommand =
  /** `claim` lists the addresses that this node announces. `watch` lists those that it gave up after a split brain. */
  | {
      readonly kind: "announced"
      readonly macs: readonly string[]
      readonly claim: readonly string[]
      readonly watch: readonly string[]
    }
  /** Subscribes an actor to status reports about the split-brain witness store. The actor replaces any previous subscriber. */
  | { readonly kind: "subscribe"; readonly subscriber: ActorRef<SplitBrainDetectorStatusReport> }

/**
 * The status of the split-brain witness, the external store in which nodes record the addresses that they announce. A
 * subscriber receives it at once and after each change.
 */
export interface SplitBrainDetectorStatusReport {
  readonly kind: "witness-report"
  readonly displayUrl: string
  /** Whether the external store that detects split brains is reachable. Undefined until the first request has completed. */
  readonly up: boolean | undefined
  /** The number of addresses that this node claims in the split-brain witness. */
  readonly claims: number
  /** The number of announced addresses missing from the split-brain witness, because this node sends at most `maxClaims`. */
  readonly unclaimed: number
  /**
   * The claims of other nodes in the split-brain witness that conflict with this node. Each is for an address that both nodes
   * have claimed for at least `splitAfterMs`, or that this node has given up after an earlier conflict.
   */
  readonly conflicts: readonly SplitBrainAddressConflict[]
  readonly counts: SplitBrainDetectorCounters
}

/**
 * A record in the split-brain witness store that shows that another node claims an address. This node either announces the same
 * address or has given it up after a conflict.
 */
export interface SplitBrainAddressConflict {
  readonly ip: string
  readonly node: string
  readonly macs: readonly string[]
  readonly epoch: number
  /** The sequence number of this node's claim to the address in the witness store. Absent if this node gave the address up. */
  readonly ownEpoch?: number
}

export interface SplitBrainDetectorCounters {
  /** The number of failed requests to the external store that detects split brains (the witness). */
  readonly failures: number
  /** The number of detected split brains. */
  readonly splits: number
}
