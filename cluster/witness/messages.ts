import type { ActorRef } from "../../supervision/reference.ts"

/**
 * The split-brain witness: an external store in which each node records the addresses that it announces. It is reached over a
 * separate network. Each new claim increments the address's epoch, and expires unless renewed. Times use the store's clock.
 */
export interface SplitBrainWitnessStore {
  /** The store's address for display, without the password. */
  readonly displayUrl: string
  /** Returns one response per request, in order. Rejects if the store fails. */
  exchange(
    by: SplitBrainWitnessNodeIdentity,
    requests: readonly SplitBrainWitnessRequest[],
  ): Promise<readonly SplitBrainWitnessResponse[]>
  /** Closes the connection without waiting. */
  close(): void
}

/** The node on whose behalf addresses are claimed. */
export interface SplitBrainWitnessNodeIdentity {
  readonly node: string
  /** The MAC addresses that the node uses in its ARP and NDP announcements. */
  readonly macs: readonly string[]
  /** An address claim expires if it is not renewed within this time. */
  readonly ttlMs: number
}

/** A request to the split-brain witness to claim, watch or release one address. */
export interface SplitBrainWitnessRequest {
  readonly ip: string
  /**
   * The operation on the address. `claim` records that this node announces the address; `epoch` is the generation number of
   * this node's previous claim. `watch` only reads the claims of other nodes.
   */
  readonly operation:
    | { readonly kind: "claim"; readonly epoch?: number }
    | { readonly kind: "watch" }
    | { readonly kind: "release" }
}

/** The split-brain witness's response to a request: the nodes that now claim the address. */
export interface SplitBrainWitnessResponse {
  /** This node's claim to the address. Set only if the request was a `claim`. */
  readonly own?: SplitBrainWitnessClaim
  /** The unexpired claims of other nodes to the address. The witness store limits their number. */
  readonly others: readonly SplitBrainWitnessClaim[]
}

/** A node's claim to an address. Times are in milliseconds on the store's clock. */
export interface SplitBrainWitnessClaim {
  readonly node: string
  readonly macs: readonly string[]
  readonly epoch: number
  readonly sinceMs: number
  readonly renewedMs: number
}

/** Messages to the witness actor. */
export type SplitBrainWitnessCommand =
  /** Sets the addresses to `claim`, which this node announces, and those to `watch`, which it gave up after a conflict. */
  | {
      readonly kind: "announced"
      readonly macs: readonly string[]
      readonly claim: readonly string[]
      readonly watch: readonly string[]
    }
  /** Subscribes to reports. Replaces the previous subscriber. */
  | { readonly kind: "subscribe"; readonly subscriber: ActorRef<SplitBrainWitnessReport> }

/**
 * The status of the split-brain witness, the external store in which nodes record the addresses that they announce. A
 * subscriber receives it at once and after each change.
 */
export interface SplitBrainWitnessReport {
  readonly kind: "witness-report"
  readonly displayUrl: string
  /** Whether the witness store is reachable. Undefined until the first request has completed. */
  readonly up: boolean | undefined
  /** The number of addresses that this node claims in the split-brain witness. */
  readonly claims: number
  /** The number of announced addresses that are not recorded in the witness store, because they exceed the limit per node. */
  readonly unclaimed: number
  /**
   * The lasting conflicts in the split-brain witness. In each, another node claims an address that this node claims or watches.
   */
  readonly conflicts: readonly SplitBrainWitnessConflict[]
  readonly counts: SplitBrainWitnessCounts
}

/** Another node's claim to an address that this node claims or watches. */
export interface SplitBrainWitnessConflict {
  readonly ip: string
  readonly node: string
  readonly macs: readonly string[]
  readonly epoch: number
  /** The epoch (generation number) of this node's own claim to the address. Absent if this node has given the address up. */
  readonly ownEpoch?: number
}

export interface SplitBrainWitnessCounts {
  /** The number of failed requests to the split-brain witness. */
  readonly failures: number
  /** The number of detected split brains. */
  readonly splits: number
}
