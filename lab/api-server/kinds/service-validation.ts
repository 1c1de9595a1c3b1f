import { validateLabelKey, validateLabelValue } from "../../../config/name-syntax.ts"
import {
  type StatusCause,
  duplicateValue,
  forbiddenField,
  invalidValue,
  unsupportedValue,
  requiredField,
} from "../../../kubernetes/schema/causes.ts"
import { formatValue, isJsonEqual, isJsonObject, type JsonObject } from "../../../kubernetes/schema/json.ts"
import { parseIp } from "../../../protocols/ip.ts"
import { parsePrefix } from "../../../protocols/prefix.ts"
import { validateObjectName } from "../names.ts"
import { getValueAt, type KubeObject, getArrayAt, getStringAt } from "../object.ts"

const IP_TEXT = "must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)"
const portText = "must be between 1 and 65535, inclusive"
const isPort = (value: unknown): boolean =>
  typeof value === "number" && Number.isInteger(value) && value >= 1 && value <= 65_535

/** Returns true for a ClusterIP Service without a cluster IP. */
export const isHeadless = (service: KubeObject): boolean =>
  getStringAt(service, "spec", "type") === "ClusterIP" && getStringAt(service, "spec", "clusterIP") === "None"

/** Returns true if the Service can get traffic from outside the cluster, so that `externalTrafficPolicy` applies. */
export function isExposed(service: KubeObject): boolean {
  const type = getStringAt(service, "spec", "type")
  if (type === "ClusterIP") return getArrayAt(service, "spec", "externalIPs").length > 0
  return type === "NodePort" || type === "LoadBalancer"
}

/** Validates the Service fields that matter to a load balancer, with kube-apiserver's messages. */
export function validateService(
  service: KubeObject,
  old: KubeObject | undefined,
  subresource: string,
  nodePorts: readonly [number, number],
): StatusCause[] {
  const out: StatusCause[] = []
  if (subresource === "status") {
    checkStatus(service, out)
    return out
  }
  const type = getStringAt(service, "spec", "type")
  const ports = getArrayAt(service, "spec", "ports").filter(isJsonObject)
  if (ports.length === 0 && !isHeadless(service) && type !== "ExternalName") out.push(requiredField("spec.ports"))
  checkPorts(ports, type, nodePorts, out)
  checkEnum(service, "sessionAffinity", ["ClientIP", "None"], out)
  checkEnum(service, "type", ["ClusterIP", "ExternalName", "LoadBalancer", "NodePort"], out)
  checkEnum(service, "ipFamilyPolicy", ["PreferDualStack", "RequireDualStack", "SingleStack"], out)
  checkPolicies(service, type, out)
  checkAddresses(service, type, out)
  checkLoadBalancer(service, type, out)
  checkSelector(service, out)
  checkAffinity(service, out)
  if (old !== undefined) checkUpdate(service, old, type, out)
  return out
}

function checkEnum(service: KubeObject, field: string, allowed: readonly string[], out: StatusCause[]): void {
  const value = getValueAt(service, "spec", field)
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
    const name = getStringAt(port, "name")
    if (name === "" && ports.length > 1) out.push(requiredField(`${path}.name`))
    const error = name === "" ? undefined : validateObjectName("label", name, false)
    if (error !== undefined) out.push(invalidValue(`${path}.name`, name, error))
    else if (name !== "" && names.has(name)) out.push(duplicateValue(`${path}.name`, name))
    names.add(name)

    const protocol = getStringAt(port, "protocol")
    if (!isPort(port["port"])) out.push(invalidValue(`${path}.port`, port["port"] ?? 0, portText))
    if (!["SCTP", "TCP", "UDP"].includes(protocol)) {
      out.push(unsupportedValue(`${path}.protocol`, protocol, ["SCTP", "TCP", "UDP"]))
    }

    const target = port["targetPort"]
    if (typeof target === "number" && !isPort(target)) out.push(invalidValue(`${path}.targetPort`, target, portText))
    if (typeof target === "string" && !/^(?=.*[a-z])[a-z0-9](?:-?[a-z0-9]){0,14}$/.test(target)) {
      const text = "must contain only alpha-numeric characters (a-z, 0-9), and hyphens (-)"
      out.push(invalidValue(`${path}.targetPort`, target, text))
    }

    const key = `${protocol}/${formatValue(port["port"])}`
    if (seen.has(key)) out.push(duplicateValue(path, { protocol, port: port["port"] }))
    seen.add(key)

    const node = port["nodePort"]
    if (typeof node !== "number") continue
    if (type === "ClusterIP" || type === "ExternalName") {
      out.push(forbiddenField(`${path}.nodePort`, `may not be used when \`type\` is '${type}'`))
    } else if (node < range[0] || node > range[1]) {
      const text = `provided port is not in the valid range. The range of valid ports is ${range[0]}-${range[1]}`
      out.push(invalidValue(`${path}.nodePort`, node, text))
    }
  }
}

function checkPolicies(service: KubeObject, type: string, out: StatusCause[]): void {
  const policy = getValueAt(service, "spec", "externalTrafficPolicy")
  const isExternal = isExposed(service)
  if (policy !== undefined) {
    const field = "spec.externalTrafficPolicy"
    if (!isExternal) out.push(invalidValue(field, policy, "may only be set for externally-accessible services"))
    else if (policy !== "Cluster" && policy !== "Local") out.push(unsupportedValue(field, policy, ["Cluster", "Local"]))
  } else if (isExternal) out.push(requiredField("spec.externalTrafficPolicy"))
  checkEnum(service, "internalTrafficPolicy", ["Cluster", "Local"], out)
  const health = getValueAt(service, "spec", "healthCheckNodePort")
  if (health !== undefined && !(type === "LoadBalancer" && policy === "Local")) {
    const text = "may only be set when `type` is 'LoadBalancer' and `externalTrafficPolicy` is 'Local'"
    out.push(invalidValue("spec.healthCheckNodePort", health, text))
  }
}

function checkAddresses(service: KubeObject, type: string, out: StatusCause[]): void {
  const primary = getStringAt(service, "spec", "clusterIP")
  const all = getArrayAt(service, "spec", "clusterIPs").map(formatValue)
  if (type === "ExternalName") {
    if (all.length > 0) out.push(forbiddenField("spec.clusterIPs", "may not be set when `type` is 'ExternalName'"))
    if (getStringAt(service, "spec", "externalName") === "") out.push(requiredField("spec.externalName"))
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
  const families = getArrayAt(service, "spec", "ipFamilies")
  if (families.length > 2) out.push(invalidValue("spec.ipFamilies", families, "may only hold up to 2 values"))
  if (families.length === 2 && families[0] === families[1]) out.push(duplicateValue("spec.ipFamilies[1]", families[1]))
  for (const [i, family] of families.entries()) {
    if (family !== "IPv4" && family !== "IPv6")
      out.push(unsupportedValue(`spec.ipFamilies[${i}]`, family, ["IPv4", "IPv6"]))
  }
  for (const [i, address] of getArrayAt(service, "spec", "externalIPs").entries()) {
    if (parseIp(formatValue(address)) === undefined) out.push(invalidValue(`spec.externalIPs[${i}]`, address, IP_TEXT))
  }
}

function checkLoadBalancer(service: KubeObject, type: string, out: StatusCause[]): void {
  for (const [i, range] of getArrayAt(service, "spec", "loadBalancerSourceRanges").entries()) {
    if (type !== "LoadBalancer") {
      out.push(forbiddenField("spec.loadBalancerSourceRanges", "may only be used when `type` is 'LoadBalancer'"))
      break
    }
    if (parsePrefix(formatValue(range).trim()) === undefined) {
      const text = "must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)"
      out.push(invalidValue(`spec.loadBalancerSourceRanges[${i}]`, range, text))
    }
  }
  const wanted = getValueAt(service, "spec", "loadBalancerClass")
  if (wanted !== undefined && type !== "LoadBalancer") {
    out.push(forbiddenField("spec.loadBalancerClass", "may only be used when `type` is 'LoadBalancer'"))
  }
  const wrong = wanted === undefined ? undefined : validateLabelKey(formatValue(wanted))
  if (wrong !== undefined) out.push(invalidValue("spec.loadBalancerClass", wanted, wrong))
  if (getValueAt(service, "spec", "allocateLoadBalancerNodePorts") !== undefined && type !== "LoadBalancer") {
    const text = "may only be used when `type` is 'LoadBalancer'"
    out.push(forbiddenField("spec.allocateLoadBalancerNodePorts", text))
  }
}

function checkSelector(service: KubeObject, out: StatusCause[]): void {
  const selector = getValueAt(service, "spec", "selector")
  for (const [key, value] of Object.entries(isJsonObject(selector) ? selector : {})) {
    const errors = [
      [key, validateLabelKey(key)],
      [value, validateLabelValue(formatValue(value))],
    ] as const
    for (const [text, error] of errors) if (error !== undefined) out.push(invalidValue("spec.selector", text, error))
  }
}

function checkAffinity(service: KubeObject, out: StatusCause[]): void {
  const seconds = getValueAt(service, "spec", "sessionAffinityConfig", "clientIP", "timeoutSeconds")
  if (typeof seconds !== "number" || (seconds > 0 && seconds <= 86_400)) return
  const field = "spec.sessionAffinityConfig.clientIP.timeoutSeconds"
  out.push(invalidValue(field, seconds, "must be greater than 0 and less than 86400"))
}

function checkUpdate(service: KubeObject, old: KubeObject, type: string, out: StatusCause[]): void {
  const before = getStringAt(old, "spec", "type")
  const previous = getArrayAt(old, "spec", "clusterIPs")
  const now = getArrayAt(service, "spec", "clusterIPs")
  if (type !== "ExternalName" && before !== "ExternalName" && previous[0] !== undefined && previous[0] !== now[0]) {
    out.push(invalidValue("spec.clusterIPs[0]", now.length === 0 ? "" : now, "may not change once set"))
  }
  if (type === "LoadBalancer" && before === "LoadBalancer") {
    const loadBalancerClass = getValueAt(service, "spec", "loadBalancerClass")
    if (!isJsonEqual(getValueAt(old, "spec", "loadBalancerClass"), loadBalancerClass))
      out.push(invalidValue("spec.loadBalancerClass", loadBalancerClass ?? null, "may not change once set"))
  }
}

function checkStatus(service: KubeObject, out: StatusCause[]): void {
  const ingress = getArrayAt(service, "status", "loadBalancer", "ingress")
  const path = "status.loadBalancer.ingress"
  if (ingress.length > 0 && getStringAt(service, "spec", "type") !== "LoadBalancer") {
    out.push(forbiddenField(path, 'may only be used when `spec.type` is "LoadBalancer"'))
  }
  for (const [i, entry] of ingress.entries()) {
    const ip = getStringAt(entry, "ip")
    const hostname = getStringAt(entry, "hostname")
    const mode = getValueAt(entry, "ipMode")
    if (ip !== "" && parseIp(ip) === undefined) out.push(invalidValue(`${path}[${i}].ip`, ip, IP_TEXT))
    if (ip !== "" && mode !== undefined && mode !== "VIP" && mode !== "Proxy") {
      out.push(unsupportedValue(`${path}[${i}].ipMode`, mode, ["Proxy", "VIP"]))
    }
    if (ip === "" && mode !== undefined) {
      out.push(forbiddenField(`${path}[${i}].ipMode`, "may not be specified when `ip` is not set"))
    }
    const error = hostname === "" ? undefined : validateObjectName("subdomain", hostname, false)
    if (error !== undefined) out.push(invalidValue(`${path}[${i}].hostname`, hostname, error))
    if (hostname !== "" && parseIp(hostname) !== undefined) {
      out.push(invalidValue(`${path}[${i}].hostname`, hostname, "must be a DNS name, not an IP address"))
    }
  }
}
