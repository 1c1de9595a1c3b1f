import { apiGroup } from "../../common/api-group.ts"
import { validateName } from "../../config/name-syntax.ts"
import type { ParsedService } from "../../config/objects.ts"
import type { Pool } from "../../config/snapshot.ts"
import { getIpFamily } from "../../protocols/ip.ts"
import { isEligible } from "../allocation/compatibility.ts"
import { canAddFamily, getRequestedIps, parseCurrentAddresses } from "../allocation/request.ts"

export const hostnameAnnotation = `${apiGroup}/hostname`

/** Returns the name that a Service's lease carries: that of its annotation if it is a DNS label, or else `NAME-NAMESPACE`. */
export function getHostname({ name, namespace, annotations }: ParsedService): string {
  const chosen = annotations[hostnameAnnotation] ?? ""
  return validateName("label", chosen) === undefined ? chosen : `${name}-${namespace}`.slice(0, 63).replace(/-+$/, "")
}

/** Returns true if a Service lacks an IPv4 address, and would take any from this pool. */
export function isWaitingFor(pool: Pool, service: ParsedService): boolean {
  const current = parseCurrentAddresses(service)
  if (current.some((ip) => getIpFamily(ip) === "ipv4") || getRequestedIps(service).length > 0) return false
  if (service.clusterIPs.every((ip) => ip.includes(":")) || (current.length > 0 && !canAddFamily(service, current)))
    return false
  return isEligible(pool, service)
}
