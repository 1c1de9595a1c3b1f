import { apiGroup } from "../../common/api-group.ts"
import type { ServiceCondition, ServiceFacts } from "../../config/facts.ts"
import { plainText } from "../../common/plain-text.ts"
import type { Pool } from "../../config/snapshot.ts"
import { type Family, parseIp } from "../../protocols/ip.ts"
import { incompatibility, namesService } from "./compatibility.ts"
import { otherFamily } from "./families.ts"
import { type AllocationReason, describe, describeRefusal, familyName, type Refusal, methodText } from "./reasons.ts"
import { couldGrow, requestedAddresses, requestedPools } from "./request.ts"

/** Type of the condition on a Service that says by which rule it has its address, or why it has none. */
export const addressAssigned = `${apiGroup}/AddressAssigned`

const messageLimit = 4096

type Rule = "RequestedAddresses" | "RequestedPool" | "PinnedPool" | "AutomaticPool" | "KeptAddress"

const ruleText: Readonly<Record<Rule, string>> = {
  RequestedAddresses: methodText["requested-addresses"],
  RequestedPool: methodText["requested-pool"],
  PinnedPool: methodText.pinned,
  AutomaticPool: methodText.automatic,
  KeptAddress: "kept from an earlier assignment",
}

/**
 * By which rule a Service has addresses of this pool. This is found from the Service and the pool alone, so the
 * condition stays the same after a restart.
 */
export function ruleOf(service: ServiceFacts, pool: Pool): Rule {
  const requested = requestedAddresses(service)
  if (requested.ok && requested.value.length > 0) return "RequestedAddresses"
  if (requestedPools(service).includes(pool.name)) return "RequestedPool"
  if (!pool.autoAssign || incompatibility(pool, service) !== undefined) return "KeptAddress"
  if (namesService(pool, service)) return "PinnedPool"
  return pool.allocation === undefined ? "AutomaticPool" : "KeptAddress"
}

interface Concluded {
  readonly state: "assigned" | "waiting" | "not-wanted"
  readonly ingress: readonly string[]
  readonly pool?: string
}

/** Undefined for what is no LoadBalancer: it has none. */
export function conditionFor(
  service: ServiceFacts,
  pools: ReadonlyMap<string, Pool>,
  because: readonly AllocationReason[],
  { state, ingress, pool: name }: Concluded,
): ServiceCondition | undefined {
  if (state === "not-wanted") return undefined
  const pool = pools.get(name?.split(",")[0] ?? "")
  const told =
    state === "assigned" && pool !== undefined
      ? assigned(service, pool, name ?? "", ingress)
      : unassigned(service, pools, because, ingress)
  return { ...told, message: shown(told.message) }
}

/**
 * If a Service has an address and no condition yet, the condition alone is not worth a write. So nothing is written
 * when Troupe takes over a cluster.
 */
export function conditionDiffers(
  { conditions }: ServiceFacts,
  wanted: ServiceCondition | undefined,
  waitingForRelease: boolean,
): boolean {
  // A probe ends within seconds, and its result is written anyway.
  if (wanted?.reason === refusalReason["probe-pending"]) return false
  const present = conditions?.[addressAssigned]
  if (present === undefined) return wanted !== undefined && (wanted.status !== "True" || waitingForRelease)
  if (wanted === undefined) return true
  return (["status", "reason", "message"] as const).some((field) => present[field] !== wanted[field])
}

function assigned(service: ServiceFacts, pool: Pool, names: string, ingress: readonly string[]): ServiceCondition {
  const rule = ruleOf(service, pool)
  const [one] = ingress.flatMap((ip) => parseIp(ip) ?? [])
  const missing = couldGrow(service, ingress) && one !== undefined ? `; ${lackOf(pool, otherFamily(one))}` : ""
  return {
    status: "True",
    reason: rule,
    message: `${ingress.join(", ")} from pool ${names}: ${ruleText[rule]}${missing}`,
  }
}

const lackOf = (pool: Pool | undefined, family: Family): string =>
  pool?.blocks.some((block) => block.family === family)
    ? `no free ${familyName[family]} address`
    : `no ${familyName[family]} range`

function unassigned(
  service: ServiceFacts,
  pools: ReadonlyMap<string, Pool>,
  because: readonly AllocationReason[],
  ingress: readonly string[],
): ServiceCondition {
  const last = because.at(-1)
  const keeps = ingress.length > 0 ? `keeps ${ingress.join(", ")} meanwhile; ` : ""
  if (last?.kind === "not-assigned") {
    const { refusal } = last
    const message = refusal.kind === "none-available" ? everyPool(service, pools, because) : refused(refusal)
    return { status: "False", reason: refusalReason[refusal.kind], message }
  }
  if (last?.kind === "request-invalid")
    return { status: "False", reason: refusalReason[last.fault.kind], message: keeps + describe(last) }
  if (last?.kind === "no-pools" || last?.kind === "no-cluster-ips" || last?.kind === "dual-stack-needs-two-cluster-ips")
    return { status: "False", reason: unservable[last.kind], message: describe(last) }
  // The IP families of the Service are unclear, so its addresses were left as they are.
  return { status: "Unknown", reason: "UnknownFamily", message: keeps + (last === undefined ? "" : describe(last)) }
}

const unservable = {
  "no-pools": "NoPools",
  "no-cluster-ips": "NoClusterIPs",
  "dual-stack-needs-two-cluster-ips": "TooFewClusterIPs",
} as const

const refusalReason: Readonly<Record<Refusal["kind"], string>> = {
  "not-in-a-pool": "AddressNotInPool",
  "pool-incompatible": "PoolIncompatible",
  "sharing-conflict": "SharingConflict",
  "port-taken": "PortTaken",
  "pool-exhausted": "PoolExhausted",
  "address-excluded": "AddressExcluded",
  "address-conflict": "AddressConflict",
  "probe-pending": "ProbePending",
  "pool-unknown": "UnknownPool",
  "none-available": "NoAddressAvailable",
  "request-family": "InvalidRequest",
  "request-pool": "InvalidRequest",
  "requested-twice": "InvalidRequest",
  "annotation-unreadable": "InvalidRequest",
  "spec-ip-unreadable": "InvalidRequest",
  "addresses-unreadable": "InvalidAddresses",
  "addresses-same-family": "InvalidAddresses",
  "addresses-count": "InvalidAddresses",
}

function refused(refusal: Refusal): string {
  const text = describeRefusal(refusal)
  return refusal.kind === "port-taken" ? `${text} by ${refusal.holder}` : text
}

/** Why each pool gave no address. Pools with the same reason are listed together. */
function everyPool(
  service: ServiceFacts,
  pools: ReadonlyMap<string, Pool>,
  because: readonly AllocationReason[],
): string {
  const whyNot = new Map<string, string>()
  const lacking = new Map<string, Set<string>>()
  for (const reason of because) {
    if (reason.kind !== "pool-passed-over") continue
    const { pool: name, because: why } = reason
    if (why === "auto-assign-off") whyNot.set(name, "autoAssign is false")
    else if (why.kind === "pool-incompatible")
      whyNot.set(name, why.because === "namespace" ? `not for namespace ${service.namespace}` : "not for its labels")
    else if (why.kind === "pool-exhausted") {
      const families = lacking.get(name) ?? new Set<string>()
      lacking.set(name, families)
      for (const family of why.wanted) if (!why.free.includes(family)) families.add(lackOf(pools.get(name), family))
    } else whyNot.set(name, describeRefusal(why))
  }
  for (const [name, families] of lacking) whyNot.set(name, [...families].sort().join(" and "))
  const together = new Map<string, string[]>()
  for (const name of pools.keys()) {
    const text = whyNot.get(name) ?? "its serviceAllocation matches no namespace"
    together.set(text, [...(together.get(text) ?? []), name])
  }
  const lines = [...together].map(([text, names]) => `${names.join(", ")}: ${text}`)
  return `no pool can serve it. ${lines.join("; ")}`
}

/** `kubectl describe` shows it as it is, and a tenant may have written a part of it. */
const shown = (text: string): string => {
  const plain = plainText(text)
  return plain.length > messageLimit ? `${plain.slice(0, messageLimit - 1)}…` : plain
}
