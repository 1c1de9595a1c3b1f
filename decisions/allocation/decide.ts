import type { ParsedService } from "../../config/objects.ts"
import { quoteGoString, quoteGoList } from "../../config/go-text.ts"
import type { Pool } from "../../config/snapshot.ts"
import { withAdditional } from "./additional.ts"
import type { AllocationTable } from "./allocation-table.ts"
import { chooseAddresses } from "./choose.ts"
import { checkPoolAccess } from "./compatibility.ts"
import { getOtherFamily } from "./families.ts"
import { keepAddresses } from "./keep.ts"
import {
  type AllocationHints,
  type AllocationVerdict,
  type AllocationResult,
  buildVerdict,
  type DecisionContext,
  addNormalEvent,
  addWarningEvent,
  addConflictWarnings,
} from "./outcome.ts"
import { type AllocationReason, describeRefusal, type AllocationRefusal } from "./reasons.ts"
import { completeFamilies } from "./redeem.ts"
import { canAddFamily, getRequestedPools, getSharingConstraints } from "./request.ts"
import { type AllocationSteps, type AddressGrant, withConflictChecks } from "./assign.ts"

/** An in-memory model of the address pools that answers allocation requests synchronously. */
type InMemoryPoolAllocator = Pick<AllocationTable, "pools" | "handle">

/** Chooses a Service's addresses synchronously, and records them in `table`, an in-memory model of the address pools. */
export function decideAllocation(
  service: ParsedService,
  table: InMemoryPoolAllocator,
  hints: AllocationHints = {},
): AllocationVerdict {
  const steps = reconcileAllocation(service, table.pools, hints)
  let step = steps.next()
  while (step.done !== true) step = steps.next(table.handle(step.value))
  return step.value
}

/**
 * Determines which addresses a Service should have, in the same steps as MetalLB's `convergeBalancer`. Valid addresses are kept,
 * and missing ones are requested. This generator does no I/O: it yields requests to the pools, and the caller answers them.
 */
export function* reconcileAllocation(
  service: ParsedService,
  pools: ReadonlyMap<string, Pool>,
  hints: AllocationHints,
): AllocationSteps<AllocationVerdict> {
  const terms = getSharingConstraints(service)
  const context: DecisionContext = { service, terms, pools, hints, reasons: [], events: [] }
  const unservable = checkPreconditions(service, pools)
  if (unservable !== undefined) {
    context.reasons.push(unservable)
    if (unservable.kind === "dual-stack-needs-two-cluster-ips") {
      const text = `Service requires dual stack but not enough clusterips [${unservable.clusterIPs.join(" ")}]`
      addWarningEvent(context, "not enough clusterips", text)
    }
    yield { kind: "release", key: service.key }
    const state = unservable.kind === "not-a-load-balancer" ? "not-wanted" : "waiting"
    return buildVerdict(context, { state, ingress: [], isWaitingForRelease: false })
  }
  return buildVerdict(context, yield* withAdditional(context, decideMain))
}

function* decideMain(context: DecisionContext): AllocationSteps<AllocationResult> {
  const kept = yield* keepAddresses(context)
  if (kept.kind === "settled") return kept.finalAddresses
  if (kept.kind === "add-family") return yield* addFamily(context, kept)
  yield { kind: "release", key: context.service.key }
  return yield* allocate(context)
}

type Unservable = Extract<
  AllocationReason,
  { kind: "not-a-load-balancer" | "no-pools" | "no-cluster-ips" | "dual-stack-needs-two-cluster-ips" }
>

/** Returns the reason why the Service cannot get an address from any pool, such as having no cluster IP, or else undefined. */
function checkPreconditions(service: ParsedService, pools: ReadonlyMap<string, Pool>): Unservable | undefined {
  const { type, clusterIPs, ipFamilyPolicy } = service
  if (type !== "LoadBalancer") return { kind: "not-a-load-balancer", type }
  if (pools.size === 0) return { kind: "no-pools" }
  if (clusterIPs.length === 0) return { kind: "no-cluster-ips" }
  if (ipFamilyPolicy === "RequireDualStack" && clusterIPs.length < 2)
    return { kind: "dual-stack-needs-two-cluster-ips", clusterIPs }
  return undefined
}

function* allocate(context: DecisionContext): AllocationSteps<AllocationResult> {
  const { service, reasons } = context
  const chosen = yield* withConflictChecks(context, chooseAddresses(context))
  if (!chosen.ok) {
    reasons.push({ kind: "not-assigned", refusal: chosen.error })
    const text = `Failed to allocate IP for ${quoteGoString(service.key)}: ${describeRefusal(chosen.error)}`
    addWarningEvent(context, "AllocationFailed", text)
    return { state: "waiting", ingress: [], isWaitingForRelease: isTransient(chosen.error) }
  }
  const { addresses, pool } = chosen.value
  reasons.push({ kind: "assigned", ...chosen.value })
  if (["requested-addresses", "reserved"].includes(chosen.value.method)) addConflictWarnings(context, addresses)
  addNormalEvent(context, "IPAllocated", `Assigned IP ${quoteGoList(addresses)}`)
  // Add the second IP family in the same reconcile. MetalLB adds it in the next reconcile.
  if (canAddFamily(service, addresses)) return yield* addFamily(context, { addresses, pool })
  return { state: "assigned", ingress: addresses, pool, isWaitingForRelease: false }
}

/** Gives a PreferDualStack Service a second address of the other IP family, from its current pool or a requested one. */
function* addFamily(context: DecisionContext, { addresses, pool }: AddressGrant): AllocationSteps<AllocationResult> {
  const { service, pools, reasons } = context
  const names = [...new Set([pool, ...getRequestedPools(service)])].filter((name) => {
    const found = pools.get(name)
    return found !== undefined && checkPoolAccess(found, service) === undefined
  })
  const grown = yield* withConflictChecks(
    context,
    completeFamilies(context, names, addresses.map(getOtherFamily), addresses),
  )
  if (!grown.ok) {
    reasons.push({ kind: "family-not-added", refusal: grown.error })
    const text = `cannot assign additional IP in PreferDualStack: ${describeRefusal(grown.error)}`
    addNormalEvent(context, "AdditionalAssignFailed", text)
    return { state: "assigned", ingress: addresses, pool, isWaitingForRelease: true }
  }
  const ingress = grown.value.addresses
  reasons.push({ kind: "assigned", ...grown.value, method: "second-ip-family" })
  addNormalEvent(context, "IPAllocated", `Assigned additional IP ${quoteGoString(ingress.at(-1) ?? "")}`)
  return { state: "assigned", ingress, pool: grown.value.pool, isWaitingForRelease: false }
}

/** Returns true if the allocation could succeed once an address or port is released, or a claim begins or ends. */
const isTransient = ({ kind }: AllocationRefusal): boolean =>
  [
    "sharing-conflict",
    "port-in-use",
    "pool-exhausted",
    "none-available",
    "address-of-router",
    "address-excluded",
    "address-claimed",
    "pool-awaited",
    "restore-running",
  ].includes(kind)
