import { omitUndefined } from "../../common/omit-undefined.ts"
import { errorCode, openSubcode } from "./iana.ts"
import type { BgpNotification } from "./notification.ts"
import type { CapabilityOffer } from "./open.ts"

/**
 * How our OPEN is reduced for a peer that has refused it (RFC 5492 §3). `plain` leaves out the capabilities that the session does
 * not need. `bare` has none at all.
 */
export type OfferFallback = "plain" | "bare"

/** Returns the fallback for the next attempt, after the peer has answered our OPEN with a NOTIFICATION. */
export function selectFallback(
  before: OfferFallback | undefined,
  { code, subcode }: BgpNotification,
): OfferFallback | undefined {
  // Some routers give no subcode for a capability that they do not know.
  const refusals: readonly number[] = [0, openSubcode.unsupportedParameter, openSubcode.unsupportedCapability]
  if (code !== errorCode.open || !refusals.includes(subcode)) return before
  if (before === undefined) return "plain"
  // If less does not help, the capabilities were not the reason.
  return before === "plain" && subcode === openSubcode.unsupportedParameter ? "bare" : undefined
}

interface LocalEnd {
  readonly myASN: number
  /** True if the interface has an IPv4 address, which can be the next hop of IPv4 routes. */
  readonly hasIpv4: boolean
}

/** Applies a fallback. Without capabilities, a session has only IPv4 and 2-octet AS numbers, so others stay `plain`. */
export function reduceOffer(offer: CapabilityOffer, fallback: OfferFallback, local: LocalEnd): CapabilityOffer {
  const { families, extendedNextHop, gracefulRestart } = offer
  if (fallback === "bare" && families.join() === "ipv4" && local.myASN <= 0xffff) return { families, isBare: true }
  return omitUndefined({ families, extendedNextHop: extendedNextHop && !local.hasIpv4, gracefulRestart })
}
