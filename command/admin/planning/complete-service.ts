import {
  isObject,
  type JsonObject,
  asArray,
  asObjectArray,
  getObjectAt,
  asString,
  asStringArray,
} from "../../../common/json.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import type { ObjectSet } from "../manifests/objects.ts"

/** The IP families of a cluster, primary first. */
export type ClusterIpFamilies = readonly ["IPv4" | "IPv6"] | readonly ["IPv4" | "IPv6", "IPv4" | "IPv6"]

/**
 * Infers the cluster's IP families, primary first, from ServiceCIDRs, Pod CIDRs and cluster IPs. `isCertain` is false if
 * single-stack is only assumed.
 */
export function inferClusterFamilies(objects: ObjectSet): {
  readonly families: ClusterIpFamilies
  readonly isCertain: boolean
} {
  const all = [...objects.values()]
  const listKind = (wanted: string) => all.filter(({ kind }) => kind === wanted)
  const services = listKind("Service")
  const own = services.find((service) => asString(getObjectAt(service, "metadata")["name"]) === "kubernetes")
  const ranges = listKind("ServiceCIDR").flatMap((object) => asStringArray(getObjectAt(object, "spec")["cidrs"]))
  const networks = listKind("Node").flatMap((object) => asStringArray(getObjectAt(object, "spec")["podCIDRs"]))

  // The first hint decides. The Service `kubernetes` leads, because it always has the primary family.
  const firstIps = [own, ...services].map((service) => listClusterIps(service)[0] ?? "")
  const primaryHints = [...firstIps, ...ranges, ...networks]
  const primary = primaryHints.map(getFamily).find((family) => family !== undefined) ?? "IPv4"
  const other = primary === "IPv4" ? "IPv6" : "IPv4"

  // Any hint is enough. Pods can have a family that Services lack, so their CIDRs count only if there is no ServiceCIDR.
  const dualStackHints = [...services.flatMap(listClusterIps), ...ranges, ...(ranges.length > 0 ? [] : networks)]
  const isDualStack = dualStackHints.some((text) => getFamily(text) === other)
  return {
    families: isDualStack ? [primary, other] : [primary],
    isCertain: isDualStack || ranges.length + networks.length > 0,
  }
}

const listClusterIps = (service: JsonObject | undefined): readonly string[] => {
  const { clusterIPs, clusterIP } = getObjectAt(service, "spec")
  const all = asStringArray(clusterIPs)
  return all.length > 0 || typeof clusterIP !== "string" ? all : [clusterIP]
}
const getFamily = (ip: string) => (ip.includes(":") ? "IPv6" : ip.includes(".") ? "IPv4" : undefined)

/**
 * Applies the API server's defaults that affect a Service's addresses. Clears `status.loadBalancer` unless the Service's type is
 * LoadBalancer. Omitted IP families are taken from `before`, the previous version of the Service.
 */
export function applyServiceDefaults(
  service: JsonObject,
  families: ClusterIpFamilies,
  before?: JsonObject,
): JsonObject {
  const { ipFamilyPolicy, ipFamilies: familiesBefore } = getObjectAt(before, "spec")
  const spec = { ipFamilyPolicy, ipFamilies: familiesBefore, ...getObjectAt(service, "spec") } as JsonObject
  const type = asString(spec["type"]) || "ClusterIP"
  const status = type === "LoadBalancer" ? service["status"] : { ...getObjectAt(service, "status"), loadBalancer: {} }
  const existingIPs = listClusterIps(service)
  if (type === "ExternalName" || existingIPs.includes("None")) return { ...service, spec: { ...spec, type }, status }

  const policy = asString(spec["ipFamilyPolicy"]) || "SingleStack"
  const named = asStringArray(spec["ipFamilies"])
  const [first = families[0]] = named.length > 0 ? named : existingIPs.flatMap((ip) => getFamily(ip) ?? [])
  const second = named[1] ?? (first === "IPv4" ? "IPv6" : "IPv4")
  const isDualStack = policy === "RequireDualStack" || (policy === "PreferDualStack" && families.length === 2)
  const ipFamilies = isDualStack ? [first, second] : [first]
  const ips = ipFamilies.map((family) => existingIPs.find((ip) => getFamily(ip) === family) ?? getPlaceholderIp(family))

  return {
    ...service,
    spec: {
      externalTrafficPolicy: type === "ClusterIP" ? undefined : "Cluster",
      ...spec,
      type,
      ipFamilyPolicy: policy,
      ipFamilies,
      clusterIP: ips[0],
      clusterIPs: ips,
      ports: asArray(spec["ports"]).map((port) => (isObject(port) ? completePort(port, before) : port)),
    },
    status,
  }
}

/** A port that names no node port keeps the one that it had under its name. */
function completePort(port: JsonObject, before: JsonObject | undefined): JsonObject {
  const old = asObjectArray(getObjectAt(before, "spec")["ports"]).find(({ name }) => name === port["name"])
  return omitUndefined({ protocol: "TCP", targetPort: port["port"], nodePort: old?.["nodePort"], ...port })
}

/** Returns a stand-in for a cluster IP that is not assigned yet. Only its family matters. */
const getPlaceholderIp = (family: string): string => (family === "IPv6" ? "::" : "0.0.0.0")
