// A router without BFD keeps a dead node's routes for the hold time. A short one also expires in a short network fault, which
// some routers punish with minutes. So it is offered only to a router whose OPEN shows that it takes a node back at once.
import { getCapabilityCode } from "./capability.ts"
import { capabilityCode } from "./iana.ts"
import type { OpenMessage } from "./open.ts"

export const shortHoldSeconds = 9
/** How long our OPEN waits for the router's (RFC 4271 §8.1.1, DelayOpen). */
export const delayOpenMs = 1_000

/** Why a session has its hold time. */
export const holdCauses = ["configured", "router", "forgiving", "unforgiving", "refused", "bfd", "alone"] as const
export type HoldCause = (typeof holdCauses)[number]

/** Returns true for a hold time that is meant to find a dead node, so that its expiry must not start a graceful restart. */
export const isShortHold = (seconds: number): boolean => seconds > 0 && seconds < 30

const birdHoldSeconds = 240

/**
 * Returns true for FRR and GoBGP, which send their host name. BIRD can be told to, and then shows by its default hold time or by
 * its sorted capabilities: FRR does not sort them, and GoBGP lacks enhanced route refresh.
 */
export function isForgiving({ capabilities, holdSeconds }: OpenMessage): boolean {
  const codes = capabilities.map(getCapabilityCode)
  const isSorted = codes.every((code, i) => code >= (codes[i - 1] ?? 0))
  const isBird = holdSeconds === birdHoldSeconds || (isSorted && codes.includes(capabilityCode.enhancedRouteRefresh))
  return codes.includes(capabilityCode.hostName) && !isBird
}
