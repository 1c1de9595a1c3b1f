import type { Ip } from "../protocols/ip.ts"
import type { ActorRef } from "../supervision/reference.ts"
import type { SpeakerMark } from "./speaker-mark.ts"

/** What the gossip actor hears. */
export type GossipCommand =
  /**
   * Nodes to join, as addresses (`192.0.2.1` or `192.0.2.1:7946`). Those that are no members yet are asked again and
   * again.
   */
  | { readonly kind: "peers"; readonly addresses: readonly string[] }
  /** Who is told the members: at once, and after each change. Replaces the subscriber before. */
  | { readonly kind: "subscribe"; readonly subscriber: ActorRef<Members> }
  /**
   * Leaves the ring with a good-bye, so that the others need not suspect this node. The answer comes when that was
   * sent, or after a second.
   */
  | { readonly kind: "leave"; readonly replyTo: ActorRef<{ readonly kind: "left" }> }
  /** What this node tells the ring about itself from now on. */
  | { readonly kind: "mark"; readonly mark: SpeakerMark }
  /** Exchanges whole tables with that member now. Ignored if gossip does not know the member. */
  | { readonly kind: "sync"; readonly name: string }
  /** Replaces the keys that were derived from `secretKey`. */
  | { readonly kind: "keyring"; readonly keyring: Keyring }
  | Verify
  | SubscribeKeys
  | { readonly kind: "counters"; readonly replyTo: ActorRef<GossipCounters> }

/** Requests the gossip secrets, now and after each change. Replaces the previous subscriber. */
export interface SubscribeKeys {
  readonly kind: "subscribe-keys"
  readonly subscriber: ActorRef<GossipKeys>
}
export interface GossipKeys {
  readonly kind: "keys"
  /** The raw secrets that gossip accepts. Empty if gossip is not encrypted. */
  readonly keys: readonly Uint8Array[]
}

/**
 * Asks whether that member answers within the time, directly or through others. The answer changes nothing in the ring.
 */
export interface Verify {
  readonly kind: "verify"
  readonly name: string
  /** Where the member is, in case gossip has forgotten it. Absent: a member that gossip does not know is not asked. */
  readonly at?: { readonly address: Ip; readonly port: number }
  readonly timeoutMs: number
  readonly replyTo: ActorRef<Verified>
}
export interface Verified {
  readonly kind: "verified"
  readonly name: string
  /** `unknown`: there is no such member and nowhere to ask, or too much is asked already. */
  readonly outcome: "alive" | "silent" | "unknown"
}

/** The gossip secrets during a rotation, byte for byte as in the Secret. Messages with any of them are accepted. */
export interface Keyring {
  /** The primary secret first. The others are used only toward a node that uses them. */
  readonly active: readonly Uint8Array[]
  /** Never used for sending. */
  readonly retired: readonly Uint8Array[]
}

/** Since the actor's start. */
export interface GossipCounters {
  readonly kind: "gossip-counters"
  readonly packetsReceived: number
  readonly packetsSent: number
  readonly streamsAccepted: number
  readonly streamsOpened: number
  /** Messages that were refused, and errors, by reason. */
  readonly faults: Readonly<Record<string, number>>
  /** 0 is healthy; above, our own probes fail or others doubt us. */
  readonly healthScore: number
}

/** Always the whole list, this node included. */
export interface Members {
  readonly kind: "members"
  readonly members: readonly Member[]
}

export interface Member {
  readonly name: string
  readonly address: string
  readonly port: number
  readonly state: "alive" | "suspect" | "dead" | "left"
  /** Absent: the member is no speaker of Troupe, or takes no part in liveness on the wire. */
  readonly mark?: SpeakerMark
}
