import type { ParsedService } from "../../config/objects.ts"
import { quoteStringLikeGo, quoteStringListLikeGo } from "../../config/go-text.ts"
import type { ValidatedAddressPool } from "../../config/snapshot.ts"
import type { IpAllocationTable } from "./allocation-table.ts"
import { chooseLoadBalancerIpsForService } from "./choose.ts"
import { getOtherIpFamily } from "./families.ts"
import { tryKeepCurrentAddresses } from "./keep.ts"
import {
  type AllocationDecisionWithReasons,
  type DesiredServiceAddresses,
  buildAllocationDecisionWithReasons,
  type ServiceIpAllocationInputs,
  addKubernetesNormalEvent,
  addKubernetesWarningEvent,
  warnAboutAddressConflicts,
} from "./outcome.ts"
import type { AddressAssignment } from "./pool-allocator.ts"
import { type AllocationReason, describeAddressAllocationError, type AddressAllocationError } from "./reasons.ts"
import { canAddSecondIpFamily, getRequestedPools, getAddressSharingConstraints } from "./request.ts"
import {
  type AddressAllocationCoroutine,
  type AddressesGrantedToService,
  assignAddressesFromPools,
  withAddressConflictChecks,
} from "./assign.ts"
import type { AddressAllocationHints } from "./reservations.ts"
import { findPoolContainingAddresses } from "./pool-index.ts"
import type { Ip } from "../../protocols/ip.ts"

/** An in-memory model of the address pools that answers allocation requests synchronously. */
type InMemoryPoolAllocator = Pick<IpAllocationTable, "pools" | "handle">

/** Chooses a Service's addresses synchronously, and records them in `table`, an in-memory model of the address pools. */
export function decideAllocation(
  service: ParsedService,
  table: InMemoryPoolAllocator,
  hints: AddressAllocationHints = {},
): AllocationDecisionWithReasons {
  const steps = reconcileServiceAddressAllocation(service, table.pools, hints)
  let step = steps.next()
  while (step.done !== true) step = steps.next(table.handle(step.value))
  return step.value
}

/**
 * Determines which addresses a Service should have, in the same steps as MetalLB's `convergeBalancer`. Valid addresses are kept,
 * and missing ones are requested. This generator does no I/O: it yields requests to the pools, and the caller answers them.
 */
export function* reconcileServiceAddressAllocation(
  service: ParsedService,
  pools: ReadonlyMap<string, ValidatedAddressPool>,
  hints: AddressAllocationHints,
): AddressAllocationCoroutine<AllocationDecisionWithReasons> {
  const terms = getAddressSharingConstraints(service)
  const context: ServiceIpAllocationInputs = { service, terms, pools, hints, reasons: [], events: [] }
  const unservable = checkPreconditions(service, pools)
  if (unservable !== undefined) {
    context.reasons.push(unservable)
    if (unservable.kind === "dual-stack-needs-two-cluster-ips") {
      const text = `Service requires dual stack but not enough clusterips [${unservable.clusterIPs.join(" ")}]`
      addKubernetesWarningEvent(context, "not enough clusterips", text)
    }
    yield { kind: "release", key: service.key }
    const state = unservable.kind === "not-a-load-balancer" ? "not-wanted" : "waiting"
    return buildAllocationDecisionWithReasons(context, { state, ingress: [], isWaitingForRelease: false })
  }
  const kept = yield* tryKeepCurrentAddresses(context)
  if (kept.kind === "no-allocation-needed") return buildAllocationDecisionWithReasons(context, kept.finalAddresses)
  if (kept.kind === "keep-and-add-ip-family")
    return buildAllocationDecisionWithReasons(context, yield* addFamily(context, kept))
  yield { kind: "release", key: service.key }
  return buildAllocationDecisionWithReasons(context, yield* allocate(context))
}

type Unservable = Extract<
  AllocationReason,
  { kind: "not-a-load-balancer" | "no-pools" | "no-cluster-ips" | "dual-stack-needs-two-cluster-ips" }
>

/** Returns the reason why the Service cannot get an address from any pool, such as having no cluster IP, or else undefined. */
function checkPreconditions(
  service: ParsedService,
  pools: ReadonlyMap<string, ValidatedAddressPool>,
): Unservable | undefined {
  const { type, clusterIPs, ipFamilyPolicy } = service
  if (type !== "LoadBalancer") return { kind: "not-a-load-balancer", type }
  if (pools.size === 0) return { kind: "no-pools" }
  if (clusterIPs.length === 0) return { kind: "no-cluster-ips" }
  if (ipFamilyPolicy === "RequireDualStack" && clusterIPs.length < 2)
    return { kind: "dual-stack-needs-two-cluster-ips", clusterIPs }
  return undefined
}

function* allocate(context: ServiceIpAllocationInputs): AddressAllocationCoroutine<DesiredServiceAddresses> {
  const { service, reasons } = context
  const chosen = yield* withAddressConflictChecks(context, chooseLoadBalancerIpsForService(context))
  if (!chosen.ok) {
    reasons.push({ kind: "not-assigned", refusal: chosen.error })
    const text = `Failed to allocate IP for ${quoteStringLikeGo(service.key)}: ${describeAddressAllocationError(chosen.error)}`
    if (chosen.error.kind !== "probe-pending") addKubernetesWarningEvent(context, "AllocationFailed", text)
    return { state: "waiting", ingress: [], isWaitingForRelease: isTransient(chosen.error) }
  }
  const { addresses, pool } = chosen.value
  reasons.push({ kind: "assigned", ...chosen.value })
  if (chosen.value.method === "requested-addresses") warnAboutAddressConflicts(context, addresses)
  addSkippedProbes(context, addresses)
  addKubernetesNormalEvent(context, "IPAllocated", `Assigned IP ${quoteStringListLikeGo(addresses)}`)
  // Add the second IP family in the same reconcile. MetalLB adds it in the next reconcile.
  if (canAddSecondIpFamily(service, addresses)) return yield* addFamily(context, { addresses, pool })
  return { state: "assigned", ingress: addresses, pool, isWaitingForRelease: false }
}

/** Gives a PreferDualStack Service a second address of the other IP family, from its current pool or a requested one. */
function* addFamily(
  context: ServiceIpAllocationInputs,
  { addresses, pool }: AddressesGrantedToService,
): AddressAllocationCoroutine<DesiredServiceAddresses> {
  const { service, pools, reasons } = context
  const names = [...new Set([pool, ...getRequestedPools(service)])].filter((name) => pools.has(name))
  const grown = yield* withAddressConflictChecks(
    context,
    assignAddressesFromPools(context, names, addresses.map(getOtherIpFamily), addresses),
  )
  if (!grown.ok) {
    reasons.push({ kind: "family-not-added", refusal: grown.error })
    const text = `cannot assign additional IP in PreferDualStack: ${describeAddressAllocationError(grown.error)}`
    if (grown.error.kind !== "probe-pending") addKubernetesNormalEvent(context, "AdditionalAssignFailed", text)
    return { state: "assigned", ingress: addresses, pool, isWaitingForRelease: true }
  }
  const ingress = grown.value.addresses
  reasons.push({ kind: "assigned", ...grown.value, method: "second-ip-family" })
  addSkippedProbes(context, ingress.slice(1))
  addKubernetesNormalEvent(context, "IPAllocated", `Assigned additional IP ${quoteStringLikeGo(ingress.at(-1) ?? "")}`)
  return { state: "assigned", ingress, pool: grown.value.pool, isWaitingForRelease: false }
}

function addSkippedProbes(
  { pools, hints: { probing }, reasons }: ServiceIpAllocationInputs,
  addresses: readonly Ip[],
): void {
  if (probing === "required") return
  for (const address of addresses)
    if (findPoolContainingAddresses(pools, [address])?.probeBeforeAssign)
      reasons.push({ kind: "not-probed", address, cause: probing ?? "simulated" })
}

/** Returns true if the allocation could succeed once another Service or host releases an address or port. */
const isTransient = ({ kind }: AddressAllocationError): boolean =>
  ["sharing-conflict", "port-in-use", "pool-exhausted", "none-available", "address-conflict"].includes(kind)

/**
 * Returns true if the Service gave up an address or port, or changed its `allow-shared-ip` value or Pod selector. After such a
 * change, Services that are waiting for an address may be able to get one.
 */
export function hasReleasedAddressOrPort(
  before: AddressAssignment | undefined,
  after: AddressAssignment | undefined,
): boolean {
  if (before === undefined) return false
  if (after === undefined) return true
  const hasLostAny = (old: readonly string[], now: readonly string[]) => old.some((text) => !now.includes(text))
  return (
    hasLostAny(before.addresses, after.addresses) ||
    hasLostAny(before.terms.ports, after.terms.ports) ||
    before.terms.sharing !== after.terms.sharing ||
    before.terms.backend !== after.terms.backend
  )
}
