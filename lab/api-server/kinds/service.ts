import { type StatusCause, duplicateValue, invalidValue } from "../../../kubernetes/schema/causes.ts"
import { formatValue, isJsonEqual, isJsonObject, type JsonObject } from "../../../kubernetes/schema/json.ts"
import { getValueAt, cloneJson, type KubeObject, getArrayAt, getStringAt } from "../object.ts"
import { ApiError } from "../status.ts"
import type { ServiceAllocator } from "./allocator.ts"
import type { KindRules } from "./kind.ts"
import { validateService, isExposed, isHeadless } from "../../../kubernetes/schema/service.ts"

// This file implements the defaults of Services and their cluster IP and node port allocation, as in kube-apiserver.

const hasClusterIp = (service: KubeObject): boolean => getType(service) !== "ExternalName"
const mayHaveNodePorts = (service: KubeObject): boolean =>
  getType(service) === "NodePort" || getType(service) === "LoadBalancer"
const hasNodePorts = (service: KubeObject): boolean =>
  getType(service) === "NodePort" ||
  (getType(service) === "LoadBalancer" && getValueAt(service, "spec", "allocateLoadBalancerNodePorts") !== false)
const getType = (service: KubeObject): string => getStringAt(service, "spec", "type")
const needsHealthPort = (service: KubeObject): boolean =>
  getType(service) === "LoadBalancer" && getStringAt(service, "spec", "externalTrafficPolicy") === "Local"

const hasSelector = (service: KubeObject): boolean => {
  const selector = getValueAt(service, "spec", "selector")
  return isJsonObject(selector) && Object.keys(selector).length > 0
}

/** Creates the REST strategy for Services. Cluster IPs and node ports come from `allocator`. */
export function createServiceRules(allocator: ServiceAllocator): KindRules {
  return {
    applyDefaults,
    prepare,
    validate: (object, old, subresource) => validateService(object, old, subresource, allocator.portRange),
    warn: listDeprecations,
    allocate: (object, old) => allocate(allocator, object, old),
    // Since Kubernetes 1.36, the name may start with a digit.
    names: "label",
    canCreateOnUpdate: true,
    returnsDeleted: true,
    hasStatusSubresource: true,
    selectable: {
      "spec.clusterIP": (object) => getStringAt(object, "spec", "clusterIP"),
      "spec.type": getType,
    },
  }
}

function listDeprecations(service: KubeObject): readonly string[] {
  const warnings: string[] = []
  if (getArrayAt(service, "spec", "externalIPs").length > 0 && hasClusterIp(service) && !isHeadless(service))
    warnings.push("spec.externalIPs is deprecated and may no longer be implemented in some clusters")
  if (getStringAt(service, "spec", "trafficDistribution") === "PreferClose")
    warnings.push('spec.trafficDistribution: "PreferClose" is deprecated; use "PreferSameZone"')
  return warnings
}

function ensureSpec(service: KubeObject): JsonObject {
  service.spec ??= {}
  return service.spec
}

function getPorts(service: KubeObject): JsonObject[] {
  return getArrayAt(service, "spec", "ports").filter(isJsonObject)
}

function applyDefaults(service: KubeObject): void {
  const spec = ensureSpec(service)
  spec["type"] ??= "ClusterIP"
  spec["sessionAffinity"] ??= "None"
  if (spec["sessionAffinity"] === "None") delete spec["sessionAffinityConfig"]
  else spec["sessionAffinityConfig"] ??= { clientIP: { timeoutSeconds: 10_800 } }
  for (const port of getPorts(service)) {
    port["protocol"] ??= "TCP"
    port["targetPort"] ??= port["port"]
  }
  if (isExposed(service)) spec["externalTrafficPolicy"] ??= "Cluster"
  if (hasClusterIp(service)) spec["internalTrafficPolicy"] ??= "Cluster"
  if (getType(service) === "LoadBalancer") {
    spec["allocateLoadBalancerNodePorts"] ??= true
    for (const entry of getArrayAt(service, "status", "loadBalancer", "ingress")) {
      if (isJsonObject(entry) && typeof entry["ip"] === "string") entry["ipMode"] ??= "VIP"
    }
  }
  for (const condition of getArrayAt(service, "status", "conditions")) {
    if (!isJsonObject(condition)) continue
    condition["lastTransitionTime"] ??= null
    condition["reason"] ??= ""
    condition["message"] ??= ""
  }
}

function prepare(service: KubeObject, old: KubeObject | undefined, subresource: string): void {
  if (subresource === "status") {
    if (old?.spec !== undefined) service.spec = cloneJson(old.spec)
    const status = (service.status ??= {})
    if (!isJsonObject(status["loadBalancer"])) status["loadBalancer"] = {}
    return
  }
  service.status = old?.status === undefined ? { loadBalancer: {} } : cloneJson(old.status)
  if (getType(service) !== "LoadBalancer") service.status["loadBalancer"] = {}
  if (old === undefined) return
  keepAllocated(service, old)
  dropForType(service, old)
}

/** Copies the allocated cluster IPs and node ports from the old Service if the update omits them. */
function keepAllocated(service: KubeObject, old: KubeObject): void {
  const spec = ensureSpec(service)
  if (hasClusterIp(service) && hasClusterIp(old)) {
    if (spec["clusterIP"] === undefined && spec["clusterIPs"] === undefined) {
      copyFields(old, service, ["clusterIP", "clusterIPs"])
    } else if (spec["clusterIPs"] === undefined && spec["clusterIP"] === getValueAt(old, "spec", "clusterIP")) {
      copyFields(old, service, ["clusterIPs"])
    } else if (
      spec["clusterIP"] !== getValueAt(old, "spec", "clusterIP") &&
      isJsonEqual(spec["clusterIPs"], getValueAt(old, "spec", "clusterIPs"))
    ) {
      // The update changed `spec.clusterIP` but not `spec.clusterIPs`, so set `clusterIPs` to match.
      spec["clusterIPs"] = [spec["clusterIP"]]
    } else if (spec["clusterIP"] === undefined) spec["clusterIP"] = getArrayAt(service, "spec", "clusterIPs")[0]
    for (const field of ["ipFamilies", "ipFamilyPolicy"])
      if (spec[field] === undefined) copyFields(old, service, [field])
  }
  if (hasNodePorts(service) && mayHaveNodePorts(old)) {
    for (const port of getPorts(service)) {
      if (port["nodePort"] !== undefined) continue
      const before = getPorts(old).find(
        (previous) => previous["port"] === port["port"] && previous["protocol"] === port["protocol"],
      )
      if (before?.["nodePort"] !== undefined) port["nodePort"] = before["nodePort"]
    }
  }
  if (needsHealthPort(service) && needsHealthPort(old) && spec["healthCheckNodePort"] === undefined)
    copyFields(old, service, ["healthCheckNodePort"])
}

function copyFields(from: KubeObject, to: KubeObject, fields: readonly string[]): void {
  for (const field of fields) {
    const value = getValueAt(from, "spec", field)
    if (value !== undefined) ensureSpec(to)[field] = cloneJson(value)
  }
}

/**
 * After a change of the Service type, removes the fields that only the old type allows. If the same update also modified such a
 * field, the field is kept, so that validation rejects it.
 */
function dropForType(service: KubeObject, old: KubeObject): void {
  const spec = ensureSpec(service)
  const drop = (field: string) => {
    if (isJsonEqual(spec[field], getValueAt(old, "spec", field))) delete spec[field]
  }
  if (hasClusterIp(old) && !hasClusterIp(service)) {
    for (const field of ["clusterIP", "clusterIPs", "ipFamilies", "ipFamilyPolicy", "internalTrafficPolicy"])
      drop(field)
  }
  if (mayHaveNodePorts(old) && !mayHaveNodePorts(service)) {
    for (const [i, port] of getPorts(service).entries()) {
      const before = getPorts(old).find((previous) => previous["nodePort"] === port["nodePort"]) ?? getPorts(old)[i]
      if (before?.["nodePort"] === port["nodePort"]) delete port["nodePort"]
    }
  }
  if (needsHealthPort(old) && !needsHealthPort(service)) drop("healthCheckNodePort")
  if (isExposed(old) && !isExposed(service)) drop("externalTrafficPolicy")
  if (getType(old) === "LoadBalancer" && getType(service) !== "LoadBalancer") {
    drop("allocateLoadBalancerNodePorts")
    drop("loadBalancerClass")
  }
}

function allocate(
  allocator: ServiceAllocator,
  service: KubeObject,
  old: KubeObject | undefined,
): readonly StatusCause[] {
  const spec = ensureSpec(service)
  if (!hasClusterIp(service)) return []
  const causes = [...assignFamilies(allocator, service, old)]
  if (causes.length > 0) return causes
  if (isHeadless(service)) spec["clusterIPs"] = ["None"]
  else causes.push(...assignClusterIps(allocator, service, old))
  if (mayHaveNodePorts(service)) causes.push(...assignNodePorts(allocator, service, old))
  checkHealthPort(allocator, spec["healthCheckNodePort"])
  if (needsHealthPort(service) && spec["healthCheckNodePort"] === undefined) {
    spec["healthCheckNodePort"] = allocator.findFreeNodePort("TCP", new Set(listUsedPorts(service)))
  }
  return causes
}

/** Rejects a `healthCheckNodePort` outside the NodePort range with HTTP status 500, as kube-apiserver does. */
function checkHealthPort({ portRange: [first, last] }: ServiceAllocator, port: unknown): void {
  if (typeof port !== "number" || (port >= first && port <= last)) return
  const range = `The range of valid ports is ${first}-${last}`
  const message = `failed to allocate requested HealthCheck NodePort ${port}: provided port is not in the valid range. ${range}`
  throw new ApiError(500, "InternalError", `Internal error occurred: ${message}`, { causes: [{ message }] })
}

function assignFamilies(
  allocator: ServiceAllocator,
  service: KubeObject,
  old: KubeObject | undefined,
): readonly StatusCause[] {
  const spec = ensureSpec(service)
  const [primary = "IPv4", secondary] = allocator.families
  const wanted = getArrayAt(service, "spec", "ipFamilies").map(formatValue)
  const clusterIps = getArrayAt(service, "spec", "clusterIPs")
    .map(formatValue)
    .filter((address) => address !== "None")
  for (const [i, address] of (clusterIps.length > 0 ? clusterIps : [getStringAt(spec, "clusterIP")]).entries()) {
    if (address !== "" && address !== "None") wanted[i] ??= address.includes(":") ? "IPv6" : "IPv4"
  }

  for (const [i, family] of wanted.entries()) {
    if (family !== primary && family !== secondary) {
      return [invalidValue(`spec.ipFamilies[${i}]`, family, "not configured on this cluster")]
    }
  }

  if (isHeadless(service) && !hasSelector(service)) return assignHeadlessFamilies(spec, wanted, primary)
  const policy = spec["ipFamilyPolicy"] ?? (clusterIps.length > 1 ? "RequireDualStack" : "SingleStack")
  if (policy === "RequireDualStack" && secondary === undefined) {
    return [invalidValue("spec.ipFamilyPolicy", policy, "this cluster is not configured for dual-stack services")]
  }
  if (policy === "SingleStack" && wanted.length > 1) {
    const before = getValueAt(old, "spec", "ipFamilyPolicy")
    if (old === undefined || before === "SingleStack") {
      const text = "must be 'RequireDualStack' or 'PreferDualStack' when multiple IP families are specified"
      return [invalidValue("spec.ipFamilyPolicy", policy, text)]
    }
    wanted.length = 1
    if (clusterIps.length > 1) spec["clusterIPs"] = clusterIps.slice(0, 1)
  }

  if (wanted.length === 0) wanted.push(primary)
  if (policy !== "SingleStack" && secondary !== undefined && wanted.length === 1) {
    wanted.push(wanted[0] === primary ? secondary : primary)
  }

  spec["ipFamilies"] = wanted
  spec["ipFamilyPolicy"] = policy
  return []
}

/** Sets the IP families of a headless Service that has no selector. Such a Service can be dual-stack in any cluster. */
function assignHeadlessFamilies(spec: JsonObject, wanted: string[], primary: string): readonly StatusCause[] {
  spec["ipFamilyPolicy"] ??= "RequireDualStack"
  if (wanted.length === 0) wanted.push(primary)
  if (spec["ipFamilyPolicy"] !== "SingleStack" && wanted.length === 1)
    wanted.push(wanted[0] === "IPv4" ? "IPv6" : "IPv4")
  spec["ipFamilies"] = wanted
  return []
}

function assignClusterIps(
  allocator: ServiceAllocator,
  service: KubeObject,
  old: KubeObject | undefined,
): readonly StatusCause[] {
  const spec = ensureSpec(service)
  const wanted = getArrayAt(service, "spec", "clusterIPs").map(formatValue)
  if (wanted.length === 0 && getStringAt(spec, "clusterIP") !== "") wanted.push(getStringAt(spec, "clusterIP"))
  const mismatches = findFamilyMismatches(service, wanted)
  if (mismatches.length > 0) return mismatches

  const previous = getArrayAt(old, "spec", "clusterIPs")
  const result: string[] = []
  for (const [i, family] of getArrayAt(service, "spec", "ipFamilies").map(formatValue).entries()) {
    const requested = wanted[i]
    if (requested !== undefined) {
      const isOwned = previous.includes(requested)
      const fail = (reason: string) =>
        invalidValue("spec.clusterIPs", [requested], `failed to allocate IP ${requested}: ${reason}`)
      if (!isOwned && !allocator.covers(requested)) {
        return [fail("the provided network does not match the current range")]
      }
      if (!isOwned && allocator.isAddressInUse(requested)) return [fail("provided IP is already allocated")]
      result.push(requested)
      continue
    }

    const free = allocator.findFreeAddress(family === "IPv6" ? "IPv6" : "IPv4")
    if (free === undefined)
      return [invalidValue(`spec.clusterIPs[${i}]`, "", "failed to allocate a serviceIP: range is full")]
    result.push(free)
  }

  spec["clusterIPs"] = result
  spec["clusterIP"] = result[0]
  return []
}

function findFamilyMismatches(service: KubeObject, wanted: readonly string[]): readonly StatusCause[] {
  return getArrayAt(service, "spec", "ipFamilies")
    .map(formatValue)
    .flatMap((family, i) => {
      const requested = wanted[i]
      if (requested === undefined || requested.includes(":") === (family === "IPv6")) return []
      const text = `expected an ${family} value as indicated by \`ipFamilies[${i}]\``
      return [invalidValue(`spec.clusterIPs[${i}]`, requested, text)]
    })
}

function listUsedPorts(service: KubeObject): string[] {
  return getPorts(service)
    .filter((port) => port["nodePort"] !== undefined)
    .map((port) => `${getStringAt(port, "protocol")}/${formatValue(port["nodePort"])}`)
}

function assignNodePorts(
  allocator: ServiceAllocator,
  service: KubeObject,
  old: KubeObject | undefined,
): readonly StatusCause[] {
  const previous = new Set(old === undefined ? [] : listUsedPorts(old))
  const own = new Set<string>()
  for (const [i, port] of getPorts(service).entries()) {
    const number = port["nodePort"]
    if (typeof number !== "number") continue
    const field = `spec.ports[${i}].nodePort`
    const protocol = getStringAt(port, "protocol")
    const id = `${protocol}/${number}`
    if (own.has(id)) return [duplicateValue(field, number)]
    if (!previous.has(id) && allocator.isPortInUse(number, protocol)) {
      return [invalidValue(field, number, "provided port is already allocated")]
    }
    own.add(id)
  }

  for (const [i, port] of getPorts(service).entries()) {
    if (port["nodePort"] !== undefined || !hasNodePorts(service)) continue
    const protocol = getStringAt(port, "protocol")
    // Ports that differ only in their protocol share one node port.
    const twin = getPorts(service).find((other) => other["port"] === port["port"] && other["nodePort"] !== undefined)
    const shared = typeof twin?.["nodePort"] === "number" ? twin["nodePort"] : undefined
    const isUsable =
      shared !== undefined && !own.has(`${protocol}/${shared}`) && !allocator.isPortInUse(shared, protocol)
    const free = isUsable ? shared : allocator.findFreeNodePort(protocol, own)
    if (free === undefined)
      return [invalidValue(`spec.ports[${i}].nodePort`, 0, "failed to allocate a nodePort: range is full")]
    port["nodePort"] = free
    own.add(`${protocol}/${free}`)
  }

  return []
}
