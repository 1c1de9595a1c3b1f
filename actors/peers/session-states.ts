import type { DesiredSessionStates, SessionState } from "../../config/cluster-api.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { bfdKey, type BfdSessionReport } from "../bfd/messages.ts"
import type { PeerList, SessionReport } from "../session/messages.ts"
import type { WatchedPaths } from "./bfd-paths.ts"

export type Sessions = DesiredSessionStates["sessions"]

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

/** For BGPSessionState. Each wanted session is listed, reported or not: a thread that starts again takes none away. */
export function sessionStates(
  peers: PeerList,
  reports: readonly SessionReport[],
  watched: WatchedPaths | undefined,
  bfd: readonly BfdSessionReport[],
): Sessions {
  const byName = new Map(reports.map((report) => [report.name, report]))
  return new Map(
    peers.map(({ name, session: { address, vrf } }) => {
      const { state = "idle", sinceMs, lastError, bfd: told } = byName.get(name) ?? {}
      const path = watched?.get(name)
      const seen = told ?? (path === undefined ? undefined : bfd.find(({ key }) => key === bfdKey(path))?.state)
      const status: SessionState = omitUndefined({
        peer: address,
        vrf,
        bgpStatus: bgpStatuses[state],
        bfdStatus: seen !== undefined ? bfdStatuses[seen] : path === undefined ? "N/A" : "down",
        establishedSinceMs: state === "established" ? sinceMs : undefined,
        lastError,
      })
      return [name, status] as const
    }),
  )
}

/** What somebody may be waiting for: whether sessions are up, not each try to connect. */
export const gist = (sessions: Sessions): unknown =>
  [...sessions].map(([name, { bgpStatus, bfdStatus }]) => [name, bgpStatus === "Established", bfdStatus])
