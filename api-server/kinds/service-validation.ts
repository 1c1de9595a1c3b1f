import { parseIp } from "../../protocols/ip.ts"
import { parsePrefix } from "../../protocols/prefix.ts"
import { validateMetadataLabelValue, validateKubernetesQualifiedName } from "../metadata.ts"
import { validateObjectName } from "../names.ts"
import {
  getValueAt,
  type ApiErrorStatusCause,
  formatJsonValue,
  isJsonEqual,
  isMutableJsonObject,
  type MutableJsonObject,
  type KubeObject,
  getArrayAt,
  getStringAt,
} from "../object.ts"
import {
  duplicateValueFieldError,
  forbiddenFieldError,
  invalidValueFieldError,
  unsupportedValueFieldError,
  requiredFieldError,
} from "../status.ts"

const IP_TEXT = "must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)"
const portText = "must be between 1 and 65535, inclusive"
const isPort = (value: unknown): boolean =>
  typeof value === "number" && Number.isInteger(value) && value >= 1 && value <= 65_535

/** Returns true for a ClusterIP Service without a cluster IP. */
export const isHeadlessService = (service: KubeObject): boolean =>
  getStringAt(service, "spec", "type") === "ClusterIP" && getStringAt(service, "spec", "clusterIP") === "None"

/** Returns true if the Service can get traffic from outside the cluster, so that `externalTrafficPolicy` applies. */
export function isServiceExternallyAccessible(service: KubeObject): boolean {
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
): ApiErrorStatusCause[] {
  const out: ApiErrorStatusCause[] = []
  if (subresource === "status") {
    checkStatus(service, out)
    return out
  }
  const type = getStringAt(service, "spec", "type")
  const ports = getArrayAt(service, "spec", "ports").filter(isMutableJsonObject)
  if (ports.length === 0 && !isHeadlessService(service) && type !== "ExternalName")
    out.push(requiredFieldError("spec.ports"))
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

function checkEnum(service: KubeObject, field: string, allowed: readonly string[], out: ApiErrorStatusCause[]): void {
  const value = getValueAt(service, "spec", field)
  if (value !== undefined && !allowed.includes(formatJsonValue(value)))
    out.push(unsupportedValueFieldError(`spec.${field}`, value, allowed))
}

function checkPorts(
  ports: readonly MutableJsonObject[],
  type: string,
  range: readonly [number, number],
  out: ApiErrorStatusCause[],
): void {
  const names = new Set<string>()
  const seen = new Set<string>()
  for (const [i, port] of ports.entries()) {
    const path = `spec.ports[${i}]`
    const name = getStringAt(port, "name")
    const protocol = getStringAt(port, "protocol")
    if (name === "" && ports.length > 1) out.push(requiredFieldError(`${path}.name`))
    const error = name === "" ? undefined : validateObjectName("label", name, false)
    if (error !== undefined) out.push(invalidValueFieldError(`${path}.name`, name, error))
    else if (name !== "" && names.has(name)) out.push(duplicateValueFieldError(`${path}.name`, name))
    names.add(name)
    if (!isPort(port["port"])) out.push(invalidValueFieldError(`${path}.port`, port["port"] ?? 0, portText))
    if (!["SCTP", "TCP", "UDP"].includes(protocol)) {
      out.push(unsupportedValueFieldError(`${path}.protocol`, protocol, ["SCTP", "TCP", "UDP"]))
    }
    const target = port["targetPort"]
    if (typeof target === "number" && !isPort(target))
      out.push(invalidValueFieldError(`${path}.targetPort`, target, portText))
    if (typeof target === "string" && !/^(?=.*[a-z])[a-z0-9](?:-?[a-z0-9]){0,14}$/.test(target)) {
      const text = "must contain only alpha-numeric characters (a-z, 0-9), and hyphens (-)"
      out.push(invalidValueFieldError(`${path}.targetPort`, target, text))
    }
    const key = `${protocol}/${formatJsonValue(port["port"])}`
    if (seen.has(key)) out.push(duplicateValueFieldError(path, { protocol, port: port["port"] }))
    seen.add(key)
    const node = port["nodePort"]
    if (typeof node !== "number") continue
    if (type === "ClusterIP" || type === "ExternalName") {
      out.push(forbiddenFieldError(`${path}.nodePort`, `may not be used when \`type\` is '${type}'`))
    } else if (node < range[0] || node > range[1]) {
      const text = `provided port is not in the valid range. The range of valid ports is ${range[0]}-${range[1]}`
      out.push(invalidValueFieldError(`${path}.nodePort`, node, text))
    }
  }
}

function checkPolicies(service: KubeObject, type: string, out: ApiErrorStatusCause[]): void {
  const policy = getValueAt(service, "spec", "externalTrafficPolicy")
  const isExternal = isServiceExternallyAccessible(service)
  if (policy !== undefined) {
    const field = "spec.externalTrafficPolicy"
    if (!isExternal)
      out.push(invalidValueFieldError(field, policy, "may only be set for externally-accessible services"))
    else if (policy !== "Cluster" && policy !== "Local")
      out.push(unsupportedValueFieldError(field, policy, ["Cluster", "Local"]))
  } else if (isExternal) out.push(requiredFieldError("spec.externalTrafficPolicy"))
  checkEnum(service, "internalTrafficPolicy", ["Cluster", "Local"], out)
  const health = getValueAt(service, "spec", "healthCheckNodePort")
  if (health !== undefined && !(type === "LoadBalancer" && policy === "Local")) {
    const text = "may only be set when `type` is 'LoadBalancer' and `externalTrafficPolicy` is 'Local'"
    out.push(invalidValueFieldError("spec.healthCheckNodePort", health, text))
  }
}

function checkAddresses(service: KubeObject, type: string, out: ApiErrorStatusCause[]): void {
  const primary = getStringAt(service, "spec", "clusterIP")
  const all = getArrayAt(service, "spec", "clusterIPs").map(formatJsonValue)
  if (type === "ExternalName") {
    if (all.length > 0) out.push(forbiddenFieldError("spec.clusterIPs", "may not be set when `type` is 'ExternalName'"))
    if (getStringAt(service, "spec", "externalName") === "") out.push(requiredFieldError("spec.externalName"))
    return
  }
  if (all.length > 0 && primary !== all[0]) {
    out.push(invalidValueFieldError("spec.clusterIPs", all, "first value must match `clusterIP`"))
  }
  for (const [i, address] of (all.length === 0 && primary !== "" ? [primary] : all).entries()) {
    if (address === "None") {
      if (type !== "ClusterIP") {
        out.push(
          invalidValueFieldError(`spec.clusterIPs[${i}]`, address, `may not be set to 'None' for ${type} services`),
        )
      }
    } else if (parseIp(address) === undefined)
      out.push(invalidValueFieldError(`spec.clusterIPs[${i}]`, address, IP_TEXT))
  }
  const families = getArrayAt(service, "spec", "ipFamilies")
  if (families.length > 2) out.push(invalidValueFieldError("spec.ipFamilies", families, "may only hold up to 2 values"))
  if (families.length === 2 && families[0] === families[1])
    out.push(duplicateValueFieldError("spec.ipFamilies[1]", families[1]))
  for (const [i, family] of families.entries()) {
    if (family !== "IPv4" && family !== "IPv6")
      out.push(unsupportedValueFieldError(`spec.ipFamilies[${i}]`, family, ["IPv4", "IPv6"]))
  }
  for (const [i, address] of getArrayAt(service, "spec", "externalIPs").entries()) {
    if (parseIp(formatJsonValue(address)) === undefined)
      out.push(invalidValueFieldError(`spec.externalIPs[${i}]`, address, IP_TEXT))
  }
}

function checkLoadBalancer(service: KubeObject, type: string, out: ApiErrorStatusCause[]): void {
  for (const [i, range] of getArrayAt(service, "spec", "loadBalancerSourceRanges").entries()) {
    if (type !== "LoadBalancer") {
      out.push(forbiddenFieldError("spec.loadBalancerSourceRanges", "may only be used when `type` is 'LoadBalancer'"))
      break
    }
    if (parsePrefix(formatJsonValue(range).trim()) === undefined) {
      const text = "must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)"
      out.push(invalidValueFieldError(`spec.loadBalancerSourceRanges[${i}]`, range, text))
    }
  }
  const wanted = getValueAt(service, "spec", "loadBalancerClass")
  if (wanted !== undefined && type !== "LoadBalancer") {
    out.push(forbiddenFieldError("spec.loadBalancerClass", "may only be used when `type` is 'LoadBalancer'"))
  }
  const wrong = wanted === undefined ? undefined : validateKubernetesQualifiedName(formatJsonValue(wanted))
  if (wrong !== undefined) out.push(invalidValueFieldError("spec.loadBalancerClass", wanted, wrong))
  if (getValueAt(service, "spec", "allocateLoadBalancerNodePorts") !== undefined && type !== "LoadBalancer") {
    const text = "may only be used when `type` is 'LoadBalancer'"
    out.push(forbiddenFieldError("spec.allocateLoadBalancerNodePorts", text))
  }
}

function checkSelector(service: KubeObject, out: ApiErrorStatusCause[]): void {
  const selector = getValueAt(service, "spec", "selector")
  for (const [key, value] of Object.entries(isMutableJsonObject(selector) ? selector : {})) {
    const errors = [
      [key, validateKubernetesQualifiedName(key)],
      [value, validateMetadataLabelValue(formatJsonValue(value))],
    ] as const
    for (const [text, error] of errors)
      if (error !== undefined) out.push(invalidValueFieldError("spec.selector", text, error))
  }
}

function checkAffinity(service: KubeObject, out: ApiErrorStatusCause[]): void {
  const seconds = getValueAt(service, "spec", "sessionAffinityConfig", "clientIP", "timeoutSeconds")
  if (typeof seconds !== "number" || (seconds > 0 && seconds <= 86_400)) return
  const field = "spec.sessionAffinityConfig.clientIP.timeoutSeconds"
  out.push(invalidValueFieldError(field, seconds, "must be greater than 0 and less than 86400"))
}

function checkUpdate(service: KubeObject, old: KubeObject, type: string, out: ApiErrorStatusCause[]): void {
  const before = getStringAt(old, "spec", "type")
  const previous = getArrayAt(old, "spec", "clusterIPs")
  const now = getArrayAt(service, "spec", "clusterIPs")
  if (type !== "ExternalName" && before !== "ExternalName" && previous[0] !== undefined && previous[0] !== now[0]) {
    out.push(invalidValueFieldError("spec.clusterIPs[0]", now.length === 0 ? "" : now, "may not change once set"))
  }
  if (type === "LoadBalancer" && before === "LoadBalancer") {
    const loadBalancerClass = getValueAt(service, "spec", "loadBalancerClass")
    if (!isJsonEqual(getValueAt(old, "spec", "loadBalancerClass"), loadBalancerClass))
      out.push(invalidValueFieldError("spec.loadBalancerClass", loadBalancerClass ?? null, "may not change once set"))
  }
}

function checkStatus(service: KubeObject, out: ApiErrorStatusCause[]): void {
  const ingress = getArrayAt(service, "status", "loadBalancer", "ingress")
  const path = "status.loadBalancer.ingress"
  if (ingress.length > 0 && getStringAt(service, "spec", "type") !== "LoadBalancer") {
    out.push(forbiddenFieldError(path, 'may only be used when `spec.type` is "LoadBalancer"'))
  }
  for (const [i, entry] of ingress.entries()) {
    const ip = getStringAt(entry, "ip")
    const hostname = getStringAt(entry, "hostname")
    const mode = getValueAt(entry, "ipMode")
    if (ip !== "" && parseIp(ip) === undefined) out.push(invalidValueFieldError(`${path}[${i}].ip`, ip, IP_TEXT))
    if (ip !== "" && mode !== undefined && mode !== "VIP" && mode !== "Proxy") {
      out.push(unsupportedValueFieldError(`${path}[${i}].ipMode`, mode, ["Proxy", "VIP"]))
    }
    if (ip === "" && mode !== undefined) {
      out.push(forbiddenFieldError(`${path}[${i}].ipMode`, "may not be specified when `ip` is not set"))
    }
    const error = hostname === "" ? undefined : validateObjectName("subdomain", hostname, false)
    if (error !== undefined) out.push(invalidValueFieldError(`${path}[${i}].hostname`, hostname, error))
    if (hostname !== "" && parseIp(hostname) !== undefined) {
      out.push(invalidValueFieldError(`${path}[${i}].hostname`, hostname, "must be a DNS name, not an IP address"))
    }
  }
}
