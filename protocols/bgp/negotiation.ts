import { omitUndefined } from "../../common/omit-undefined.ts"
import type { IpFamily, Ip } from "../ip.ts"
import { ok, type Result } from "../../common/result.ts"
import { afiSafiToFamily } from "./family.ts"
import { afi, errorCode, openSubcode } from "./iana.ts"
import { type ProtocolError, type ProtocolFailure, toProtocolFailure } from "./notification.ts"
import {
  getOpenAsn,
  findCapability,
  expectsEndOfRib,
  type CapabilityOffer,
  type OpenMessage,
  defaultCapabilityOffer,
  supportsFourOctetAs,
} from "./open.ts"
import { encodeUint16, encodeUint32 } from "./writer.ts"

/** The session parameters negotiated in the OPEN exchange. */
export interface NegotiatedBgpParameters {
  /** The AS number from the peer's OPEN. */
  readonly peerASN: number
  /** The smaller of the two proposed hold times. 0 disables the hold timer and KEEPALIVEs. */
  readonly holdSeconds: number
  readonly fourOctet: boolean
  /** The families that both sides advertised. An OPEN without any implies IPv4 (RFC 4760 §8). */
  readonly families: readonly IpFamily[]
  /** True if IPv4 routes may have an IPv6 next hop (RFC 8950). */
  readonly extendedNextHop: boolean
  /** True if both sides may send messages of up to 65535 octets (RFC 8654). */
  readonly extendedMessage: boolean
  /** The negotiated kind of route refresh (RFC 2918, RFC 7313). */
  readonly routeRefresh: "no" | "plain" | "enhanced"
  /** The negotiated graceful restart parameters. Absent if the peer removes our routes when the session ends. */
  readonly gracefulRestart?: NegotiatedGracefulRestart
  /** True if the peer expects an End-of-RIB marker after the initial routes. */
  readonly endOfRib: boolean
  readonly peerIdentifier: Ip
}

/** Graceful restart parameters. The peer keeps our routes while we restart (RFC 4724). */
interface NegotiatedGracefulRestart {
  /** The Restart Time that we advertised. */
  readonly seconds: number
  /** True if graceful restart also applies when the session ends with a NOTIFICATION other than Hard Reset (RFC 8538). */
  readonly notifications: boolean
}

/** The AS number that a peer must have: a specific one, ours (`internal`), or any other (`external`). */
export type ExpectedPeerAsn = number | "internal" | "external"

export interface LocalParameters {
  readonly myASN: number
  readonly peerASN: ExpectedPeerAsn
  readonly holdSeconds: number
  readonly identifier: Ip | undefined
  /** The capabilities in our OPEN. Default: those of MetalLB's native speaker. */
  readonly offer?: CapabilityOffer
}

/** Validates the peer's OPEN and negotiates the session parameters (RFC 4271 §6.2, RFC 6793 §4.1, RFC 6286 §2.2). */
export function acceptOpen(open: OpenMessage, local: LocalParameters): Result<NegotiatedBgpParameters, ProtocolError> {
  const asn = getOpenAsn(open)
  // RFC 4271 defines no data for this error. The AS number tells both ends what was wrong.
  if (!isExpectedAsn(asn, local))
    return rejectOpen(openSubcode.badPeerAs, describeUnexpectedAsn(asn, local), encodeUint32(asn))
  if (open.holdSeconds === 1 || open.holdSeconds === 2) {
    return rejectOpen(
      openSubcode.unacceptableHoldTime,
      `the peer's hold time is ${open.holdSeconds} s, but must be 0 or at least 3 s`,
      encodeUint16(open.holdSeconds),
    )
  }
  if (open.identifier === "0.0.0.0") return rejectOpen(openSubcode.badIdentifier, "peer's BGP identifier is 0.0.0.0")
  if (local.myASN === asn && open.identifier === local.identifier) {
    return rejectOpen(openSubcode.badIdentifier, `peer has our BGP identifier ${open.identifier}`)
  }
  return ok({
    peerASN: asn,
    holdSeconds: Math.min(local.holdSeconds, open.holdSeconds),
    fourOctet: supportsFourOctetAs(open) && local.offer?.isBare !== true,
    ...negotiateCapabilities(open, local.offer ?? defaultCapabilityOffer),
    endOfRib: expectsEndOfRib(open),
    peerIdentifier: open.identifier,
  })
}

/** Returns the capabilities that both sides advertised (RFC 5492 §3). */
function negotiateCapabilities(
  open: OpenMessage,
  offer: CapabilityOffer,
): Pick<NegotiatedBgpParameters, NegotiatedField> {
  const remote = listFamilies(open)
  const restart = findCapability(open, "graceful-restart")
  const encodings = findCapability(open, "extended-next-hop")?.encodings ?? []
  const refreshKind = findCapability(open, "enhanced-route-refresh") !== undefined ? "enhanced" : "plain"
  const { gracefulRestart } = offer
  return omitUndefined({
    families: offer.families.filter((family) => remote.has(family)),
    extendedNextHop:
      offer.extendedNextHop === true &&
      encodings.some((entry) => afiSafiToFamily(entry) === "ipv4" && entry.nextHopAfi === afi.ipv6),
    extendedMessage: offer.extendedMessage === true && findCapability(open, "extended-message") !== undefined,
    routeRefresh: offer.routeRefresh && findCapability(open, "route-refresh") !== undefined ? refreshKind : "no",
    gracefulRestart: gracefulRestart &&
      restart && {
        seconds: gracefulRestart.seconds,
        notifications: gracefulRestart.notifications && restart.notifications,
      },
  })
}

type NegotiatedField = "families" | "extendedNextHop" | "extendedMessage" | "routeRefresh" | "gracefulRestart"

function listFamilies({ capabilities }: OpenMessage): ReadonlySet<IpFamily> {
  const named = capabilities.filter((entry) => entry.kind === "multiprotocol")
  if (named.length === 0) return new Set(["ipv4"])
  return new Set(named.map(afiSafiToFamily).filter((family) => family !== undefined))
}

function isExpectedAsn(asn: number, { myASN, peerASN }: LocalParameters): boolean {
  if (peerASN === "internal") return asn === myASN
  if (peerASN === "external") return asn !== myASN
  return asn === peerASN
}

function describeUnexpectedAsn(asn: number, { myASN, peerASN }: LocalParameters): string {
  if (peerASN === "internal") return `unexpected peer ASN ${asn}, want ${myASN} (the local ASN)`
  if (peerASN === "external") return `unexpected peer ASN ${asn}, want any ASN except the local one`
  return `unexpected peer ASN ${asn}, want ${peerASN}`
}

const rejectOpen = (subcode: number, reason: string, data?: Uint8Array): ProtocolFailure =>
  toProtocolFailure(errorCode.open, subcode, reason, data)
