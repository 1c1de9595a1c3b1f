import { apiGroup } from "../../common/api-group.ts"
import { splitAddresses } from "../../config/additional-ips.ts"
import type { ServiceCondition, ParsedService } from "../../config/objects.ts"
import { escapeControlCharacters } from "../../common/plain-text.ts"
import type { Pool } from "../../config/snapshot.ts"
import { type Ip, type IpFamily, parseIp } from "../../protocols/ip.ts"
import { isOtherHost } from "./addresses-in-use.ts"
import { checkPoolAccess, isPinnedTo } from "./compatibility.ts"
import { getOtherFamily } from "./families.ts"
import {
  type AllocationReason,
  describeAllocationReason,
  describeCause,
  describeRefusal,
  describeUse,
  ipFamilyNames,
  type AllocationRefusal,
  assignmentMethodText,
} from "./reasons.ts"
import { canAddFamily, getRequestedPools, getRequestedIps } from "./request.ts"

/** The type of the Service condition that explains how the Service got its addresses, or why it has none. */
export const addressConditionType = `${apiGroup}/AddressAssigned`

const maxMessageLength = 4096

type PoolSelectionReason =
  "RequestedAddresses" | "ReservedAddress" | "RequestedPool" | "PinnedPool" | "AutomaticPool" | "KeptAddress"

const ruleText: Readonly<Record<PoolSelectionReason, string>> = {
  RequestedAddresses: assignmentMethodText["requested-addresses"],
  ReservedAddress: assignmentMethodText.reserved,
  RequestedPool: assignmentMethodText["requested-pool"],
  PinnedPool: assignmentMethodText["pool-selects-service"],
  AutomaticPool: assignmentMethodText.automatic,
  KeptAddress: "the Service keeps its previously assigned address",
}

/**
 * Returns why the Service uses this pool, as the reason of its `AddressAssigned` condition. The result depends only on the
 * Service and the pool, so it does not change when the controller restarts.
 */
export function findAssignmentRule(
  service: ParsedService,
  pool: Pool,
  ingress: readonly string[] = service.ingress.map(({ ip }) => ip),
): PoolSelectionReason {
  if (getRequestedIps(service).length > 0) return "RequestedAddresses"
  if (ingress.some((ip) => pool.reservations?.get(ip as Ip)?.includes(service.key))) return "ReservedAddress"
  const names = getRequestedPools(service)
  if (names.length > 0) return names.includes(pool.name) ? "RequestedPool" : "KeptAddress"
  if (!pool.autoAssign || checkPoolAccess(pool, service) !== undefined) return "KeptAddress"
  if (isPinnedTo(pool, service)) return "PinnedPool"
  return pool.allocation === undefined ? "AutomaticPool" : "KeptAddress"
}

interface ConditionInput {
  readonly state: "assigned" | "waiting" | "not-wanted"
  readonly ingress: readonly string[]
  readonly pool?: string
}

/** Builds the `AddressAssigned` condition. Returns undefined if the Service is not a LoadBalancer. */
export function buildAddressCondition(
  service: ParsedService,
  pools: ReadonlyMap<string, Pool>,
  reasons: readonly AllocationReason[],
  { state, ingress, pool: name }: ConditionInput,
): ServiceCondition | undefined {
  if (state === "not-wanted") return undefined
  const pool = pools.get(name?.split(",")[0] ?? "")
  const condition =
    state === "assigned" && pool !== undefined
      ? buildAssigned(service, pool, name ?? "", splitAddresses(ingress).main, reasons)
      : buildUnassigned(service, pools, reasons, ingress)
  return { ...condition, message: sanitize(condition.message) }
}

/** Returns true if the Service's `AddressAssigned` status condition is out of date and must be written. */
export function needsConditionWrite(
  { conditions }: ParsedService,
  wanted: ServiceCondition | undefined,
  isWaitingForFreeAddress: boolean,
): boolean {
  const present = conditions?.[addressConditionType]
  // A missing `AddressAssigned` condition causes a write only if there is a problem to report.
  // Otherwise a migration from MetalLB would update every Service.
  if (present === undefined) return wanted !== undefined && (wanted.status !== "True" || isWaitingForFreeAddress)
  if (wanted === undefined) return true
  return (["status", "reason", "message"] as const).some((field) => present[field] !== wanted[field])
}

/** Returns true for what is wrong with a Service's addresses although it keeps them. */
export const isLastingWarning = (reason: AllocationReason): boolean =>
  reason.kind === "reserved-for-other" ||
  reason.kind === "claim-unmet" ||
  reason.kind === "additional-refused" ||
  reason.kind === "pool-renamed" ||
  (reason.kind === "address-in-use" && isOtherHost(reason.use))

function buildAssigned(
  service: ParsedService,
  pool: Pool,
  names: string,
  ingress: readonly string[],
  reasons: readonly AllocationReason[],
): ServiceCondition {
  const rule = findAssignmentRule(service, pool, ingress)
  const warnings = reasons.filter(isLastingWarning)
  const [address] = ingress.flatMap((ip) => parseIp(ip) ?? [])
  const missing =
    canAddFamily(service, ingress) && address !== undefined
      ? `; ${describeShortage(pool, getOtherFamily(address))}`
      : ""
  return {
    status: "True",
    reason: rule,
    message: [
      `${ingress.join(", ")} from ${describeOrigin(names, rule)}${missing}`,
      ...reasons.flatMap((one) => (one.kind === "additional" ? `also ${one.address} from pool ${one.pool}` : [])),
      ...warnings.map(describeAllocationReason),
    ].join("; "),
  }
}

const describeShortage = (pool: Pool | undefined, family: IpFamily): string =>
  pool?.blocks.some((block) => block.family === family)
    ? `no free ${ipFamilyNames[family]} address`
    : `no ${ipFamilyNames[family]} range`

/** Returns the reason that has decided the main addresses of a waiting Service. Those of the additional addresses follow it. */
export const findMainReason = (reasons: readonly AllocationReason[]): AllocationReason | undefined =>
  reasons.findLast(({ kind }) => !["additional", "additional-refused", "address-in-use"].includes(kind))

function buildUnassigned(
  service: ParsedService,
  pools: ReadonlyMap<string, Pool>,
  reasons: readonly AllocationReason[],
  ingress: readonly string[],
): ServiceCondition {
  const last = findMainReason(reasons)
  const keeps = [
    ...(ingress.length > 0 ? [`the Service keeps ${ingress.join(", ")} until the problem is fixed`] : []),
    ...reasons.filter(({ kind }) => kind === "additional-refused").map(describeAllocationReason),
  ]
  const problem = [...(last === undefined ? [] : [describeAllocationReason(last)]), ...keeps].join("; ")
  if (last?.kind === "not-assigned") {
    const { refusal } = last
    const message =
      refusal.kind === "none-available" ? describeSkippedPools(service, pools, reasons) : describeWithHolder(refusal)
    return { status: "False", reason: refusalReason[refusal.kind], message: [message, ...keeps].join("; ") }
  }
  if (last?.kind === "sharers-awaited")
    return { status: "False", reason: refusalReason[last.refusal.kind], message: describeAllocationReason(last) }
  if (last?.kind === "request-invalid")
    return { status: "False", reason: refusalReason[last.error.kind], message: problem }
  if (last?.kind === "no-pools" || last?.kind === "no-cluster-ips" || last?.kind === "dual-stack-needs-two-cluster-ips")
    return { status: "False", reason: unservable[last.kind], message: describeAllocationReason(last) }
  // The Service's IP families could not be determined from its cluster IPs.
  return { status: "Unknown", reason: "UnknownFamily", message: problem }
}

const unservable = {
  "no-pools": "NoPools",
  "no-cluster-ips": "NoClusterIPs",
  "dual-stack-needs-two-cluster-ips": "TooFewClusterIPs",
} as const

const refusalReason: Readonly<Record<AllocationRefusal["kind"], string>> = {
  "not-in-a-pool": "AddressNotInPool",
  "pool-incompatible": "PoolIncompatible",
  "sharing-conflict": "SharingConflict",
  "port-in-use": "PortTaken",
  "pool-exhausted": "PoolExhausted",
  "address-excluded": "AddressExcluded",
  "address-barred": "AddressNotInPool",
  "address-claimed": "AddressClaimed",
  "pool-awaited": "PoolAwaited",
  "restore-running": "RestoreRunning",
  "address-of-router": "AddressOfRouter",
  "pool-unknown": "UnknownPool",
  "none-available": "NoAddressAvailable",
  "request-family": "InvalidRequest",
  "request-pool": "InvalidRequest",
  "pool-ambiguous": "AmbiguousPool",
  "requested-twice": "InvalidRequest",
  "annotation-unreadable": "InvalidRequest",
  "spec-ip-unreadable": "InvalidRequest",
  "addresses-unreadable": "InvalidAddresses",
  "addresses-same-family": "InvalidAddresses",
  "addresses-count": "InvalidAddresses",
}

function describeWithHolder(refusal: AllocationRefusal): string {
  const text = describeCause(refusal)
  return refusal.kind === "port-in-use" ? `${text} by ${refusal.holder}` : text
}

/** Describes why each pool was skipped. Pools with the same reason are listed together. */
function describeSkippedPools(
  service: ParsedService,
  pools: ReadonlyMap<string, Pool>,
  reasons: readonly AllocationReason[],
): string {
  const skipReasons = collectSkipReasons(service, pools, reasons)
  const poolsByReason = new Map<string, string[]>()
  for (const name of pools.keys()) {
    const text = skipReasons.get(name) ?? "serviceAllocation does not select this Service"
    poolsByReason.set(text, [...(poolsByReason.get(text) ?? []), name])
  }
  const lines = [...poolsByReason].map(([text, names]) => `${names.join(", ")}: ${text}`)
  return `no pool can serve this Service. ${lines.join("; ")}`
}

/** Returns why each pool was skipped, by the pool's name. */
function collectSkipReasons(
  service: ParsedService,
  pools: ReadonlyMap<string, Pool>,
  reasons: readonly AllocationReason[],
): ReadonlyMap<string, string> {
  const skipReasons = new Map<string, string>()
  const lacking = new Map<string, Set<string>>()
  const claimed = new Map<string, string>()
  for (const reason of reasons) {
    if (reason.kind !== "pool-skipped") continue
    const { pool: name, cause } = reason
    if (cause === "auto-assign-off") skipReasons.set(name, "autoAssign is false")
    else if (cause.kind === "pool-incompatible")
      skipReasons.set(
        name,
        cause.cause === "labels"
          ? "serviceAllocation does not match the Service's labels"
          : `serviceAllocation ${cause.allocation.isClosed ? "matches no namespace" : `excludes namespace ${service.namespace}`}`,
      )
    else if (cause.kind === "pool-exhausted") {
      const families = lacking.get(name) ?? new Set<string>()
      lacking.set(name, families)
      for (const family of cause.wanted)
        if (!cause.free.includes(family)) families.add(describeShortage(pools.get(name), family))
      if (cause.claimed) claimed.set(name, ` (${describeRefusal({ kind: "address-claimed", ...cause.claimed })})`)
      else if (cause.inUse) claimed.set(name, ` (${describeUse(cause.inUse)})`)
    } else skipReasons.set(name, describeRefusal(cause))
  }

  for (const [name, families] of lacking)
    skipReasons.set(name, [...families].sort().join(" and ") + (claimed.get(name) ?? ""))
  return skipReasons
}

/** Escapes and truncates a message. It can contain a tenant's text, and `kubectl describe` prints it verbatim. */
const sanitize = (text: string): string => {
  const plain = escapeControlCharacters(text)
  return plain.length > maxMessageLength ? `${plain.slice(0, maxMessageLength - 1)}…` : plain
}

/** Describes where a Service's addresses come from, given the `reason` of its condition. */
export const describeOrigin = (pool: string, rule: string): string =>
  `pool ${pool}: ${Object.entries(ruleText).find(([name]) => name === rule)?.[1] ?? rule}`
