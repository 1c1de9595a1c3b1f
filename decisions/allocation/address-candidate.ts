import type { ServiceKey } from "../../config/objects.ts"
import type { Ip } from "../../protocols/ip.ts"

/** The Service that an address is retained for, and when it released the address (Unix milliseconds). */
export interface PreviousIpOwner {
  readonly service: ServiceKey
  readonly releasedAtMs: number
}

/** The result of probing an address on the network. */
export type AddressConflictProbeResult = { readonly kind: "free" } | { readonly kind: "conflict"; readonly mac: string }

/**
 * The reasons why a pool should avoid assigning an address. All fields are absent if nothing is known about the address.
 * - `retention`: the address is kept for the Service that last had it.
 * - `knownUse`: something else, such as a node, has the same address.
 * - `probe`: the result of an ARP or NDP probe, which may show that another host has the address.
 */
export interface AddressReservation {
  readonly retention?: PreviousIpOwner
  /** A sentence that says what else uses the IP address, such as "10.0.0.1 is also the address of node n1". */
  readonly knownUse?: string
  readonly probe?: AddressConflictProbeResult
}

/** The addresses that a pool should avoid assigning, each with the reasons, such as an address conflict. */
export type ReservationsByAddress = ReadonlyMap<Ip, AddressReservation>

/** An unassigned address of a pool, with any reasons to avoid it. For example, it may be retained for another Service. */
export interface CandidateAddressForAllocation extends AddressReservation {
  readonly address: Ip
}

/**
 * Sorts addresses by their suitability for a Service, best first:
 * 1. The Service's own previous address.
 * 2. Free addresses.
 * 3. Addresses that other Services have released, earliest release first.
 * 4. Addresses that are also used by something else, such as a node.
 */
export function compareIpsByAllocationPreference(
  serviceKey: ServiceKey,
  a: AddressReservation,
  b: AddressReservation,
): number {
  const getRank = ({ retention }: AddressReservation) =>
    retention?.service === serviceKey ? -2 : (retention?.releasedAtMs ?? -1)
  return Number(a.knownUse !== undefined) - Number(b.knownUse !== undefined) || getRank(a) - getRank(b)
}
