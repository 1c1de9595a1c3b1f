// The states, events and effects of one address on one segment. `step.ts` draws the states, and has their rules.
import type { Claim } from "../../protocols/heartbeat/message.ts"
import type { AnnounceMode, FailureCause, GossipLink, LivenessEvent, RankedAddress, SegmentContext } from "./state.ts"

/** What this node does for one address. In `standby` it does nothing. In `ceased` it leaves it to a host outside the cluster. */
export type AddressState = { readonly kind: "standby" | "ceased" } | StandingIn | Active | Handover | Yield

/** It answers with the MAC of `owner`, whose speaker is silent. In `unheard`, a host does not get those replies. */
export interface StandingIn {
  readonly kind: "standing-in" | "unheard"
  readonly owner: string
  readonly mac: string
}

/** It answers with its own MAC. Only in `announcing` does it draw the clients that have a cache. */
export interface Active {
  readonly kind: "listening" | "announcing" | "contested"
  /** With `takeover`, gossip still elects a node that is down on this segment. */
  readonly basis: "election" | "takeover"
  /** The wall-clock time of its claim. */
  readonly claimedMs: number
  /** When the last burst began. */
  readonly announcedMs: number
  /** The speaker that contests the address, and wins unless the election changes. */
  readonly competitor: { readonly name: string; readonly sinceMs: number } | undefined
  /** The speakers that have been reported for a stale view. */
  readonly staleNodes: readonly string[]
}

/** It has lost the address, and answers without announcing until `endMs`. Once it is `relieved`, its successor does too. */
export type Handover = Pick<Active, "claimedMs" | "staleNodes"> & {
  readonly sinceMs: number
  readonly endMs: number
  /** The node that should take over, if one is known. */
  readonly to: string | undefined
  /** The recovered node that gets a taken address back. */
  readonly returnsTo: string | undefined
} & (
    | { readonly kind: "handing-over" }
    | { readonly kind: "relieved"; readonly successor: { to?: string; mac: string; afterMs: number } }
  )

/**
 * It would answer, but `holder` does, so it asks that one until it stops. `yielding` becomes `yielded` once the holder has
 * answered for a while. `lending` and `lent` are the same, but end when this node ranks higher, as no claims were compared.
 */
export interface Yield {
  readonly kind: "yielding" | "yielded" | "lending" | "lent"
  readonly holder: string
  /** The holders before this one, latest first, until it has proved to be the winner. */
  readonly earlier: readonly string[]
  /** This node has finished `listening`, and only asks the holder before it announces. */
  readonly hasListened?: boolean
  readonly sinceMs: number
  /** A yield does not renew the claim, or three nodes could displace each other for ever. */
  readonly claimedMs: number
}

export const standby: AddressState = { kind: "standby" }

export const isStandingIn = (state: AddressState): state is StandingIn =>
  state.kind === "standing-in" || state.kind === "unheard"

export const isActive = (state: AddressState): state is Active =>
  state.kind === "listening" || state.kind === "announcing" || state.kind === "contested"

export const isHandover = (state: AddressState): state is Handover =>
  state.kind === "handing-over" || state.kind === "relieved"

export const isYield = (state: AddressState): state is Yield =>
  state.kind === "yielding" || state.kind === "yielded" || state.kind === "lending" || state.kind === "lent"

/** Another speaker, and the MAC in its frame. */
export interface Sender {
  readonly from: string
  readonly mac: string
}

export type AddressEvent =
  /** This node is elected, or else the nodes ahead are down on this segment, and `replaced` is the first of them. */
  | { readonly kind: "lead"; readonly replaced: string | undefined }
  /** Another node should answer: `to`, if it is known. It needs no handover if it answers already, or on another segment. */
  | { readonly kind: "follow"; readonly to: string | undefined; readonly needsHandover: boolean }
  /** The node that has the clients lacks only its speaker. */
  | { readonly kind: "stand-in"; readonly state: StandingIn }
  | ({ readonly kind: "ping"; readonly claim: Claim } & Sender)
  /** `sentMs` is the time of the ping. Later pings ask about the address only after the effect `ask-again`. */
  | ({ readonly kind: "ack"; readonly claim: Claim; readonly sentMs: number } & Sender)
  /** A speaker's gratuitous ARP or NDP. `isResponsive` says whether its acks arrive. */
  | ({ readonly kind: "announcement"; readonly isResponsive: boolean } & Sender)
  /** A speaker's ARP or NDP reply. */
  | ({ readonly kind: "reply" } & Sender)
  /** A higher rank whose acks do not arrive has announced. */
  | ({ readonly kind: "holder" } & Sender)
  /** Any host has announced. `from` is undefined if it is no known speaker. */
  | { readonly kind: "successor"; readonly from: string | undefined; readonly mac: string }
  /** A speaker is heard for the first time, or again. */
  | { readonly kind: "peer-up"; readonly from: string; readonly wasAway: boolean }
  /** Clients may have another MAC. No burst starts if the last one is younger than `minAgeMs`. */
  | { readonly kind: "reannounce"; readonly minAgeMs: number }
  /** This node starts or returns, and asks the others before it announces. Then that time is over. */
  | { readonly kind: "listen" | "listened" }
  /** This node answered before its failure detection restarted. */
  | { readonly kind: "inherit" }
  /** A host outside the cluster insists on the address. Then it has been quiet for a minute. */
  | { readonly kind: "cease" | "resume" }
  /** The handover has ended on another interface. */
  | { readonly kind: "handed-over" }
  | { readonly kind: "timer" }

/** An action that the caller of `step` must perform, in order, after it has stored the state. */
export type AddressEffect =
  /** `query` makes pings ask the speaker about the address, until an ack settles that. `probe` pings it now. */
  | { readonly kind: "query" | "probe"; readonly name: string }
  /** The ack has not settled the query. */
  | { readonly kind: "ask-again" }
  | { readonly kind: "announce"; readonly mode: AnnounceMode }
  /** Records that this node has announced last, and starts the reminders anew. */
  | { readonly kind: "become-announcer" }
  /** Starts the time for which this node listens, or starts it again. */
  | { readonly kind: "keep-listening" }
  /** Sends the event `holder`, and watches that speaker by ARP or NDP. */
  | ({ readonly kind: "add-holder" } & Sender)
  /** Sends `lead`, `follow` or `stand-in`. */
  | { readonly kind: "evaluate" }
  /** Publishes the overrides of the election, although the state alone does not show a change. */
  | { readonly kind: "publish" }
  /** `cause` is set if the other node has told it. */
  | { readonly kind: "took-over"; readonly from: string; readonly cause?: FailureCause }
  | { readonly kind: "report"; readonly event: LivenessEvent }

/** What this node knows at the time of an event: its place in the election for the address, and the state of the segment. */
export interface AddressView
  extends Required<Omit<RankedAddress, "interfaces">>,
    Pick<SegmentContext, "config" | "members"> {
  readonly nowMs: number
  readonly wallMs: number
  readonly gossipLink: GossipLink | undefined
  /** The speaker that has announced the address last. */
  readonly announcer: string | undefined
  /** This node asks the others before it announces anything. */
  readonly isListening: boolean
  /** It was replaced, and leaves addresses where they are until gossip has spread its hold-down. */
  readonly isHeldDown: boolean
  /** See `FailureDetector.isDeaf` and `LinkTest.isOutdated`. */
  readonly isDeaf: () => boolean
  /** Returns true if the speaker's heartbeats have arrived, and it has not failed since. */
  readonly isReachable: (name: string) => boolean
  /** Returns true if the speaker is reachable or a holder. It may then be answering, whatever gossip says. */
  readonly isPresent: (name: string) => boolean
}
