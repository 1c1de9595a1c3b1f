import {
  listAdditional,
  maxAdditional,
  readAdditional,
  splitAddresses,
  withMainOnly,
} from "../../config/additional-ips.ts"
import { quoteGoString } from "../../config/go-text.ts"
import type { ParsedService } from "../../config/objects.ts"
import { getIpFamily, type Ip, parseIp } from "../../protocols/ip.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { ok } from "../../common/result.ts"
import { buildAssignRequests, type PoolResponse } from "./allocation-table.ts"
import { type AllocationSteps, assignAddresses, withConflictChecks } from "./assign.ts"
import { hasSameAddresses, pickFirstPerFamily } from "./families.ts"
import {
  addConflictWarnings,
  addNormalEvent,
  type AllocationResult,
  type DecisionContext,
  getStatusAddresses,
} from "./outcome.ts"
import { findPool } from "./pool-index.ts"
import type { AdditionalRefusal } from "./reasons.ts"
import { parseCurrentAddresses } from "./request.ts"

/**
 * Decides a Service's main addresses with `decideMain`, and then each additional one by itself. A pool replaces all that a Service
 * has there, so the choices are dry runs, and the result is assigned at the end. No other Service is decided in between.
 */
export function* withAdditional(
  context: DecisionContext,
  decideMain: (context: DecisionContext) => AllocationSteps<AllocationResult>,
): AllocationSteps<AllocationResult> {
  const { service, terms, pools, hints } = context
  const mainOnly = withMainOnly(service)
  if (mainOnly === service && readAdditional(service).length === 0) return yield* decideMain(context)

  const listed = listAdditional(service)
  const claims = (hints.claims ?? []).map((claim) => ({
    ...claim,
    addresses: claim.addresses.filter((address) => !listed.includes(address)),
  }))
  const choose = (from: ParsedService) =>
    rehearse(context, decideMain({ ...context, service: from, hints: { ...hints, claims } }))
  let chosen = yield* choose(mainOnly)
  if (chosen.pool === undefined && chosen.ingress.length > 0) return { ...chosen, ingress: getStatusAddresses(service) }

  const fallback = chosen.ingress.length > 0 ? [] : yield* findFallback(context)
  // The next decision will take these for the main addresses, and must come to the same result.
  if (fallback.length > 0 && !hasSameAddresses(fallback, parseCurrentAddresses(mainOnly)))
    chosen = yield* choose({ ...service, ingress: fallback.map((ip) => ({ ip })) })

  const main = chosen.ingress.length > 0 ? chosen.ingress.flatMap((ip) => parseIp(ip) ?? []) : fallback
  const { additional, isComplete } = yield* chooseAdditional(context, main)
  const ingress = [...main, ...additional]
  if (ingress.length === 0) yield { kind: "release", key: service.key }
  for (const request of buildAssignRequests(pools, { terms, addresses: ingress }))
    if (!(yield request).ok) throw new Error(`internal error: pool ${request.pool} refused what it had offered`)

  const pool = chosen.pool ?? ([...new Set(main.map((ip) => findPool(pools, [ip])?.name))].join() || undefined)
  return omitUndefined({ ...chosen, ingress, pool, isWaitingForRelease: chosen.isWaitingForRelease || !isComplete })
}

/** Runs steps without changing a pool. They choose no additional address, and find none new that the Service has. */
function* rehearse<T>({ service }: DecisionContext, steps: AllocationSteps<T>): AllocationSteps<T> {
  const except = parseCurrentAddresses(service)
  const skip = listAdditional(service)
  let step = steps.next()
  while (step.done !== true) {
    const request = step.value
    const response: PoolResponse =
      request.kind === "release"
        ? ok([])
        : yield { ...request, dryRun: true, skip, ...(request.checkNew && { checkNew: { except } }) }
    step = steps.next(response)
  }
  return step.value
}

const checkAddress = (context: DecisionContext, address: Ip) =>
  rehearse(context, withConflictChecks(context, assignAddresses(context, [address])))

/**
 * Returns the addresses that stand in for main ones that the Service cannot get: those that it has and still wants. So a slip in the
 * new address of a renumbering changes nothing.
 */
function* findFallback(context: DecisionContext): AllocationSteps<readonly Ip[]> {
  const { service } = context
  const listed = listAdditional(service)
  const main = parseCurrentAddresses(withMainOnly(service))
  const usable: Ip[] = []
  for (const address of new Set(
    parseCurrentAddresses(service).filter((ip) => main.includes(ip) || listed.includes(ip)),
  )) {
    const hasFamily = service.clusterIPs.some((ip) => ip.includes(":") === address.includes(":"))
    if (hasFamily && (yield* checkAddress(context, address)).ok) usable.push(address)
  }
  const isRenumbering = usable.some((address) => main.includes(address) && listed.includes(address))
  return pickFirstPerFamily(usable.filter((ip) => listed.includes(ip) || (isRenumbering && main.includes(ip))))
}

function* chooseAdditional(
  context: DecisionContext,
  main: readonly Ip[],
): AllocationSteps<{ readonly additional: readonly Ip[]; readonly isComplete: boolean }> {
  const { service, pools, reasons } = context
  if (main.length === 0) return { additional: [], isComplete: true }
  const entries = readAdditional(service).filter((entry) => !main.some((address) => address === entry))
  const shown: readonly string[] = parseCurrentAddresses(service)

  const granted: Ip[] = []
  const refusals = new Map<string, AdditionalRefusal>()
  // The addresses in use go first, so that a new one cannot push them over a limit.
  for (const entry of entries.toSorted((a, b) => Number(shown.includes(b)) - Number(shown.includes(a)))) {
    const address = parseIp(entry)
    const refusal: AdditionalRefusal | undefined =
      address === undefined ? { kind: "not-an-address" } : yield* findRefusal(context, address, main, granted)
    if (refusal !== undefined) refusals.set(entry, refusal)
    else if (address !== undefined) granted.push(address)
  }

  const additional = listAdditional(service).filter((address) => granted.includes(address))
  for (const address of additional) {
    const isNew = !shown.includes(address)
    reasons.push({ kind: "additional", address, pool: findPool(pools, [address])?.name ?? "", isNew })
    if (isNew) addNormalEvent(context, "IPAllocated", `Assigned additional IP ${quoteGoString(address)}`)
  }
  addConflictWarnings(context, additional)
  for (const entry of entries) {
    const refusal = refusals.get(entry)
    if (refusal !== undefined) reasons.push({ kind: "additional-refused", entry, refusal })
  }
  return { additional, isComplete: refusals.size === 0 }
}

function* findRefusal(
  context: DecisionContext,
  address: Ip,
  main: readonly Ip[],
  granted: readonly Ip[],
): AllocationSteps<AdditionalRefusal | undefined> {
  const { service, pools, hints } = context
  const family = getIpFamily(address)
  if (!main.map(getIpFamily).includes(family)) return { kind: "no-main-address", family }
  if (granted.length === maxAdditional) return { kind: "too-many" }
  const checked = yield* checkAddress(context, address)
  if (!checked.ok) return checked.error

  // A quota counts Services, not addresses. Without the pool's consent, a Service only keeps what it has had, and the number does
  // not grow beyond one. So a consent that is withdrawn takes nothing away.
  const lacksConsent = (ip: Ip) => getIpFamily(ip) === family && !findPool(pools, [ip])?.allowsAdditional
  const shown = parseCurrentAddresses(service)
  const limit = Math.max(1, splitAddresses(shown).additional.filter(lacksConsent).length)
  const own = [...shown, ...(hints.claims ?? []).flatMap(({ addresses }) => addresses)]
  const mayKeep = own.includes(address) && granted.filter(lacksConsent).length < limit
  return lacksConsent(address) && !mayKeep ? { kind: "not-allowed", pool: checked.value.pool } : undefined
}
