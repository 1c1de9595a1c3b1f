import { getNamespace, type ServiceKey } from "../../config/objects.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { AddressUse } from "./addresses-in-use.ts"
import type { SharingConstraints } from "./sharing-constraints.ts"

/** The Service that an address is retained for, and when it released the address (Unix milliseconds). */
export interface AddressRetention {
  readonly service: ServiceKey
  readonly releasedAtMs: number
}

/** The result of probing an address on the network. */
export type ProbeStatus = { readonly kind: "free" } | { readonly kind: "conflict"; readonly mac: string }

/** A Service that keeps others from an address. With `isClaim`, it has never shown the address, but is being renumbered to it. */
export type Holder = SharingConstraints & { readonly isClaim?: true }

/** The reasons why a pool should avoid assigning an address. An ordinary free address has none. */
export interface Reservation {
  /** The latest release comes first. */
  readonly retentions?: readonly AddressRetention[]
  /** The Services that have lost the address, but whose status may still show it. */
  readonly holders?: readonly Holder[]
  readonly use?: AddressUse
  readonly probe?: ProbeStatus
}

export type PoolReservations = ReadonlyMap<Ip, Reservation>

/** An address that a pool can assign to a given Service, and what speaks against it. */
export interface AddressCandidate {
  readonly address: Ip
  readonly use?: AddressUse
  /** `count` is the number of addresses that the pool retains for the same namespace. */
  readonly retention?: AddressRetention & { readonly count: number }
}

/**
 * Returns a negative number if `a` is the better choice for the Service. A namespace reuses its own retained addresses first, and
 * then those of the namespace that has the most. So short-lived Services cannot push out the records of other namespaces.
 */
export function compareCandidates(key: ServiceKey, a: AddressCandidate, b: AddressCandidate): number {
  const rankUse = ({ use }: AddressCandidate) => (use === undefined ? 0 : use.kind === "external-ip" ? 1 : 2)
  const rankOwner = ({ retention }: AddressCandidate) => {
    if (retention === undefined) return 1
    return retention.service === key ? 0 : getNamespace(retention.service) === getNamespace(key) ? 2 : 3
  }
  const order = rankUse(a) - rankUse(b) || rankOwner(a) - rankOwner(b)
  if (order !== 0 || a.retention === undefined || b.retention === undefined) return order
  const byCount = rankOwner(a) === 3 ? b.retention.count - a.retention.count : 0
  return byCount || a.retention.releasedAtMs - b.retention.releasedAtMs
}
