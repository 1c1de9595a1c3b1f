import type { Log } from "../../common/log.ts"
import type { BgpEffect } from "../../protocols/bgp/session.ts"
import type { RefusedRoute } from "../../protocols/bgp/rib-out.ts"
import { describeNotification } from "../../protocols/bgp/notification.ts"
import { describeDownReason } from "../../protocols/bgp/down-reason.ts"
import type { DesiredBgpPeer } from "./messages.ts"

/** Returns MetalLB's log fields for a peer. */
const buildLogFields = ({ session }: DesiredBgpPeer): Record<string, unknown> => ({
  peer: session.address,
  localASN: session.myASN,
  peerASN: session.peerASN,
})

export function logStateChange(
  log: Log,
  peer: DesiredBgpPeer,
  change: Extract<BgpEffect, { kind: "state-changed" }>,
): void {
  const { from, to, reason } = change
  if (to === "established") return log.info("BGP session established", { event: "sessionUp", ...buildLogFields(peer) })
  if (reason === undefined) return
  if (reason.kind === "notification-received") {
    const error = describeNotification(reason.notification)
    log.error("peer sent notification, closing session", { event: "peerNotification", ...buildLogFields(peer), error })
  }
  const error = describeDownReason(reason)
  const isIntended = reason.kind === "stopped" || reason.kind === "restarting"
  if (from === "established")
    log[isIntended ? "info" : "warn"]("BGP session down", { event: "sessionDown", ...buildLogFields(peer), error })
  else if (!isIntended) log.error("failed to connect to peer", { op: "connect", ...buildLogFields(peer), error })
}

/** Logs that a session ended before all UPDATEs were sent. The routes are sent again when the session is reestablished. */
export const logUnsentRoutes = (log: Log, peer: DesiredBgpPeer, error: string): void =>
  log.error("failed to send BGP update", { op: "sendUpdate", ...buildLogFields(peer), error })

/** Maximum number of refused prefixes that are logged individually. */
const maxLoggedRefusals = 10

export function logRefusedRoutes(
  log: Log,
  peer: DesiredBgpPeer,
  before: readonly RefusedRoute[],
  after: readonly RefusedRoute[],
): void {
  const known = new Set(before.map(({ prefix, reason }) => `${prefix} ${reason}`))
  const fresh = after.filter(({ prefix, reason }) => !known.has(`${prefix} ${reason}`))
  for (const { prefix, reason } of fresh.slice(0, maxLoggedRefusals)) {
    log.error("failed to send BGP update", { op: "sendUpdate", ...buildLogFields(peer), prefix, error: reason })
  }
  if (fresh.length > maxLoggedRefusals) {
    const error = `${fresh.length - maxLoggedRefusals} more prefixes cannot be advertised to this peer`
    log.error("failed to send BGP update", { op: "sendUpdate", ...buildLogFields(peer), error })
  }
}

/** Logs that a peer exceeded its prefix limit. */
export const logPrefixLimit = (log: Log, peer: DesiredBgpPeer, maximum: number): void =>
  log.warn("BGP peer exceeded the prefix limit for imported routes", { op: "import", ...buildLogFields(peer), maximum })
