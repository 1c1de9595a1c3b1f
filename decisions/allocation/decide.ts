import { omitUndefined } from "../../common/omit-undefined.ts"
import { listAdditional, withMainOnly } from "../../config/additional-ips.ts"
import type { ParsedService } from "../../config/objects.ts"
import type { Pool } from "../../config/snapshot.ts"
import type { Ip } from "../../protocols/ip.ts"
import { chooseAdditional } from "./additional.ts"
import { type AllocationTable, buildAssignRequests } from "./allocation-table.ts"
import {
  getOtherFamily,
  getStackFamily,
  hasSameAddresses,
  listFamilyOptions,
  pickFirstPerFamily,
  prefersDualStack,
} from "./families.ts"
import { addFreeAddresses } from "./free-address.ts"
import { type AllocationSteps, mayHave } from "./may-have.ts"
import {
  type AllocationHints,
  type AllocationVerdict,
  addConflictWarnings,
  buildVerdict,
  type DecisionContext,
  getStatusAddresses,
} from "./outcome.ts"
import { findPool } from "./pool-index.ts"
import type { AllocationReason, AllocationRefusal, StackFamily } from "./reasons.ts"
import { addRenumbering, resolveRequest } from "./renumber.ts"
import { canAddFamily, getSharingConstraints, parseCurrentAddresses, requestsMove } from "./request.ts"
import { findFormer, findSlipAddresses, grantFirstWish } from "./wishes.ts"

type Pools = ReadonlyMap<string, Pool>

/** Chooses a Service's addresses synchronously, and records them in `table`, an in-memory model of the address pools. */
export function decideAllocation(
  service: ParsedService,
  table: Pick<AllocationTable, "pools" | "handle">,
  hints: AllocationHints = {},
): AllocationVerdict {
  const steps = reconcileAllocation(service, table.pools, hints)
  let step = steps.next()
  while (step.done !== true) step = steps.next(table.handle(step.value))
  return step.value
}

/**
 * Determines which addresses a Service should have (`wishes.ts`), and assigns them at the end. No other Service is decided in
 * between. This generator does no I/O: it yields requests to the pools, and the caller answers them.
 */
export function* reconcileAllocation(
  service: ParsedService,
  pools: Pools,
  hints: AllocationHints,
): AllocationSteps<AllocationVerdict> {
  const terms = getSharingConstraints(service)
  const context: DecisionContext = { service, terms, pools, hints, reasons: [] }
  const unservable = checkPreconditions(service, pools)
  const family = getStackFamily(service.clusterIPs)
  const present = getStatusAddresses(service)
  if (unservable !== undefined) context.reasons.push(unservable)
  else if (!family.ok && present.length > 0) {
    context.reasons.push({ kind: "service-family-unknown", error: family.error })
    return buildVerdict(context, { state: "waiting", ingress: present })
  } else if (!family.ok) context.reasons.push({ kind: "not-assigned", refusal: family.error })

  const conflict = unservable || !family.ok ? undefined : yield* findMendableConflict(context)
  if (conflict !== undefined) {
    context.reasons.push({ kind: "sharers-awaited", refusal: conflict })
    // The pools must forget the former terms, or these would refuse the others' edits. The status still holds the addresses.
    yield { kind: "release", key: service.key }
    return buildVerdict(context, { state: "waiting", ingress: present })
  }

  const main = unservable || !family.ok ? noAddresses : yield* chooseMain(context, family.value)
  const ingress = [...main.addresses, ...(yield* chooseAdditional(context, main.addresses))]
  if (ingress.length === 0) yield { kind: "release", key: service.key }
  for (const request of buildAssignRequests(pools, { terms, addresses: ingress }))
    if (!(yield request).ok) throw new Error(`internal error: pool ${request.pool} refused what it had offered`)

  const state = service.type !== "LoadBalancer" ? "not-wanted" : main.isMet ? "assigned" : "waiting"
  return buildVerdict(context, omitUndefined({ state, ingress, pool: joinPools(pools, main.addresses) || undefined }))
}

/** Returns the reason why the Service cannot get an address from any pool, such as having no cluster IP, or else undefined. */
function checkPreconditions(service: ParsedService, pools: Pools): AllocationReason | undefined {
  const { type, clusterIPs, ipFamilyPolicy } = service
  if (type !== "LoadBalancer") return { kind: "not-a-load-balancer", type }
  if (pools.size === 0) return { kind: "no-pools" }
  if (clusterIPs.length === 0) return { kind: "no-cluster-ips" }
  if (ipFamilyPolicy === "RequireDualStack" && clusterIPs.length < 2)
    return { kind: "dual-stack-needs-two-cluster-ips", clusterIPs }
  return undefined
}

/** Returns why the Service cannot keep its addresses, if the only cause is that their other Services lack its latest edit. */
function* findMendableConflict(context: DecisionContext): AllocationSteps<AllocationRefusal | undefined> {
  const { service, hints } = context
  if (!hints.mayAwaitSharers || requestsMove(service)) return undefined
  let conflict: AllocationRefusal | undefined
  for (const address of parseCurrentAddresses(service)) {
    const refusal = yield* mayHave(context, [address], "held")
    if (refusal !== undefined && !(refusal.kind === "sharing-conflict" && refusal.isMendable)) return undefined
    conflict ??= refusal
  }
  return conflict
}

interface MainAddresses {
  readonly addresses: readonly Ip[]
  /** False if the Service only keeps them until its request can be met. */
  readonly isMet: boolean
}

const noAddresses: MainAddresses = { addresses: [], isMet: false }

const joinPools = (pools: Pools, addresses: readonly Ip[]): string =>
  [...new Set(addresses.map((ip) => findPool(pools, [ip])?.name))].join()

/** `standIns` take the place of the main addresses in the status: additional ones, or the one that a slip leaves. */
function* chooseMain(
  context: DecisionContext,
  family: StackFamily,
  standIns?: readonly Ip[],
): AllocationSteps<MainAddresses> {
  const { service, pools, reasons } = context
  const options = listFamilyOptions(family, service)
  const request = resolveRequest(service, pools)
  const held = standIns ?? (yield* findHeld(context, family))
  const wishes = { options, held, requested: request.ok ? request.value : [] }
  const choice = request.ok ? yield* grantFirstWish(context, wishes) : request
  if (!choice.ok) {
    const isInvalid = !request.ok && service.ingress.length > 0
    reasons.push(
      isInvalid ? { kind: "request-invalid", error: request.error } : { kind: "not-assigned", refusal: choice.error },
    )
    const addresses = yield* findSlipAddresses(context, wishes, choice.error)
    const isPart = !hasSameAddresses(addresses, held) && options.some(({ length }) => length === addresses.length)
    const isShown = addresses.every((ip) => parseCurrentAddresses(service).includes(ip))
    const part = isPart && isShown ? addresses : []
    const others = standIns ? [] : addresses.length > 0 ? part : yield* findStandIns(context, family)
    if (others.length === 0) return { addresses, isMet: false }
    // The next decision will take these for the main addresses, and must come to the same result.
    reasons.pop()
    return yield* chooseMain(context, family, others)
  }

  const { addresses, method } = choice.value
  const pool = joinPools(pools, addresses)
  if (method === undefined) reasons.push({ kind: "kept", addresses, pool })
  else reasons.push({ kind: "assigned", addresses, pool, method: addRenumbering(context, addresses, method) })
  addConflictWarnings(context, addresses)
  addReservationWarnings(context, addresses)
  return { addresses: canAddFamily(service, addresses) ? yield* addFamily(context, addresses) : addresses, isMet: true }
}

/** Returns the main addresses in the status if they fit the Service's families, and it may keep them. */
function* findHeld(context: DecisionContext, wanted: StackFamily): AllocationSteps<readonly Ip[]> {
  const service = withMainOnly(context.service)
  const { reasons } = context
  const current = getStatusAddresses(service)
  if (current.length === 0) return []
  const family = getStackFamily(current)
  if (!family.ok) reasons.push({ kind: "current-family-unknown", error: family.error })
  if (!family.ok || !(family.value === wanted || (wanted === "dual" && prefersDualStack(service)))) {
    reasons.push({ kind: "family-changed", current, wanted })
    return []
  }
  const addresses = parseCurrentAddresses(service)
  const refusal = yield* mayHave(context, addresses, "held")
  if (refusal !== undefined) reasons.push({ kind: "not-kept", addresses, refusal })
  return refusal ? [] : addresses
}

/** Returns the additional addresses that a Service has and still wants. They must not go because it has no main address. */
function* findStandIns(context: DecisionContext, family: StackFamily): AllocationSteps<readonly Ip[]> {
  const usable: Ip[] = []
  for (const address of parseCurrentAddresses(context.service)) {
    const isWanted = listAdditional(context.service).includes(address) && getOtherFamily(address) !== family
    if (isWanted && !(yield* mayHave(context, [address], "held"))) usable.push(address)
  }
  return pickFirstPerFamily(usable)
}

/** Gives a PreferDualStack Service its second address in the same reconcile. MetalLB adds it in the next. */
function* addFamily(context: DecisionContext, addresses: readonly Ip[]): AllocationSteps<readonly Ip[]> {
  const { pools, reasons } = context
  const former = yield* findFormer({ ...context, reasons: [] }, [addresses.map(getOtherFamily)])
  const grown = yield* addFreeAddresses(context, addresses, "own-pool", former)
  if (!grown.ok) reasons.push({ kind: "family-not-added", refusal: grown.error })
  else
    reasons.push({
      kind: "assigned",
      addresses: grown.value,
      pool: joinPools(pools, grown.value),
      method: "second-ip-family",
    })
  return grown.ok ? grown.value : addresses
}

/** Warns of each address that is reserved for other Services, unless this one shares it with them. */
function addReservationWarnings({ pools, terms, hints, reasons }: DecisionContext, addresses: readonly Ip[]): void {
  for (const address of addresses) {
    const owners = findPool(pools, [address])?.reservations?.get(address) ?? []
    if (owners[0] !== undefined && !owners.includes(terms.key) && (terms.sharing === "" || hints.isUnshared))
      reasons.push({ kind: "reserved-for-other", address, service: owners[0] })
  }
}
