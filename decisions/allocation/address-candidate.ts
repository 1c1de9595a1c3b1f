import type { ServiceKey } from "../../config/facts.ts"
import type { Ip } from "../../protocols/ip.ts"

/** The Service that an address is retained for, and when it released the address (Unix milliseconds). */
export interface AddressRetention {
  readonly service: ServiceKey
  readonly releasedAtMs: number
}

/** The result of probing an address on the network. */
export type ProbeStatus = { readonly kind: "free" } | { readonly kind: "conflict"; readonly mac: string }

/** The facts about an address that a pool must consider before it assigns the address. Empty if there are none. */
export interface Reservation {
  readonly retention?: AddressRetention
  /** A description of another use of the address, such as "the address of node n1". */
  readonly knownUse?: string
  readonly probe?: ProbeStatus
}

/** The reservations of one pool, by address. */
export type PoolReservations = ReadonlyMap<Ip, Reservation>

/** An unassigned address that a pool could assign, with the reasons to avoid it. */
export interface AddressCandidate extends Reservation {
  readonly address: Ip
}

/**
 * Orders candidates for the Service `key`, best first: addresses without a known use before those with one; among each,
 * its own retained address, then free ones, then those retained for other Services, oldest first.
 */
export function compareCandidates(key: ServiceKey, a: Reservation, b: Reservation): number {
  const getRank = ({ retention }: Reservation) => (retention?.service === key ? -2 : (retention?.releasedAtMs ?? -1))
  return Number(a.knownUse !== undefined) - Number(b.knownUse !== undefined) || getRank(a) - getRank(b)
}
