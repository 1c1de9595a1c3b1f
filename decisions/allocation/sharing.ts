import { memoize } from "../../common/collections.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { AllocationRefusal } from "./reasons.ts"
import type { SharingConstraints } from "./sharing-constraints.ts"

/** The addresses that are assigned to a Service, and the constraints under which other Services can share them. */
export interface Assignment {
  readonly terms: SharingConstraints
  readonly addresses: readonly Ip[]
}

/** A Service can have tens of thousands of ports. */
const getPortSet = memoize((terms: SharingConstraints): ReadonlySet<string> => new Set(terms.ports))

/** Returns why a Service may not use `address` together with `users`. The list may include the Service itself. */
export function checkSharing(
  terms: SharingConstraints,
  address: Ip,
  users: readonly SharingConstraints[],
): AllocationRefusal | undefined {
  const others = users.filter(({ key }) => key !== terms.key)
  const hasOtherKey = others.some(({ sharing }) => sharing === "" || sharing !== terms.sharing)
  if (hasOtherKey || others.some(({ backend }) => backend !== terms.backend)) {
    const keys = others.map(({ key }) => key).sort()
    const cause = hasOtherKey ? "key" : "pods"
    const isMendable = [terms, ...others].every(({ sharing }) => sharing !== "") && !checkPorts(terms, address, others)
    return { kind: "sharing-conflict", service: terms.key, others: keys, cause, ...(isMendable && { isMendable }) }
  }
  return checkPorts(terms, address, others)
}

function checkPorts(
  terms: SharingConstraints,
  address: Ip,
  others: readonly SharingConstraints[],
): AllocationRefusal | undefined {
  for (const other of others) {
    const [port] = getPortSet(terms).intersection(getPortSet(other))
    if (port !== undefined) return { kind: "port-in-use", address, port, holder: other.key }
  }
  return undefined
}

/**
 * Returns true if the Service gave up an address or port, or changed its `allow-shared-ip` value or Pod selector. After such a
 * change, Services that are waiting for an address may be able to get one.
 */
export function releasesAddress(before: Assignment | undefined, after: Assignment | undefined): boolean {
  if (before === undefined) return false
  if (after === undefined) return true
  return (
    before.addresses.some((address) => !after.addresses.includes(address)) ||
    !getPortSet(before.terms).isSubsetOf(getPortSet(after.terms)) ||
    before.terms.sharing !== after.terms.sharing ||
    before.terms.backend !== after.terms.backend
  )
}
