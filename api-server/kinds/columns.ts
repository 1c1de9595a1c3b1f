import { formatAge } from "../duration.ts"
import {
  formatJsonValue,
  getValueAt,
  isMutableJsonObject,
  type KubeObject,
  getArrayAt,
  getStringAt,
} from "../object.ts"
import type { TableColumn } from "./kind.ts"

// This file defines the columns that `kubectl get` shows for each kind. They match those of kube-apiserver.

export type TableCellRenderer = TableColumn["cell"]
export const defineColumn = (name: string, cell: TableCellRenderer, type = "string", priority = 0): TableColumn => ({
  name,
  type,
  format: "",
  priority,
  description: `${name} of the object.`,
  cell,
})
export const defineWideOutputColumn = (name: string, cell: TableCellRenderer, type = "string"): TableColumn =>
  defineColumn(name, cell, type, 1)
export const formatEmptyAsNone = (text: string): string => (text === "" ? "<none>" : text)
/** Returns a function that fills a table cell with the string at `path` in an object. */
export const createStringCellRenderer =
  (...path: readonly (string | number)[]): TableCellRenderer =>
  (object) =>
    getStringAt(object, ...path)

/** The first column of `kubectl get`. */
export const nameColumn: TableColumn = {
  name: "Name",
  type: "string",
  format: "name",
  priority: 0,
  description: "Name of the object, unique within its namespace.",
  cell: (object) => object.metadata.name ?? "",
}
export const ageColumn = defineColumn("Age", (object, nowMs) => formatAge(object.metadata.creationTimestamp, nowMs))

export const defaultTableColumns: readonly TableColumn[] = [nameColumn, ageColumn]

export function formatLabels(labels: unknown): string {
  if (!isMutableJsonObject(labels)) return "<none>"
  const parts = Object.keys(labels)
    .sort()
    .map((key) => `${key}=${formatJsonValue(labels[key])}`)
  return formatEmptyAsNone(parts.join(","))
}

function renderExternalAddresses(object: KubeObject): string {
  const external = getArrayAt(object, "spec", "externalIPs").map(formatJsonValue)
  switch (getStringAt(object, "spec", "type")) {
    case "ExternalName":
      return getStringAt(object, "spec", "externalName")
    case "LoadBalancer": {
      const ingress = getArrayAt(object, "status", "loadBalancer", "ingress")
      const addresses = ingress
        .map((entry) => getStringAt(entry, "ip") || getStringAt(entry, "hostname"))
        .filter(Boolean)
      const all = [...addresses, ...external]
      return all.length === 0 ? "<pending>" : all.join(",")
    }
    default:
      return formatEmptyAsNone(external.join(","))
  }
}

function renderServicePorts(object: KubeObject): string {
  const ports = getArrayAt(object, "spec", "ports").map((port) => {
    const node = getValueAt(port, "nodePort")
    const outside = typeof node === "number" && node > 0 ? `:${node}` : ""
    return `${formatJsonValue(getValueAt(port, "port"))}${outside}/${getStringAt(port, "protocol")}`
  })
  return formatEmptyAsNone(ports.join(","))
}

export const serviceColumns: readonly TableColumn[] = [
  nameColumn,
  defineColumn("Type", createStringCellRenderer("spec", "type")),
  defineColumn("Cluster-IP", (object) => formatEmptyAsNone(getStringAt(object, "spec", "clusterIP"))),
  defineColumn("External-IP", renderExternalAddresses),
  defineColumn("Port(s)", renderServicePorts),
  ageColumn,
  defineWideOutputColumn("Selector", (object) => formatLabels(getValueAt(object, "spec", "selector"))),
]

function renderNodeStatus(object: KubeObject): string {
  const ready = getArrayAt(object, "status", "conditions").find(
    (condition) => getStringAt(condition, "type") === "Ready",
  )
  const status = ready === undefined ? "Unknown" : getStringAt(ready, "status") === "True" ? "Ready" : "NotReady"
  return getValueAt(object, "spec", "unschedulable") === true ? `${status},SchedulingDisabled` : status
}

function renderNodeRoles(object: KubeObject): string {
  const prefix = "node-role.kubernetes.io/"
  const roles = Object.entries(object.metadata.labels ?? {}).flatMap(([key, value]) => {
    if (key.startsWith(prefix) && key.length > prefix.length) return [key.slice(prefix.length)]
    return key === "kubernetes.io/role" && value !== "" ? [value] : []
  })
  return formatEmptyAsNone([...new Set(roles)].sort().join(","))
}

const renderNodeAddress =
  (type: string): TableCellRenderer =>
  (object) => {
    const entry = getArrayAt(object, "status", "addresses").find((address) => getStringAt(address, "type") === type)
    return formatEmptyAsNone(getStringAt(entry, "address"))
  }
const renderNodeInfo =
  (name: string): TableCellRenderer =>
  (object) =>
    getStringAt(object, "status", "nodeInfo", name) || "<unknown>"

export const nodeColumns: readonly TableColumn[] = [
  nameColumn,
  defineColumn("Status", renderNodeStatus),
  defineColumn("Roles", renderNodeRoles),
  ageColumn,
  defineColumn("Version", createStringCellRenderer("status", "nodeInfo", "kubeletVersion")),
  defineWideOutputColumn("Internal-IP", renderNodeAddress("InternalIP")),
  defineWideOutputColumn("External-IP", renderNodeAddress("ExternalIP")),
  defineWideOutputColumn("OS-Image", renderNodeInfo("osImage")),
  defineWideOutputColumn("Kernel-Version", renderNodeInfo("kernelVersion")),
  defineWideOutputColumn("Container-Runtime", renderNodeInfo("containerRuntimeVersion")),
]

function abbreviateList(items: readonly string[]): string {
  if (items.length === 0) return "<unset>"
  return items.length > 3 ? `${items.slice(0, 3).join(",")} + ${items.length - 3} more...` : items.join(",")
}

export const endpointSliceColumns: readonly TableColumn[] = [
  nameColumn,
  defineColumn("AddressType", createStringCellRenderer("addressType")),
  defineColumn("Ports", (object) => {
    const ports = getArrayAt(object, "ports").map((port) => formatJsonValue(getValueAt(port, "port") ?? "*"))
    return abbreviateList(ports)
  }),
  defineColumn("Endpoints", (object) =>
    abbreviateList(
      getArrayAt(object, "endpoints").flatMap((endpoint) => getArrayAt(endpoint, "addresses").map(formatJsonValue)),
    ),
  ),
  ageColumn,
]

export const endpointsColumns: readonly TableColumn[] = [
  nameColumn,
  defineColumn("Endpoints", (object) => {
    const all = getArrayAt(object, "subsets").flatMap((subset) =>
      getArrayAt(subset, "addresses").flatMap((address) =>
        getArrayAt(subset, "ports").map(
          (port) => `${getStringAt(address, "ip")}:${formatJsonValue(getValueAt(port, "port"))}`,
        ),
      ),
    )
    return all.length === 0 ? "<none>" : abbreviateList(all)
  }),
  ageColumn,
]

function renderPodReady(object: KubeObject): string {
  const states = getArrayAt(object, "status", "containerStatuses")
  const ready = states.filter((state) => getValueAt(state, "ready") === true).length
  return `${ready}/${getArrayAt(object, "spec", "containers").length}`
}

function renderPodStatus(object: KubeObject): string {
  if (object.metadata.deletionTimestamp !== undefined) return "Terminating"
  return getStringAt(object, "status", "reason") || getStringAt(object, "status", "phase")
}

export const podColumns: readonly TableColumn[] = [
  nameColumn,
  defineColumn("Ready", renderPodReady),
  defineColumn("Status", renderPodStatus),
  defineColumn("Restarts", (object) => {
    const containers = getArrayAt(object, "status", "containerStatuses")
    return String(containers.reduce<number>((sum, state) => sum + Number(getValueAt(state, "restartCount") ?? 0), 0))
  }),
  ageColumn,
  defineWideOutputColumn("IP", (object) => formatEmptyAsNone(getStringAt(object, "status", "podIP"))),
  defineWideOutputColumn("Node", (object) => formatEmptyAsNone(getStringAt(object, "spec", "nodeName"))),
  defineWideOutputColumn("Nominated Node", (object) =>
    formatEmptyAsNone(getStringAt(object, "status", "nominatedNodeName")),
  ),
  defineWideOutputColumn("Readiness Gates", () => "<none>"),
]

export const namespaceColumns: readonly TableColumn[] = [
  nameColumn,
  defineColumn("Status", createStringCellRenderer("status", "phase")),
  ageColumn,
]

const renderKeyCount =
  (...fields: readonly string[]): TableCellRenderer =>
  (object) =>
    String(
      fields.reduce((sum, name) => sum + (isMutableJsonObject(object[name]) ? Object.keys(object[name]).length : 0), 0),
    )
export const configMapColumns: readonly TableColumn[] = [
  nameColumn,
  defineColumn("Data", renderKeyCount("data", "binaryData")),
  ageColumn,
]
export const secretColumns: readonly TableColumn[] = [
  nameColumn,
  defineColumn("Type", createStringCellRenderer("type")),
  defineColumn("Data", renderKeyCount("data")),
  ageColumn,
]
export const serviceAccountColumns: readonly TableColumn[] = [
  nameColumn,
  defineColumn("Secrets", (object) => formatJsonValue(getArrayAt(object, "secrets").length)),
  ageColumn,
]
export const leaseColumns: readonly TableColumn[] = [
  nameColumn,
  defineColumn("Holder", createStringCellRenderer("spec", "holderIdentity")),
  ageColumn,
]
export const crdTableColumns: readonly TableColumn[] = [
  nameColumn,
  defineColumn("Created At", (object) => object.metadata.creationTimestamp ?? ""),
]

function renderLastSeen(object: KubeObject, nowMs: number): string {
  const series = getStringAt(object, "series", "lastObservedTime")
  return formatAge(series || getStringAt(object, "lastTimestamp") || getStringAt(object, "eventTime"), nowMs)
}

export const eventColumns: readonly TableColumn[] = [
  defineColumn("Last Seen", renderLastSeen),
  defineColumn("Type", createStringCellRenderer("type")),
  defineColumn("Reason", createStringCellRenderer("reason")),
  defineColumn("Object", (object) => {
    const kind = getStringAt(object, "involvedObject", "kind").toLowerCase()
    const name = getStringAt(object, "involvedObject", "name")
    return name === "" ? kind : `${kind}/${name}`
  }),
  defineWideOutputColumn("Subobject", createStringCellRenderer("involvedObject", "fieldPath")),
  defineWideOutputColumn("Source", (object) => {
    const component = getStringAt(object, "source", "component") || getStringAt(object, "reportingComponent")
    const host = getStringAt(object, "source", "host")
    return host === "" ? component : `${component}, ${host}`
  }),
  defineColumn("Message", (object) => getStringAt(object, "message").trim()),
  defineWideOutputColumn("First Seen", (object, nowMs) =>
    formatAge(getStringAt(object, "firstTimestamp") || getStringAt(object, "eventTime"), nowMs),
  ),
  defineWideOutputColumn("Count", (object) =>
    formatJsonValue(getValueAt(object, "series", "count") ?? getValueAt(object, "count") ?? 1),
  ),
  { ...defineWideOutputColumn("Name", (object) => object.metadata.name ?? ""), format: "name" },
]
