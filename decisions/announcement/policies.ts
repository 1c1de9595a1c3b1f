import { hashName, type NodeMeta } from "../../cluster/node-meta.ts"
import type { ElectionPolicy } from "../../config/election-policy.ts"
import type { L2Advertisement } from "../../config/snapshot.ts"
import type { Ip } from "../../protocols/ip.ts"
import { parsePrefix, type Prefix, prefixContains } from "../../protocols/prefix.ts"
import type { ElectionPrecedence } from "./criteria.ts"
import type { RankedCandidate } from "./election.ts"
import type { SpreadAssignment } from "./spread.ts"

/** What the election policies need from the node meta of all speakers. */
export type ElectionMeta =
  | {
      readonly kind: "on"
      readonly subnets: ReadonlyMap<string, NodeSubnets>
      readonly spread: SpreadAssignment
    }
  /** Election policies need heartbeats, and the support of every speaker. */
  | { readonly kind: "off"; readonly reason: string }

/** The subnets that a speaker publishes by gossip. `interface` is a hash of the interface name, from `hashName`. */
export interface NodeSubnets {
  /** True if the node has more subnets than fit into its gossip metadata. */
  readonly isTruncated: boolean
  readonly list: readonly { readonly interface: number; readonly prefix: Prefix }[]
}

/** How an election policy affected the choice of the leader, or why it did not. */
export type PolicyReason =
  | { readonly rule: "policies-off"; readonly policies: readonly ElectionPolicy[]; readonly reason: string }
  /** A command predicted the leader without the policies. Only speakers have their data. */
  | { readonly rule: "policies-unknown"; readonly policies: readonly ElectionPolicy[] }
  /** Only some of the Service's L2Advertisements enable the policy, so it is ignored. */
  | {
      readonly rule: "policy-not-shared"
      readonly policy: ElectionPolicy
      readonly advertisements: readonly string[]
    }
  | { readonly rule: "spread"; readonly ip: Ip; readonly node: string; readonly has: number; readonly of: number }

export type SubnetMismatch =
  | { readonly kind: "not-in-subnet"; readonly ip: Ip; readonly interfaces: "all" | readonly string[] }
  | { readonly kind: "subnets-unknown" }

export interface ActivePolicies {
  readonly isSpread: boolean
  readonly inputs: ElectionMeta & { readonly kind: "on" }
}

/** Merges the advertisements' election policies. */
export function resolvePolicies(
  advertisements: readonly L2Advertisement[],
  inputs: ElectionMeta | undefined,
): {
  /** Undefined with MetalLB's default election. */
  readonly policies: ActivePolicies | undefined
  readonly reasons: readonly PolicyReason[]
} {
  const named = [...new Set(advertisements.flatMap(({ election }) => election ?? []))].sort()
  if (named.length === 0) return { policies: undefined, reasons: [] }
  if (inputs === undefined) return { policies: undefined, reasons: [{ rule: "policies-unknown", policies: named }] }
  if (inputs.kind === "off") {
    return { policies: undefined, reasons: [{ rule: "policies-off", policies: named, reason: inputs.reason }] }
  }
  // `spread` applies only if all of the advertisements enable it.
  const without = advertisements.filter(({ election }) => election?.includes("spread") !== true).map(({ name }) => name)
  const isIgnored = named.includes("spread") && without.length > 0
  return {
    policies: { isSpread: without.length === 0, inputs },
    reasons: isIgnored ? [{ rule: "policy-not-shared", policy: "spread", advertisements: without }] : [],
  }
}

export function getElectionPrecedence(ip: Ip, policies: ActivePolicies | undefined): ElectionPrecedence {
  const spread = policies?.isSpread ? policies.inputs.spread.orders.get(ip) : undefined
  return spread === undefined ? {} : { spread }
}

/** Explains how `spread` chose the leader. Empty if it did not. */
export function listPolicyReasons(
  ip: Ip,
  leader: RankedCandidate | undefined,
  policies: ActivePolicies | undefined,
): readonly PolicyReason[] {
  if (leader?.place === undefined || policies === undefined) return []
  const { node } = leader
  const { shares, orders } = policies.inputs.spread
  return [{ rule: "spread", ip, node, has: shares.get(node) ?? 0, of: orders.size }]
}

/** Returns why `subnet-aware` excludes a node, if it does. */
export function findSubnetMismatch(
  { election, interfaces }: L2Advertisement,
  node: string,
  ips: readonly Ip[],
  policies: ActivePolicies | undefined,
): SubnetMismatch | undefined {
  if (policies === undefined || election?.includes("subnet-aware") !== true) return undefined
  const subnets = policies.inputs.subnets.get(node)
  if (subnets === undefined) return { kind: "subnets-unknown" }
  // The list was too long for gossip, so assume that the node is in the subnet.
  if (subnets.isTruncated) return undefined
  const tags = interfaces === "all" ? undefined : new Set(interfaces.map(hashName))
  const outside = ips.find(
    (ip) => !subnets.list.some((subnet) => (tags?.has(subnet.interface) ?? true) && prefixContains(subnet.prefix, ip)),
  )
  return outside === undefined ? undefined : { kind: "not-in-subnet", ip: outside, interfaces }
}

export function buildElectionMeta(metas: ReadonlyMap<string, NodeMeta>, ipPlacement: SpreadAssignment): ElectionMeta {
  const subnets = new Map<string, NodeSubnets>()
  for (const [node, meta] of metas) {
    if (meta.subnets === undefined) continue
    const list = meta.subnets.list.flatMap(({ interface: tag, prefix: text }) => {
      const prefix = parsePrefix(text)
      return prefix === undefined ? [] : [{ interface: tag, prefix }]
    })
    subnets.set(node, { isTruncated: !meta.subnets.complete, list })
  }
  return { kind: "on", subnets, spread: ipPlacement }
}

const rules: readonly string[] = [
  "policies-off",
  "policies-unknown",
  "policy-not-shared",
  "spread",
] satisfies readonly PolicyReason["rule"][]
export const isPolicyReason = (reason: { readonly rule: string }): reason is PolicyReason => rules.includes(reason.rule)

export function describePolicy(reason: PolicyReason): string {
  switch (reason.rule) {
    case "policies-off":
      return `the speakers ignore the L2Advertisement's election-policy annotation (${reason.policies.join(", ")}), because ${reason.reason}`
    case "policies-unknown":
      return `another node may announce the address, because this prediction ignores the L2Advertisement's election-policy annotation (${reason.policies.join(", ")}). Run \`troupe status layer2\` to see the elected node`
    case "policy-not-shared":
      return `the "${reason.policy}" election policy has no effect unless every L2Advertisement of the Service sets it. It is missing from L2Advertisement ${reason.advertisements.join(", ")}`
    case "spread":
      return `the "spread" election policy distributes layer 2 addresses evenly over the nodes. Node ${reason.node} gets ${reason.has} of the ${reason.of} addresses`
  }
}

/** The text does not name the node. */
export function describeSubnetMismatch(mismatch: SubnetMismatch): string {
  if (mismatch.kind === "subnets-unknown")
    return "the subnet-aware election policy needs the node's subnets, but the node's speaker has not reported them yet"
  const { ip, interfaces } = mismatch
  return interfaces === "all"
    ? `the node has no address in the subnet of ${ip}`
    : `the node has no address in the subnet of ${ip} on the selected interfaces (${interfaces.join(", ")})`
}
