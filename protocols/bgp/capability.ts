import type { AfiSafi } from "./family.ts"
import { capabilityCode } from "./iana.ts"
import { concatBytes, encodeUint16, encodeUint32, toDataView } from "./writer.ts"

/** A BGP capability (RFC 5492 §4). An unknown one keeps its raw value. */
export type BgpCapability =
  /** Multiprotocol Extensions for one address family (RFC 4760 §8). */
  | ({ readonly kind: "multiprotocol" } & AfiSafi)
  /** Route Refresh (RFC 2918). */
  | { readonly kind: "route-refresh" }
  /** Extended Next Hop Encoding, which allows IPv6 next hops for IPv4 routes (RFC 8950 §4). */
  | { readonly kind: "extended-next-hop"; readonly encodings: readonly (AfiSafi & { readonly nextHopAfi: number })[] }
  /** Extended Message, which allows messages of up to 65535 octets (RFC 8654). */
  | { readonly kind: "extended-message" }
  | GracefulRestart
  /** Support for 4-octet AS numbers, with the sender's AS number (RFC 6793). */
  | { readonly kind: "four-octet-as"; readonly asn: number }
  /** Enhanced Route Refresh (RFC 7313). */
  | { readonly kind: "enhanced-route-refresh" }
  | { readonly kind: "unknown"; readonly code: number; readonly value: Uint8Array }

/** The Graceful Restart capability (RFC 4724 §3). */
interface GracefulRestart {
  readonly kind: "graceful-restart"
  readonly restarting: boolean
  /** The Notification bit: routes are also kept after a NOTIFICATION other than Cease/Hard Reset (RFC 8538 §2). */
  readonly notifications: boolean
  /** The Restart Time in seconds, from 0 to 4095. */
  readonly seconds: number
  readonly families: readonly (AfiSafi & { readonly forwarding: boolean })[]
}

const restartFlag = 0x8000
const notificationFlag = 0x4000
const forwardingFlag = 0x80

const codes: Readonly<Record<Exclude<BgpCapability["kind"], "unknown">, number>> = {
  multiprotocol: capabilityCode.multiprotocol,
  "route-refresh": capabilityCode.routeRefresh,
  "extended-next-hop": capabilityCode.extendedNextHop,
  "extended-message": capabilityCode.extendedMessage,
  "graceful-restart": capabilityCode.gracefulRestart,
  "four-octet-as": capabilityCode.fourOctetAs,
  "enhanced-route-refresh": capabilityCode.enhancedRouteRefresh,
}

/** Returns the code that IANA has assigned to a capability. */
export const getCapabilityCode = (capability: BgpCapability): number =>
  capability.kind === "unknown" ? capability.code : codes[capability.kind]

/** Encodes a capability as code, length and value (RFC 5492 §4). */
export function encodeCapability(capability: BgpCapability): Uint8Array {
  const value = encodeValue(capability)
  return concatBytes([Uint8Array.of(getCapabilityCode(capability), value.length), value])
}

function encodeValue(capability: BgpCapability): Uint8Array {
  switch (capability.kind) {
    case "multiprotocol":
      return concatBytes([encodeUint16(capability.afi), Uint8Array.of(0, capability.safi)])
    case "extended-next-hop":
      return concatBytes(
        capability.encodings.flatMap(({ afi, safi, nextHopAfi }) => [afi, safi, nextHopAfi].map(encodeUint16)),
      )
    case "graceful-restart":
      return encodeGracefulRestart(capability)
    case "four-octet-as":
      return encodeUint32(capability.asn)
    case "unknown":
      return capability.value
    case "route-refresh":
    case "enhanced-route-refresh":
    case "extended-message":
      return new Uint8Array(0)
  }
}

function encodeGracefulRestart({ restarting, notifications, seconds, families }: GracefulRestart): Uint8Array {
  const flags = (restarting ? restartFlag : 0) | (notifications ? notificationFlag : 0)
  return concatBytes([
    encodeUint16(flags | Math.min(seconds, 0xfff)),
    ...families.flatMap(({ afi, safi, forwarding }) => [
      encodeUint16(afi),
      Uint8Array.of(safi, forwarding ? forwardingFlag : 0),
    ]),
  ])
}

/** Decodes the value of a capability. Returns an error message if its length is invalid. */
export function decodeCapability(code: number, value: Uint8Array): BgpCapability | string {
  const view = toDataView(value)
  const lengthError = `capability ${code} in the OPEN message has an invalid length of ${value.length} octets`
  switch (code) {
    case capabilityCode.multiprotocol:
      return value.length === 4
        ? { kind: "multiprotocol", afi: view.getUint16(0), safi: view.getUint8(3) }
        : lengthError
    case capabilityCode.routeRefresh:
      return value.length === 0 ? { kind: "route-refresh" } : lengthError
    case capabilityCode.extendedNextHop:
      return value.length % 6 === 0
        ? { kind: "extended-next-hop", encodings: decodeNextHopEncodings(view) }
        : lengthError
    case capabilityCode.extendedMessage:
      return value.length === 0 ? { kind: "extended-message" } : lengthError
    case capabilityCode.gracefulRestart:
      return value.length % 4 === 2 ? decodeGracefulRestart(view) : lengthError
    case capabilityCode.fourOctetAs:
      return value.length === 4 ? { kind: "four-octet-as", asn: view.getUint32(0) } : lengthError
    case capabilityCode.enhancedRouteRefresh:
      return value.length === 0 ? { kind: "enhanced-route-refresh" } : lengthError
    default:
      return { kind: "unknown", code, value: value.slice() }
  }
}

const decodeNextHopEncodings = (view: DataView): (AfiSafi & { nextHopAfi: number })[] =>
  Array.from({ length: view.byteLength / 6 }, (_, i) => ({
    afi: view.getUint16(i * 6),
    safi: view.getUint16(i * 6 + 2),
    nextHopAfi: view.getUint16(i * 6 + 4),
  }))

function decodeGracefulRestart(view: DataView): GracefulRestart {
  const flags = view.getUint16(0)
  return {
    kind: "graceful-restart",
    restarting: (flags & restartFlag) !== 0,
    notifications: (flags & notificationFlag) !== 0,
    seconds: flags & 0xfff,
    families: Array.from({ length: (view.byteLength - 2) / 4 }, (_, i) => ({
      afi: view.getUint16(2 + i * 4),
      safi: view.getUint8(4 + i * 4),
      forwarding: (view.getUint8(5 + i * 4) & forwardingFlag) !== 0,
    })),
  }
}
