import { hash } from "node:crypto"
import { memoize, toCompact } from "../../common/collections.ts"
import { listAdditional, withMainOnly } from "../../config/additional-ips.ts"
import type { ParsedService } from "../../config/objects.ts"
import { type Ip, parseIp } from "../../protocols/ip.ts"
import { truncateText } from "../../common/plain-text.ts"
import { err, ok, type Result } from "../../common/result.ts"
import { prefersDualStack, getStackFamily, hasSameAddresses } from "./families.ts"
import type { SharingConstraints } from "./sharing-constraints.ts"
import type { AddressRequestError } from "./reasons.ts"

/** The annotation in which the controller records the pool of a Service. */
export const poolAnnotation = "metallb.io/ip-allocated-from-pool"
/** MetalLB's former annotation prefix, which is still accepted. */
export const legacyAnnotationPrefix = "metallb.universe.tf"

/** Reads a MetalLB annotation. The prefix `metallb.io` wins over `metallb.universe.tf`, even if its value is empty. */
const readAnnotation = ({ annotations }: ParsedService, name: string): string =>
  annotations[`metallb.io/${name}`] ?? annotations[`${legacyAnnotationPrefix}/${name}`] ?? ""

/** A request is quoted in Events, logs and the history, and can be 256 KiB long. Two pool names have at most 507 characters. */
const limitRequest = (text: string): string => truncateText(text, 512)

/** Returns the value of `metallb.io/address-pool`, or an empty string. */
export const getRequestedPool = (service: ParsedService): string =>
  limitRequest(readAnnotation(service, "address-pool"))

/** Returns the names of the requested pools: none, one, or two if the annotation has the form `a,b`. */
export function getRequestedPools(service: ParsedService): readonly string[] {
  const text = getRequestedPool(service)
  const names = text.split(",").map((name) => name.trim())
  if (names.length === 2) return [...new Set(names)]
  return text === "" ? [] : [text]
}

/** Returns true if a dual-stack Service is allowed to take its IPv4 and IPv6 addresses from different pools. */
export const canUseTwoPools = (service: ParsedService): boolean =>
  getRequestedIps(service).length === 2 ||
  getRequestedPools(service).length === 2 ||
  (service.annotations[poolAnnotation]?.includes(",") ?? false)

/**
 * Returns true if the Service got its addresses from pools that it still requests. If another pool has them by now, the pools were
 * renamed or split, and the Service's owner has asked for nothing new.
 */
export function isPoolRequestMet(service: ParsedService): boolean {
  const names = getRequestedPools(service)
  return service.annotations[poolAnnotation]?.split(",", 2).every((name) => names.includes(name)) ?? false
}

/** Returns true if the Service requests other addresses than it has, or another pool than they came from. */
export function requestsMove(service: ParsedService): boolean {
  const requested = getRequestedIps(service)
  if (requested.length > 0) return !hasSameAddresses(requested, parseCurrentAddresses(withMainOnly(service)))
  return getRequestedPools(service).length > 0 && !isPoolRequestMet(service)
}

/** The digest of a Service that requests nothing. */
export const noRequest = "none"

/** Returns a short word that changes with the pools and addresses that the Service requests. */
export function digestRequest(service: ParsedService): string {
  const parts = [getRequestedPools(service), getRequestedIps(service), listAdditional(service)]
  const text = parts.map((part) => part.toSorted().join()).join(" ")
  return text.trim() === "" ? noRequest : hash("sha256", text).slice(0, 8)
}

/** Returns the valid addresses in `status.loadBalancer.ingress`. */
export const parseCurrentAddresses = ({ ingress }: ParsedService): readonly Ip[] => parseIngress(ingress)

const parseIngress = memoize((ingress: ParsedService["ingress"]) =>
  toCompact(ingress.flatMap(({ ip }) => parseIp(ip) ?? [])),
)

/** Like `parseRequestedAddresses`, but returns an empty list for an invalid request. */
export function getRequestedIps(service: ParsedService): readonly Ip[] {
  const requested = parseRequestedAddresses(service)
  return requested.ok ? requested.value : []
}

/** Parses `metallb.io/loadBalancerIPs` or `spec.loadBalancerIP`. The list is empty if neither is set. */
export function parseRequestedAddresses(service: ParsedService): Result<readonly Ip[], AddressRequestError> {
  const text = limitRequest(readAnnotation(service, "loadBalancerIPs"))
  const inSpec = limitRequest(service.loadBalancerIP ?? "")
  if (text !== "" && inSpec !== "") return err({ kind: "requested-twice" })
  if (text === "") {
    const ip = parseIp(inSpec)
    if (ip !== undefined) return ok([ip])
    return inSpec === "" ? ok([]) : err({ kind: "spec-ip-unreadable", text: inSpec })
  }
  const addresses: Ip[] = []
  for (const part of text.split(",")) {
    const ip = parseIp(part.trim())
    if (ip === undefined) return err({ kind: "annotation-unreadable", text })
    addresses.push(ip)
  }
  const family = getStackFamily(addresses)
  return family.ok ? ok(addresses) : family
}

/** Returns true if a PreferDualStack Service that has one address should also get an address of the other IP family. */
export function canAddFamily(service: ParsedService, addresses: readonly string[]): boolean {
  // Add a second load balancer IP only if the Service has two cluster IPs. MetalLB omits this check.
  // Otherwise, the IP families would not match, and the next reconcile would remove the added IP.
  if (addresses.length !== 1 || service.clusterIPs.length !== 2 || !prefersDualStack(service)) return false
  const requested = parseRequestedAddresses(service)
  // Add no address if the Service requests a specific IP. MetalLB omits this check.
  // The next reconcile would remove the added address, because it was not requested.
  return requested.ok && requested.value.length === 0
}

/** Returns the Service's `allow-shared-ip` key, ports and selector. As in MetalLB, they control address sharing. */
export function getSharingConstraints(service: ParsedService): SharingConstraints {
  const selector = Object.entries(service.selector).sort(([a], [b]) => (a < b ? -1 : 1))
  return {
    key: service.key,
    ports: service.ports.map(({ protocol, port }) => `${protocol}/${port}`),
    sharing: readAnnotation(service, "allow-shared-ip"),
    // With `externalTrafficPolicy: Local`, Services can share an address only if they have the same Pod selector.
    backend: service.externalTrafficPolicy === "Local" ? selector.map(([k, v]) => `${k}=${v}`).join(",") : "",
  }
}
