import { toCompact } from "../../common/collections.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { ServiceEndpoints, ParsedService } from "../../config/objects.ts"
import type { Pool } from "../../config/snapshot.ts"
import { type Ip, parseIp } from "../../protocols/ip.ts"
import type { Verdict } from "../verdict.ts"
import { type BgpDecision, type BgpReason, decideBgp } from "./bgp.ts"
import type { ElectionScope } from "./candidates.ts"
import type { ClusterView } from "./cluster-view.ts"
import type { Layer2Reason } from "./layer2-reasons.ts"
import { decideLayer2, type Layer2Decision } from "./layer2.ts"
import type { WithdrawalReason } from "./withdrawal.ts"
import { findServicePool } from "./service-pool.ts"

/** Whether and how one node announces one Service, by BGP and by layer 2. */
export type ServiceDecision =
  | ProtocolDecisions
  /** The Service is not announced by any protocol. */
  | { readonly kind: "stopped"; readonly reason: WithdrawalReason }
  /** The Service belongs to another load balancer. */
  | { readonly kind: "ignored" }

/** A node's separate BGP and layer 2 decisions for a Service whose addresses are in a pool. */
export interface ProtocolDecisions {
  readonly kind: "considered"
  readonly pool: string
  /** The addresses of the Service, in the order of its status. */
  readonly ips: readonly Ip[]
  /** The subset of `ips` to announce by layer 2. Set if just one of two pools uses layer 2, or another Service's node has the other. */
  readonly layer2Ips?: readonly Ip[]
  readonly bgp: Verdict<BgpDecision, BgpReason>
  readonly layer2: Verdict<Layer2Decision, Layer2Reason>
}

/** The reasons that apply to both BGP and layer 2. */
export type ServiceReason =
  | { readonly rule: "deleted" }
  | { readonly rule: "other-class"; readonly serviceClass?: string; readonly ownClass?: string }
  | { readonly rule: "not-load-balancer"; readonly type: string }
  | { readonly rule: "no-address" }
  | { readonly rule: "retired" }
  | { readonly rule: "invalid-address"; readonly text: string }
  | { readonly rule: "address-not-allowed"; readonly ips: readonly Ip[] }
  | { readonly rule: "gateway" | "api-address"; readonly ip: Ip }
  | { readonly rule: "pool"; readonly pool: string; readonly ips: readonly Ip[] }

export type ServiceVerdict = Verdict<ServiceDecision, ServiceReason>

/** Decides whether this node announces a part of a Service (`parts.ts`) by BGP and by layer 2. `service` is undefined if it was deleted. */
export function decideService(
  service: ParsedService | undefined,
  endpoints: ServiceEndpoints | undefined,
  view: ClusterView,
  electionOptions: ElectionScope = {},
): ServiceVerdict {
  if (service === undefined) return stop("serviceDeleted", { rule: "deleted" })
  if (!hasLoadBalancerClass(service, view.loadBalancerClass)) {
    const classes = { serviceClass: service.loadBalancerClass, ownClass: view.loadBalancerClass }
    return {
      decision: { kind: "ignored" },
      reasons: [omitUndefined<ServiceReason>({ rule: "other-class", ...classes })],
    }
  }
  if (service.type !== "LoadBalancer") {
    return stop("notLoadBalancer", { rule: "not-load-balancer", type: service.type })
  }

  const ips: Ip[] = []
  for (const { ip: text } of service.ingress) {
    const ip = parseIp(text)
    if (ip === undefined) return stop("invalidIP", { rule: "invalid-address", text })
    if (view.gateways?.includes(ip)) return stop("ipNotAllowed", { rule: "gateway", ip })
    if (view.api?.ip === ip) return stop("ipNotAllowed", { rule: "api-address", ip })
    ips.push(ip)
  }
  const [first, ...others] = ips
  if (first === undefined) return stop("noIPAllocated", { rule: "no-address" })

  const pool = findServicePool(ips, view.snapshot, service)
  if (pool === undefined) return stop("ipNotAllowed", { rule: "address-not-allowed", ips })

  const { name, l2Advertisements } = pool
  const bgp = decideBgp(service, ips, pool, endpoints, view)
  const all = pool.layer2Ips ?? [first, ...others]
  const together = decideLayer2(service, all, l2Advertisements, endpoints, view, electionOptions)

  // The node of a shared address may have no Pod of this Service. Its other address then has an election of its own.
  const lacking = together.reasons.find(({ rule }) => rule === "leader-lacks-endpoint")
  const own = lacking && all.find((ip) => electionOptions.shared?.common.includes(ip) === false)
  const apart = own && decideLayer2(service, [own], l2Advertisements, endpoints, view)
  const layer2 = apart ? { ...apart, reasons: [...apart.reasons, lacking] } : together
  const layer2Ips = own ? [own] : pool.layer2Ips
  return {
    decision: omitUndefined({ kind: "considered", pool: name, ips: toCompact(ips), layer2Ips, bgp, layer2 }),
    reasons: [{ rule: "pool", pool: name, ips }],
  }
}

/** Returns a managed Service's pool and the IPs to announce by layer 2. Undefined unless all its IPs are valid and in a pool. */
export function resolveServiceAddresses(
  service: ParsedService,
  { snapshot, loadBalancerClass }: ClusterView,
): { readonly ips: readonly [Ip, ...Ip[]]; readonly pool: Pool } | undefined {
  if (service.type !== "LoadBalancer" || !hasLoadBalancerClass(service, loadBalancerClass)) return undefined
  const [first, ...others] = service.ingress.map(({ ip }) => parseIp(ip))
  if (first === undefined || !others.every((ip) => ip !== undefined)) return undefined
  const pool = findServicePool([first, ...others], snapshot, service)
  return pool && { ips: pool.layer2Ips ?? [first, ...others], pool }
}

/** Returns true if the Service has this load-balancer class. Undefined matches a Service without a class. */
export const hasLoadBalancerClass = (service: ParsedService, ownClass: string | undefined): boolean =>
  service.loadBalancerClass === ownClass

/** The verdict on addresses that the Service has given up. */
export const retiredVerdict = stop("loadBalancerIPChanged", { rule: "retired" })

function stop(reason: WithdrawalReason, cause: ServiceReason): ServiceVerdict {
  return { decision: { kind: "stopped", reason }, reasons: [cause] }
}

export function describeServiceReason(reason: ServiceReason): string {
  switch (reason.rule) {
    case "deleted":
      return "the Service does not exist"
    case "other-class":
      return `the Service's load-balancer class is ${reason.serviceClass ?? "unset"}, but the speaker's is ${reason.ownClass ?? "unset"}`
    case "not-load-balancer":
      return `the Service's type is ${reason.type}, not LoadBalancer`
    case "no-address":
      return "no address is allocated"
    case "retired":
      return "the Service no longer has the address"
    case "invalid-address":
      return `'${reason.text}' in the Service's status is not an IP address`
    case "address-not-allowed":
      return `no single pool contains ${reason.ips.join(", ")}`
    case "gateway":
      return `${reason.ip} is the address of this node's gateway`
    case "api-address":
      return `${reason.ip} is the API server's address`
    case "pool":
      return `${reason.ips.join(", ")} from pool ${reason.pool}`
  }
}
