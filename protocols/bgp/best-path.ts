import { ipToNumber, type Ip } from "../ip.ts"
import { countAsPathLength } from "./as-path.ts"
import type { BgpOrigin } from "./attributes.ts"
import type { ReceivedRoute } from "./rib-in.ts"

/** A route and the session on which it was received. */
export interface PathCandidate {
  readonly route: ReceivedRoute
  readonly peer: string
  readonly isExternal: boolean
  readonly peerRouterId: Ip
}

/**
 * Returns the equal-cost best routes to a prefix (RFC 4271 §9.1.1, §9.1.2.2 a to d): highest LOCAL_PREF, shortest AS
 * path, lowest origin, lowest MED per neighboring AS, eBGP before iBGP. IGP cost is ignored, and router IDs only order
 * the result.
 */
export function selectBestPaths(candidates: readonly PathCandidate[]): readonly PathCandidate[] {
  let remaining = filterLowest(candidates, ({ route }) => -route.localPref)
  remaining = filterLowest(remaining, ({ route }) => countAsPathLength(route.asPath))
  remaining = filterLowest(remaining, ({ route }) => originRank[route.origin])
  remaining = [...Map.groupBy(remaining, getNeighborAs).values()].flatMap((group) =>
    filterLowest(group, ({ route }) => route.med),
  )
  remaining = filterLowest(remaining, ({ isExternal }) => (isExternal ? 0 : 1))
  return remaining.toSorted((a, b) => {
    const first = ipToNumber(a.peerRouterId)
    const second = ipToNumber(b.peerRouterId)
    if (first !== second) return first < second ? -1 : 1
    return a.peer < b.peer ? -1 : 1
  })
}

const originRank: Readonly<Record<BgpOrigin, number>> = { igp: 0, egp: 1, incomplete: 2 }

/** Returns the leftmost AS, or undefined if the path does not start with an AS_SEQUENCE. */
function getNeighborAs({ route: { asPath } }: PathCandidate): number | undefined {
  const [first] = asPath.filter(({ type }) => type === "sequence" || type === "set")
  return first?.type === "sequence" ? first.asns[0] : undefined
}

function filterLowest(
  candidates: readonly PathCandidate[],
  cost: (candidate: PathCandidate) => number,
): readonly PathCandidate[] {
  const minCost = Math.min(...candidates.map(cost))
  return candidates.filter((candidate) => cost(candidate) === minCost)
}
