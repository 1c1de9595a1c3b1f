import type { DesiredSessionStates, SessionState } from "../../config/cluster-api.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { toBfdSessionKey, type BfdSessionReport } from "../bfd/messages.ts"
import type { PeerList, SessionReport } from "../session/messages.ts"
import type { BfdSessionsByPeer } from "./bfd-paths.ts"

export type SessionStates = DesiredSessionStates["sessions"]

const bgpStatuses = {
  idle: "Idle",
  connect: "Connect",
  active: "Active",
  "open-sent": "OpenSent",
  "open-confirm": "OpenConfirm",
  established: "Established",
} as const satisfies Record<SessionReport["state"], SessionState["bgpStatus"]>

const bfdStatuses = {
  up: "up",
  down: "down",
  init: "init",
  "admin-down": "adminDown",
} as const satisfies Record<BfdSessionReport["state"], SessionState["bfdStatus"]>

/**
 * Returns the BGPSessionState of each desired session. A session without a report is Idle, so a thread restart deletes
 * no object.
 */
export function buildSessionStates(
  peers: PeerList,
  reports: readonly SessionReport[],
  bfdSessions: BfdSessionsByPeer | undefined,
  bfd: readonly BfdSessionReport[],
): SessionStates {
  const byName = new Map(reports.map((report) => [report.name, report]))
  return new Map(
    peers.map(({ name, session: { address, vrf } }) => {
      const { state = "idle", sinceMs, lastError, bfd: reportedBfd } = byName.get(name) ?? {}
      const path = bfdSessions?.get(name)
      const bfdState =
        reportedBfd ?? (path === undefined ? undefined : bfd.find(({ key }) => key === toBfdSessionKey(path))?.state)
      const status: SessionState = omitUndefined({
        peer: address,
        vrf,
        bgpStatus: bgpStatuses[state],
        bfdStatus: bfdState !== undefined ? bfdStatuses[bfdState] : path === undefined ? "N/A" : "down",
        establishedSinceMs: state === "established" ? sinceMs : undefined,
        lastError,
      })
      return [name, status] as const
    }),
  )
}

/** Returns, for each peer, whether BGP is Established and the BFD status. Comparing two summaries detects important changes. */
export const summarizeSessionStates = (sessions: SessionStates): unknown =>
  [...sessions].map(([name, { bgpStatus, bfdStatus }]) => [name, bgpStatus === "Established", bfdStatus])
