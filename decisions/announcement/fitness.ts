// Why a node is passed over for an address. Each reason that lies in the node is a row of `rows`, and `judgeNode` reads them for
// layer 2, BGP and the commands. `candidates.ts` adds those that lie in the Service, and `criteria.ts` turns severity into rank.
// Speakers of two releases must elect alike, so a row's severity in layer 2 cannot change.
//
// Two rules act outside the election. A speaker that lacks a kept pool is taken out of its advertisements
// (`actors/announcer/keepers.ts`), and an unplugged node loses each contest (`cluster/liveness/claims.ts`).
import { type FaultCause, hashName, type NodeFault, type ReportedLastResort } from "../../cluster/node-meta.ts"
import { apiGroup } from "../../common/api-group.ts"
import type { NodeDeparture, ParsedNode } from "../../config/objects.ts"
import type { ConfigSnapshot, L2Advertisement } from "../../config/snapshot.ts"
import type { Ip } from "../../protocols/ip.ts"
import { listScopes, type Protocol, wholeNode } from "./faults.ts"
import { mergeInterfaces } from "./interfaces.ts"
import type { WithdrawalReason } from "./withdrawal.ts"

/** Kubernetes' label that excludes a node from load balancers. Its value is ignored, even if it is `false`. */
export const excludeLabel = "node.kubernetes.io/exclude-from-external-load-balancers"
/** Kubernetes' taint for a node that is known to be down. Value and effect are ignored. */
const outOfServiceTaint = "node.kubernetes.io/out-of-service"
/** The taint that drains a node, so that other nodes take over its Service addresses. Value and effect are ignored. */
export const drainTaint = `${apiGroup}/drain`
/** The default of `--last-resort-taints`. */
export const defaultLastResortTaints: readonly string[] = ["ToBeDeletedByClusterAutoscaler"]

/** Splits the value of `--last-resort-taints`. */
export const parseTaintKeys = (text: string): readonly string[] => text.split(/[\s,]+/).filter(Boolean)

/** Why a node announces nothing. */
export type IneligibleReason =
  | "network-unavailable"
  | "exclude-label"
  | "out-of-service"
  | "drain-taint"
  | "drain-command"
  | "leaving"
  | "no-api-server"
/** Why it announces an address only if no other node can. It stays a candidate, so a wrong sign cannot take a Service down. */
export type LastResortReason = NodeDeparture | "tainted" | ReportedLastResort | "no-interface" | FaultCause
export type UnfitReason = IneligibleReason | "link-down" | LastResortReason

type Severity =
  /** It announces nothing, and stops at once. */
  | "down"
  /** It announces nothing, but answers until another node does. */
  | "barred"
  /** It is no candidate while another node has a link for more of the addresses. `candidates.ts` compares them. */
  | "linkless"
  /** The four kinds of last resort, worst first. This one ranks even behind a node without the Service's Pod. */
  | "mute"
  /** Its clients are known to fail. */
  | "failing"
  /** It may still serve. */
  | "doubtful"
  /** It still serves. In layer 2 it ranks as a doubtful one. With BGP, it keeps its AS path if no node is better. */
  | "departing"

interface Row {
  readonly severity: Severity
  /** Whether it concerns the whole node, or only some addresses. */
  readonly scope: "node" | "addresses"
  /** Absent for both. */
  readonly protocol?: "layer2"
  /**
   * Where the sign is. A `fault` comes from a check in `actors/node-health/`, and counts only while another node is free of it
   * (`selectFaults`). With BGP, that node must also be a next hop of the Service.
   */
  readonly source: "node" | "speaker" | "fault"
  /** How long a fault must have lasted. */
  readonly delayMs?: number
  /** The reason in the log line of a withdrawal. */
  readonly withdrawal?: WithdrawalReason
  /** A clause about the node. */
  readonly text: string
}

/** By then, each other node has checked itself. A fault that all get together would otherwise chase the addresses around. */
export const settleMs = 15_000

// biome-ignore format: a table
/** The worst come first. */
export const rows = {
  "network-unavailable": { severity: "down", scope: "node", source: "node", withdrawal: "nodeNetworkUnavailable",
    text: "the node has the condition NetworkUnavailable" },
  "no-api-server": { severity: "down", scope: "addresses", source: "speaker", withdrawal: "noApiServer",
    text: "the node has no ready API server" },
  "exclude-label": { severity: "barred", scope: "node", source: "node", withdrawal: "nodeLabeledExcludeBalancers",
    text: `the node has the label ${excludeLabel}` },
  "out-of-service": { severity: "down", scope: "node", source: "node", withdrawal: "nodeOutOfService",
    text: `the node has the taint ${outOfServiceTaint}` },
  leaving: { severity: "barred", scope: "node", source: "speaker", withdrawal: "speakerStopping",
    text: "the node's speaker is stopping" },
  "drain-taint": { severity: "barred", scope: "node", source: "node", withdrawal: "nodeDrained",
    text: `the node has the taint ${drainTaint}` },
  "drain-command": { severity: "barred", scope: "node", source: "speaker", withdrawal: "nodeDrained",
    text: "the node was drained with `troupe drain`" },
  "link-down": { severity: "linkless", scope: "addresses", protocol: "layer2", source: "speaker",
    text: "the node's link to the network of the Service's address is down, or has no usable IPv6 link-local address" },
  "no-interface": { severity: "mute", scope: "addresses", protocol: "layer2", source: "speaker",
    text: "the node cannot answer on any interface that the L2Advertisements name" },
  // Replies can be tested only where the address is, so no other node would find this fault meanwhile.
  unanswered: { severity: "failing", scope: "addresses", protocol: "layer2", source: "fault", delayMs: 0,
    text: "the node's ARP or NDP replies for some addresses do not reach the other speakers" },
  "not-forwarding": { severity: "failing", scope: "addresses", source: "fault", delayMs: settleMs,
    text: "IP forwarding is off on an interface on which traffic for Pods would arrive" },
  "no-link-local": { severity: "failing", scope: "addresses", protocol: "layer2", source: "fault", delayMs: settleMs,
    text: "the node has no usable IPv6 link-local address, and so cannot answer NDP" },
  "shutting-down": { severity: "doubtful", scope: "node", source: "node",
    text: "the node is shutting down" },
  "not-ready": { severity: "doubtful", scope: "node", source: "speaker",
    text: "the node has been NotReady since its speaker started" },
  "warming-up": { severity: "doubtful", scope: "node", source: "speaker",
    text: "the node has just booted and cannot reach Pods on other nodes yet" },
  "no-kube-proxy": { severity: "doubtful", scope: "addresses", source: "fault", delayMs: settleMs,
    text: "kube-proxy on the node keeps failing its health check" },
  maintenance: { severity: "departing", scope: "node", source: "node",
    text: "a condition of the node reports a drain or maintenance" },
  deleting: { severity: "departing", scope: "node", source: "node",
    text: "the node is being deleted" },
  tainted: { severity: "departing", scope: "node", source: "node",
    text: "the node has a taint that is listed in --last-resort-taints" },
  // It is about the heartbeats. Rerouting for it would reset connections whose BGP path has never failed.
  "hold-down": { severity: "departing", scope: "node", protocol: "layer2", source: "speaker",
    text: "the node was recently replaced because it was silent" },
} as const satisfies Record<UnfitReason, Row>

const getRow = (reason: UnfitReason): Row => rows[reason]
const order = Object.keys(rows)

/** Formats the reason as a clause about the node, such as "the node is shutting down". */
export const describeUnfit = (reason: UnfitReason): string => rows[reason].text

/** The part of the `ClusterView` by which a node is judged. */
export interface Signs {
  readonly nodeName: string
  readonly snapshot: ConfigSnapshot
  readonly nodes: ReadonlyMap<string, ParsedNode>
  /**
   * The nodes whose speaker is alive or suspect according to gossip. There are two special values:
   * - `off`: gossip is disabled, so every Node counts as alive.
   * - `unknown`: gossip has not listed its members yet, so no election is held.
   */
  readonly speakers: ReadonlySet<string> | "off" | "unknown"
  /** The nodes whose speaker reports them as last resort, including this one. Absent if there are none. */
  readonly lastResort?: ReadonlyMap<string, ReportedLastResort>
  /** See `selectFaults`. */
  readonly faults?: ReadonlyMap<string, readonly NodeFault[]>
  /** The taint keys that make a node the last resort. Default: `defaultLastResortTaints`. */
  readonly lastResortTaints?: readonly string[]
  /** `NodeMeta.missingInterfaces` by node. Absent if no node misses an interface. */
  readonly missingInterfaces?: ReadonlyMap<string, readonly number[]>
  readonly ignoreExcludeLoadBalancer: boolean
  /** The nodes drained by `troupe drain`. Absent if there are none. */
  readonly drained?: ReadonlySet<string>
  /** True while this speaker shuts down. */
  readonly leaving?: boolean
  /** Set only for the API server's address: the nodes that offer their own server (`decisions/api-address/`). */
  readonly apiServers?: ReadonlySet<string>
  /** See `ApiInputs.ignoresDrains`. */
  readonly ignoresDrains?: true
}

type BarsView = Pick<
  Signs,
  "nodes" | "nodeName" | "ignoreExcludeLoadBalancer" | "drained" | "leaving" | "apiServers" | "ignoresDrains"
>

/** Returns the first reason why a node announces nothing. A missing Node object is none. */
export function findIneligibleReason(view: BarsView, name: string): IneligibleReason | undefined {
  const node = view.nodes.get(name)
  if (node?.networkUnavailable === true) return "network-unavailable"
  if (view.apiServers?.has(name) === false) return "no-api-server"
  if (!view.ignoreExcludeLoadBalancer && node && Object.hasOwn(node.labels, excludeLabel)) return "exclude-label"
  if (!view.ignoresDrains && isTainted(node, [outOfServiceTaint])) return "out-of-service"
  if (view.leaving === true && name === view.nodeName) return "leaving"
  if (view.ignoresDrains) return undefined
  if (isTainted(node, [drainTaint])) return "drain-taint"
  return view.drained?.has(name) === true ? "drain-command" : undefined
}

/** What a node is judged for. */
export interface Target {
  readonly protocol: Protocol
  readonly ips: readonly Ip[]
  /** In layer 2, those that select the Service. */
  readonly advertisements?: readonly L2Advertisement[]
  /** Whether connection draining would follow a move. */
  readonly keepsConnections: () => boolean
}

/** Lists why a node is a last resort, the worst reason first. Without a target, each that holds for some address counts. */
export function judgeNode(view: Signs, name: string, target?: Target): readonly LastResortReason[] {
  const node = view.nodes.get(name)
  const signs = [
    node?.departure,
    isTainted(node, view.lastResortTaints ?? defaultLastResortTaints) ? "tainted" : undefined,
    view.lastResort?.get(name),
    lacksInterface(view, name, target) ? "no-interface" : undefined,
    findFault(view, name, target),
  ] as const
  // Without gossip, no other speaker learns what this one knows about its node.
  const isPrivate = view.speakers === "off" && target?.protocol === "layer2"
  return signs
    .filter((sign) => sign !== undefined)
    .filter((sign) => concerns(sign, target) && !(isPrivate && rows[sign].source !== "node"))
    .sort((a, b) => order.indexOf(a) - order.indexOf(b))
}

const concerns = (reason: UnfitReason, target: Target | undefined): boolean =>
  target === undefined || (getRow(reason).protocol ?? target.protocol) === target.protocol

const isTainted = (node: ParsedNode | undefined, keys: readonly string[]): boolean =>
  node?.taints?.some(({ key }) => keys.includes(key)) === true

function lacksInterface({ missingInterfaces }: Signs, name: string, target: Target | undefined): boolean {
  const missing = missingInterfaces?.get(name)
  if (missing === undefined || target?.advertisements === undefined) return missing !== undefined
  const wanted = mergeInterfaces(target.advertisements.filter(({ nodes }) => nodes.has(name)))
  return wanted !== "all" && wanted.every((one) => missing.includes(hashName(one)))
}

/**
 * Only the first that the node lists counts, as in 0.2.0, even if a later one is worse. Without kube-proxy, a node also lists
 * `wholeNode`. Its old rules may still work, so that moves only the Services whose connections follow.
 */
function findFault({ faults, snapshot }: Signs, name: string, target?: Target): FaultCause | undefined {
  const own = faults?.get(name)
  if (own === undefined || target === undefined) return own?.[0]?.cause
  const scopes = target.ips.flatMap((ip) => listScopes(target.protocol, ip, snapshot))
  const covers = (scope: number) => (scope === wholeNode ? target.keepsConnections() : scopes.includes(scope))
  return own.find(({ cause, scope }) => concerns(cause, target) && covers(scope))?.cause
}

/** Returns the first fault of this node that counts. */
export const findOwnFault = (view: Signs | undefined): FaultCause | undefined => view && findFault(view, view.nodeName)

/** Returns true if a reason that is not about layer 2 alone holds for the node, and it still serves. */
export function isDeparting(view: Signs, name: string): boolean {
  const worst = judgeNode(view, name).find((one) => rows[one].scope === "node" && !getRow(one).protocol)
  return worst !== undefined && rows[worst].severity === "departing"
}

export const hasDrainingTaint = (node: ParsedNode): boolean => isTainted(node, [outOfServiceTaint, drainTaint])

export const isIneligibleReason = (reason: unknown): reason is IneligibleReason =>
  typeof reason === "string" && order.includes(reason) && getRow(reason as UnfitReason).withdrawal !== undefined

/** Returns true unless MetalLB has the rule too. */
export const isDrainReason = (reason: IneligibleReason): boolean =>
  reason !== "network-unavailable" && reason !== "exclude-label"

/** Returns true if the node can still answer ARP and NDP until another takes over. */
export const allowsHandover = (reason: IneligibleReason): boolean => rows[reason].severity === "barred"
