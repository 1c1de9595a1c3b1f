import leven from "leven"
import { quoteText } from "../common/plain-text.ts"
import type { ParsedService } from "../config/objects.ts"
import { validateName } from "../config/name-syntax.ts"
import { hostnameAnnotation } from "../decisions/address-source/demand.ts"
import { legacyAnnotationPrefix, parseCurrentAddresses, poolAnnotation } from "../decisions/allocation/request.ts"
import { parseIp } from "../protocols/ip.ts"

const names = ["loadBalancerIPs", "address-pool", "allow-shared-ip", "ip-allocated-from-pool"]
const supported = new Set(
  ["metallb.io", legacyAnnotationPrefix].flatMap((prefix) => names.map((name) => `${prefix}/${name}`)),
)

/** Returns true if the Service has one of MetalLB's annotations. */
export const hasAddressRequest = ({ annotations }: ParsedService): boolean =>
  Object.keys(annotations).some((key) => supported.has(key))

/** Returns warnings for a Service's misspelled MetalLB annotations, those that were set as labels, and those of other load balancers. */
export function findAnnotationWarnings(service: ParsedService, prefix = "metallb.io"): readonly string[] {
  const { annotations, labels } = service
  const misspelt = Object.keys(annotations).filter(
    (key) =>
      !supported.has(key) && (names.includes(key) || leven(key.toLowerCase().split(/[./]/)[0] ?? "", "metallb") <= 1),
  )
  const misplaced = Object.keys(labels).filter((key) => supported.has(key) && annotations[key] === undefined)
  const hostname = annotations[hostnameAnnotation]

  return [
    ...(hostname !== undefined && validateName("label", hostname) !== undefined
      ? [`the annotation ${hostnameAnnotation} has no effect. It must be one DNS label, in lower case`]
      : []),
    ...misspelt
      .slice(0, 5)
      .map((key) => `the annotation ${quoteText(key)} is unknown and has no effect${suggestAnnotation(key, prefix)}`),
    ...names.flatMap((name) => {
      const [key, old] = [`metallb.io/${name}`, `${legacyAnnotationPrefix}/${name}`]
      const isOverridden = key in annotations && old in annotations && annotations[key] !== annotations[old]
      return isOverridden && key !== poolAnnotation
        ? `the annotation "${old}" has no effect, because "${key}" overrides it. Remove one of them`
        : []
    }),
    ...misplaced.map((key) => `the label ${quoteText(key)} has no effect. It must be an annotation`),
    ...findForeignRequests(service)
      .slice(0, 5)
      .map(
        ([key, own]) =>
          `the annotation ${quoteText(key)} has no effect here. To make such a request, use "${prefix}/${own}"`,
      ),
  ]
}

/** The annotations by which other load balancers choose a pool or share an address, and their counterparts. */
const foreignAnnotations: Readonly<Record<string, string>> = {
  "purelb.io/service-group": "address-pool",
  "eip.openelb.kubesphere.io/v1alpha2": "address-pool",
  "service.antrea.io/external-ip-pool": "address-pool",
  "purelb.io/allow-shared-ip": "allow-shared-ip",
  "lbipam.cilium.io/sharing-key": "allow-shared-ip",
  "io.cilium/lb-ipam-sharing-key": "allow-shared-ip",
}

/** Finds the unmet requests in other programs' annotations. One for addresses is known by its value, whoever has defined it. */
function findForeignRequests(service: ParsedService): readonly (readonly [key: string, own: string])[] {
  const { annotations } = service
  const has = parseCurrentAddresses(service)
  return Object.entries(annotations).flatMap(([key, value]) => {
    const own = Object.hasOwn(foreignAnnotations, key) ? foreignAnnotations[key] : undefined
    if (own !== undefined) return Object.hasOwn(annotations, `metallb.io/${own}`) ? [] : [[key, own] as const]
    if (/metallb|troupe|source|allow|whitelist|trusted|dns/i.test(key) || !/ip|addr/i.test(key)) return []
    const addresses = value
      .slice(0, 200)
      .replaceAll(/["[\]\s]/g, "")
      .split(",")
      .map((text) => parseIp(text))
    const isUnmet = addresses.every(Boolean) && addresses.some((address) => address && !has.includes(address))
    return isUnmet ? [[key, "loadBalancerIPs"] as const] : []
  })
}

function suggestAnnotation(key: string, prefix: string): string {
  const name = key.slice(key.indexOf("/") + 1)
  const distance = (known: string) => leven(known.toLowerCase(), name.toLowerCase())
  const [nearest = ""] = names.toSorted((a, b) => distance(a) - distance(b))
  return distance(nearest) > 0.6 * nearest.length ? "" : `. Did you mean "${prefix}/${nearest}"?`
}
