import type { Member } from "../../cluster/messages.ts"

/**
 * The rules on which speakers must agree, each with the first version of the gossip metadata whose speakers know it. MetalLB
 * publishes none, which counts as 0. A new rule needs a new `nodeMetaVersion`.
 */
const firstVersions = {
  /** MetalLB's own rules. */
  metallb: 0,
  /** With `externalTrafficPolicy: Local`, nodes with ready endpoints are preferred. */
  "local-endpoints": 1,
  /** Services that share an address have one election. */
  "shared-address": 1,
  /** Only its node announces an address that is a node's own. */
  "node-address": 1,
  drain: 2,
  "election-policies": 2,
  "last-resort": 3,
} as const

export type RingRule = keyof typeof firstVersions

/** Returns each rule that one of `speakers` does not know, with the names of those speakers. */
export function findUnknownRules(
  speakers: readonly Pick<Member, "name" | "nodeMeta">[],
): ReadonlyMap<RingRule, readonly string[]> {
  const unknown = new Map<RingRule, readonly string[]>()
  for (const [rule, version] of Object.entries(firstVersions) as [RingRule, number][]) {
    const names = speakers.filter(({ nodeMeta }) => (nodeMeta?.version ?? 0) < version).map(({ name }) => name)
    if (names.length > 0) unknown.set(rule, names)
  }
  return unknown
}

export interface RingSupport {
  /** The rules that a live speaker, such as MetalLB's, does not know. Absent if there are none. */
  readonly unknownRules?: ReadonlySet<RingRule> | undefined
}

/** A rule applies only if all live speakers know it. Otherwise they would elect different nodes. */
export const isKnownToAll = (rule: RingRule, { unknownRules }: RingSupport): boolean => unknownRules?.has(rule) !== true
