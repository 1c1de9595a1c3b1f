import { isDeepStrictEqual } from "node:util"
import type { Member as WireMember } from "../../cluster/liveness/state.ts"
import type { Member } from "../../cluster/messages.ts"
import type { DownLinks, SpeakerMark } from "../../cluster/speaker-mark.ts"
import type { NodeFacts } from "../../config/facts.ts"
import type { Layer2Happened } from "../layer2/messages.ts"
import type { AnnouncerConfig } from "./wiring.ts"

/** The other speakers: who should be there, who is alive, and what each said of itself. */
export interface KnownMembers {
  /** Addresses of the speaker Pods, by the API server. Undefined: not told yet. */
  readonly speakerAddresses: readonly string[] | undefined
  /** Those of them that gossip was told to join. Undefined: it has not joined anybody. */
  readonly joined: readonly string[] | undefined
  readonly membership: Membership
  /** Everybody that gossip has ever named, as last heard of, while there is a node of that name. */
  readonly byName: ReadonlyMap<string, Member>
  /** Members with which gossip was last asked to exchange tables, and when. */
  readonly compared: ReadonlyMap<string, number>
}

/**
 * Which speakers are alive, as far as elections rely on it. A gossip actor that has just begun knows only this node; if
 * elections believed it, this node would lead every address. So elections wait until gossip has named every speaker
 * that the API server knows, or until some time has passed. Until then they go on with the speakers from before.
 */
export interface Membership {
  /** In force. */
  readonly speakers: ReadonlySet<string> | "unknown"
  /** The newest that gossip said, in force or not. Undefined: nothing since it began. */
  readonly heard?: readonly Member[]
  readonly settled: boolean
}

export const nothingHeard: Membership = { speakers: "unknown", settled: false }

export const nobodyKnown: KnownMembers = {
  speakerAddresses: undefined,
  joined: undefined,
  membership: nothingHeard,
  byName: new Map(),
  compared: new Map(),
}

/** Gossip began anew. */
export const unsettled = ({ speakers }: Membership): Membership => ({ speakers, settled: false })

/** `speakerAddresses`: of the Pods that should be members; undefined while the API server has not told them. */
export function hear(
  membership: Membership,
  heard: readonly Member[],
  speakerAddresses: readonly string[] | undefined,
): Membership {
  if (!membership.settled && !knowsAll(heard, membership.speakers, speakerAddresses)) return { ...membership, heard }
  return settle({ ...membership, heard })
}

/** Enough waiting: what was heard counts. */
export function settle({ speakers, heard }: Membership): Membership {
  if (heard === undefined) return { speakers, settled: false }
  return { speakers: alive(heard), heard, settled: true }
}

/** A suspect stays a candidate until it is declared dead, as in MetalLB: all speakers must agree on the candidates. */
const alive = (members: readonly Member[]): ReadonlySet<string> =>
  new Set(members.filter(({ state }) => state === "alive" || state === "suspect").map(({ name }) => name))

/** True: gossip has named every speaker that it should know. Those that it calls dead count, too. */
function knowsAll(
  heard: readonly Member[],
  before: Membership["speakers"],
  speakerAddresses: readonly string[] | undefined,
): boolean {
  if (speakerAddresses === undefined) return false
  const names = new Set(heard.map(({ name }) => name))
  const addresses = new Set(heard.map(({ address }) => address))
  return (
    speakerAddresses.every((address) => addresses.has(address)) &&
    (before === "unknown" || [...before].every((name) => names.has(name)))
  )
}

const againAfterMs = 5_000

/**
 * A member announces an address that is ours by all that this node knows. So one of the two has missed what the other said
 * of itself: that it is drained or not any more, or what it claims. Gossip says everything once, and repairs what was lost
 * only every thirty seconds or less often, with whole tables. So this node asks gossip to exchange tables with that member
 * now. `askFor` names the member; undefined: it was asked for already, or nobody contests anything.
 */
export function withContested(
  members: KnownMembers,
  { happening }: Layer2Happened,
  nowMs: number,
): { readonly next: KnownMembers; readonly askFor: string | undefined } {
  if (happening.what !== "contested") return { next: members, askFor: undefined }
  const { by } = happening
  const compared = new Map([...members.compared].filter(([, atMs]) => nowMs - atMs < againAfterMs))
  // A thousand contested addresses are one reason to ask.
  if (compared.has(by)) return { next: members, askFor: undefined }
  return { next: { ...members, compared: compared.set(by, nowMs) }, askFor: by }
}

/** A suspect is alive, as in elections. */
export const stateOf = (member: Member | undefined): WireMember["state"] =>
  member?.state === "left" ? "left" : member?.state === "alive" || member?.state === "suspect" ? "alive" : "dead"

/** Returns the down links of all live members by name, or undefined if there are none. */
export function downLinksIn({ byName }: KnownMembers): ReadonlyMap<string, DownLinks> | undefined {
  const found = new Map<string, DownLinks>()
  for (const [name, member] of byName)
    if (member.mark?.downLinks !== undefined && stateOf(member) === "alive") found.set(name, member.mark.downLinks)
  return found.size === 0 ? undefined : found
}

/**
 * Whether speakers take addresses over by what they hear on the wire. All living speakers must take part: one that does
 * not would go on answering for an address that another has taken. Undefined: this node does not listen.
 */
export function livenessOf(
  config: Pick<AnnouncerConfig, "wire" | "gossip">,
  { byName }: Pick<KnownMembers, "byName">,
): "on" | { readonly off: string } | undefined {
  if (config.wire === undefined) return undefined
  if (config.gossip === undefined) return { off: "there is no gossip" }
  if (!config.wire.liveness) return { off: "it is switched off" }
  if (byName.size === 0) return { off: "gossip has just begun" }
  const takesPart = ({ mark }: Member) => mark !== undefined && mark.deaf !== true
  const other = byName.values().find((member) => stateOf(member) === "alive" && !takesPart(member))
  return other === undefined ? "on" : { off: `${other.name} takes no part in it` }
}

/**
 * What gossip says counts from now on. `byName` gets gossip's members, plus dead ones whose node still exists, with what
 * they said of themselves last. It stays the same object when nothing in it is new.
 */
export function withMembership(
  members: KnownMembers,
  membership: Membership,
  nodes: ReadonlyMap<string, NodeFacts>,
  nodeName: string,
): KnownMembers {
  const { heard, settled } = membership
  const { byName, speakerAddresses } = members
  if (heard === undefined || !settled) return { ...members, membership }
  const next = new Map<string, Member>()
  const names = new Set(heard.map(({ name }) => name))
  for (const [name, member] of byName) {
    if (!names.has(name) && nodes.has(name)) next.set(name, { ...member, state: "dead" })
  }
  for (const member of heard) {
    const mark = markOf(member, byName.get(member.name)?.mark)
    next.set(member.name, mark === undefined ? member : { ...member, mark })
  }
  const port = heard.find(({ name }) => name === nodeName)?.port
  for (const member of neverHeard(nodes, speakerAddresses, port)) {
    if (!next.has(member.name)) next.set(member.name, member)
  }
  const inOrder = new Map([...next].sort(([a], [b]) => (a < b ? -1 : 1)))
  return { ...members, membership, byName: isDeepStrictEqual(byName, inOrder) ? byName : inOrder }
}

/**
 * Nodes that have a speaker by the Kubernetes API, which gossip has never named. They may be in a ring of their own, as
 * after a restart behind a partition or with another key: on the wire they must not be taken for strangers.
 */
function neverHeard(
  nodes: ReadonlyMap<string, NodeFacts>,
  speakerAddresses: readonly string[] | undefined,
  port: number | undefined,
): readonly Member[] {
  if (port === undefined) return []
  const speakers = new Set(speakerAddresses)
  return [...nodes.values()].flatMap(({ name, internalIPs }): Member[] => {
    const address = internalIPs.find((ip) => speakers.has(ip))
    return address === undefined ? [] : [{ name, address, port, state: "dead" }]
  })
}

/**
 * What a member told about its subnets and claims. A member that has just started again, or is dead, has not repeated it: then
 * this node keeps what the member told before.
 */
function markOf(member: Member, before: SpeakerMark | undefined): SpeakerMark | undefined {
  const { mark } = member
  if (mark === undefined) return stateOf(member) === "alive" ? undefined : before
  const subnets = mark.subnets ?? before?.subnets
  const claims = mark.claims ?? before?.claims
  return { ...mark, ...(subnets !== undefined && { subnets }), ...(claims !== undefined && { claims }) }
}
