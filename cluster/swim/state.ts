import { omitUndefined } from "../../common/omit-undefined.ts"
import { type Ip, ipFromBytes } from "../../protocols/ip.ts"
import type { GossipUdpMessage, GossipTcpMessage } from "../../protocols/memberlist/message.ts"
import { maxRingSize } from "../../protocols/memberlist/numbers.ts"
import type { Member } from "../messages.ts"
import { decodeNodeMeta } from "../node-meta.ts"
import type { Broadcast } from "./broadcasts.ts"
import type { SwimSettings } from "./settings.ts"

/** The IP address and port on which a member listens for gossip. */
export interface GossipIpAndPort {
  readonly address: string
  readonly port: number
}

/** A gossip endpoint whose address is known to be a valid IP address. */
interface IpEndpoint extends GossipIpAndPort {
  readonly address: Ip
}

/** The source of random numbers for the SWIM gossip state machine. */
export interface RandomSource {
  /** Returns a uniformly distributed integer from 0 to 2³²−1. */
  u32(): number
}

/** An entry of the gossip member list. The address, metadata and version bytes (`addr`, `meta`, `vsn`) are gossiped unchanged. */
export interface SwimNode {
  readonly name: string
  readonly addr: Uint8Array
  readonly port: number
  readonly meta: Uint8Array | undefined
  readonly vsn: Uint8Array
  readonly incarnation: number
  readonly incarnationBudget: IncarnationBudget
  readonly state: Member["state"]
  readonly changedMs: number
}

export interface SwimSuspicion {
  readonly startedMs: number
  readonly minMs: number
  readonly maxMs: number
  readonly dueMs: number
  /**
   * A suspected node is declared dead after a timeout, which shrinks as other members confirm the suspicion. This is the number
   * of confirmations at which the timeout reaches `minMs`. If 0, the timeout is `minMs` from the start.
   */
  readonly k: number
  /** The gossip members that suspect that the node has failed. The member that first suspected the node is listed first. */
  readonly accusers: readonly string[]
  /** The time at which the gossip member became suspect. It distinguishes this suspicion from later ones. */
  readonly changedMs: number
}

interface PendingProbe {
  readonly target: string
  readonly incarnation: number
  readonly seqNo: number
  readonly deadlineMs: number
  readonly nacksExpected: number
  readonly nacksReceived: number
  readonly hasTcpAck: boolean
}

/** A gossip ping that this node sends on behalf of another member (an indirect ping). */
export interface PingRelay {
  readonly requester: GossipIpAndPort
  readonly requesterSeqNo: number
  readonly needsNack: boolean
  readonly deadlineMs: number
}

/** Why this node opened a gossip TCP connection. */
export type StreamPurpose =
  | { readonly kind: "ping"; readonly seqNo: number }
  | { readonly kind: "sync"; readonly peer: GossipIpAndPort }
  | { readonly kind: "join"; readonly peer: GossipIpAndPort }

export interface JoinRound {
  readonly waiting: readonly GossipIpAndPort[]
  readonly active: number
  readonly expected: number
  readonly joined: number
  readonly errors: readonly string[]
}

export interface SwimConfig {
  readonly name: string
  readonly advertise: IpEndpoint
  readonly settings: SwimSettings
  /** The number of bytes that encryption and the memberlist label add to each packet. */
  readonly overheadBytes: number
  /** This node's gossip metadata (memberlist's NodeMeta), in encoded form. MetalLB's speakers publish none. */
  readonly meta?: Uint8Array | undefined
}

/** The state of this node's gossip membership protocol (SWIM). */
export interface SwimState extends SwimConfig {
  readonly nodes: ReadonlyMap<string, SwimNode>
  /** The names of the gossip members, in the order in which this node pings them to detect failures. */
  readonly ring: readonly string[]
  readonly ringIndex: number
  readonly incarnation: number
  readonly seqNo: number
  /** This node's health score, as in memberlist's Lifeguard extension. 0 is healthy, and higher is worse. */
  readonly score: number
  /** This node's progress in leaving the gossip cluster. */
  readonly leaving:
    | "no"
    | "in-progress"
    | "done"
    /**
     * This node has left gossip temporarily, because the version number of its gossip state reached the maximum.
     * The other members ignore lower numbers for as long as they remember this node.
     * So the node waits until they have forgotten it, and then rejoins with version 1.
     */
    | "away"
  readonly suspicions: ReadonlyMap<string, SwimSuspicion>
  /** When this node last received a gossip message. */
  readonly lastReceivedMs: number
  /** The probe intervals since then. A pause of this process counts as one. */
  readonly silentTicks: number
  /** True while this node sends heartbeats, and no speaker answers them. */
  readonly isAlone: boolean
  readonly queue: readonly Broadcast[]
  readonly queued: number
  /** The time of the next gossip round, which sends the queued membership updates to a few random members. */
  readonly nextGossipMs: number
  /** True while the gossip timer runs. It stops while the broadcast queue is empty. */
  readonly isGossiping: boolean
  readonly probe: PendingProbe | undefined
  readonly nextProbeMs: number
  /** True if a probe became due while the previous one was running. The next one then starts at once. */
  readonly isProbeDue: boolean
  readonly relays: ReadonlyMap<number, PingRelay>
  /**
   * The pending pings that were sent on request (a `verify` event) to check whether a gossip member responds. Maps each ping's
   * sequence number to the request's ID.
   */
  readonly verifications: ReadonlyMap<number, string>
  readonly exchanges: ReadonlyMap<string, StreamPurpose>
  /** The earliest time for the next exchange of member lists with a node that has recovered. These exchanges are rate-limited. */
  readonly nextCatchUpMs: number
  readonly opened: number
  readonly peers: readonly GossipIpAndPort[]
  readonly round: JoinRound | undefined
  readonly failedRounds: number
}

/** An input of the gossip state machine (SWIM). */
export type SwimEvent =
  | { readonly kind: "start" }
  | { readonly kind: "packet"; readonly messages: readonly GossipUdpMessage[]; readonly from: GossipIpAndPort }
  /** Another node has sent a request on a gossip TCP connection. */
  | { readonly kind: "request"; readonly exchange: string; readonly message: GossipTcpMessage }
  /** Another node has replied on a gossip TCP connection that this node opened. */
  | { readonly kind: "reply"; readonly exchange: string; readonly message: GossipTcpMessage }
  | { readonly kind: "no-reply"; readonly exchange: string; readonly reason: string }
  | { readonly kind: "timer"; readonly timer: string }
  | { readonly kind: "peers"; readonly peers: readonly GossipIpAndPort[] }
  | { readonly kind: "alone"; readonly isAlone: boolean }
  /** Replaces the metadata that this node publishes to the other gossip members. */
  | { readonly kind: "meta"; readonly meta: Uint8Array }
  /** Starts a push/pull (full state exchange) with the node. */
  | { readonly kind: "sync"; readonly node: string }
  /** A request to check whether `node` answers gossip pings. The result carries the same `id` as the request. */
  | {
      readonly kind: "verify"
      readonly id: string
      readonly node: string
      /** The address to ping if the node is no longer in the gossip member list. */
      readonly at?: IpEndpoint
      readonly timeoutMs: number
    }
  | { readonly kind: "leave" }

/** The reason why this node rejected a gossip message. */
export type GossipRejection =
  | "bad-versions"
  | "bad-address"
  | "meta-too-long"
  | "name-too-long"
  | "not-for-me"
  | "table-full"
  | "relays-full"
  | "incompatible-versions"
  | "unexpected-message"
  /** A gossip message has an implausibly high incarnation number for a node. The message may be forged. */
  | "incarnation-too-high"
  /** The version counter (incarnation) of this node's gossip state is at its maximum. The node leaves and rejoins to reset it. */
  | "incarnations-used-up"

/** An action that the gossip state machine (SWIM) requests, such as sending a packet. */
export type SwimEffect =
  | { readonly kind: "send"; readonly to: GossipIpAndPort; readonly payload: Uint8Array; readonly hasChecksum: boolean }
  | {
      readonly kind: "open"
      readonly exchange: string
      readonly to: GossipIpAndPort
      readonly message: GossipTcpMessage
      readonly timeoutMs: number
    }
  | { readonly kind: "answer"; readonly exchange: string; readonly message: GossipTcpMessage }
  | { readonly kind: "close"; readonly exchange: string }
  /** Sets a timer, and replaces one of the same name. */
  | { readonly kind: "set-timer"; readonly timer: string; readonly afterMs: number }
  | { readonly kind: "cancel-timer"; readonly timer: string }
  | {
      readonly kind: "member-event"
      readonly event: "join" | "leave" | "update" | "conflict"
      readonly node: SwimNode
    }
  /** The member list has changed. */
  | { readonly kind: "members-changed" }
  /** A round of gossip joins has ended. This node tried once to contact each speaker that was missing from its member list. */
  | {
      readonly kind: "join-ended"
      readonly expected: number
      readonly joined: number
      readonly errors: readonly string[]
    }
  | {
      readonly kind: "refused"
      readonly reason: GossipRejection
      readonly detail: string
      readonly node?: string
    }
  /** A gossip ping over UDP got no reply, but the fallback ping over TCP then succeeded. */
  | { readonly kind: "late-success"; readonly node: string }
  | { readonly kind: "verified"; readonly id: string; readonly outcome: "alive" | "silent" | "unknown" }
  /** The leave message was sent. `isComplete` is false if the timeout expired before its last retransmission. */
  | { readonly kind: "left"; readonly isComplete: boolean }

export const swimLimits = {
  nodes: maxRingSize,
  /**
   * The maximum size of the gossip member list while no speaker Pods are known.
   * The maximum grows by two members for each known speaker Pod.
   */
  unknownMembers: 1024,
  relays: 1024,
  verifications: 1024,
  peers: 8192,
  concurrentJoins: 4,
} as const

/** Returns the state before the `start` event, with an empty member table. */
export function initialSwimState(config: SwimConfig): SwimState {
  return {
    ...config,
    nodes: new Map(),
    ring: [],
    ringIndex: 0,
    incarnation: 0,
    seqNo: 0,
    score: 0,
    leaving: "no",
    suspicions: new Map(),
    lastReceivedMs: Number.NEGATIVE_INFINITY,
    silentTicks: 0,
    isAlone: false,
    queue: [],
    queued: 0,
    nextGossipMs: 0,
    isGossiping: false,
    probe: undefined,
    nextProbeMs: 0,
    isProbeDue: false,
    relays: new Map(),
    verifications: new Map(),
    exchanges: new Map(),
    nextCatchUpMs: 0,
    opened: 0,
    peers: [],
    round: undefined,
    failedRounds: 0,
  }
}

/** An unchanged node keeps its `Member`, so that its metadata is neither decoded nor compared again. */
const members = new WeakMap<SwimNode, Member>()

export function toMember(node: SwimNode): Member {
  const known = members.get(node)
  if (known !== undefined) return known
  const { name, addr, port, state, meta } = node
  const address = formatNodeAddress(addr)
  const member = omitUndefined<Member>({ name, address, port, state, nodeMeta: decodeNodeMeta(meta) })
  members.set(node, member)
  return member
}

/** Formats the 4 or 16 bytes of an IP address as text. Returns an empty string for any other length. */
export const formatNodeAddress = (addr: Uint8Array): string => ipFromBytes(addr) ?? ""
/** Returns the IP address, as text, and the port on which a member listens for gossip. */
export const getNodeEndpoint = (node: Pick<SwimNode, "addr" | "port">): GossipIpAndPort => ({
  address: formatNodeAddress(node.addr),
  port: node.port,
})
/** Returns true if gossip lists the node as alive, or suspects a failure but has not declared the node dead yet. */
export const isLive = (node: SwimNode): boolean => node.state === "alive" || node.state === "suspect"

/** A token bucket that limits how fast a node's incarnation number (the version of its membership record) may rise. */
export interface IncarnationBudget {
  readonly tokens: number
  readonly atMs: number
}
