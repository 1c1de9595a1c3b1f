import { quoteGoString, quoteGoList } from "../../config/go-text.ts"
import { type Ip, parseIp } from "../../protocols/ip.ts"
import { type AllocationSteps, assignAddresses, withConflictChecks } from "./assign.ts"
import { prefersDualStack, hasSameAddresses, getStackFamily, listFamilyOptions } from "./families.ts"
import {
  type AllocationResult,
  type DecisionContext,
  addNormalEvent,
  getStatusAddresses,
  addWarningEvent,
  addConflictWarnings,
} from "./outcome.ts"
import { findPool } from "./pool-index.ts"
import { describeRefusal, type IpFamilyError, type StackFamily } from "./reasons.ts"
import { findBetterAddresses } from "./redeem.ts"
import { resolveRequest } from "./renumber.ts"
import { dropsOneFamily, canAddFamily, getRequestedPool, getRequestedPools, isPoolRequestMet } from "./request.ts"
import { listReserved } from "./reserved.ts"

/** The result of checking whether a Service can keep its current addresses. */
export type KeepAddressesResult =
  /** The Service keeps its address, and may get a second one of the other IP family. */
  | { readonly kind: "add-family"; readonly addresses: readonly Ip[]; readonly pool: string }
  /** The Service needs new addresses, because it has none or cannot keep them. */
  | { readonly kind: "allocate-new-ips" }
  /** No address needs to be allocated. `finalAddresses` lists the Service's final addresses, which may be none. */
  | { readonly kind: "settled"; readonly finalAddresses: AllocationResult }

/** Decides whether the Service keeps the addresses in its status. */
export function* keepAddresses(context: DecisionContext): AllocationSteps<KeepAddressesResult> {
  const { service, reasons } = context
  const present = getStatusAddresses(service)
  if (present.length === 0) return { kind: "allocate-new-ips" }
  const wanted = getStackFamily(service.clusterIPs)
  const current = matchFamilies(context, present, wanted.ok ? wanted.value : undefined)
  if (!wanted.ok) {
    addUnknownFamily(context, wanted.error)
    return settle({ state: "waiting", ingress: present, isWaitingForRelease: false })
  }
  if (current === undefined) return { kind: "allocate-new-ips" }

  const pool = yield* readopt(context, current)
  const requested = resolveRequest(service, context.pools)
  const wantedPool = getRequestedPool(service)
  const isMovingPool =
    pool !== undefined &&
    wantedPool !== "" &&
    !isPoolRequestMet(service) &&
    pool.split(",").some((name) => !getRequestedPools(service).includes(name))
  if (isMovingPool) reasons.push({ kind: "other-pool-requested", pool: wantedPool, current: pool })
  const isUnchanged = pool !== undefined && !isMovingPool

  if (!requested.ok) {
    reasons.push({ kind: "request-invalid", error: requested.error })
    const text = `invalid requested loadbalancer IPs: ${describeRefusal(requested.error)}`
    addWarningEvent(context, "LoadBalancerFailed", text)
    if (isUnchanged) return settle({ state: "waiting", ingress: current, pool, isWaitingForRelease: false })
    yield { kind: "release", key: service.key }
    return settle({ state: "waiting", ingress: [], isWaitingForRelease: false })
  }
  if (!isUnchanged) return { kind: "allocate-new-ips" }

  if (requested.value.length > 0 && !hasSameAddresses(requested.value, current)) {
    reasons.push({ kind: "other-addresses-requested", addresses: requested.value, current })
    if (!dropsOneFamily(service, requested.value, current)) return { kind: "allocate-new-ips" }
    const kept = yield* assignAddresses(context, requested.value)
    if (!kept.ok) return { kind: "allocate-new-ips" }
    reasons.push({ kind: "assigned", ...kept.value, method: "requested-addresses" })
    addNormalEvent(context, "IPAllocated", `Assigned IP ${quoteGoList(requested.value)}`)
    return settle({ state: "assigned", ingress: requested.value, pool: kept.value.pool, isWaitingForRelease: false })
  }

  const { takenChoice } = context.hints
  if (takenChoice !== undefined && requested.value.length === 0 && current.includes(takenChoice)) {
    reasons.push({ kind: "choice-taken", address: takenChoice })
    return { kind: "allocate-new-ips" }
  }

  const [families = []] = listFamilyOptions(wanted.value, service)
  const better = requested.value.length > 0 ? undefined : findBetterAddresses(context, families, current)
  const moved = better && (yield* moveTo(context, better))
  if (moved !== undefined) return moved

  reasons.push({ kind: "kept", addresses: current, pool })
  addConflictWarnings(context, current)
  const isSquatting = addReservationWarnings(context, current)
  if (canAddFamily(service, current)) return { kind: "add-family", addresses: current, pool }
  return settle({ state: "assigned", ingress: current, pool, isWaitingForRelease: isSquatting || better !== undefined })
}

/** Moves a Service to addresses that it has a claim on. Returns undefined if it cannot have them yet, and stays as it is. */
function* moveTo(context: DecisionContext, addresses: readonly Ip[]): AllocationSteps<KeepAddressesResult | undefined> {
  const { service, pools, reasons } = context
  const granted = yield* withConflictChecks(context, assignAddresses(context, addresses))
  if (!granted.ok) return void reasons.push({ kind: "claim-unmet", addresses, refusal: granted.error })
  const isReserved = addresses.some((address) => listReserved(service.key, pools).includes(address))
  reasons.push({ kind: "assigned", ...granted.value, method: isReserved ? "reserved" : "previous-addresses" })
  addConflictWarnings(context, addresses)
  addNormalEvent(context, "IPAllocated", `Assigned IP ${quoteGoList(addresses)}`)
  const { pool } = granted.value
  if (canAddFamily(service, addresses)) return { kind: "add-family", addresses, pool }
  return settle({ state: "assigned", ingress: addresses, pool, isWaitingForRelease: false })
}

/** Warns of each address that is reserved for another Service, unless the two share it. Returns true if there is one. */
function addReservationWarnings({ pools, terms, hints, reasons }: DecisionContext, addresses: readonly Ip[]): boolean {
  const found = addresses.flatMap((address) => {
    const service = findPool(pools, [address])?.reservations?.get(address) ?? terms.key
    return service === terms.key || (terms.sharing !== "" && !hints.isUnshared)
      ? []
      : { kind: "reserved-for-other" as const, address, service }
  })
  reasons.push(...found)
  return found.length > 0
}

/** Tries to let a Service keep its current addresses. Returns the name of their pool, or undefined on failure. */
function* readopt(context: DecisionContext, addresses: readonly Ip[]): AllocationSteps<string | undefined> {
  const { service, reasons } = context
  const kept = yield* assignAddresses(context, addresses)
  if (kept.ok) return kept.value.pool
  reasons.push({ kind: "not-kept", addresses, refusal: kept.error })
  const text = `current IP for ${quoteGoString(service.key)} not allowed by config, will attempt for new IP assignment`
  addNormalEvent(context, "ClearAssignment", `${text}: ${describeRefusal(kept.error)}`)
  return undefined
}

const settle = (finalAddresses: AllocationResult): KeepAddressesResult => ({
  kind: "settled",
  finalAddresses,
})

/** Returns the addresses that the Service already has, if they match the IP families that it requests. */
function matchFamilies(
  context: DecisionContext,
  present: readonly string[],
  wanted: StackFamily | undefined,
): readonly Ip[] | undefined {
  const { service, reasons } = context
  const family = getStackFamily(present)
  if (!family.ok) {
    reasons.push({ kind: "current-family-unknown", error: family.error })
    const text = `Failed to retrieve LBIPs IPFamily for ${quoteGoList(present)}`
    addWarningEvent(context, "nolbIPsIPFamily", `${text}: ${describeRefusal(family.error)}`)
  }
  if (wanted === undefined) return undefined
  if (family.ok && (family.value === wanted || (wanted === "dual" && prefersDualStack(service))))
    return present.flatMap((text) => parseIp(text) ?? [])
  reasons.push({ kind: "family-changed", current: present, wanted })
  return undefined
}

function addUnknownFamily(context: DecisionContext, error: IpFamilyError): void {
  context.reasons.push({ kind: "service-family-unknown", error })
  const { clusterIPs } = context.service
  const text = `Failed to retrieve ClusterIPs IPFamily for ${quoteGoList(clusterIPs)} ${clusterIPs[0] ?? ""}`
  addWarningEvent(context, "noclusterIPsIPFamily", `${text}: ${describeRefusal(error)}`)
}
