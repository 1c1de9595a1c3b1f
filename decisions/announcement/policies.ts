import { omitUndefined } from "../../common/omit-undefined.ts"
import { hashIpAddress, hashInterfaceName, type NodeMeta } from "../../cluster/node-meta.ts"
import type { ElectionPolicy } from "../../config/election-policy.ts"
import type { L2Advertisement } from "../../config/snapshot.ts"
import type { Ip } from "../../protocols/ip.ts"
import { parsePrefix, type Prefix, prefixContains } from "../../protocols/prefix.ts"
import type { ElectionPrecedence, RankedCandidate } from "./election.ts"
import type { SpreadAssignment } from "./spread.ts"

/** The data that speakers share by gossip for layer 2 elections, such as each node's subnets and `sticky` claims. */
export type ElectionMeta =
  | {
      readonly kind: "on"
      readonly subnets: ReadonlyMap<string, NodeSubnets>
      /**
       * For each address (by hash), the nodes that claim to announce it, each with a sequence number.
       * A newer claim has a higher number.
       */
      readonly claims: ReadonlyMap<number, ReadonlyMap<string, number>>
      readonly spread: SpreadAssignment
    }
  /**
   * Optional election rules, such as `sticky` (no failback), are disabled.
   * They require heartbeat-based failover, and support from every speaker.
   */
  | { readonly kind: "off"; readonly reason: string }

/** The subnets that a speaker publishes by gossip. `interface` is a hash of the interface name, from `hashInterfaceName`. */
export interface NodeSubnets {
  /** True if the node has more subnets than fit into its gossip metadata. */
  readonly isTruncated: boolean
  readonly list: readonly { readonly interface: number; readonly prefix: Prefix }[]
}

/** How an optional rule, such as "no failback", affected the choice of the announcing node, or why it did not. */
export type PolicyReason =
  | { readonly rule: "policies-off"; readonly policies: readonly ElectionPolicy[]; readonly reason: string }
  /**
   * The CLI predicted the announcing node without optional election rules such as "no failback".
   * Only speakers have the data for them.
   */
  | { readonly rule: "policies-unknown"; readonly policies: readonly ElectionPolicy[] }
  /** An election policy, such as `sticky`, is ignored because only some of the Service's L2Advertisements enable it. */
  | {
      readonly rule: "policy-not-shared"
      readonly policy: ElectionPolicy
      readonly advertisements: readonly string[]
    }
  | { readonly rule: "kept"; readonly ip: Ip; readonly node: string; readonly epoch: number }
  | { readonly rule: "spread"; readonly ip: Ip; readonly node: string; readonly has: number; readonly of: number }

/** The reason why a node fails the optional rule that the announcing node must be in the address's subnet. */
export type SubnetMismatch =
  | { readonly kind: "not-in-subnet"; readonly ip: Ip; readonly interfaces: "all" | readonly string[] }
  | { readonly kind: "subnets-unknown" }

/**
 * A Service's settings for choosing its announcing node, such as `sticky` (no failback), with the gossip data that they
 * need.
 */
export interface ActivePolicies {
  readonly isSticky: boolean
  readonly isSpread: boolean
  readonly inputs: ElectionMeta & { readonly kind: "on" }
}

/** Combines the election settings of a Service's L2Advertisements, such as `sticky` (no failback), into one set. */
export function resolvePolicies(
  advertisements: readonly L2Advertisement[],
  inputs: ElectionMeta | undefined,
): {
  /** The Service's optional rules for choosing its announcing node. Undefined with MetalLB's default election. */
  readonly policies: ActivePolicies | undefined
  readonly reasons: readonly PolicyReason[]
} {
  const named = [...new Set(advertisements.flatMap(({ election }) => election ?? []))].sort()
  if (named.length === 0) return { policies: undefined, reasons: [] }
  if (inputs === undefined) return { policies: undefined, reasons: [{ rule: "policies-unknown", policies: named }] }
  if (inputs.kind === "off") {
    return { policies: undefined, reasons: [{ rule: "policies-off", policies: named, reason: inputs.reason }] }
  }
  const reasons: PolicyReason[] = []
  const isSetByAll = (policy: ElectionPolicy): boolean => {
    if (!named.includes(policy)) return false
    const without = advertisements.filter(({ election }) => election?.includes(policy) !== true)
    if (without.length === 0) return true
    reasons.push({ rule: "policy-not-shared", policy, advertisements: without.map(({ name }) => name) })
    return false
  }
  // No failback (`sticky`) and load balancing (`spread`) apply only if all of the Service's L2Advertisements enable
  // them.
  return { policies: { isSticky: isSetByAll("sticky"), isSpread: isSetByAll("spread"), inputs }, reasons }
}

/**
 * Returns the nodes that a layer 2 election should prefer for an address, either to avoid failback or to balance the
 * load.
 */
export function getElectionPrecedence(ip: Ip, policies: ActivePolicies | undefined): ElectionPrecedence {
  if (policies === undefined) return {}
  const { inputs } = policies
  const claims = policies.isSticky ? inputs.claims.get(hashIpAddress(ip)) : undefined
  const spread = policies.isSpread ? inputs.spread.orders.get(ip) : undefined
  return omitUndefined({ claims, spread })
}

/** Explains how the election policy `sticky` or `spread` chose the announcing node. Returns an empty list if neither did. */
export function listPolicyReasons(
  ip: Ip,
  leader: RankedCandidate | undefined,
  policies: ActivePolicies | undefined,
): readonly PolicyReason[] {
  if (leader === undefined || policies === undefined) return []
  const { node, claim, place } = leader
  if (claim !== undefined) return [{ rule: "kept", ip, node, epoch: claim }]
  if (place === undefined) return []
  const { shares, orders } = policies.inputs.spread
  return [{ rule: "spread", ip, node, has: shares.get(node) ?? 0, of: orders.size }]
}

/**
 * Checks that a Service's IPs are in a node's subnets, if the L2Advertisement requires that.
 * Returns the mismatch, if any.
 */
export function findSubnetMismatch(
  { election, interfaces }: L2Advertisement,
  node: string,
  ips: readonly Ip[],
  policies: ActivePolicies | undefined,
): SubnetMismatch | undefined {
  if (policies === undefined || election?.includes("subnet-aware") !== true) return undefined
  const subnets = policies.inputs.subnets.get(node)
  if (subnets === undefined) return { kind: "subnets-unknown" }
  // The node's subnet list was too long for gossip and is incomplete. Assume that the node is in the right subnet.
  if (subnets.isTruncated) return undefined
  const tags = interfaces === "all" ? undefined : new Set(interfaces.map(hashInterfaceName))
  const outside = ips.find(
    (ip) => !subnets.list.some((subnet) => (tags?.has(subnet.interface) ?? true) && prefixContains(subnet.prefix, ip)),
  )
  return outside === undefined ? undefined : { kind: "not-in-subnet", ip: outside, interfaces }
}

/** Collects the layer 2 election's inputs from gossip: each node's subnets, and the addresses it claims to announce. */
export function buildElectionMeta(metas: ReadonlyMap<string, NodeMeta>, ipPlacement: SpreadAssignment): ElectionMeta {
  const claims = new Map<number, Map<string, number>>()
  const subnets = new Map<string, NodeSubnets>()
  for (const [node, meta] of metas) {
    for (const { address, epoch } of meta.claims ?? []) {
      const epochs = claims.get(address) ?? new Map<string, number>()
      claims.set(address, epochs.set(node, Math.max(epoch, epochs.get(node) ?? 0)))
    }
    if (meta.subnets === undefined) continue
    const list = meta.subnets.list.flatMap(({ interface: tag, prefix: text }) => {
      const prefix = parsePrefix(text)
      return prefix === undefined ? [] : [{ interface: tag, prefix }]
    })
    subnets.set(node, { isTruncated: !meta.subnets.complete, list })
  }
  return { kind: "on", subnets, claims, spread: ipPlacement }
}

const rules: readonly string[] = [
  "policies-off",
  "policies-unknown",
  "policy-not-shared",
  "kept",
  "spread",
] satisfies readonly PolicyReason["rule"][]
/** Returns true if `reason` describes how an election policy, such as `sticky` or `spread`, affected a layer 2 election. */
export const isPolicyReason = (reason: { readonly rule: string }): reason is PolicyReason => rules.includes(reason.rule)

/** Describes how an election policy, such as `sticky` or `spread`, affected an election. */
export function describePolicy(reason: PolicyReason): string {
  switch (reason.rule) {
    case "policies-off":
      return `the speakers ignore the L2Advertisement's election-policy annotation (${reason.policies.join(", ")}), because ${reason.reason}`
    case "policies-unknown":
      return `another node may announce the address, because this prediction ignores the L2Advertisement's election-policy annotation (${reason.policies.join(", ")}). Run \`troupe status layer2\` to see the elected node`
    case "policy-not-shared":
      return `the "${reason.policy}" election policy has no effect unless every L2Advertisement of the Service sets it. It is missing from L2Advertisement ${reason.advertisements.join(", ")}`
    case "kept":
      return `${reason.node} keeps ${reason.ip} because the sticky election policy prefers the node that announced it last (claim ${reason.epoch})`
    case "spread":
      return `the "spread" election policy distributes layer 2 addresses evenly over the nodes. Node ${reason.node} gets ${reason.has} of the ${reason.of} addresses`
  }
}

/** Describes why the election policy `subnet-aware` excludes a node. The text does not name the node. */
export function describeSubnetMismatch(mismatch: SubnetMismatch): string {
  if (mismatch.kind === "subnets-unknown")
    return "the subnet-aware election policy needs the node's subnets, but the node's speaker has not reported them yet"
  const { ip, interfaces } = mismatch
  return interfaces === "all"
    ? `the node has no address in the subnet of ${ip}`
    : `the node has no address in the subnet of ${ip} on the selected interfaces (${interfaces.join(", ")})`
}
