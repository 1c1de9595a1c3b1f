import { quoteName } from "../../common/plain-text.ts"
import { additionalAnnotation, allowAnnotation, maxAdditional } from "../../config/additional-ips.ts"
import type { ServiceKey } from "../../config/objects.ts"
import { quoteGoString, quoteGoList } from "../../config/go-text.ts"
import { formatKubectlSelector } from "../../config/selector.ts"
import type { PoolServiceAllocation } from "../../config/snapshot.ts"
import { type IpFamily, type Ip, parseIp } from "../../protocols/ip.ts"
import { apiGroup } from "../../common/api-group.ts"
import type { AddressCandidate } from "./address-candidate.ts"
import type { AddressUse } from "./addresses-in-use.ts"
import { type Claim, describeClaim, graceMs } from "./claim.ts"
import { noteAnnotation } from "./note.ts"

/** The reason why an address was not assigned. */
export type AllocationRefusal =
  /** `avoidedBy` is a pool that contains an address, but skips it because of `avoidBuggyIPs`. */
  | { readonly kind: "not-in-a-pool"; readonly addresses: readonly Ip[]; readonly avoidedBy?: string }
  /** The pool's `serviceAllocation` restricts the pool to other namespaces or Service labels. */
  | {
      readonly kind: "pool-incompatible"
      readonly pool: string
      readonly cause: "namespace" | "labels"
      readonly allocation: PoolServiceAllocation
    }
  /** The Service cannot share an address with the other Services that already use it. */
  | {
      readonly kind: "sharing-conflict"
      readonly service: ServiceKey
      readonly others: readonly ServiceKey[]
      /**
       * `key`: the Services lack a common `allow-shared-ip` annotation.
       * `pods`: their traffic policies or selectors differ.
       */
      readonly cause: "key" | "pods"
      /** Set if all have a sharing key and ports of their own, so that the same key, policy and selector would end the conflict. */
      readonly isMendable?: true
      /** The Services that have to leave for the wish to be met. Empty if it would be refused even then. */
      readonly blockers?: readonly ServiceKey[]
    }
  | {
      readonly kind: "port-in-use"
      readonly address: Ip
      readonly port: string
      readonly holder: ServiceKey
      readonly blockers?: readonly ServiceKey[]
    }
  /** The pool is exhausted in one of the `wanted` IP families. `free` lists the families that still have addresses. */
  | {
      readonly kind: "pool-exhausted"
      readonly pool: string
      readonly wanted: readonly IpFamily[]
      readonly free: readonly IpFamily[]
      /**
       * The addresses that the pool could assign as a last resort, one per requested IP family.
       * For example, one may be retained for another Service.
       */
      readonly fallback?: readonly AddressCandidate[]
      /** Set if the pool has an address left that a router, a node or another host has. */
      readonly inUse?: AddressUse
      /** Set if the pool has an address left that another Service has a binding claim on. */
      readonly claimed?: { readonly address: Ip; readonly claim: Claim }
    }
  | { readonly kind: "address-claimed"; readonly address: Ip; readonly claim: Claim }
  /** The Service waits for the pool of the address that it had before a restore. `isNoted`: only its annotation says so. */
  | { readonly kind: "pool-awaited"; readonly address: Ip; readonly isNoted: boolean }
  | { readonly kind: "restore-running" }
  | { readonly kind: "address-excluded"; readonly address: Ip; readonly pool: string }
  | { readonly kind: "address-of-router"; readonly address: Ip; readonly use: string }
  /** A former address that the Service could get only by requesting it. `text` is a sentence that says why. */
  | { readonly kind: "address-barred"; readonly text: string }
  | { readonly kind: "pool-unknown"; readonly pool: string }
  | { readonly kind: "none-available" }
  | { readonly kind: "request-family"; readonly addresses: readonly Ip[] }
  | { readonly kind: "request-pool"; readonly addresses: readonly Ip[]; readonly pool: string }
  | AddressRequestError
  | IpFamilyError

/** An error in `metallb.io/loadBalancerIPs` or `spec.loadBalancerIP`. */
export type AddressRequestError =
  | { readonly kind: "requested-twice" }
  /** A requested host part, such as `::53`, fits several pools. */
  | { readonly kind: "pool-ambiguous"; readonly address: Ip; readonly pools: readonly string[] }
  | { readonly kind: "annotation-unreadable"; readonly text: string }
  | { readonly kind: "spec-ip-unreadable"; readonly text: string }
  | IpFamilyError

/** The reason why a list of addresses is neither single-stack nor dual-stack. */
export type IpFamilyError = {
  readonly kind: "addresses-unreadable" | "addresses-same-family" | "addresses-count"
  readonly addresses: readonly string[]
}

/** The reason why a Service does not get an additional address. */
export type AdditionalRefusal =
  | AllocationRefusal
  | { readonly kind: "not-an-address" }
  | { readonly kind: "too-many" }
  | { readonly kind: "no-main-address"; readonly family: IpFamily }
  | { readonly kind: "not-allowed"; readonly pool: string }

/** One step in the reasoning of an allocation decision, such as skipping a pool or keeping an address. */
export type AllocationReason =
  | { readonly kind: "not-a-load-balancer"; readonly type: string }
  | { readonly kind: "no-pools" }
  | { readonly kind: "no-cluster-ips" }
  | { readonly kind: "dual-stack-needs-two-cluster-ips"; readonly clusterIPs: readonly string[] }
  | { readonly kind: "current-family-unknown"; readonly error: IpFamilyError }
  | { readonly kind: "service-family-unknown"; readonly error: IpFamilyError }
  | { readonly kind: "family-changed"; readonly current: readonly string[]; readonly wanted: StackFamily }
  | { readonly kind: "kept"; readonly addresses: readonly Ip[]; readonly pool: string }
  | { readonly kind: "not-kept"; readonly addresses: readonly Ip[]; readonly refusal: AllocationRefusal }
  /** The Service can no longer share its addresses, but keeps them for a moment, in which the others may get the same edit. */
  | { readonly kind: "sharers-awaited"; readonly refusal: AllocationRefusal }
  | { readonly kind: "other-pool-requested"; readonly pool: string; readonly current: string }
  | { readonly kind: "other-addresses-requested"; readonly addresses: readonly Ip[]; readonly current: readonly Ip[] }
  | { readonly kind: "request-invalid"; readonly error: AddressRequestError }
  | {
      readonly kind: "pool-skipped"
      readonly pool: string
      readonly cause: "auto-assign-off" | AllocationRefusal
    }
  | {
      readonly kind: "assigned"
      readonly addresses: readonly Ip[]
      readonly pool: string
      readonly method: AssignmentMethod
    }
  | { readonly kind: "not-restored"; readonly address: Ip; readonly cause: AllocationRefusal }
  /** A pool with `keep-host-bits` replaces an address that is in no pool. `isKept` says whether both have the same host part. */
  | { readonly kind: "replaced"; readonly from: Ip; readonly to: Ip }
  | { readonly kind: "renumbered"; readonly from: Ip; readonly to: Ip; readonly isKept: boolean }
  | { readonly kind: "address-in-use"; readonly address: Ip; readonly use: AddressUse }
  /** The Service keeps an address that has moved from the pool that it requests to `pool`. */
  | { readonly kind: "pool-renamed"; readonly requested: string; readonly pool: string }
  /** Another host has answered for the address that was just chosen, so the Service chooses again. */
  | { readonly kind: "choice-taken"; readonly address: Ip }
  | { readonly kind: "retention-overridden"; readonly address: Ip; readonly service: ServiceKey }
  /** The Service keeps an address that is reserved for `service`. */
  | { readonly kind: "reserved-for-other"; readonly address: Ip; readonly service: ServiceKey }
  /** The Service keeps its addresses, because it cannot yet have those that it has a claim on. */
  | { readonly kind: "claim-unmet"; readonly addresses: readonly Ip[]; readonly refusal: AllocationRefusal }
  | { readonly kind: "additional"; readonly address: Ip; readonly pool: string; readonly isNew: boolean }
  | { readonly kind: "additional-refused"; readonly entry: string; readonly refusal: AdditionalRefusal }
  | { readonly kind: "family-not-added"; readonly refusal: AllocationRefusal }
  | { readonly kind: "not-assigned"; readonly refusal: AllocationRefusal }

/** The IP family of a single-stack Service, or `dual`. */
export type StackFamily = IpFamily | "dual"
/** How a Service's address was chosen, listed in order of precedence. `assignmentMethodText` explains each value. */
export type AssignmentMethod =
  | "requested-addresses"
  | "reserved"
  | "previous-addresses"
  | "host-part"
  | "requested-pool"
  | "pool-selects-service"
  | "automatic"
  | "second-ip-family"

/** Describes each way that a Service can get its addresses. Used in Service conditions, `troupe explain` and `troupe plan`. */
export const assignmentMethodText: Readonly<Record<AssignmentMethod, string>> = {
  "requested-addresses": "requested by address",
  reserved: "the pool reserves the address for this Service",
  "previous-addresses": "the Service gets its previous address back",
  "host-part": "the Service keeps the host part of its previous address",
  "requested-pool": "the Service requests this pool",
  "pool-selects-service": "the pool's serviceAllocation selects this Service",
  automatic: "assigned automatically",
  "second-ip-family": "a second IP family is added because the Service prefers dual-stack",
}

/** The spelling of each family in messages, as in MetalLB. */
export const ipFamilyNames: Readonly<Record<StackFamily, string>> = { ipv4: "IPv4", ipv6: "IPv6", dual: "dual" }

/** Describes why an address allocation failed. Uses MetalLB's message if MetalLB has one for that error. */
export function describeRefusal(refusal: AllocationRefusal): string {
  switch (refusal.kind) {
    case "not-in-a-pool":
      return `${quoteGoList(refusal.addresses)} is not allowed in config${refusal.avoidedBy ? `: ${describeAvoided(refusal.avoidedBy)}` : ""}`
    case "pool-incompatible":
      return `pool ${refusal.pool} not compatible for ip assignment: the pool is restricted to ${describeAdmitted(refusal)}`
    case "sharing-conflict":
      if (refusal.cause === "pods")
        return `${quoteGoString(refusal.service)} can't share the address of ${listFirst(refusal.others, ",")}: the sharing keys are equal, but both need the same externalTrafficPolicy and, if it is Local, the same selector`
      return `can't change sharing key for ${quoteGoString(refusal.service)}, address also in use by ${listFirst(refusal.others, ",")}`
    case "port-in-use":
      return `port ${refusal.port} is already in use on ${quoteGoString(refusal.address)}`
    case "pool-exhausted":
      if (refusal.fallback !== undefined)
        return `pool ${refusal.pool} has no free address: each remaining address is either retained for the Service that had it before, or already in use on the network`
      return (
        describeExhausted(refusal.pool, refusal.wanted, refusal.free) +
        (refusal.inUse ? `: ${describeUse(refusal.inUse)}` : "") +
        (refusal.claimed ? `: ${describeRefusal({ kind: "address-claimed", ...refusal.claimed })}` : "")
      )
    case "address-claimed":
      return `${refusal.address} is ${describeClaim(refusal.claim)}`
    case "pool-awaited":
      return `the Service had ${refusal.address} before a restore${refusal.isNoted ? `, says its annotation ${noteAnnotation},` : ""} and waits for at most ${refusal.isNoted ? "five minutes" : "an hour"} for a pool that offers it this address`
    case "restore-running":
      return "the Service is being restored and has no address to return to, so it waits until the other restored Services have theirs"
    case "address-excluded":
      return `${refusal.address} is excluded by the annotation ${apiGroup}/exclude of pool ${refusal.pool}`
    case "address-of-router":
      return describeRouter(refusal.use)
    case "address-barred":
      return refusal.text
    case "pool-unknown":
      return `unknown pool ${quoteGoString(refusal.pool)}`
    case "none-available":
      return "no available IPs"
    case "request-family":
      return `requested loadBalancer IP(s) ${quoteGoList(refusal.addresses)} does not match the ipFamily of the service`
    case "request-pool":
      return `requested loadBalancer IP(s) ${quoteGoList(refusal.addresses)} is not compatible with requested address pool ${quoteName(refusal.pool)}`
    case "requested-twice":
      return "service can not have both metallb.io/loadBalancerIPs and svc.Spec.LoadBalancerIP"
    case "pool-ambiguous":
      return `the requested host part ${refusal.address} fits the pools ${listFirst(refusal.pools, ", ")}. Name one of them in metallb.io/address-pool`
    case "annotation-unreadable":
      return `invalid metallb.io/loadBalancerIPs: ${quoteGoString(refusal.text)}`
    case "spec-ip-unreadable":
      return `invalid spec.loadBalancerIP ${quoteGoString(refusal.text)}`
    case "addresses-unreadable":
      return `IPFamilyForAddresses: Invalid address ${quoteGoList(refusal.addresses)}`
    case "addresses-same-family":
      return `IPFamilyForAddresses: same address family ${quoteGoList(refusal.addresses)}`
    case "addresses-count":
      return `IPFamilyForAddresses: invalid ips length ${refusal.addresses.length} ${quoteGoList(refusal.addresses)}`
    default:
      return refusal satisfies never
  }
}

/** Like `describeRefusal`, but begins with the plain cause where MetalLB's message misleads. Events keep that message. */
export function describeCause(refusal: AllocationRefusal): string {
  if (refusal.kind !== "sharing-conflict" || refusal.cause === "pods") return describeRefusal(refusal)
  return `the address is in use by Service ${listFirst(refusal.others, ", ")}, and only Services with the same sharing key can share one`
}

/** Returns the advice for a request that lists more addresses than a Service can have as its main ones. */
export function adviseOnList(refusal: AllocationRefusal): string | undefined {
  const isList =
    refusal.kind === "spec-ip-unreadable" || refusal.kind === "annotation-unreadable"
      ? refusal.text.split(/[\s,;]+/).filter((part) => parseIp(part)).length > 1
      : refusal.kind === "addresses-same-family" || refusal.kind === "addresses-count"
  return isList
    ? `metallb.io/loadBalancerIPs takes one address of each family, with a comma between them. List the others in the annotation ${additionalAnnotation}, which their pool must allow`
    : undefined
}

export const describeAvoided = (pool: string): string =>
  `pool ${pool} has avoidBuggyIPs, and skips addresses that end in .0 or .255`

const describeRouter = (use: string): string => `${use}, and a router's address is never assigned`

export const describeUse = ({ kind, text, isAnnounced }: AddressUse): string =>
  kind === "router"
    ? describeRouter(text)
    : `${text}, and is ${isAnnounced ? "never assigned" : "assigned only on request"}`

const maxListed = 5

function listFirst(all: readonly string[], separator: string): string {
  const more = all.length > maxListed ? ` and ${all.length - maxListed} more` : ""
  return all.slice(0, maxListed).join(separator) + more
}

function describeAdmitted({ cause, allocation }: Extract<AllocationRefusal, { kind: "pool-incompatible" }>): string {
  if (allocation.isClosed && cause === "namespace") return "namespaces that match its namespaceSelectors, and none does"
  return cause === "namespace"
    ? `Services in namespace ${listFirst([...allocation.namespaces].sort(), ", ")}`
    : `Services with the labels ${listFirst(allocation.serviceSelectors.map(formatKubectlSelector), " or ")}`
}

/** Formats MetalLB's error for an exhausted pool. It names the missing IP family, unless the pool has no free address at all. */
function describeExhausted(pool: string, wanted: readonly IpFamily[], free: readonly IpFamily[]): string {
  if (free.length === 0) return `no available IPs in pool ${pool}`
  const [only] = wanted
  const family = wanted.length === 1 && only !== undefined ? ipFamilyNames[only] : "dual"
  return `no available IPs in pool ${pool} for ${family} IPFamily`
}

/** Describes one step of an address allocation decision, for `troupe explain`, `troupe plan` and `troupe diagnose`. */
export function describeAllocationReason(reason: AllocationReason): string {
  switch (reason.kind) {
    case "not-a-load-balancer":
      return `type is ${reason.type}, not LoadBalancer`
    case "no-pools":
      return "there are no address pools"
    case "no-cluster-ips":
      return "No ClusterIPs"
    case "dual-stack-needs-two-cluster-ips":
      return `Service requires dual stack but not enough clusterips [${reason.clusterIPs.join(" ")}]`
    case "current-family-unknown":
    case "service-family-unknown":
    case "request-invalid":
      return describeRefusal(reason.error)
    case "family-changed":
      return `cannot keep ${reason.current.join(", ")} because the Service's IP family is now ${ipFamilyNames[reason.wanted]}`
    case "kept":
      return `keeps ${reason.addresses.join(", ")} (pool ${reason.pool})`
    case "not-kept":
      return `cannot keep ${reason.addresses.join(", ")}: ${describeCause(reason.refusal)}`
    case "sharers-awaited":
      return `${describeCause(reason.refusal)}. The Service keeps the address for ${graceMs / 1_000} s, in case the others get the same edit`
    case "other-pool-requested":
      return `the Service requests pool ${quoteName(reason.pool)}, but has an address from pool ${reason.current}`
    case "other-addresses-requested":
      return `the Service requests ${reason.addresses.join(", ")}, but has ${reason.current.join(", ")}`
    case "pool-skipped":
      return reason.cause === "auto-assign-off"
        ? `pool ${reason.pool} has autoAssign false`
        : describeRefusal(reason.cause)
    case "assigned":
      return `gets ${reason.addresses.join(", ")} (pool ${reason.pool}, ${assignmentMethodText[reason.method]})`
    case "not-restored":
      return `cannot restore the Service's previous address${describeNotRestored(reason.address, reason.cause)}`
    case "replaced":
      return `the DHCP server has replaced ${reason.from} with ${reason.to}`
    case "renumbered":
      return reason.isKept
        ? `${reason.from} is renumbered to ${reason.to}, with the same host part`
        : `${reason.from} is renumbered to ${reason.to}, because its host part is not available in the pool`
    case "address-in-use":
      return reason.use.text
    case "pool-renamed":
      return `the Service requests pool ${reason.requested}, but its address is now in pool ${reason.pool}, so it would not get the address if it were created again`
    case "choice-taken":
      return `another host answers for ${reason.address}, which was just chosen for the Service`
    case "retention-overridden":
      return `${reason.address} is reassigned because no equally good address is free. The address was retained for Service ${reason.service}, which had it before`
    case "reserved-for-other":
      return `${reason.address} is reserved for Service ${reason.service}, which gets it when this Service gives it up`
    case "claim-unmet":
      return `cannot move to ${reason.addresses.join(", ")} yet: ${describeRestoreFailure(reason.refusal)}`
    case "additional":
      return `${reason.isNew ? "gets" : "keeps"} the additional address ${reason.address} (pool ${reason.pool})`
    case "additional-refused":
      return `the Service does not get the additional address ${quoteGoString(reason.entry)}: ${describeAdditionalRefusal(reason.refusal)}`
    case "family-not-added":
      return `cannot assign additional IP in PreferDualStack: ${describeRefusal(reason.refusal)}`
    case "not-assigned":
      return describeCause(reason.refusal)
    default:
      return reason satisfies never
  }
}

function describeAdditionalRefusal(refusal: AdditionalRefusal): string {
  if (refusal.kind === "not-an-address") return "it is not an IP address"
  if (refusal.kind === "too-many") return `a Service can have at most ${maxAdditional}`
  if (refusal.kind === "no-main-address") return `it has no main ${ipFamilyNames[refusal.family]} address`
  if (refusal.kind === "not-allowed")
    return `pool ${refusal.pool} lacks the annotation ${allowAnnotation}, so a Service can only keep one former address of each family`
  if (refusal.kind === "not-in-a-pool")
    return refusal.avoidedBy ? describeAvoided(refusal.avoidedBy) : "it is in no pool"
  return describeRestoreFailure(refusal)
}

function describeNotRestored(address: Ip, cause: AllocationRefusal): string {
  if (["not-in-a-pool", "pool-incompatible", "request-pool"].includes(cause.kind))
    return `: ${address} is in no pool that the Service can use`
  return cause.kind === "address-barred" ? `: ${cause.text}` : ` ${address}: ${describeRestoreFailure(cause)}`
}

function describeRestoreFailure(cause: AllocationRefusal): string {
  return cause.kind === "sharing-conflict"
    ? `the address is already in use by Service ${listFirst(cause.others, ", ")}`
    : describeRefusal(cause)
}

/**
 * Returns extra notes for the message of a Service's `AddressAssigned` condition.
 * For example, a note says that a previous address was restored, or that an address is already in use.
 */
export const describeRetention = (reasons: readonly AllocationReason[]): readonly string[] =>
  reasons.flatMap((reason) => {
    if (reason.kind === "assigned" && reason.method === "previous-addresses")
      return "the Service's previous address was restored"
    return [
      "additional",
      "additional-refused",
      "not-restored",
      "choice-taken",
      "replaced",
      "renumbered",
      "address-in-use",
      "retention-overridden",
    ].includes(reason.kind)
      ? describeAllocationReason(reason)
      : []
  })
