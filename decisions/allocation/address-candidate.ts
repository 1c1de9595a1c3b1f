import type { ServiceKey } from "../../config/objects.ts"
import type { Ip } from "../../protocols/ip.ts"

/** The Service that an address is retained for, and when it released the address (Unix milliseconds). */
export interface FormerOwnerServiceOfReleasedIp {
  readonly service: ServiceKey
  readonly releasedAtMs: number
}

/** The result of probing an address on the network. */
export type AddressConflictProbeResult = { readonly kind: "free" } | { readonly kind: "conflict"; readonly mac: string }

/**
 * Reasons why a pool should avoid assigning an address: it is retained for a Service, is used elsewhere, or has a conflict
 * according to a probe. All fields are absent if nothing is known about the address.
 */
export interface AddressReservation {
  readonly retention?: FormerOwnerServiceOfReleasedIp
  /** A sentence that says what else uses the IP address, such as "10.0.0.1 is also the address of node n1". */
  readonly knownUse?: string
  readonly probe?: AddressConflictProbeResult
}

/** Maps addresses of one pool to the reasons not to assign them to a Service, such as an address conflict. */
export type ReservationsByAddress = ReadonlyMap<Ip, AddressReservation>

/** An unassigned address of a pool, with any reasons to avoid it. For example, it may be retained for another Service. */
export interface CandidateAddressForAllocation extends AddressReservation {
  readonly address: Ip
}

/**
 * Sorts addresses by their suitability for a Service, best first. Addresses that are known to be used elsewhere come
 * last. Otherwise the order is: the Service's own previous address, free addresses, and addresses retained for other Services,
 * oldest first.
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
