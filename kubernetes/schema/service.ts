import { asArray, asObjectArray, asString, getObjectAt, type JsonObject } from "../../common/json.ts"
import { validateLabelKey, validateLabelValue, validateName } from "../../config/name-syntax.ts"
import {
  type StatusCause,
  duplicateValue,
  forbiddenField,
  invalidValue,
  unsupportedValue,
  requiredField,
} from "./causes.ts"
import { serviceSchema } from "./built-in.ts"
import { formatValue, isJsonEqual, isJsonObject } from "./json.ts"
import { isLinkLocal, parseIp } from "../../protocols/ip.ts"
import { parsePrefix } from "../../protocols/prefix.ts"

const IP_TEXT = "must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)"
const portText = "must be between 1 and 65535, inclusive"
const getSpec = (service: JsonObject): JsonObject => getObjectAt(service, "spec")
const isPort = (value: unknown): boolean =>
  typeof value === "number" && Number.isInteger(value) && value >= 1 && value <= 65_535

/** Returns true for a ClusterIP Service without a cluster IP. */
export const isHeadless = (service: JsonObject): boolean =>
  asString(getSpec(service)["type"]) === "ClusterIP" && asString(getSpec(service)["clusterIP"]) === "None"

/** Returns true if the Service can get traffic from outside the cluster, so that `externalTrafficPolicy` applies. */
export function isExposed(service: JsonObject): boolean {
  const type = asString(getSpec(service)["type"])
  if (type === "ClusterIP") return asArray(getSpec(service)["externalIPs"]).length > 0
  return type === "NodePort" || type === "LoadBalancer"
}

/** Validates the Service fields that matter to a load balancer, with kube-apiserver's messages. */
export function validateService(
  service: JsonObject,
  old: JsonObject | undefined,
  subresource: string,
  nodePorts: readonly [number, number],
): StatusCause[] {
  const out: StatusCause[] = []
  if (subresource === "status") {
    checkStatus(service, out)
    return out
  }
  const type = asString(getSpec(service)["type"])
  const ports = asArray(getSpec(service)["ports"]).filter(isJsonObject)
  if (ports.length === 0 && !isHeadless(service) && type !== "ExternalName") out.push(requiredField("spec.ports"))
  checkPorts(ports, type, nodePorts, out)
  checkEnum(service, "sessionAffinity", ["ClientIP", "None"], out)
  checkEnum(service, "type", ["ClusterIP", "ExternalName", "LoadBalancer", "NodePort"], out)
  checkEnum(service, "ipFamilyPolicy", ["PreferDualStack", "RequireDualStack", "SingleStack"], out)
  checkEnum(service, "trafficDistribution", ["PreferClose", "PreferSameZone", "PreferSameNode"], out)
  checkPolicies(service, type, out)
  checkAddresses(service, type, out)
  checkLoadBalancer(service, type, out)
  checkSelector(service, out)
  checkAffinity(service, out)
  if (old !== undefined) checkUpdate(service, old, type, out)
  return out
}

/**
 * Validates a manifest with the defaults that the API server would add. If the cluster has the Service, `present` supplies the
 * type and the ports that the manifest omits. Only the cluster knows its range of node ports.
 */
export function validateServiceManifest(manifest: JsonObject, present?: JsonObject): StatusCause[] {
  const old = getSpec(present ?? {})
  // To Go, an empty text and 0 are the same as no value, unless the field is a pointer.
  const omitZeros = (value: unknown) =>
    Object.fromEntries(
      Object.entries(getObjectAt(value)).filter(([key, one]) => (one !== "" && one !== 0) || specFields[key]?.nullable),
    )
  // The API server drops an unchanged field that a new type or traffic policy does not allow.
  const isKept = ([key, value]: [string, unknown]) =>
    !["ports", "externalIPs"].includes(key) && isJsonEqual(old[key], value)
  const written = Object.fromEntries(Object.entries(omitZeros(manifest["spec"])).filter((field) => !isKept(field)))
  const oldPorts = asObjectArray(old["ports"])
  const completePort = ({ nodePort, ...port }: JsonObject) => {
    const isNew = !oldPorts.some((before) => before["nodePort"] === nodePort)
    return { protocol: "TCP", ...omitZeros({ ...port, nodePort: isNew ? nodePort : 0 }) }
  }
  const spec = {
    type: old["type"] ?? "ClusterIP",
    clusterIP: asArray(written["clusterIPs"])[0] ?? (old["clusterIP"] === "None" ? "None" : ""),
    externalName: old["externalName"],
    ...written,
    ports: asObjectArray(written["ports"] ?? oldPorts).map(completePort),
  }
  const policy = isExposed({ spec }) ? { externalTrafficPolicy: old["externalTrafficPolicy"] ?? "Cluster" } : {}
  const causes = validateService({ spec: { ...policy, ...spec } }, undefined, "", [1, 65_535])

  checkFamilies(spec, old, causes)

  // An omitted field stays as it is.
  const clusterIPs = written["clusterIP"] === undefined ? old["clusterIPs"] : [written["clusterIP"]]
  const next = { spec: { ...old, clusterIPs, ...written } }
  if (present !== undefined) checkUpdate(next, present, asString(spec.type), causes)
  return causes
}

const specFields = serviceSchema.properties?.["spec"]?.properties ?? {}

/** `spec` has only the fields that differ from `old`. */
function checkFamilies(spec: JsonObject, old: JsonObject, out: StatusCause[]): void {
  // A Service without a cluster IP may have any families.
  if (spec["type"] === "ExternalName" || spec["clusterIP"] === "None") return
  const families = asArray(spec["ipFamilies"])
  const policy = spec["ipFamilyPolicy"] ?? old["ipFamilyPolicy"] ?? "SingleStack"
  if (families.length === 2 && policy === "SingleStack") {
    const text = "must be 'RequireDualStack' or 'PreferDualStack' when multiple IP families are specified"
    out.push(invalidValue("spec.ipFamilyPolicy", policy, text))
  }
  const [before] = asArray(old["ipFamilies"])
  if (families.length > 0 && before !== undefined && families[0] !== before)
    out.push(invalidValue("spec.ipFamilies[0]", families, "may not change once set"))
}

function checkEnum(service: JsonObject, field: string, allowed: readonly string[], out: StatusCause[]): void {
  const value = getSpec(service)[field]
  if (value !== undefined && !allowed.includes(formatValue(value)))
    out.push(unsupportedValue(`spec.${field}`, value, allowed))
}

function checkPorts(
  ports: readonly JsonObject[],
  type: string,
  range: readonly [number, number],
  out: StatusCause[],
): void {
  const names = new Set<string>()
  const seen = new Set<string>()
  for (const [i, port] of ports.entries()) {
    const path = `spec.ports[${i}]`
    const name = asString(port["name"])
    if (name === "" && ports.length > 1) out.push(requiredField(`${path}.name`))
    const error = name === "" ? undefined : validateName("label", name)
    if (error !== undefined) out.push(invalidValue(`${path}.name`, name, error))
    else if (name !== "" && names.has(name)) out.push(duplicateValue(`${path}.name`, name))
    names.add(name)

    const protocol = asString(port["protocol"])
    if (!isPort(port["port"])) out.push(invalidValue(`${path}.port`, port["port"] ?? 0, portText))
    if (!["SCTP", "TCP", "UDP"].includes(protocol)) {
      out.push(unsupportedValue(`${path}.protocol`, protocol, ["SCTP", "TCP", "UDP"]))
    }

    const target = port["targetPort"]
    if (typeof target === "number" && !isPort(target)) out.push(invalidValue(`${path}.targetPort`, target, portText))
    if (typeof target === "string" && target.length > 15)
      out.push(invalidValue(`${path}.targetPort`, target, "must be no more than 15 characters"))
    else if (typeof target === "string" && !/^(?=.*[a-z])[a-z0-9](?:-?[a-z0-9]){0,14}$/.test(target)) {
      const text = "must contain only alpha-numeric characters (a-z, 0-9), and hyphens (-)"
      out.push(invalidValue(`${path}.targetPort`, target, text))
    }

    const { appProtocol } = port
    const wrong = appProtocol === undefined ? undefined : validateLabelKey(asString(appProtocol))
    if (wrong !== undefined) out.push(invalidValue(`${path}.appProtocol`, appProtocol, wrong))

    const key = `${protocol}/${formatValue(port["port"])}`
    if (seen.has(key)) out.push(duplicateValue(path, { protocol, port: port["port"] }))
    seen.add(key)

    const node = port["nodePort"]
    if (typeof node !== "number") continue
    if (seen.has(`node ${protocol}/${node}`)) out.push(duplicateValue(`${path}.nodePort`, node))
    seen.add(`node ${protocol}/${node}`)
    if (type === "ClusterIP" || type === "ExternalName") {
      out.push(forbiddenField(`${path}.nodePort`, `may not be used when \`type\` is '${type}'`))
    } else if (node < range[0] || node > range[1]) {
      const text = `provided port is not in the valid range. The range of valid ports is ${range[0]}-${range[1]}`
      out.push(invalidValue(`${path}.nodePort`, node, text))
    }
  }
}

function checkPolicies(service: JsonObject, type: string, out: StatusCause[]): void {
  const policy = getSpec(service)["externalTrafficPolicy"]
  const isExternal = isExposed(service)
  if (policy !== undefined) {
    const field = "spec.externalTrafficPolicy"
    if (!isExternal) out.push(invalidValue(field, policy, "may only be set for externally-accessible services"))
    else if (policy !== "Cluster" && policy !== "Local") out.push(unsupportedValue(field, policy, ["Cluster", "Local"]))
  } else if (isExternal) out.push(requiredField("spec.externalTrafficPolicy"))
  checkEnum(service, "internalTrafficPolicy", ["Cluster", "Local"], out)
  const health = getSpec(service)["healthCheckNodePort"]
  if (health !== undefined && !(type === "LoadBalancer" && policy === "Local")) {
    const text = "may only be set when `type` is 'LoadBalancer' and `externalTrafficPolicy` is 'Local'"
    out.push(invalidValue("spec.healthCheckNodePort", health, text))
  }
}

function checkAddresses(service: JsonObject, type: string, out: StatusCause[]): void {
  const primary = asString(getSpec(service)["clusterIP"])
  const all = asArray(getSpec(service)["clusterIPs"]).map(formatValue)
  if (type === "ExternalName") {
    if (all.length > 0) out.push(forbiddenField("spec.clusterIPs", "may not be set when `type` is 'ExternalName'"))
    if (asString(getSpec(service)["externalName"]) === "") out.push(requiredField("spec.externalName"))
    return
  }
  if (all.length > 0 && primary !== all[0]) {
    out.push(invalidValue("spec.clusterIPs", all, "first value must match `clusterIP`"))
  }
  for (const [i, address] of (all.length === 0 && primary !== "" ? [primary] : all).entries()) {
    if (address === "None") {
      if (type !== "ClusterIP") {
        out.push(invalidValue(`spec.clusterIPs[${i}]`, address, `may not be set to 'None' for ${type} services`))
      }
    } else if (parseIp(address) === undefined) out.push(invalidValue(`spec.clusterIPs[${i}]`, address, IP_TEXT))
  }
  const families = asArray(getSpec(service)["ipFamilies"])
  if (families.length > 2) out.push(invalidValue("spec.ipFamilies", families, "may only hold up to 2 values"))
  if (families.length === 2 && families[0] === families[1]) out.push(duplicateValue("spec.ipFamilies[1]", families[1]))
  for (const [i, family] of families.entries()) {
    if (family !== "IPv4" && family !== "IPv6")
      out.push(unsupportedValue(`spec.ipFamilies[${i}]`, family, ["IPv4", "IPv6"]))
  }
  for (const [i, address] of asArray(getSpec(service)["externalIPs"]).entries()) {
    const ip = parseIp(formatValue(address))
    if (ip === undefined) out.push(invalidValue(`spec.externalIPs[${i}]`, address, IP_TEXT))
    else if (isLinkLocal(ip) || /^(?:0\.0\.0\.0|::1?|127\..*)$/.test(ip))
      out.push(invalidValue(`spec.externalIPs[${i}]`, address, "may not be unspecified, loopback or link-local"))
  }
}

function checkLoadBalancer(service: JsonObject, type: string, out: StatusCause[]): void {
  for (const [i, range] of asArray(getSpec(service)["loadBalancerSourceRanges"]).entries()) {
    if (type !== "LoadBalancer") {
      out.push(forbiddenField("spec.loadBalancerSourceRanges", "may only be used when `type` is 'LoadBalancer'"))
      break
    }
    if (parsePrefix(formatValue(range).trim()) === undefined) {
      const text = "must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)"
      out.push(invalidValue(`spec.loadBalancerSourceRanges[${i}]`, range, text))
    }
  }
  const wanted = getSpec(service)["loadBalancerClass"]
  if (wanted !== undefined && type !== "LoadBalancer") {
    out.push(forbiddenField("spec.loadBalancerClass", "may only be used when `type` is 'LoadBalancer'"))
  }
  const wrong = wanted === undefined ? undefined : validateLabelKey(formatValue(wanted))
  if (wrong !== undefined) out.push(invalidValue("spec.loadBalancerClass", wanted, wrong))
  if (getSpec(service)["allocateLoadBalancerNodePorts"] !== undefined && type !== "LoadBalancer") {
    const text = "may only be used when `type` is 'LoadBalancer'"
    out.push(forbiddenField("spec.allocateLoadBalancerNodePorts", text))
  }
}

function checkSelector(service: JsonObject, out: StatusCause[]): void {
  const selector = getSpec(service)["selector"]
  for (const [key, value] of Object.entries(isJsonObject(selector) ? selector : {})) {
    const errors = [
      [key, validateLabelKey(key)],
      [value, validateLabelValue(formatValue(value))],
    ] as const
    for (const [text, error] of errors) if (error !== undefined) out.push(invalidValue("spec.selector", text, error))
  }
}

function checkAffinity(service: JsonObject, out: StatusCause[]): void {
  const seconds = getObjectAt(service, "spec", "sessionAffinityConfig", "clientIP")["timeoutSeconds"]
  if (typeof seconds !== "number" || (seconds > 0 && seconds <= 86_400)) return
  const field = "spec.sessionAffinityConfig.clientIP.timeoutSeconds"
  out.push(invalidValue(field, seconds, "must be greater than 0 and less than 86400"))
}

function checkUpdate(service: JsonObject, old: JsonObject, type: string, out: StatusCause[]): void {
  const before = asString(getSpec(old)["type"])
  const previous = asArray(getSpec(old)["clusterIPs"])
  const now = asArray(getSpec(service)["clusterIPs"])
  if (type !== "ExternalName" && before !== "ExternalName" && previous[0] !== undefined && previous[0] !== now[0]) {
    out.push(invalidValue("spec.clusterIPs[0]", now.length === 0 ? "" : now, "may not change once set"))
  }
  if (type === "LoadBalancer" && before === "LoadBalancer") {
    const loadBalancerClass = getSpec(service)["loadBalancerClass"]
    if (!isJsonEqual(getSpec(old)["loadBalancerClass"], loadBalancerClass))
      out.push(invalidValue("spec.loadBalancerClass", loadBalancerClass ?? null, "may not change once set"))
  }
}

function checkStatus(service: JsonObject, out: StatusCause[]): void {
  const ingress = asArray(getObjectAt(service, "status", "loadBalancer")["ingress"])
  const path = "status.loadBalancer.ingress"
  if (ingress.length > 0 && asString(getSpec(service)["type"]) !== "LoadBalancer") {
    out.push(forbiddenField(path, 'may only be used when `spec.type` is "LoadBalancer"'))
  }
  for (const [i, entry] of ingress.entries()) {
    const ip = asString(getObjectAt(entry)["ip"])
    const hostname = asString(getObjectAt(entry)["hostname"])
    const mode = getObjectAt(entry)["ipMode"]
    if (ip !== "" && parseIp(ip) === undefined) out.push(invalidValue(`${path}[${i}].ip`, ip, IP_TEXT))
    if (ip !== "" && mode !== undefined && mode !== "VIP" && mode !== "Proxy") {
      out.push(unsupportedValue(`${path}[${i}].ipMode`, mode, ["Proxy", "VIP"]))
    }
    if (ip === "" && mode !== undefined) {
      out.push(forbiddenField(`${path}[${i}].ipMode`, "may not be specified when `ip` is not set"))
    }
    const error = hostname === "" ? undefined : validateName("subdomain", hostname)
    if (error !== undefined) out.push(invalidValue(`${path}[${i}].hostname`, hostname, error))
    if (hostname !== "" && parseIp(hostname) !== undefined) {
      out.push(invalidValue(`${path}[${i}].hostname`, hostname, "must be a DNS name, not an IP address"))
    }
  }
}
