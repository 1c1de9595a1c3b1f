import type { ServiceFinding } from "../../config/cluster-api.ts"
import type { ServiceKey } from "../../config/objects.ts"
import { formatSummaryLine } from "../../diagnosis/summary-line.ts"
import { summarizeSessionDown } from "../../diagnosis/session-error.ts"
import { toServiceKey } from "../../decisions/announcement/parts.ts"
import { reachableCondition } from "../../decisions/service-conditions.ts"
import type { PeerList, BgpSessionReport } from "../session/messages.ts"
import type { ReportedService } from "./messages.ts"

/** The BGP sessions of this node, and since when each has been down. */
export interface SessionOutages {
  /** The desired BGP peers. Undefined before the first update. */
  readonly peers: PeerList | undefined
  readonly reports: readonly BgpSessionReport[]
  /** The time at which each session went down, by the name of its BGPPeer. */
  readonly missingSinceMs: ReadonlyMap<string, number>
}

export const noSessionOutages: SessionOutages = {
  peers: undefined,
  reports: [],
  missingSinceMs: new Map(),
}

/** Updates the record of which BGP sessions are down, and since when, after the peers or session states have changed. */
export function updateSessionOutages(
  before: SessionOutages,
  changes: Partial<Pick<SessionOutages, "peers" | "reports">>,
  nowMs: number,
): SessionOutages {
  const { peers, reports } = { ...before, ...changes }
  const up = new Set(reports.flatMap(({ name, state }) => (state === "established" ? [name] : [])))
  const missing = (peers ?? []).flatMap(({ name }) => (up.has(name) ? [] : [name]))
  return {
    peers,
    reports,
    missingSinceMs: new Map(missing.map((name) => [name, before.missingSinceMs.get(name) ?? nowMs])),
  }
}

/** How long a BGP outage must last to be reported. A restarting speaker or router has its sessions back within this time. */
const minOutageMs = 60_000

/**
 * Returns how long a session must be down before it is reported. With graceful restart it is longer, because the router
 * keeps the routes for some time.
 */
const reportDelayMs = ({ session: { gracefulRestart } }: PeerList[number]): number =>
  minOutageMs + (gracefulRestart?.seconds ?? 0) * 1000

/** Returns a problem report for each BGP-only Service whose sessions on this node have all been down for `reportDelayMs`. */
export function findSessionProblems(
  services: ReadonlyMap<ServiceKey, ReportedService>,
  listPeers: (service: ReportedService) => PeerList,
  { reports, missingSinceMs }: SessionOutages,
  nowMs: number,
): readonly ServiceFinding[] {
  if (missingSinceMs.size === 0) return []
  return [...services].flatMap(([key, known]): readonly ServiceFinding[] => {
    const { uid, ips, bgp, conditions } = known
    if (bgp?.bgpOnlyNodeCount === undefined) return []
    const carrying = listPeers(known)
    const present = conditions?.[reachableCondition.type]
    const hasCondition = present?.status === reachableCondition.status && present.reason === "NoSession"
    const isLost = (peer: PeerList[number]) => {
      const sinceMs = missingSinceMs.get(peer.name)
      // A BGP session counts as lost after a grace period, or at once if the Service's status already shows the outage.
      return sinceMs !== undefined && (hasCondition || nowMs - sinceMs >= reportDelayMs(peer))
    }
    const [first] = carrying
    if (first === undefined || !carrying.every(isLost)) return []
    const { name: peer, session } = first
    const service = toServiceKey(key)
    const report = reports.find(({ name }) => name === peer) ?? session
    const message = formatSummaryLine(summarizeSessionDown(service, ips, { ...report, peer }))
    return [{ service, uid, reason: "NoSession", message, nodes: bgp.bgpOnlyNodeCount }]
  })
}
