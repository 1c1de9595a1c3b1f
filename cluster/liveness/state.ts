import type { Ip } from "../../protocols/ip.ts"
import type { Cause, Evidence, LivenessReason } from "./judge.ts"
import type { LivenessSettings } from "./settings.ts"

/**
 * What the announcer says about one segment: its members, and the addresses that matter there. Always the whole set.
 */
export interface Desired {
  readonly self: string
  /** The MAC of this node's interface on the segment. MACs are text everywhere in this room. */
  readonly mac: string
  /** The MACs of all interfaces by which this node announces: two of them may be on one segment. Absent: only `mac`. */
  readonly ownMacs?: readonly string[]
  readonly members: readonly Member[]
  readonly addresses: readonly Watched[]
  /** False: this node probes nobody, takes nothing over and yields to nobody. It still notices strangers. */
  readonly liveness: boolean
  /**
   * When a stranger claims an address of this node, RFC 5227 §2.4: always contradict (c), or give up the second time
   * (b).
   */
  readonly strangers: "defend" | "cease"
}

export interface Member {
  readonly name: string
  /** Where its gossip listens. This is the node's own address if the speaker uses the host's network. */
  readonly address: Ip
  readonly port: number
  /** The MACs that the member says it announces with. Empty: not known. */
  readonly macs: readonly string[]
  /** The member told the others that none of its interfaces can announce now. Absent: it can announce. */
  readonly linkDown?: true
  /** What gossip says about the member. One that gossip has forgotten counts as dead. */
  readonly state: "alive" | "dead" | "left"
}

export interface Watched {
  readonly ip: Ip
  /**
   * own: gossip says that this node leads the address. standby: another node leads it, and this node is a candidate.
   * handing-over: another node leads it, and this node is no candidate: it only hands the address over.
   */
  readonly role: "own" | "standby" | "handing-over"
  /** The nodes that come before this one in the election, the first of them first, alive or not. */
  readonly ahead: readonly string[]
  /** The nodes of `ahead` that announce the address only on interfaces with other names. Absent: none. */
  readonly elsewhere?: readonly string[]
  /**
   * Members that outrank this node if its claim (by the policy `sticky`), or their drain, has not reached them yet. Absent:
   * none.
   */
  readonly aheadIfGossipIsLate?: readonly string[]
}

export interface Address extends Watched {
  /** Whether this node answers for the address. */
  readonly answering: boolean
  /** The member that answers for the address: the one that was heard, or else the one that the election names. */
  readonly holder: string | undefined
  /** Since when the holder has not answered for this address. It may be alive, and answer for others. */
  readonly unansweredMs: number | undefined
  /** The questions for this address since its last answer, also if the holder was never heard here. For people alone. */
  readonly inVain: InVain | undefined
  /**
   * This node took the address from that member. It goes on asking the member for it, since the member may come back.
   */
  readonly takenFrom: string | undefined
  /** When this node took the address. */
  readonly takenMs: number
  /** When this node gave the address to a member ahead of it, although gossip says that this node leads. */
  readonly yieldedMs: number | undefined
  /** People were told that gossip and the wire disagree about this address. */
  readonly splitReported: boolean
  /** The last question to everybody before a take-over. */
  readonly confirm: { readonly sentMs: number; readonly repeated: boolean } | undefined
  /** When this node last defended the address against somebody else's claim. */
  readonly defendedMs: number
  /** When this node last announced the address once, to remind a member that may not know who leads. */
  readonly announcedOnceMs: number
  /** Then this node announces the address once more, because a claim came too soon after the last announcement. */
  readonly announceOnceAtMs: number | undefined
  /** When people were last told that somebody else claims the address. */
  readonly reportedMs: number
  /**
   * Somebody else's claim. It is judged at `dueMs`: until then the others can say who they are, and gossip can catch
   * up.
   */
  readonly claimant: { readonly mac: string; readonly gratuitous: boolean; readonly dueMs: number } | undefined
  /** When this node gave the address up because a stranger claims it. */
  readonly ceasedMs: number | undefined
  /** Since when this node answers for an address that another node leads now. It stops after it has heard that node. */
  readonly handingOverSinceMs: number | undefined
  /** The new leader, once heard. This node answers a little longer, for questions that are already under way. */
  readonly successor: Successor | undefined
}

export interface InVain {
  /** Who was asked. */
  readonly node: string
  readonly sinceMs: number
  readonly times: number
  /** How many of them went to everybody: another node may answer for the address. */
  readonly toAll: number
}

export interface Successor {
  readonly to?: string
  readonly mac: string
  readonly heardMs: number
}

/** What has been seen of a member on this segment. */
export interface Peer {
  readonly name: string
  /** The MAC from which its speaker answered here. */
  readonly mac: string | undefined
  readonly heardMs: number
  /** It has answered since this node began to watch it. Before the first answer, silence proves nothing. */
  readonly silenceCounts: boolean
  /** The MAC from which its kernel answered here for the node's own address. */
  readonly kernelMac: string | undefined
  readonly kernelHeardMs: number
  readonly kernelAskedMs: number
  readonly kernelTries: number
  /** When its kernel last left all questions of a doubt unanswered. */
  readonly kernelSilentMs: number
  /** Its gossip port has accepted a connection. Before that, a refused connection proves nothing. */
  readonly portWorks: boolean
  readonly nextPortMs: number
  readonly nextProbeMs: number
  /** How often it was probed: each probe asks for another of its addresses. */
  readonly rotation: number
  /** The probe that it has not answered yet. */
  readonly outstanding: Probe | undefined
  readonly doubt: Doubt | undefined
}

export interface Probe {
  readonly ip: Ip
  readonly sentMs: number
  /** Everybody on the segment was asked, not the member alone. */
  readonly toAll: boolean
}

/**
 * What this node has found out about a member since it left a probe unanswered. Each question is repeated meanwhile.
 */
export interface Doubt {
  readonly sinceMs: number
  readonly missed: number
  readonly port: Question<Evidence["port"]>
  readonly gossip: Question<Evidence["gossip"]>
  /** A series of quick questions to kernels: to the member's, and to those of other members on the segment. */
  readonly kernels: { readonly begunMs: number; readonly asked: number; readonly askedMs: number }
  /** Since when there is enough evidence to replace the member. */
  readonly readyMs: number | undefined
}
export interface Question<Outcome> {
  readonly askedMs: number
  readonly pending: boolean
  /** The last answer. */
  readonly outcome: Outcome
}

/**
 * What a tick has to know of all addresses. A node can have a thousand of them. While nothing happens, nothing about them
 * changes, so they are looked at once.
 */
export interface Overview {
  readonly addresses: ReadonlyMap<Ip, Address>
  readonly members: ReadonlyMap<string, Member>
  /** The addresses for which something is due after some time, whatever is heard until then. */
  readonly timed: readonly Ip[]
  /** The members that this node has to probe. */
  readonly probed: ReadonlyMap<string, Roles>
  /** A member that is ahead of this node may answer for an address that this node answers for as well. */
  readonly anyAbsent: boolean
}

export interface Roles {
  /** Addresses that the member holds, and that this node takes over if the member is gone. */
  readonly held: readonly Ip[]
  /** Those of them for which the member has left a question unanswered. */
  readonly unanswered: readonly Ip[]
  /** Addresses that this node took from the member, and gives back when the member returns. */
  readonly lost: readonly Ip[]
}

/** The witnesses whose machines answer on this segment, and those that did and have fallen silent. */
export interface NodesHeard {
  readonly heard: readonly string[]
  readonly silent: readonly string[]
}

export interface State {
  readonly settings: LivenessSettings
  readonly desired: Desired
  readonly members: ReadonlyMap<string, Member>
  /** Names of members by the MACs that they say are theirs. */
  readonly named: ReadonlyMap<string, string>
  readonly byAddress: ReadonlyMap<Ip, string>
  /** A few living members. If they are silent too, it is this node that is cut off. */
  readonly witnesses: readonly string[]
  readonly nodes: NodesHeard
  /** When this node last noticed that it had been asleep. Silence is counted from then on. */
  readonly awakeSinceMs: number
  readonly peers: ReadonlyMap<string, Peer>
  readonly addresses: ReadonlyMap<Ip, Address>
  /** The last one. Use `overviewOf`, which sees whether it is still true. */
  readonly overview: Overview | undefined
  /** When `seek` asks again. */
  readonly nextSeekMs: number
  /** How often `seek` has asked. */
  readonly seeks: number
  /** When the next `tick` is due. Infinity: none. */
  readonly dueMs: number
  /** The members that have to answer before `dueMs`. */
  readonly awaited: readonly string[]
  /**
   * When the next `tick` is due if they all answer in time. This is later, so that the node does not wake up for
   * nothing.
   */
  readonly answeredDueMs: number
  readonly counts: LivenessCounts
}

export interface LivenessCounts {
  readonly takeovers: Readonly<Partial<Record<Cause, number>>>
  /** Addresses given to members that came back, or that come before this node. */
  readonly yields: number
  /** Claims by other members of an address that this node leads. */
  readonly contests: number
  /** Claims by strangers of an address that this node leads. */
  readonly conflicts: number
  readonly splits: number
  /** Members that were heard here when neither gossip nor the API server knew them any more. */
  readonly remembered: number
  readonly pauses: number
  readonly probesSent: number
  readonly probesMissed: number
}

/** A host says that it has an address: by an ARP reply or announcement, or by a Neighbour Advertisement. */
export interface Claim {
  readonly kind: "heard"
  readonly ip: Ip
  readonly mac: string
  readonly gratuitous: boolean
}

export type Event =
  /** `adopt`: what this node had taken over, and was still handing over, before this machine was restarted. */
  | { readonly kind: "desired"; readonly desired: Desired; readonly adopt?: Answering }
  | Claim
  /** Claims that arrived together. A node that is back claims a thousand addresses at once. */
  | { readonly kind: "all-heard"; readonly claims: readonly Claim[] }
  | { readonly kind: "connected"; readonly name: string; readonly outcome: "refused" | "accepts" | "no-answer" }
  | { readonly kind: "verified"; readonly name: string; readonly outcome: "alive" | "silent" | "unknown" }
  | { readonly kind: "tick" }

export type Effect =
  /** Ask who has a service address. `to`: the MAC to ask; undefined: everybody on the segment. */
  | { readonly kind: "probe"; readonly ip: Ip; readonly to: string | undefined }
  /** Ask who has a node's own address. */
  | { readonly kind: "ask-kernel"; readonly address: Ip; readonly to: string | undefined }
  | { readonly kind: "connect"; readonly name: string; readonly address: Ip; readonly port: number }
  /** Let gossip ping the member. `at`: where the member is, since gossip may have forgotten it. */
  | {
      readonly kind: "verify"
      readonly name: string
      readonly at: Pick<Member, "address" | "port">
      readonly timeoutMs: number
    }
  /** Other nodes than before are heard on this segment, or have fallen silent. */
  | { readonly kind: "nodes-heard"; readonly nodes: NodesHeard }
  /** This node answers for other addresses than before; `answering` says for which. */
  | { readonly kind: "answering-changed" }
  /** burst: as for a new address. once: RFC 5227 §2.4, one single announcement. */
  | { readonly kind: "announce"; readonly ip: Ip; readonly how: "burst" | "once" }
  | { readonly kind: "happened"; readonly happening: Happening }

/** What logs and Events tell people. */
export type Happening =
  | {
      readonly what: "taken-over"
      readonly ip: Ip
      readonly from: string
      readonly cause: Cause
      readonly because: readonly LivenessReason[]
    }
  | { readonly what: "yielded"; readonly ip: Ip; readonly to: string; readonly mac: string }
  /** Another member announces an address that this node leads. */
  | {
      readonly what: "contested"
      readonly ip: Ip
      readonly by: string
      readonly mac: string
      readonly defended: boolean
    }
  /** Gossip says that the member is dead, but the member answers for the address. */
  | { readonly what: "split-brain"; readonly ip: Ip; readonly node: string; readonly mac: string }
  | {
      readonly what: "conflict"
      readonly ip: Ip
      readonly mac: string
      readonly answer: "defended" | "waited" | "ceased"
    }
  /**
   * This node has stopped answering for an address that another node leads: it heard that node, or waited long enough.
   */
  | {
      readonly what: "handed-over"
      readonly ip: Ip
      readonly to?: string
      readonly mac?: string
      readonly afterMs: number
    }
  | { readonly what: "paused"; readonly lateMs: number }

const nobody: Desired = { self: "", mac: "", members: [], addresses: [], liveness: false, strangers: "defend" }

export const initialState = (settings: LivenessSettings): State => ({
  settings,
  desired: nobody,
  members: new Map(),
  named: new Map(),
  byAddress: new Map(),
  witnesses: [],
  nodes: { heard: [], silent: [] },
  awakeSinceMs: Number.NEGATIVE_INFINITY,
  peers: new Map(),
  addresses: new Map(),
  overview: undefined,
  nextSeekMs: 0,
  seeks: 0,
  dueMs: Number.POSITIVE_INFINITY,
  awaited: [],
  answeredDueMs: Number.POSITIVE_INFINITY,
  counts: {
    takeovers: {},
    yields: 0,
    contests: 0,
    conflicts: 0,
    splits: 0,
    remembered: 0,
    pauses: 0,
    probesSent: 0,
    probesMissed: 0,
  },
})

/** Where this node's answers differ from what gossip says. */
export interface Answering {
  /** It answers though another node leads, because that node is silent. */
  readonly taken: ReadonlySet<Ip>
  /** It does not answer though gossip says that it leads. */
  readonly yielded: ReadonlySet<Ip>
  /** It answers, but does not announce, until it hears the new leader. Absent: none. */
  readonly handingOver?: ReadonlySet<Ip>
}

export function answering(state: State): Answering {
  const taken = new Set<Ip>()
  const yielded = new Set<Ip>()
  const handingOver = new Set<Ip>()
  for (const { ip, role, answering: answers, handingOverSinceMs } of state.addresses.values()) {
    if (handingOverSinceMs !== undefined) handingOver.add(ip)
    else if (role !== "own" && answers) taken.add(ip)
    if (role === "own" && !answers) yielded.add(ip)
  }
  return { taken, yielded, ...(handingOver.size === 0 ? {} : { handingOver }) }
}
