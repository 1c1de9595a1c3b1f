import type { DesiredBgpSessionStates, BgpSessionStatus } from "../../config/cluster-api.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { toBfdSessionKey, type BfdSessionReport } from "../bfd/messages.ts"
import type { DesiredPeersWithoutRoutes, BgpSessionReport } from "../session/messages.ts"
import type { BfdSessionsByPeer } from "./bfd-paths.ts"

export type BgpSessionStatesByPeer = DesiredBgpSessionStates["sessions"]

const bgpStatuses = {
  idle: "Idle",
  connect: "Connect",
  active: "Active",
  "open-sent": "OpenSent",
  "open-confirm": "OpenConfirm",
  established: "Established",
} as const satisfies Record<BgpSessionReport["state"], BgpSessionStatus["bgpStatus"]>

const bfdStatuses = {
  up: "up",
  down: "down",
  init: "init",
  "admin-down": "adminDown",
} as const satisfies Record<BfdSessionReport["state"], BgpSessionStatus["bfdStatus"]>

/**
 * Returns the BGPSessionState of each desired session. A session without a report is Idle, so a thread restart deletes
 * no object.
 */
export function buildBgpSessionStates(
  peers: DesiredPeersWithoutRoutes,
  reports: readonly BgpSessionReport[],
  bfdSessions: BfdSessionsByPeer | undefined,
  bfd: readonly BfdSessionReport[],
): BgpSessionStatesByPeer {
  const byName = new Map(reports.map((report) => [report.name, report]))
  return new Map(
    peers.map(({ name, session: { address, vrf } }) => {
      const { state = "idle", sinceMs, lastError, bfd: reportedBfd } = byName.get(name) ?? {}
      const path = bfdSessions?.get(name)
      const bfdState =
        reportedBfd ?? (path === undefined ? undefined : bfd.find(({ key }) => key === toBfdSessionKey(path))?.state)
      const status: BgpSessionStatus = omitUndefined({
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
export const summarizeBgpSessionStates = (sessions: BgpSessionStatesByPeer): unknown =>
  [...sessions].map(([name, { bgpStatus, bfdStatus }]) => [name, bgpStatus === "Established", bfdStatus])
