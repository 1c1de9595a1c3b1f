import type { PeerImportSettings } from "../../config/snapshot.ts"
import { ceaseSubcode, errorCode } from "../../protocols/bgp/iana.ts"
import { afiSafiByFamily } from "../../protocols/bgp/family.ts"
import { parsePrefixRange } from "../../protocols/bgp/import-filter.ts"
import type { NegotiatedParameters } from "../../protocols/bgp/negotiation.ts"
import { type Notification, createNotification } from "../../protocols/bgp/notification.ts"
import {
  emptyRibIn,
  type ImportContext,
  type ImportPolicy,
  type RejectionCounts,
  type RibIn,
} from "../../protocols/bgp/rib-in.ts"
import { encodeUint16, encodeUint32 } from "../../protocols/bgp/writer.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { Family, Ip } from "../../protocols/ip.ts"
import type { PeerImports } from "./kernel-plan.ts"
import type { ImportReport, SessionSettings } from "./messages.ts"

/** The Adj-RIB-In of a peer, with its import policy. Exists while the session is established. */
export interface RouteImportState {
  readonly settings: PeerImportSettings
  readonly policy: ImportPolicy
  readonly context: ImportContext
  /** The imported routes. Mutated in place. */
  readonly rib: RibIn
  readonly publication: { isDue: boolean }
}

/**
 * Creates the import state of a session, or returns undefined if route import is not configured. The counters in
 * `rejected` persist across sessions.
 */
export function createImportState(
  { import: settings, myASN }: SessionSettings,
  local: Ip,
  negotiated: NegotiatedParameters,
  rejected: RejectionCounts,
): RouteImportState | undefined {
  if (settings === undefined) return undefined
  const ranges = settings.prefixes.map((text) => parsePrefixRange(text))
  return {
    settings,
    policy: { accept: ranges.flatMap((range) => (range.ok ? [range.value] : [])), maximum: settings.maximum },
    context: {
      myASN,
      peerASN: negotiated.peerASN,
      local,
      families: negotiated.families,
      extendedNextHop: negotiated.extendedNextHop,
    },
    rib: emptyRibIn(rejected),
    publication: { isDue: false },
  }
}

/** Returns the routes to install in the kernel, or undefined if there are none. */
export function collectPeerImports(
  peer: string,
  { interface: device }: SessionSettings,
  importing: RouteImportState | undefined,
  negotiated: NegotiatedParameters | undefined,
): PeerImports | undefined {
  if (importing === undefined || negotiated === undefined || importing.rib.routes.size === 0) return undefined
  const { settings, context, rib } = importing
  return omitUndefined({
    peer,
    table: settings.table,
    isExternal: context.myASN !== context.peerASN,
    peerRouterId: negotiated.peerIdentifier,
    device,
    routes: [...rib.routes.values()],
  })
}

/** Builds Cease/Maximum Number of Prefixes Reached (RFC 4486 §4). */
export function buildMaxPrefixesNotification(family: Family, maximum: number): Notification {
  const { afi, safi } = afiSafiByFamily[family]
  const data = Uint8Array.of(...encodeUint16(afi), safi, ...encodeUint32(maximum))
  return createNotification(errorCode.cease, ceaseSubcode.maximumPrefixes, data)
}

export const buildImportReport = (
  { maximum }: PeerImportSettings,
  importing: RouteImportState | undefined,
  rejected: RejectionCounts,
): ImportReport => ({
  accepted: importing?.rib.routes.size ?? 0,
  maximum,
  surplus: importing?.rib.isOverLimit ?? false,
  // Copy the mutable counters. Otherwise the previous report would change too, and comparing the reports would show no change.
  rejected: { ...rejected },
})
