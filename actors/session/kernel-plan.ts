import type { KernelRoute, KernelRoutingRule, RoutingChange } from "../../common/host-network.ts"
import { selectBestPaths, type PathCandidate } from "../../protocols/bgp/best-path.ts"
import type { ReceivedRoute } from "../../protocols/bgp/rib-in.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { Ip } from "../../protocols/ip.ts"
import { aggregatePrefixes } from "../../protocols/prefix-cover.ts"
import { parsePrefix } from "../../protocols/prefix.ts"
import type { Result } from "../../common/result.ts"

/** The routing protocol number (rtm_protocol, FRA_PROTOCOL) that marks routes and rules of Troupe. No other program uses it. */
export const kernelRouteProtocolId = 179
/** The priority of Troupe's policy routing rules: after those of most CNIs, before the main table (32766). */
const routingRulePriority = 17_900
/** The priority of the `ip rule` entries that try the main routing table before the routes imported from BGP. */
const mainFirstPriority = 17_899
const mainTable = 254
/** The metric with which routes imported from BGP peers are installed in the kernel. */
const importMetric = 20
/** Maximum number of ECMP next hops per prefix. */
const maxNextHops = 16
/** The maximum number of policy routing rules. The kernel tries the rules one after another for each packet. */
export const maxRoutingRules = 1_024

/** The routes imported from one peer. */
export interface PeerImports {
  readonly peer: string
  readonly table: number
  readonly isExternal: boolean
  readonly peerRouterId: Ip
  /** Interface for link-local next hops. */
  readonly device?: string
  readonly routes: readonly ReceivedRoute[]
}

/**
 * A source-based routing policy for one BGP peer. Packets with a source address in `prefixes` are routed by `table`. `prefixes`
 * are those advertised to the peer, and `table` holds the routes imported from the peer.
 */
export interface PolicyRoutingSources {
  readonly table: number
  readonly prefixes: readonly string[]
  /**
   * Source prefixes, typically Pod CIDRs.
   * Packets from them use the BGP peer's routes where they would otherwise use the default route.
   */
  readonly sources?: readonly string[]
}

type NextHop = KernelRoute["nextHops"][number]
export type NextHopResolver = (nextHop: string, device: string | undefined) => Result<NextHop, string>

/** A set of kernel routes and policy rules, keyed by `toRouteKey` and `toRuleKey`. */
export interface KernelState {
  readonly routes: ReadonlyMap<string, KernelRoute>
  readonly rules: ReadonlyMap<string, KernelRoutingRule>
}

export interface KernelRoutingPlan extends KernelState {
  readonly unreachable: number
  /** The reason why the first unreachable next hop cannot be reached. Absent if all next hops are reachable. */
  readonly unreachableError?: string
  /** The number of policy routing rules that are left out because they exceed `maxRoutingRules`. */
  readonly omittedRules: number
}

export const toRouteKey = ({ table, prefix, metric }: KernelRoute): string => `${table} ${prefix} ${metric}`
export const toRuleKey = ({ from, table, priority, suppressPrefixLength }: KernelRoutingRule): string =>
  `${table} ${from} ${priority} ${suppressPrefixLength ?? ""}`

/** Selects, for each prefix and table, the best route with a reachable next hop (RFC 4271 §9.1.2, §9.1.2.1). */
export function planKernelRoutes(
  imports: readonly PeerImports[],
  sourcePolicies: readonly PolicyRoutingSources[],
  resolveNextHop: NextHopResolver,
): KernelRoutingPlan {
  const candidates = new Map<
    string,
    { readonly table: number; readonly prefix: string; readonly paths: PathCandidate[] }
  >()
  const hops = new Map<PathCandidate, NextHop>()
  let unreachable = 0
  let unreachableError: string | undefined

  for (const { peer, table, isExternal, peerRouterId, device, routes } of imports) {
    for (const route of routes) {
      const hop = resolveNextHop(route.nextHop, device)
      if (!hop.ok) {
        unreachable++
        unreachableError ??= hop.error
        continue
      }
      const key = `${table} ${route.prefix.text}`
      const known = candidates.get(key) ?? { table, prefix: route.prefix.text, paths: [] }
      const candidate = { route, peer, isExternal, peerRouterId }
      known.paths.push(candidate)
      hops.set(candidate, hop.value)
      candidates.set(key, known)
    }
  }

  const routes = new Map<string, KernelRoute>()
  for (const { table, prefix, paths } of candidates.values()) {
    const best = selectBestPaths(paths).map((candidate) => hops.get(candidate))
    const route = {
      table,
      prefix,
      metric: importMetric,
      nextHops: selectDistinctHops(best.filter((hop) => hop !== undefined)),
    }
    routes.set(toRouteKey(route), route)
  }
  return omitUndefined({ routes, ...planRules(sourcePolicies), unreachable, unreachableError })
}

const toHopKey = ({ gateway, interfaceIndex }: NextHop): string => `${gateway} ${interfaceIndex}`

const selectDistinctHops = (hops: readonly NextHop[]): readonly NextHop[] =>
  [...new Map(hops.map((hop) => [toHopKey(hop), hop])).values()].slice(0, maxNextHops)

/**
 * Returns the policy routing rules for the given source prefixes, which are aggregated so that few rules are needed. An advertised
 * address gets one such as `17900: from 198.51.100.7 lookup 1790 proto 179`.
 */
function planRules(policies: readonly PolicyRoutingSources[]): Pick<KernelRoutingPlan, "rules" | "omittedRules"> {
  const rules = new Map<string, KernelRoutingRule>()
  let omittedRules = 0
  const add = (rule: KernelRoutingRule): void => {
    if (rules.size < maxRoutingRules) rules.set(toRuleKey(rule), rule)
    else omittedRules++
  }
  for (const [table, ofTable] of Map.groupBy(policies, (source) => source.table)) {
    for (const from of aggregateCidrs(ofTable.flatMap(({ sources = [] }) => sources))) {
      // Traffic from the configured sources, typically Pods, tries the main table first, except for its default route.
      add({ from, table: mainTable, priority: mainFirstPriority, suppressPrefixLength: 0 })
      add({ from, table, priority: routingRulePriority })
    }
    for (const from of aggregateCidrs(ofTable.flatMap(({ prefixes }) => prefixes))) {
      add({ from, table, priority: routingRulePriority })
    }
  }
  return { rules, omittedRules }
}

const aggregateCidrs = (texts: readonly string[]): readonly string[] =>
  aggregatePrefixes(texts.map((text) => parsePrefix(text)).filter((prefix) => prefix !== undefined)).map(
    ({ text }) => text,
  )

/**
 * Returns the changes that lead from `current` to `wanted`. Additions come before removals, so that there is a route at
 * every moment.
 */
export function diffKernelState(current: KernelState, wanted: KernelState): readonly RoutingChange[] {
  const changes: RoutingChange[] = []
  for (const [key, route] of wanted.routes) {
    const known = current.routes.get(key)
    if (known === undefined || !hasSameHops(known, route)) changes.push({ kind: "set-route", route })
  }
  for (const [key, rule] of wanted.rules) if (!current.rules.has(key)) changes.push({ kind: "set-rule", rule })
  for (const [key, rule] of current.rules) if (!wanted.rules.has(key)) changes.push({ kind: "remove-rule", rule })
  for (const [key, route] of current.routes) if (!wanted.routes.has(key)) changes.push({ kind: "remove-route", route })
  return changes
}

/** Compares next hops regardless of order. */
const hasSameHops = (a: KernelRoute, b: KernelRoute): boolean =>
  a.nextHops.length === b.nextHops.length &&
  new Set(a.nextHops.map(toHopKey)).symmetricDifference(new Set(b.nextHops.map(toHopKey))).size === 0
