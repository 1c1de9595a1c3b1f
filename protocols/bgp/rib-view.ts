import type { IpFamily } from "../ip.ts"
import { keyByPrefix, type RibOutGroup, type SentRoutes } from "./rib-out.ts"

/** Routes with the same attributes, split into those sent to a peer and those pending. */
export interface RibGroup extends Omit<RibOutGroup, "prefixes"> {
  readonly sent: readonly string[]
  readonly waiting: readonly string[]
}

/**
 * Groups the routes for a peer by path attributes, and splits each group into sent and pending prefixes. Prefixes for which
 * `shouldOmitPrefix` returns true are left out.
 */
export function buildRibView(
  groups: readonly RibOutGroup[],
  alreadySent: SentRoutes,
  shouldOmitPrefix: (prefix: string) => boolean,
): readonly RibGroup[] {
  const byKey = new Map<string, { sent: string[]; waiting: string[] } & Omit<RibOutGroup, "prefixes">>()
  for (const [prefix, { key, ...attributes }] of keyByPrefix(groups)) {
    if (shouldOmitPrefix(prefix)) continue
    let group = byKey.get(key)
    if (group === undefined) {
      const communities = [...new Set(attributes.communities)].sort()
      byKey.set(key, (group = { ...attributes, communities, sent: [], waiting: [] }))
    }
    const previous = alreadySent.get(prefix)
    ;(previous === key || previous === needsResendMarker ? group.sent : group.waiting).push(prefix)
  }
  return [...byKey.values()]
}

/** The placeholder for a route's attributes in the Adj-RIB-Out after a ROUTE-REFRESH. It causes the route to be sent again. */
const needsResendMarker = "?"

/** Marks the sent routes of one IP family, so that the next comparison with the desired routes sends them again. */
export function markResend(sentAttributesByPrefix: Map<string, string>, family: IpFamily): void {
  for (const prefix of sentAttributesByPrefix.keys())
    if (prefix.includes(":") === (family === "ipv6")) sentAttributesByPrefix.set(prefix, needsResendMarker)
}
