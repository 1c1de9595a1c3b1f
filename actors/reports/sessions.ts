import type { ServiceFinding } from "../../config/cluster-api.ts"
import type { ServiceKey } from "../../config/facts.ts"
import { firstLine } from "../../diagnosis/first-line.ts"
import { noSession } from "../../diagnosis/session-error.ts"
import { reachable } from "../../decisions/service-conditions.ts"
import type { PeerList, SessionReport } from "../session/messages.ts"
import type { KnownService } from "./messages.ts"

/** The BGP sessions of this node. */
export interface Sessions {
  /** Undefined: not told yet. */
  readonly peers: PeerList | undefined
  readonly reports: readonly SessionReport[]
  /** Since when each missing session has been missing, by the name of its BGPPeer. */
  readonly missingSinceMs: ReadonlyMap<string, number>
}

export const noSessions: Sessions = { peers: undefined, reports: [], missingSinceMs: new Map() }

export function withSessions(
  before: Sessions,
  news: Partial<Pick<Sessions, "peers" | "reports">>,
  nowMs: number,
): Sessions {
  const { peers, reports } = { ...before, ...news }
  const up = new Set(reports.flatMap(({ name, state }) => (state === "established" ? [name] : [])))
  const missing = (peers ?? []).flatMap(({ name }) => (up.has(name) ? [] : [name]))
  return {
    peers,
    reports,
    missingSinceMs: new Map(missing.map((name) => [name, before.missingSinceMs.get(name) ?? nowMs])),
  }
}

/** A speaker or a router that restarts has its sessions back within this time. */
const leastMs = 60_000

/** With graceful restart a router keeps the routes of a lost session for some time. */
const lastsMs = ({ session: { gracefulRestart } }: PeerList[number]): number =>
  leastMs + (gracefulRestart?.seconds ?? 0) * 1000

/** Services that only BGP announces, and whose routes no router has from this node. */
export function sessionFindings(
  services: ReadonlyMap<ServiceKey, KnownService>,
  peersOf: (service: KnownService) => PeerList,
  { reports, missingSinceMs }: Sessions,
  nowMs: number,
): readonly ServiceFinding[] {
  if (missingSinceMs.size === 0) return []
  return [...services].flatMap(([service, known]): readonly ServiceFinding[] => {
    const { uid, ips, bgp, conditions } = known
    if (bgp?.aloneOn === undefined) return []
    const carrying = peersOf(known)
    const present = conditions?.[reachable.type]
    // The Service already says so. A speaker has waited before it reported that, so this one need not wait again.
    const isSaid = present?.status === reachable.status && present.reason === "NoSession"
    const isLost = (peer: PeerList[number]) => {
      const sinceMs = missingSinceMs.get(peer.name)
      return sinceMs !== undefined && (isSaid || nowMs - sinceMs >= lastsMs(peer))
    }
    const [first] = carrying
    if (first === undefined || !carrying.every(isLost)) return []
    const { name: peer, session } = first
    const report = reports.find(({ name }) => name === peer) ?? session
    const message = firstLine(service, noSession(ips, { ...report, peer }))
    return [{ service, uid, reason: "NoSession", message, nodes: bgp.aloneOn }]
  })
}
