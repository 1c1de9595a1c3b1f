import type { PeerImportSettings } from "../../config/snapshot.ts"
import { ceaseSubcode, errorCode } from "../../protocols/bgp/iana.ts"
import { afiSafiByFamily } from "../../protocols/bgp/family.ts"
import { parsePrefixFilter } from "../../protocols/bgp/import-filter.ts"
import type { NegotiatedBgpParameters } from "../../protocols/bgp/negotiation.ts"
import { type BgpNotification, createNotification } from "../../protocols/bgp/notification.ts"
import {
  createAdjRibIn,
  type ImportContext,
  type ImportPolicy,
  type RejectionCounts,
  type AdjRibIn,
} from "../../protocols/bgp/rib-in.ts"
import { encodeUint16, encodeUint32 } from "../../protocols/bgp/writer.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { IpFamily, Ip } from "../../protocols/ip.ts"
import type { PeerImports } from "./kernel-plan.ts"
import type { ImportReport, BgpPeerSettings } from "./messages.ts"

/** The Adj-RIB-In of a peer, with its import policy. Exists while the session is established. */
export interface RouteImportState {
  readonly settings: PeerImportSettings
  readonly policy: ImportPolicy
  readonly context: ImportContext
  /** The imported routes. Mutated in place. */
  readonly rib: AdjRibIn
}

/**
 * Creates the state that tracks the routes received from a BGP peer. Returns undefined if route import is not
 * configured.
 */
export function createImportState(
  { import: settings, myASN }: BgpPeerSettings,
  local: Ip,
  negotiated: NegotiatedBgpParameters,
  /** The numbers of routes from this peer that were rejected so far. These counters persist across BGP sessions. */
  rejected: RejectionCounts,
): RouteImportState | undefined {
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
  }
}

/** Returns the routes to install in the kernel, or undefined if there are none. */
export function collectPeerImports(
  peer: string,
  { interface: device }: BgpPeerSettings,
  importing: RouteImportState | undefined,
  negotiated: NegotiatedBgpParameters | undefined,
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
export function buildMaxPrefixCease(family: IpFamily, maximum: number): BgpNotification {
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
