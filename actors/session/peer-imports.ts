import { afiSafiByFamily } from "../../protocols/bgp/family.ts"
import { refreshSubtype } from "../../protocols/bgp/iana.ts"
import { importUpdate } from "../../protocols/bgp/rib-in.ts"
import type { ReceivedUpdate } from "../../protocols/bgp/update.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { IpFamily } from "../../protocols/ip.ts"
import { collectPeerImports } from "./import-state.ts"
import { logPrefixLimit } from "./log.ts"
import { getConnection, type PeerContext, type PeerState } from "./peer-state.ts"

/** The debounce delay before imported routes are published, because UPDATEs arrive in bursts. */
const debounceMs = 20
/** The delay before a ROUTE-REFRESH is sent. It limits how often a peer with flapping routes is asked to resend them. */
const refreshDelayMs = 2_000

/** Stores the routes of an UPDATE. If the session must end because of the prefix limit, returns the offending family. */
export function importPeerUpdate(
  state: PeerState,
  update: ReceivedUpdate,
  context: PeerContext,
): { readonly familyOverPrefixLimit: IpFamily } | undefined {
  const { importing, desired } = state
  if (importing === undefined || desired === undefined) return undefined
  const { rib, policy, settings } = importing
  const wasOverLimit = rib.isOverLimit
  const { hasChanged, exceeded } = importUpdate(rib, update, policy, importing.context)
  if (hasChanged) context.timers.debounce("publish-imports", debounceMs, debounceMs, { kind: "publish-imports" })
  if (exceeded === undefined) return undefined
  if (!wasOverLimit) logPrefixLimit(context.log, desired, settings.maximum)
  return settings.beyondMaximum === "shutdown" ? { familyOverPrefixLimit: exceeded } : undefined
}

export function publishImportedRoutes(state: PeerState, context: PeerContext): PeerState {
  const { importing, desired, session, config } = state
  if (desired === undefined || importing === undefined) return state
  const imports = collectPeerImports(config.name, desired.session, importing, session?.negotiated)
  context.send(config.parent, omitUndefined({ kind: "imports", name: config.name, imports }))
  const hasCapacity = importing.rib.isOverLimit && importing.rib.routes.size < importing.settings.maximum
  if (hasCapacity) context.timers.set("request-refresh", refreshDelayMs, { kind: "request-refresh" })
  return state
}

/** Sends a ROUTE-REFRESH (RFC 2918) to recover routes dropped at the prefix limit. Called once there is room under the limit. */
export function requestRouteRefresh(state: PeerState): PeerState {
  const { importing, session } = state
  const connection = getConnection(state)
  if (importing === undefined || connection === undefined || session?.negotiated?.routeRefresh === "no") return state
  importing.rib.isOverLimit = false
  for (const family of session?.negotiated?.families ?? []) {
    connection.send({ kind: "route-refresh", ...afiSafiByFamily[family], subtype: refreshSubtype.request })
  }
  return state
}

/** Removes all routes imported from the peer when its session ends. */
export function withdrawImportedRoutes(state: PeerState, context: PeerContext): PeerState {
  const { importing, ...rest } = state
  if (importing === undefined) return state
  for (const timer of ["publish-imports", "request-refresh"] as const) context.timers.cancel(timer)
  context.send(state.config.parent, { kind: "imports", name: state.config.name })
  return rest
}
