import type { ActorRef } from "../../supervision/reference.ts"

/**
 * An external store of address claims, reached over a network other than the announced one. Each new claim increments
 * the address's epoch, and claims expire unless renewed. All times use the store's clock.
 */
export interface WitnessStore {
  /** The store's address for display, without the password. */
  readonly where: string
  /** Returns one response per request, in order. Rejects if the store fails. */
  exchange(by: Claimant, questions: readonly WitnessRequest[]): Promise<readonly WitnessResponse[]>
  /** Ends the connection; nothing waits for it. */
  close(): void
}

export interface Claimant {
  readonly node: string
  /** The MACs with which the node announces. */
  readonly macs: readonly string[]
  /** A claim ends if it is not renewed within this time. */
  readonly ttlMs: number
}

export interface WitnessRequest {
  readonly ip: string
  /** claim: announced here; `epoch` is the one it was claimed with before. watch: announced elsewhere. */
  readonly what:
    | { readonly kind: "claim"; readonly epoch?: number }
    | { readonly kind: "watch" }
    | { readonly kind: "release" }
}

export interface WitnessResponse {
  /** This node's claim. Set in the response to a claim. */
  readonly own?: WitnessClaim
  /** A limited number of unexpired claims of other nodes. */
  readonly others: readonly WitnessClaim[]
}

export interface WitnessClaim {
  readonly node: string
  readonly macs: readonly string[]
  readonly epoch: number
  readonly sinceMs: number
  readonly renewedMs: number
}

/** Messages to the witness actor. */
export type WitnessCommand =
  /**
   * The addresses that this node answers for, and those that it has given up because of the witness. Always the whole
   * set.
   */
  | {
      readonly kind: "announced"
      readonly macs: readonly string[]
      readonly claim: readonly string[]
      readonly watch: readonly string[]
    }
  /** Replaces the one before. */
  | { readonly kind: "subscribe"; readonly subscriber: ActorRef<WitnessReport> }

/** The witness's state. Sent on subscription and after each change. */
export interface WitnessReport {
  readonly kind: "witness-report"
  readonly where: string
  /** Whether the store is reachable. Undefined before the first exchange. */
  readonly up: boolean | undefined
  /** Addresses claimed here. */
  readonly claims: number
  /** Addresses beyond the limit, which are not claimed. */
  readonly unclaimed: number
  /**
   * Addresses that this node and another one have both announced for a while. If this node only watches: addresses that
   * another one announces.
   */
  readonly conflicts: readonly WitnessConflict[]
  readonly counts: WitnessCounts
}

export interface WitnessConflict {
  readonly ip: string
  readonly node: string
  readonly macs: readonly string[]
  readonly epoch: number
  /** Absent where this node watches. */
  readonly ownEpoch?: number
}

export interface WitnessCounts {
  /** Number of failed exchanges. */
  readonly failures: number
  /** Times that two nodes were seen to announce one address. */
  readonly splits: number
}
