import { quote, quoteList } from "../../config/go-text.ts"
import { type Ip, parseIp } from "../../protocols/ip.ts"
import { type Asking, assign } from "./assign.ts"
import { prefersBoth, sameAddresses, stackFamilyOf } from "./families.ts"
import { type Conclusion, type Course, note, presentAddresses, warn, addKnownUses } from "./outcome.ts"
import { describeRefusal, type FamilyFault, type StackFamily } from "./reasons.ts"
import { asksForOneOf, couldGrow, requestedAddresses, requestedPool, requestedPools } from "./request.ts"

export type Kept =
  | { readonly kind: "holds"; readonly addresses: readonly Ip[]; readonly pool: string }
  /** The Service has no address, or must not keep the one it has. It holds none now, and needs new ones. */
  | { readonly kind: "needs" }
  | { readonly kind: "settled"; readonly conclusion: Conclusion }

/** What the Service has already, and whether it may and wants to keep it. */
export function* keep(course: Course): Asking<Kept> {
  const { service, because } = course
  const present = presentAddresses(service)
  if (present.length === 0) return { kind: "needs" }
  const wanted = stackFamilyOf(service.clusterIPs)
  const current = fitting(course, present, wanted.ok ? wanted.value : undefined)
  if (!wanted.ok) {
    familyUnknown(course, wanted.error)
    return settled({ state: "waiting", ingress: present, waitingForRelease: false })
  }
  if (current === undefined) return { kind: "needs" }

  const pool = yield* readopt(course, current)
  const requested = requestedAddresses(service)
  const wantedPool = requestedPool(service)
  const movesPool =
    pool !== undefined && wantedPool !== "" && pool.split(",").some((name) => !requestedPools(service).includes(name))
  if (movesPool) because.push({ kind: "other-pool-requested", pool: wantedPool, current: pool })
  const stays = pool !== undefined && !movesPool
  if (!requested.ok) {
    because.push({ kind: "request-invalid", fault: requested.error })
    warn(course, "LoadBalancerFailed", `invalid requested loadbalancer IPs: ${describeRefusal(requested.error)}`)
    if (stays) return settled({ state: "waiting", ingress: current, pool, waitingForRelease: false })
    yield { kind: "release", key: service.key }
    return settled({ state: "waiting", ingress: [], waitingForRelease: false })
  }
  if (!stays) return { kind: "needs" }
  if (requested.value.length > 0 && !sameAddresses(requested.value, current)) {
    because.push({ kind: "other-addresses-requested", addresses: requested.value, current })
    if (!asksForOneOf(service, requested.value, current)) return { kind: "needs" }
    const kept = yield* assign(course, requested.value)
    if (!kept.ok) return { kind: "needs" }
    because.push({ kind: "assigned", ...kept.value, how: "requested-addresses" })
    note(course, "IPAllocated", `Assigned IP ${quoteList(requested.value)}`)
    return settled({ state: "assigned", ingress: requested.value, pool: kept.value.pool, waitingForRelease: false })
  }
  because.push({ kind: "kept", addresses: current, pool })
  addKnownUses(course, current)
  if (couldGrow(service, current)) return { kind: "holds", addresses: current, pool }
  return settled({ state: "assigned", ingress: current, pool, waitingForRelease: false })
}

/**
 * Asks the pool for the addresses in the Service's status. After a restart the pools learn in this way who holds what.
 * Returns the pool if the Service may keep them.
 */
function* readopt(course: Course, addresses: readonly Ip[]): Asking<string | undefined> {
  const { service, because } = course
  const kept = yield* assign(course, addresses)
  if (kept.ok) return kept.value.pool
  because.push({ kind: "not-kept", addresses, refusal: kept.error })
  const text = `current IP for ${quote(service.key)} not allowed by config, will attempt for new IP assignment`
  note(course, "ClearAssignment", `${text}: ${describeRefusal(kept.error)}`)
  return undefined
}

const settled = (conclusion: Conclusion): Kept => ({ kind: "settled", conclusion })

/** The present addresses when their family is still the one wanted. */
function fitting(
  course: Course,
  present: readonly string[],
  wanted: StackFamily | undefined,
): readonly Ip[] | undefined {
  const { service, because } = course
  const family = stackFamilyOf(present)
  if (!family.ok) {
    because.push({ kind: "current-family-unknown", fault: family.error })
    const text = describeRefusal(family.error)
    warn(course, "nolbIPsIPFamily", `Failed to retrieve LBIPs IPFamily for ${quoteList(present)}: ${text}`)
  }
  if (wanted === undefined) return undefined
  if (family.ok && (family.value === wanted || (wanted === "dual" && prefersBoth(service))))
    return present.flatMap((text) => parseIp(text) ?? [])
  because.push({ kind: "family-changed", current: present, wanted })
  return undefined
}

function familyUnknown(course: Course, fault: FamilyFault): void {
  course.because.push({ kind: "service-family-unknown", fault })
  const { clusterIPs } = course.service
  const of = `${quoteList(clusterIPs)} ${clusterIPs[0] ?? ""}`
  warn(course, "noclusterIPsIPFamily", `Failed to retrieve ClusterIPs IPFamily for ${of}: ${describeRefusal(fault)}`)
}
