import { getNamespace, type ServiceKey } from "../../config/objects.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { AddressUse } from "./addresses-in-use.ts"
import type { Claim } from "./claim.ts"
import type { SharingConstraints } from "./sharing-constraints.ts"

/** A claim that follows from the address records, and when its Service released the address (Unix milliseconds). */
export interface AddressRetention extends Claim {
  readonly releasedAtMs: number
  /** See `AddressRecord`. It stays set when the claim no longer binds. */
  readonly isAwaited?: true
  /** The most addresses that the Service's namespace has held at once. Absent if an earlier controller saw the release. */
  readonly peak?: number
}

/** The reasons why a pool should avoid assigning an address. An ordinary free address has none. */
export interface AddressClaims {
  readonly recorded?: readonly AddressRetention[]
  /** The Services that have lost the address, but whose status may still show it, and those that are being renumbered to it. */
  readonly holders?: readonly SharingConstraints[]
  readonly use?: AddressUse
  /** Set if `use` is that of a node, and not of a Service or another host. */
  readonly isNode?: true
}

export type PoolClaims = ReadonlyMap<Ip, AddressClaims>

/** An address that a pool can assign to a given Service, and what speaks against it. */
export interface AddressCandidate {
  readonly address: Ip
  readonly use?: AddressUse
  /** `count` is the number of addresses that the pool retains for the same namespace. */
  readonly retention?: AddressRetention & { readonly count: number }
}

/**
 * Returns a negative number if `a` is the better choice for the Service. Retained addresses are reused in this order: those of a
 * namespace that has more of them than it ever used at once, those of the Service's own namespace, those of the namespace that has
 * the most. So short-lived Services cannot push out the records of other namespaces. The addresses of awaited Services come after
 * all of these. An external IP only breaks a tie, because any tenant can list one.
 */
export function compareCandidates(key: ServiceKey, a: AddressCandidate, b: AddressCandidate): number {
  const [first, second] = [a, b].map(({ retention }) => retention && getNamespace(retention.service))
  const rank = ({ use, retention }: AddressCandidate): readonly number[] => {
    const isHost = Number(use !== undefined && use.kind !== "external-ip")
    if (retention === undefined) return [isHost, 0, 1, Number(use !== undefined), 0]
    const { service, count, peak, releasedAtMs, isAwaited = false } = retention
    if (service === key) return [isHost, 0, 0, 0, 0]
    if (first === second) return [isHost, Number(isAwaited), 2, 0, releasedAtMs]
    const isOwn = getNamespace(service) === getNamespace(key)
    return [
      isHost,
      Number(isAwaited),
      (peak && count > peak ? 2 : 4) + Number(!isOwn),
      isOwn ? 0 : -count,
      releasedAtMs,
    ]
  }
  const others = rank(b)
  return rank(a).reduce((order, value, i) => order || value - (others[i] ?? 0), 0)
}
