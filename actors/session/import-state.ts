import type { PeerRouteImportSettings } from "../../config/snapshot.ts"
import { ceaseSubcode, bgpErrorCode } from "../../protocols/bgp/iana.ts"
import { afiSafiByFamily } from "../../protocols/bgp/family.ts"
import { parsePrefixFilter } from "../../protocols/bgp/import-filter.ts"
import type { NegotiatedBgpParameters } from "../../protocols/bgp/negotiation.ts"
import { type BgpNotification, createNotification } from "../../protocols/bgp/notification.ts"
import {
  createAdjRibIn,
  type BgpSessionParametersForRouteImport,
  type RouteImportPolicy,
  type RejectedRouteCounts,
  type AdjRibIn,
} from "../../protocols/bgp/rib-in.ts"
import { encodeUint16, encodeUint32 } from "../../protocols/bgp/writer.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { IpFamily, Ip } from "../../protocols/ip.ts"
import type { RoutesImportedFromBgpPeer } from "./kernel-plan.ts"
import type { BgpRouteImportReport, BgpPeerSettings } from "./messages.ts"

/** The Adj-RIB-In of a peer, with its import policy. Exists while the session is established. */
export interface BgpRouteImportState {
  readonly settings: PeerRouteImportSettings
  readonly policy: RouteImportPolicy
  readonly context: BgpSessionParametersForRouteImport
  /** The imported routes. Mutated in place. */
  readonly rib: AdjRibIn
  readonly publication: { isDue: boolean }
}

/**
 * Creates the state that tracks the routes received from a BGP peer. Returns undefined if route import is not
 * configured.
 */
export function createBgpRouteImportState(
  { import: settings, myASN }: BgpPeerSettings,
  local: Ip,
  negotiated: NegotiatedBgpParameters,
  /** The numbers of routes from this peer that were rejected so far. These counters persist across BGP sessions. */
  rejected: RejectedRouteCounts,
): BgpRouteImportState | undefined {
  if (settings === undefined) return undefined
  const ranges = settings.prefixes.map((text) => parsePrefixFilter(text))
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
    rib: createAdjRibIn(rejected),
    publication: { isDue: false },
  }
}

/** Returns the routes to install in the kernel, or undefined if there are none. */
export function collectRoutesImportedFromBgpPeer(
  peer: string,
  { interface: device }: BgpPeerSettings,
  importing: BgpRouteImportState | undefined,
  negotiated: NegotiatedBgpParameters | undefined,
): RoutesImportedFromBgpPeer | undefined {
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
export function buildMaxPrefixesNotification(family: IpFamily, maximum: number): BgpNotification {
  const { afi, safi } = afiSafiByFamily[family]
  const data = Uint8Array.of(...encodeUint16(afi), safi, ...encodeUint32(maximum))
  return createNotification(bgpErrorCode.cease, ceaseSubcode.maximumPrefixes, data)
}

export const buildBgpRouteImportReport = (
  { maximum }: PeerRouteImportSettings,
  importing: BgpRouteImportState | undefined,
  rejected: RejectedRouteCounts,
): BgpRouteImportReport => ({
  accepted: importing?.rib.routes.size ?? 0,
  maximum,
  surplus: importing?.rib.isOverLimit ?? false,
  // Copy the mutable counters. Otherwise the previous report would change too, and comparing the reports would show no change.
  rejected: { ...rejected },
})
