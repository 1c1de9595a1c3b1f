import type { ActorRef } from "../../supervision/reference.ts"

/**
 * An external store of address claims, reached over a network other than the announced one. Each new claim increments
 * the address's epoch, and claims expire unless renewed. All times use the store's clock.
 */
export interface WitnessStore {
  /** The store's address for display, without the password. */
  readonly displayUrl: string
  /** Returns one response per request, in order. Rejects if the store fails. */
  exchange(by: ClaimingNode, requests: readonly WitnessRequest[]): Promise<readonly WitnessResponse[]>
  /** Closes the connection without waiting. */
  close(): void
}

/** The node on whose behalf addresses are claimed. */
export interface ClaimingNode {
  readonly node: string
  /** The MACs with which the node announces. */
  readonly macs: readonly string[]
  /** A claim ends if it is not renewed within this time. */
  readonly ttlMs: number
}

/** One operation on one address at the witness. */
export interface WitnessRequest {
  readonly ip: string
  /**
   * The operation on the address. With `claim`, this node announces the address, and `epoch` is that of its previous
   * claim. With `watch`, it only reads the claims of others.
   */
  readonly operation:
    | { readonly kind: "claim"; readonly epoch?: number }
    | { readonly kind: "watch" }
    | { readonly kind: "release" }
}

/** The claims on one address after a request. */
export interface WitnessResponse {
  /** This node's claim. Set in the response to a claim. */
  readonly own?: WitnessClaim
  /** A limited number of unexpired claims of other nodes. */
  readonly others: readonly WitnessClaim[]
}

/** A node's claim to an address. Times are in milliseconds on the store's clock. */
export interface WitnessClaim {
  readonly node: string
  readonly macs: readonly string[]
  readonly epoch: number
  readonly sinceMs: number
  readonly renewedMs: number
}

/** Messages to the witness actor. */
export type WitnessCommand =
  /** Sets all addresses that this node announces, and all that it has yielded because of the witness. */
  | {
      readonly kind: "announced"
      readonly macs: readonly string[]
      readonly claim: readonly string[]
      readonly watch: readonly string[]
    }
  /** Subscribes to reports. Replaces the previous subscriber. */
  | { readonly kind: "subscribe"; readonly subscriber: ActorRef<WitnessReport> }

/** The witness's state. Sent on subscription and after each change. */
export interface WitnessReport {
  readonly kind: "witness-report"
  readonly displayUrl: string
  /** Whether the store is reachable. Undefined before the first exchange. */
  readonly up: boolean | undefined
  /** The number of addresses that this node claims. */
  readonly claims: number
  /** The number of addresses that are not claimed because they exceed the limit. */
  readonly unclaimed: number
  /** Addresses that another node has claimed for some time while this node claims or watches them. */
  readonly conflicts: readonly WitnessConflict[]
  readonly counts: WitnessCounts
}

/** Another node's claim to an address that this node claims or watches. */
export interface WitnessConflict {
  readonly ip: string
  readonly node: string
  readonly macs: readonly string[]
  readonly epoch: number
  /** The epoch of this node's claim. Absent if it only watches the address. */
  readonly ownEpoch?: number
}

export interface WitnessCounts {
  /** The number of failed exchanges with the witness. */
  readonly failures: number
  /** The number of detected split brains. */
  readonly splits: number
}
