import type { ServiceFacts } from "../../config/facts.ts"
import { quote, quoteList } from "../../config/go-text.ts"
import type { Pool } from "../../config/snapshot.ts"
import type { AllocationTable } from "./allocation-table.ts"
import { choose } from "./choose.ts"
import { otherFamily } from "./families.ts"
import { keep } from "./keep.ts"
import {
  type AllocationVerdict,
  begin,
  type Conclusion,
  conclude,
  type Course,
  note,
  warn,
  addKnownUses,
} from "./outcome.ts"
import type { Holding } from "./pool-allocator.ts"
import { type AllocationReason, describeRefusal, type Refusal } from "./reasons.ts"
import { couldGrow, requestedPools } from "./request.ts"
import { type Asking, type Grant, takeFrom, withNewAddressChecks } from "./assign.ts"
import type { AllocationHints } from "./reservations.ts"
import { poolOf } from "./pool-index.ts"
import type { Ip } from "../../protocols/ip.ts"

/** Takes a decision with an address book at hand. The book is changed by it. */
export function decide(
  service: ServiceFacts,
  book: Pick<AllocationTable, "pools" | "ask">,
  hints: AllocationHints = {},
): AllocationVerdict {
  const deciding = converge(service, book.pools, hints)
  let step = deciding.next()
  while (step.done !== true) step = deciding.next(book.ask(step.value))
  return step.value
}

/**
 * Decides on one Service, by the rules of MetalLB's controller and in their order. The Service keeps the addresses that
 * it may keep, and asks the pools for those that are missing. No I/O: the caller answers the questions.
 */
export function* converge(
  service: ServiceFacts,
  pools: ReadonlyMap<string, Pool>,
  hints: AllocationHints,
): Asking<AllocationVerdict> {
  const course = begin(service, pools, hints)
  const unservable = unservableBecause(service, pools)
  if (unservable !== undefined) {
    course.because.push(unservable)
    if (unservable.kind === "dual-stack-needs-two-cluster-ips") {
      const text = `Service requires dual stack but not enough clusterips [${unservable.clusterIPs.join(" ")}]`
      warn(course, "not enough clusterips", text)
    }
    yield { kind: "release", key: service.key }
    const state = unservable.kind === "not-a-load-balancer" ? "not-wanted" : "waiting"
    return conclude(course, { state, ingress: [], waitingForRelease: false })
  }
  const kept = yield* keep(course)
  if (kept.kind === "settled") return conclude(course, kept.conclusion)
  if (kept.kind === "holds") return conclude(course, yield* grow(course, kept))
  yield { kind: "release", key: service.key }
  return conclude(course, yield* allocate(course))
}

type Unservable = Extract<
  AllocationReason,
  { kind: "not-a-load-balancer" | "no-pools" | "no-cluster-ips" | "dual-stack-needs-two-cluster-ips" }
>

/** Why no pool can serve this Service, whatever addresses are free. */
function unservableBecause(service: ServiceFacts, pools: ReadonlyMap<string, Pool>): Unservable | undefined {
  const { type, clusterIPs, ipFamilyPolicy } = service
  if (type !== "LoadBalancer") return { kind: "not-a-load-balancer", type }
  if (pools.size === 0) return { kind: "no-pools" }
  if (clusterIPs.length === 0) return { kind: "no-cluster-ips" }
  if (ipFamilyPolicy === "RequireDualStack" && clusterIPs.length < 2)
    return { kind: "dual-stack-needs-two-cluster-ips", clusterIPs }
  return undefined
}

function* allocate(course: Course): Asking<Conclusion> {
  const { service, because } = course
  const chosen = yield* withNewAddressChecks(course, choose(course))
  if (!chosen.ok) {
    because.push({ kind: "not-assigned", refusal: chosen.error })
    const text = `Failed to allocate IP for ${quote(service.key)}: ${describeRefusal(chosen.error)}`
    if (chosen.error.kind !== "probe-pending") warn(course, "AllocationFailed", text)
    return { state: "waiting", ingress: [], waitingForRelease: mayPass(chosen.error) }
  }
  const { addresses, pool } = chosen.value
  because.push({ kind: "assigned", ...chosen.value })
  if (chosen.value.how === "requested-addresses") addKnownUses(course, addresses)
  addSkippedProbes(course, addresses)
  note(course, "IPAllocated", `Assigned IP ${quoteList(addresses)}`)
  // MetalLB adds the second address at its next look at the Service. Here the next look finds nothing to write and does
  // nothing, so it is added now.
  if (couldGrow(service, addresses)) return yield* grow(course, { addresses, pool })
  return { state: "assigned", ingress: addresses, pool, waitingForRelease: false }
}

/** A second address from the same pool, behind the one it has. */
function* grow(course: Course, { addresses, pool }: Grant): Asking<Conclusion> {
  const { service, pools, because } = course
  const names = [...new Set([pool, ...requestedPools(service)])].filter((name) => pools.has(name))
  const grown = yield* withNewAddressChecks(course, takeFrom(course, names, addresses.map(otherFamily), addresses))
  if (!grown.ok) {
    because.push({ kind: "family-not-added", refusal: grown.error })
    const text = `cannot assign additional IP in PreferDualStack: ${describeRefusal(grown.error)}`
    if (grown.error.kind !== "probe-pending") note(course, "AdditionalAssignFailed", text)
    return { state: "assigned", ingress: addresses, pool, waitingForRelease: true }
  }
  const ingress = grown.value.addresses
  because.push({ kind: "assigned", ...grown.value, how: "added-family" })
  addSkippedProbes(course, ingress.slice(1))
  note(course, "IPAllocated", `Assigned additional IP ${quote(ingress.at(-1) ?? "")}`)
  return { state: "assigned", ingress, pool: grown.value.pool, waitingForRelease: false }
}

function addSkippedProbes({ pools, hints: { probing }, because }: Course, addresses: readonly Ip[]): void {
  if (probing === "required") return
  for (const address of addresses)
    if (poolOf(pools, [address])?.probeBeforeAssign)
      because.push({ kind: "not-probed", address, cause: probing ?? "simulated" })
}

/** Whether the refusal may end when another Service releases something. */
const mayPass = ({ kind }: Refusal): boolean =>
  ["sharing-conflict", "port-taken", "pool-exhausted", "none-available", "address-conflict"].includes(kind)

/**
 * Whether the Service released something that others may wait for: an address, a port on an address, or its sharing
 * key.
 */
export function wakesOthers(before: Holding | undefined, after: Holding | undefined): boolean {
  if (before === undefined) return false
  if (after === undefined) return true
  const gone = (was: readonly string[], is: readonly string[]) => was.some((text) => !is.includes(text))
  return (
    gone(before.addresses, after.addresses) ||
    gone(before.terms.ports, after.terms.ports) ||
    before.terms.sharing !== after.terms.sharing ||
    before.terms.backend !== after.terms.backend
  )
}
