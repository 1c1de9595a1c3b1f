import type { ActorRef } from "../../supervision/reference.ts"

/**
 * The split-brain witness: an external store, reached over a separate network, in which each node claims the addresses that it
 * announces. A new claim increments the address's epoch counter. Claims expire unless renewed. Times use the store's clock.
 */
export interface RedisClientForSplitBrainDetection {
  /** The URL of the Redis server for display, without the password. */
  readonly displayUrl: string
  /** Sends the requests to the store that detects split brains. Returns one response each, in order. Rejects on failure. */
  exchange(
    by: NodeIdentityForSplitBrainDetection,
    requests: readonly RequestToRecordIpOwnerInRedis[],
  ): Promise<readonly IpOwnersRecordedInRedis[]>
  /** Closes the connection without waiting. */
  close(): void
}

/** Identifies this node in Redis, where each speaker records the addresses that it announces. */
export interface NodeIdentityForSplitBrainDetection {
  readonly node: string
  /** The MAC addresses that the node uses in its ARP and NDP announcements. */
  readonly macs: readonly string[]
  /** How long Redis keeps this node's record of an announced address, unless the record is renewed. */
  readonly ttlMs: number
}

/** A request to the external store that detects split brains. It records, reads or removes nodes' claims to one address. */
export interface RequestToRecordIpOwnerInRedis {
  readonly ip: string
  /**
   * The `claim` operation stores a record in Redis: this node announces the address. `release` deletes that record. `watch` only
   * reads other nodes' records. `epoch` is the sequence number of this node's existing record, if any.
   */
  readonly operation:
    | { readonly kind: "claim"; readonly epoch?: number }
    | { readonly kind: "watch" }
    | { readonly kind: "release" }
}

/** The nodes that now claim an address, as returned by the external store that detects split brains (the witness). */
export interface IpOwnersRecordedInRedis {
  /** This node's own record for the address in Redis. Set only if the request's operation was `claim`. */
  readonly own?: NodeClaimOnServiceIpInRedis
  /** The unexpired records of other nodes that announce the address. Redis returns at most 8. */
  readonly others: readonly NodeClaimOnServiceIpInRedis[]
}

/** A record in Redis: `node` announces an address. Times are in milliseconds on the Redis server's clock. */
export interface NodeClaimOnServiceIpInRedis {
  readonly node: string
  readonly macs: readonly string[]
  readonly epoch: number
  readonly sinceMs: number
  readonly renewedMs: number
}

/** Messages to the actor that detects split brains by recording this node's announced addresses in an external store. */
export type SplitBrainDetectorCommand =
  /** The `claim` field lists the addresses that this node announces. `watch` lists those it withdrew to end a split brain. */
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
  /** The number of announced addresses that this node has recorded in Redis for split-brain detection. */
  readonly claims: number
  /** The number of announced addresses that are not recorded in Redis, because they exceed the limit `maxClaims`. */
  readonly unclaimed: number
  /**
   * The addresses that another node announces too, according to Redis. An overlap shorter than `splitAfterMs` does not count.
   * An address stays listed after this node withdraws it, as long as the other node announces it.
   */
  readonly conflicts: readonly SplitBrainAddressConflict[]
  readonly counts: SplitBrainDetectorCounters
}

/**
 * A split brain found in Redis: another node announces the address `ip`. This node either announces `ip` too, or has withdrawn it
 * because of the conflict.
 */
export interface SplitBrainAddressConflict {
  readonly ip: string
  readonly node: string
  readonly macs: readonly string[]
  readonly epoch: number
  /** The `epoch` (sequence number) of this node's own record in Redis. Absent if this node has withdrawn the address. */
  readonly ownEpoch?: number
}

export interface SplitBrainDetectorCounters {
  /** The number of failed requests to the external store that detects split brains (the witness). */
  readonly failures: number
  /** The number of detected split brains. */
  readonly splits: number
}
