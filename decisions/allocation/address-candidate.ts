import type { ServiceKey } from "../../config/objects.ts"
import type { Ip } from "../../protocols/ip.ts"

/** The Service that an address is retained for, and when it released the address (Unix milliseconds). */
export interface AddressRetention {
  readonly service: ServiceKey
  readonly releasedAtMs: number
}

/** The result of probing an address on the network. */
export type ProbeStatus = { readonly kind: "free" } | { readonly kind: "conflict"; readonly mac: string }

/** The reasons why a pool should avoid assigning an address. An ordinary free address has none. */
export interface Reservation {
  /** The Service that last had the address. The address is reserved for that Service. */
  readonly retention?: AddressRetention
  /** A sentence that says what else uses the IP address, such as "10.0.0.1 is also the address of node n1". */
  readonly knownUse?: string
  /** The result of an ARP or NDP probe, which shows whether another host uses the address. */
  readonly probe?: ProbeStatus
}

/** The addresses that a pool should avoid assigning, each with the reasons, such as an address conflict. */
export type PoolReservations = ReadonlyMap<Ip, Reservation>

/** An unassigned address of a pool, with any reasons to avoid it. For example, it may be retained for another Service. */
export interface AddressCandidate extends Reservation {
  readonly address: Ip
}

/** Compares two addresses as choices for a Service. Returns a negative number if `a` is the better choice. */
export function compareCandidates(serviceKey: ServiceKey, a: Reservation, b: Reservation): number {
  // The Service's own former address is best.
  // Next come free addresses, then those that other Services released, oldest first.
  const getRank = ({ retention }: Reservation) =>
    retention?.service === serviceKey ? -2 : (retention?.releasedAtMs ?? -1)
  // An address that something else uses, such as a node, is always the worst choice.
  return Number(a.knownUse !== undefined) - Number(b.knownUse !== undefined) || getRank(a) - getRank(b)
}
