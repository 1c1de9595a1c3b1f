import type { DesiredSessionStates, SessionState } from "../../config/cluster-api.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { toBfdSessionKey, type BfdSessionReport } from "../bfd/messages.ts"
import type { PeerList, BgpSessionReport } from "../session/messages.ts"
import type { BfdSessionsByPeer } from "./bfd-paths.ts"

export type SessionStates = DesiredSessionStates["sessions"]

/** The states of a session, as a BGPSessionState spells them. */
export const bgpStatuses = {
  idle: "Idle",
  connect: "Connect",
  active: "Active",
  "open-sent": "OpenSent",
  "open-confirm": "OpenConfirm",
  established: "Established",
} as const satisfies Record<BgpSessionReport["state"], SessionState["bgpStatus"]>

const bfdStatuses = {
  up: "up",
  down: "down",
  init: "init",
  "admin-down": "adminDown",
} as const satisfies Record<BfdSessionReport["state"], SessionState["bfdStatus"]>

/**
 * Returns the BGPSessionState of each desired BGP session. A session that has not reported yet is shown as Idle, so that its
 * object is not deleted when the BGP thread restarts.
 */
export function buildSessionStates(
  peers: PeerList,
  reports: readonly BgpSessionReport[],
  bfdSessions: BfdSessionsByPeer | undefined,
  bfdReports: readonly BfdSessionReport[],
): SessionStates {
  const byName = new Map(reports.map((report) => [report.name, report]))
  return new Map(
    peers.map(({ name, session: { address, vrf }, resolved }) => {
      const { state = "idle", sinceMs, lastError, failure, blockedFamilies, bfd: reportedBfd } = byName.get(name) ?? {}

      const path = bfdSessions?.get(name)
      const bfdState =
        reportedBfd ??
        (path === undefined ? undefined : bfdReports.find(({ key }) => key === toBfdSessionKey(path))?.state)

      const status: SessionState = omitUndefined({
        peer: address,
        vrf,
        resolved,
        bgpStatus: bgpStatuses[state],
        bfdStatus: bfdState !== undefined ? bfdStatuses[bfdState] : path === undefined ? "N/A" : "down",
        establishedSinceMs: state === "established" ? sinceMs : undefined,
        lastError,
        failure,
        blockedFamilies,
        restartRisk: byName.get(name)?.restartRisk,
      })
      return [name, status] as const
    }),
  )
}

/**
 * Summarizes each peer by what must be written soon: whether its sessions are up, and which values the node has found.
 */
export const summarizeSessionStates = (sessions: SessionStates): readonly unknown[] =>
  [...sessions].map(([name, { bgpStatus, bfdStatus, resolved, restartRisk }]) => [
    name,
    bgpStatus === "Established",
    bfdStatus,
    resolved,
    restartRisk,
  ])
