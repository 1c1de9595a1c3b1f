import { buildRibView } from "../../protocols/bgp/rib-view.ts"
import type { IpFamily } from "../../protocols/ip.ts"
import type { AdjRibOut } from "./adj-rib-out.ts"
import type { DesiredBgpPeer, RoutesReport } from "./messages.ts"
import { listSessionFamilies } from "./offer.ts"

export const noRoutes: RoutesReport = {
  kind: "routes-report",
  nextHops: {},
  groups: [],
  refused: [],
}

/** Lists the sent, pending and refused routes of a peer. It is computed on request. */
export function buildRoutesReport(desired: DesiredBgpPeer | undefined, ribOut: AdjRibOut | undefined): RoutesReport {
  if (desired === undefined) return noRoutes
  const families = listSessionFamilies(desired.session)
  const refused = new Map(ribOut?.refused.map(({ prefix, reason }) => [prefix, reason]))
  const getFamily = (prefix: string): IpFamily => (prefix.includes(":") ? "ipv6" : "ipv4")
  const isSkipped = (prefix: string): boolean => refused.has(prefix) || !families.includes(getFamily(prefix))
  const hops = Object.entries(ribOut?.context.nextHops ?? {})
  return {
    kind: "routes-report",
    nextHops: Object.fromEntries(
      hops.flatMap(([family, hop]) => (hop.kind === "reachable" ? [[family, hop.nextHop] as const] : [])),
    ),
    groups: buildRibView(desired.routes, ribOut?.sent ?? new Map(), isSkipped),
    refused: ribOut?.refused ?? [],
  }
}
