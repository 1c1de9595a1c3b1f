import { type IpFamily, getIpFamily, type Ip } from "../ip.ts"
import type { Prefix } from "../prefix.ts"
import type { AsPath } from "./as-path.ts"
import type { BgpOrigin, PathAttributes } from "./attributes.ts"
import { matchesPrefixFilter, type PrefixFilter } from "./import-filter.ts"
import { isMartianNextHop, isMartianPrefix } from "./martians.ts"
import type { ReceivedUpdate } from "./update.ts"

/** The filter and limit for routes received from a peer. */
export interface ImportPolicy {
  /** The import filter. A received prefix must match one of these ranges. */
  readonly accept: readonly PrefixFilter[]
  /** Maximum number of routes across all families. */
  readonly maximum: number
}

/** A route that was received from a BGP peer and accepted by the import policy. */
export interface ReceivedRoute {
  readonly prefix: Prefix
  readonly nextHop: Ip
  /** The link-local next hop, if the peer sent one (RFC 2545 §3). */
  readonly linkLocal?: Ip
  readonly asPath: AsPath
  readonly origin: BgpOrigin
  /** The route's MULTI_EXIT_DISC. A missing one counts as 0 (RFC 4271 §9.1.2.2 c). */
  readonly med: number
  /** The route's LOCAL_PREF. It is always 100 for an external peer, whose value is ignored (RFC 4271 §5.1.5). */
  readonly localPref: number
}

/** The reasons for rejecting a route, in the order of the checks. */
export const importRejections = ["malformed", "filtered", "martian", "family", "loop", "next-hop", "maximum"] as const
/** The reason why a received route was not imported. */
export type ImportRejection = (typeof importRejections)[number]

/** The number of rejected routes, by reason. */
export type RejectionCounts = Record<ImportRejection, number>

/** The Adj-RIB-In of a session after import policy (RFC 4271 §3.2). Mutated in place. */
export interface AdjRibIn {
  readonly routes: Map<string, ReceivedRoute>
  /** The number of rejected routes by reason. The counts may include earlier sessions with the same peer. */
  readonly rejected: RejectionCounts
  /** True if the peer exceeded its maximum number of prefixes. Routes were then rejected, so the Adj-RIB-In may be incomplete. */
  isOverLimit: boolean
}

/** The session parameters against which received routes are checked. */
export interface ImportContext {
  readonly myASN: number
  readonly peerASN: number
  /** Our address on the connection. */
  readonly local: Ip
  readonly families: readonly IpFamily[]
  readonly extendedNextHop: boolean
}

export interface ImportResult {
  /** True if routes were added, replaced or removed. */
  readonly hasChanged: boolean
  /** The IP family of a route that exceeded the prefix limit. Absent if no route did. */
  readonly exceeded?: IpFamily
}

/** Creates the counters of rejected routes, with zero for each reason. */
export const emptyRejectionCounts = (): RejectionCounts => ({
  malformed: 0,
  filtered: 0,
  martian: 0,
  family: 0,
  loop: 0,
  "next-hop": 0,
  maximum: 0,
})

/** Creates an empty Adj-RIB-In. Pass `rejected` to continue the counts of an earlier session. */
export const createAdjRibIn = (rejected: RejectionCounts = emptyRejectionCounts()): AdjRibIn => ({
  routes: new Map(),
  rejected,
  isOverLimit: false,
})

const defaultLocalPref = 100

/**
 * Applies an UPDATE to the Adj-RIB-In. If a route is rejected, the earlier route to the same prefix is removed. This matches
 * treat-as-withdraw (RFC 7606 §2).
 */
export function importUpdate(
  rib: AdjRibIn,
  update: ReceivedUpdate,
  policy: ImportPolicy,
  context: ImportContext,
): ImportResult {
  const { attributes, errors } = update
  const { mpReach, mpUnreach } = attributes
  let hasChanged = false
  let exceeded: IpFamily | undefined
  const removeRoute = ({ text }: Prefix): void => {
    if (rib.routes.delete(text)) hasChanged = true
  }
  for (const prefix of update.withdrawn) removeRoute(prefix)
  for (const prefix of mpUnreach?.withdrawn ?? []) removeRoute(prefix)
  if (errors.some(({ treatment }) => treatment === "withdraw")) rib.rejected.malformed += update.withdrawn.length

  const importRoute = (prefix: Prefix, hop: Hop): void => {
    const verdict = checkRoute(prefix, hop, attributes, policy, context)
    if (typeof verdict === "string") {
      rib.rejected[verdict]++
      return removeRoute(prefix)
    }
    if (!rib.routes.has(prefix.text) && rib.routes.size >= policy.maximum) {
      rib.rejected.maximum++
      rib.isOverLimit = true
      exceeded = prefix.family
      return
    }
    rib.routes.set(prefix.text, verdict)
    hasChanged = true
  }
  for (const prefix of update.nlri) importRoute(prefix, { nextHop: attributes.nextHop })
  for (const prefix of mpReach?.nlri ?? []) importRoute(prefix, mpReach ?? {})
  return { hasChanged, ...(exceeded === undefined ? {} : { exceeded }) }
}

interface Hop {
  readonly nextHop?: Ip | undefined
  readonly linkLocal?: Ip
}

function checkRoute(
  prefix: Prefix,
  { nextHop: globalNextHop, linkLocal }: Hop,
  { asPath = [], origin = "incomplete", multiExitDisc = 0, localPref }: PathAttributes,
  { accept }: ImportPolicy,
  { myASN, peerASN, local, families, extendedNextHop }: ImportContext,
): ReceivedRoute | ImportRejection {
  // A peer without a global IPv6 address sends `::` as the global next hop. Use its link-local next hop instead.
  const nextHop = globalNextHop === "::" ? linkLocal : globalNextHop
  if (!accept.some((range) => matchesPrefixFilter(range, prefix))) return "filtered"
  if (isMartianPrefix(prefix)) return "martian"
  if (!families.includes(prefix.family)) return "family"
  // AS loop detection (RFC 4271 §9.1.2).
  if (asPath.some(({ asns }) => asns.includes(myASN))) return "loop"
  if (nextHop === undefined || nextHop === local || isMartianNextHop(nextHop)) return "next-hop"
  const isOtherFamily = getIpFamily(nextHop) !== prefix.family
  if (isOtherFamily && !(extendedNextHop && prefix.family === "ipv4")) return "next-hop"
  return {
    prefix,
    nextHop,
    ...(linkLocal === undefined ? {} : { linkLocal }),
    asPath,
    origin,
    med: multiExitDisc,
    localPref: myASN === peerASN ? (localPref ?? defaultLocalPref) : defaultLocalPref,
  }
}
