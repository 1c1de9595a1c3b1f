import {
  type StatusCause,
  invalidValue,
  unsupportedValue,
  requiredField,
  forbiddenField,
} from "../../../kubernetes/schema/causes.ts"
import { formatValue, isJsonEqual, isJsonObject } from "../../../kubernetes/schema/json.ts"
import { getValueAt, cloneJson, type KubeObject, getArrayAt, getStringAt } from "../object.ts"
import { validateCrd } from "./definition-validation.ts"
import type { KindRules } from "./kind.ts"

// This file has the defaults and validation of the simpler built-in kinds. Services and Events have their own files.

/** Keeps the old status on writes to the main resource, and the old spec on writes to the status subresource. */
export function enforceStatusSubresource(object: KubeObject, old: KubeObject | undefined, subresource: string): void {
  const half = subresource === "status" ? "spec" : "status"
  if (old === undefined) {
    if (half === "status") delete object.status
    return
  }
  const before = old[half]
  if (before === undefined) delete object[half]
  else object[half] = cloneJson(before)
}

export const namespaceRules: KindRules = {
  names: "label",
  hasStatusSubresource: true,
  returnsDeleted: true,
  applyDefaults: (namespace) => {
    const labels = (namespace.metadata.labels ??= {})
    if (namespace.metadata.name !== undefined) labels["kubernetes.io/metadata.name"] = namespace.metadata.name
  },
  prepare: (namespace, old, subresource) => {
    enforceStatusSubresource(namespace, old, subresource)
    if (old === undefined) {
      namespace.spec = { ...namespace.spec, finalizers: ["kubernetes"] }
      namespace.status = { phase: "Active" }
    } else if (subresource === "" && old.spec !== undefined) namespace.spec = cloneJson(old.spec)
  },
  selectable: {
    "status.phase": (namespace) => getStringAt(namespace, "status", "phase"),
    name: (namespace) => namespace.metadata.name ?? "",
  },
}

const emptyNodeInfo = Object.fromEntries(
  [
    "machineID",
    "systemUUID",
    "bootID",
    "kernelVersion",
    "osImage",
    "containerRuntimeVersion",
    "kubeletVersion",
    "kubeProxyVersion",
    "operatingSystem",
    "architecture",
  ].map((name) => [name, ""]),
)
export const emptyNodeStatus = { daemonEndpoints: { kubeletEndpoint: { Port: 0 } }, nodeInfo: emptyNodeInfo }

export const nodeRules: KindRules = {
  hasStatusSubresource: true,
  prepare: (node, old, subresource) => {
    node.spec ??= {}
    if (old !== undefined) enforceStatusSubresource(node, old, subresource)
    node.status = { ...cloneJson(emptyNodeStatus), ...node.status }
    if (old !== undefined) return
    // kube-apiserver's admission adds the `not-ready` taint to new Nodes.
    const taints = getArrayAt(node, "spec", "taints")
    const notReady = { key: "node.kubernetes.io/not-ready", effect: "NoSchedule" }
    const hasTaint = taints.some(
      (taint) => getStringAt(taint, "key") === notReady.key && getStringAt(taint, "effect") === "NoSchedule",
    )
    if (!hasTaint && !isReady(node)) node.spec["taints"] = [...taints, notReady]
  },
  selectable: {
    "spec.unschedulable": (node) => formatValue(getValueAt(node, "spec", "unschedulable") === true),
  },
}

function isReady(node: KubeObject): boolean {
  return getArrayAt(node, "status", "conditions").some(
    (condition) => getStringAt(condition, "type") === "Ready" && getStringAt(condition, "status") === "True",
  )
}

export const podRules: KindRules = {
  hasStatusSubresource: true,
  returnsDeleted: true,
  prepare: (pod, old, subresource) => {
    enforceStatusSubresource(pod, old, subresource)
    if (old === undefined) pod.status = { phase: "Pending", qosClass: "BestEffort" }
  },
  validate: (pod) => (getArrayAt(pod, "spec", "containers").length === 0 ? [requiredField("spec.containers")] : []),
  selectable: {
    "spec.nodeName": (pod) => getStringAt(pod, "spec", "nodeName"),
    "spec.restartPolicy": (pod) => getStringAt(pod, "spec", "restartPolicy"),
    "spec.schedulerName": (pod) => getStringAt(pod, "spec", "schedulerName"),
    "spec.serviceAccountName": (pod) => getStringAt(pod, "spec", "serviceAccountName"),
    "spec.hostNetwork": (pod) => formatValue(getValueAt(pod, "spec", "hostNetwork") === true),
    "status.phase": (pod) => getStringAt(pod, "status", "phase"),
    "status.podIP": (pod) => getStringAt(pod, "status", "podIP"),
    "status.nominatedNodeName": (pod) => getStringAt(pod, "status", "nominatedNodeName"),
  },
}

const base64 = /^(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$/

function checkKeys(object: KubeObject, old: KubeObject | undefined): StatusCause[] {
  const out: StatusCause[] = []
  for (const field of ["data", "binaryData"]) {
    const map = object[field]
    if (!isJsonObject(map)) continue
    for (const key of Object.keys(map)) {
      if (!/^[-._a-zA-Z0-9]+$/.test(key)) {
        const text =
          "a valid config key must consist of alphanumeric characters, '-', '_' or '.' (e.g. 'key.name',  or 'KEY_NAME',  or 'key-name', regex used for validation is '[-._a-zA-Z0-9]+')"
        out.push(invalidValue(`${field}[${key}]`, key, text))
      }
    }
  }
  if (old?.["immutable"] === true) {
    for (const field of ["data", "binaryData", "immutable"]) {
      if (!isJsonEqual(object[field], old[field])) {
        out.push(forbiddenField(field, "field is immutable when `immutable` is set"))
      }
    }
  }
  return out
}

export const configMapRules: KindRules = { validate: checkKeys }

export const secretRules: KindRules = {
  applyDefaults: (secret) => {
    secret["type"] ??= "Opaque"
    const plain = secret["stringData"]
    if (!isJsonObject(plain)) return
    const data: Record<string, unknown> = isJsonObject(secret["data"]) ? secret["data"] : {}
    for (const [key, value] of Object.entries(plain)) data[key] = Buffer.from(formatValue(value)).toString("base64")
    secret["data"] = data
    delete secret["stringData"]
  },
  validate: (secret, old) => {
    const out = checkKeys(secret, old)
    if (old !== undefined && old["type"] !== secret["type"]) {
      out.push(invalidValue("type", secret["type"], "field is immutable"))
    }
    for (const [key, value] of Object.entries(isJsonObject(secret["data"]) ? secret["data"] : {})) {
      // The error omits the value, which may be a secret.
      if (typeof value !== "string" || !base64.test(value))
        out.push({ message: "illegal base64 data", field: `data.${key}` })
    }
    return out
  },
  selectable: { type: (secret) => getStringAt(secret, "type") },
}

export const serviceAccountRules: KindRules = { returnsDeleted: true }

export const endpointSliceRules: KindRules = {
  hasGeneration: true,
  applyDefaults: (slice) => {
    for (const port of getArrayAt(slice, "ports")) {
      if (!isJsonObject(port)) continue
      port["name"] ??= ""
      port["protocol"] ??= "TCP"
    }
  },
  validate: (slice, old) => {
    const out: StatusCause[] = []
    const type = getStringAt(slice, "addressType")
    const allowed = ["FQDN", "IPv4", "IPv6"]
    if (type === "") out.push(requiredField("addressType"))
    else if (!allowed.includes(type)) out.push(unsupportedValue("addressType", type, allowed))
    if (old !== undefined && type !== getStringAt(old, "addressType")) {
      out.push(invalidValue("addressType", type, "field is immutable"))
    }
    for (const [i, endpoint] of getArrayAt(slice, "endpoints").entries()) {
      if (getArrayAt(endpoint, "addresses").length === 0) {
        out.push(requiredField(`endpoints[${i}].addresses`, "must contain at least 1 address"))
      }
    }
    return out
  },
}

export const leaseRules: KindRules = {
  canCreateOnUpdate: true,
  needsResourceVersion: true,
  validate: (lease) => {
    const out: StatusCause[] = []
    const seconds = getValueAt(lease, "spec", "leaseDurationSeconds")
    const transitions = getValueAt(lease, "spec", "leaseTransitions")
    if (seconds !== undefined && Number(seconds) <= 0) {
      out.push(invalidValue("spec.leaseDurationSeconds", seconds, "must be greater than 0"))
    }
    if (transitions !== undefined && Number(transitions) < 0) {
      out.push(invalidValue("spec.leaseTransitions", transitions, "must be greater than or equal to 0"))
    }
    return out
  },
}

export const crdRules: KindRules = {
  hasGeneration: true,
  hasStatusSubresource: true,
  applyDefaults: (definition) => {
    const spec = (definition.spec ??= {})
    const conversion = (spec["conversion"] ??= { strategy: "None" })
    const service = getValueAt(conversion, "webhook", "clientConfig", "service")
    if (isJsonObject(service)) service["port"] ??= 443
  },
  prepare: (definition, old, subresource) => {
    enforceStatusSubresource(definition, old, subresource)
    if (subresource === "status") return
    const spec = definition.spec ?? {}
    const condition = (type: string, reason: string, message: string) => ({
      type,
      status: "True",
      lastTransitionTime: definition.metadata.creationTimestamp,
      reason,
      message,
    })
    const stored = getArrayAt(spec, "versions").filter((version) => getValueAt(version, "storage") === true)
    definition.status = {
      conditions: [
        condition("NamesAccepted", "NoConflicts", "no conflicts found"),
        condition("Established", "InitialNamesAccepted", "the initial names have been accepted"),
      ],
      acceptedNames: cloneJson(spec["names"]),
      storedVersions: stored.map((version) => getStringAt(version, "name")),
    }
  },
  validate: validateCrd,
}

/**
 * The behavior of kinds that have `metadata.generation` and a status subresource, such as Deployment, Ingress and
 * PersistentVolume. The embedded API server only stores these objects. No controller acts on them.
 */
export const workloadRules: KindRules = {
  hasGeneration: true,
  hasStatusSubresource: true,
  prepare: enforceStatusSubresource,
}
