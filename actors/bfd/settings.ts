import type { BfdSettings } from "../../protocols/bfd/state.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { getIpFamily, type Ip, parseIp, isIpv6LinkLocal } from "../../protocols/ip.ts"
import { err, ok, type Result } from "../../common/result.ts"
import { type BfdField, bfdFields } from "../../config/resources/bfd-profile.ts"
import type { BfdProfile, DesiredBfdSession } from "./messages.ts"

/** The maximum number of BFD sessions per thread. Each session gets an equal share of the UDP source port range. */
export const maxBfdSessions = 512

/** Start of the source port range. Each session needs its own port (RFC 5881 §4). */
const firstSourcePort = 49_152
const sourcePorts = 65_536 - firstSourcePort

/** Lists the UDP source ports reserved for the BFD session with this index. `random` selects which port comes first. */
export function listSourcePorts(sessionIndex: number, random: number): readonly number[] {
  const rounds = sourcePorts / maxBfdSessions
  return Array.from(
    { length: rounds },
    (_, round) => firstSourcePort + sessionIndex + ((round + (random % rounds)) % rounds) * maxBfdSessions,
  )
}

/** Returns the address of a socket that lets the kernel select the source of packets to `peer`. */
export const getWildcard = (peer: Ip): string => (getIpFamily(peer) === "ipv6" ? "::" : "0.0.0.0")

export interface ResolvedBfdSession {
  readonly peer: Ip
  readonly local?: Ip
  readonly settings: BfdSettings
  /** The reason why the configured echo mode is not used. */
  readonly withoutEcho?: string
}

const getProfileValue = (profile: BfdProfile, field: BfdField): number => profile[field] ?? bfdFields[field].fallback

export const getMinimumTtl = (profile: BfdProfile): number => getProfileValue(profile, "minimumTtl")

/** Validates a session, applies the defaults, and converts its intervals to microseconds. */
export function resolveBfdSession(desired: DesiredBfdSession): Result<ResolvedBfdSession, string> {
  const { profile, multihop } = desired
  for (const field of Object.keys(bfdFields) as BfdField[]) {
    const { minimum: low, maximum: high } = bfdFields[field]
    const value = getProfileValue(profile, field)
    if (!Number.isInteger(value) || value < low || value > high) {
      return err(`the BFD profile's ${field} must be between ${low} and ${high}, but is ${value}`)
    }
  }

  const peer = parseIp(desired.peer)
  if (peer === undefined) return err(`BFD peer ${JSON.stringify(desired.peer)} is not an IP address`)
  const local = desired.local === undefined ? undefined : parseIp(desired.local)
  if (desired.local !== undefined && (local === undefined || getIpFamily(local) !== getIpFamily(peer))) {
    return err(
      `local address ${JSON.stringify(desired.local)} must be an IP address of the same family as BFD peer ${peer}`,
    )
  }
  if (isIpv6LinkLocal(peer) && desired.interface === undefined)
    return err(`link-local BFD peer ${peer} needs an interface`)

  const withoutEcho = checkEchoSupport(profile, multihop, peer)
  const echo = profile.echoMode === true && withoutEcho === undefined
  return ok(
    omitUndefined({
      peer,
      local,
      settings: omitUndefined({
        desiredMinTxUs: getProfileValue(profile, "transmitInterval") * 1000,
        requiredMinRxUs: getProfileValue(profile, "receiveInterval") * 1000,
        detectMultiplier: getProfileValue(profile, "detectMultiplier"),
        passive: profile.passiveMode === true,
        requiredMinEchoRxUs: multihop ? 0 : getProfileValue(profile, "echoInterval") * 1000,
        echoIntervalUs: echo ? getProfileValue(profile, "echoInterval") * 1000 : undefined,
      }),
      withoutEcho,
    }),
  )
}

function checkEchoSupport({ echoMode }: BfdProfile, multihop: boolean, peer: Ip): string | undefined {
  if (echoMode !== true) return undefined
  if (multihop) return "BFD echo mode is not supported on multihop sessions (RFC 5883)"
  return getIpFamily(peer) === "ipv6" ? "BFD echo mode is supported only for IPv4" : undefined
}
