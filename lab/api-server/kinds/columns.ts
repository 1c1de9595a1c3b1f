import { formatValue, isJsonObject } from "../../../kubernetes/schema/json.ts"
import { formatAge } from "../duration.ts"
import { getValueAt, type KubeObject, getArrayAt, getStringAt } from "../object.ts"
import type { TableColumn } from "./kind.ts"

// This file defines the columns that `kubectl get` shows for each kind. They match those of kube-apiserver.

export type CellRenderer = TableColumn["cell"]
export const defineColumn = (name: string, cell: CellRenderer, type = "string", priority = 0): TableColumn => ({
  name,
  type,
  format: "",
  priority,
  description: `${name} of the object.`,
  cell,
})
export const defineWideColumn = (name: string, cell: CellRenderer, type = "string"): TableColumn =>
  defineColumn(name, cell, type, 1)
export const orNone = (text: string): string => (text === "" ? "<none>" : text)
/** Returns a function that fills a table cell with the string at `path` in an object. */
export const renderString =
  (...path: readonly (string | number)[]): CellRenderer =>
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

export const defaultColumns: readonly TableColumn[] = [nameColumn, ageColumn]

export function formatLabels(labels: unknown): string {
  if (!isJsonObject(labels)) return "<none>"
  const parts = Object.keys(labels)
    .sort()
    .map((key) => `${key}=${formatValue(labels[key])}`)
  return orNone(parts.join(","))
}

function renderExternalAddresses(object: KubeObject): string {
  const external = getArrayAt(object, "spec", "externalIPs").map(formatValue)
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
      return orNone(external.join(","))
  }
}

function renderServicePorts(object: KubeObject): string {
  const ports = getArrayAt(object, "spec", "ports").map((port) => {
    const node = getValueAt(port, "nodePort")
    const outside = typeof node === "number" && node > 0 ? `:${node}` : ""
    return `${formatValue(getValueAt(port, "port"))}${outside}/${getStringAt(port, "protocol")}`
  })
  return orNone(ports.join(","))
}

export const serviceColumns: readonly TableColumn[] = [
  nameColumn,
  defineColumn("Type", renderString("spec", "type")),
  defineColumn("Cluster-IP", (object) => orNone(getStringAt(object, "spec", "clusterIP"))),
  defineColumn("External-IP", renderExternalAddresses),
  defineColumn("Port(s)", renderServicePorts),
  ageColumn,
  defineWideColumn("Selector", (object) => formatLabels(getValueAt(object, "spec", "selector"))),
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
  return orNone([...new Set(roles)].sort().join(","))
}

const renderNodeAddress =
  (type: string): CellRenderer =>
  (object) => {
    const entry = getArrayAt(object, "status", "addresses").find((address) => getStringAt(address, "type") === type)
    return orNone(getStringAt(entry, "address"))
  }
const renderNodeInfo =
  (name: string): CellRenderer =>
  (object) =>
    getStringAt(object, "status", "nodeInfo", name) || "<unknown>"

export const nodeColumns: readonly TableColumn[] = [
  nameColumn,
  defineColumn("Status", renderNodeStatus),
  defineColumn("Roles", renderNodeRoles),
  ageColumn,
  defineColumn("Version", renderString("status", "nodeInfo", "kubeletVersion")),
  defineWideColumn("Internal-IP", renderNodeAddress("InternalIP")),
  defineWideColumn("External-IP", renderNodeAddress("ExternalIP")),
  defineWideColumn("OS-Image", renderNodeInfo("osImage")),
  defineWideColumn("Kernel-Version", renderNodeInfo("kernelVersion")),
  defineWideColumn("Container-Runtime", renderNodeInfo("containerRuntimeVersion")),
]

function abbreviateList(items: readonly string[]): string {
  if (items.length === 0) return "<unset>"
  return items.length > 3 ? `${items.slice(0, 3).join(",")} + ${items.length - 3} more...` : items.join(",")
}

export const endpointSliceColumns: readonly TableColumn[] = [
  nameColumn,
  defineColumn("AddressType", renderString("addressType")),
  defineColumn("Ports", (object) => {
    const ports = getArrayAt(object, "ports").map((port) => formatValue(getValueAt(port, "port") ?? "*"))
    return abbreviateList(ports)
  }),
  defineColumn("Endpoints", (object) =>
    abbreviateList(
      getArrayAt(object, "endpoints").flatMap((endpoint) => getArrayAt(endpoint, "addresses").map(formatValue)),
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
          (port) => `${getStringAt(address, "ip")}:${formatValue(getValueAt(port, "port"))}`,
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
  defineWideColumn("IP", (object) => orNone(getStringAt(object, "status", "podIP"))),
  defineWideColumn("Node", (object) => orNone(getStringAt(object, "spec", "nodeName"))),
  defineWideColumn("Nominated Node", (object) => orNone(getStringAt(object, "status", "nominatedNodeName"))),
  defineWideColumn("Readiness Gates", () => "<none>"),
]

export const namespaceColumns: readonly TableColumn[] = [
  nameColumn,
  defineColumn("Status", renderString("status", "phase")),
  ageColumn,
]

const renderKeyCount =
  (...fields: readonly string[]): CellRenderer =>
  (object) =>
    String(fields.reduce((sum, name) => sum + (isJsonObject(object[name]) ? Object.keys(object[name]).length : 0), 0))
export const configMapColumns: readonly TableColumn[] = [
  nameColumn,
  defineColumn("Data", renderKeyCount("data", "binaryData")),
  ageColumn,
]
export const secretColumns: readonly TableColumn[] = [
  nameColumn,
  defineColumn("Type", renderString("type")),
  defineColumn("Data", renderKeyCount("data")),
  ageColumn,
]
export const serviceAccountColumns: readonly TableColumn[] = [
  nameColumn,
  defineColumn("Secrets", (object) => formatValue(getArrayAt(object, "secrets").length)),
  ageColumn,
]
export const leaseColumns: readonly TableColumn[] = [
  nameColumn,
  defineColumn("Holder", renderString("spec", "holderIdentity")),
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
  defineColumn("Type", renderString("type")),
  defineColumn("Reason", renderString("reason")),
  defineColumn("Object", (object) => {
    const kind = getStringAt(object, "involvedObject", "kind").toLowerCase()
    const name = getStringAt(object, "involvedObject", "name")
    return name === "" ? kind : `${kind}/${name}`
  }),
  defineWideColumn("Subobject", renderString("involvedObject", "fieldPath")),
  defineWideColumn("Source", (object) => {
    const component = getStringAt(object, "source", "component") || getStringAt(object, "reportingComponent")
    const host = getStringAt(object, "source", "host")
    return host === "" ? component : `${component}, ${host}`
  }),
  defineColumn("Message", (object) => getStringAt(object, "message").trim()),
  defineWideColumn("First Seen", (object, nowMs) =>
    formatAge(getStringAt(object, "firstTimestamp") || getStringAt(object, "eventTime"), nowMs),
  ),
  defineWideColumn("Count", (object) =>
    formatValue(getValueAt(object, "series", "count") ?? getValueAt(object, "count") ?? 1),
  ),
  { ...defineWideColumn("Name", (object) => object.metadata.name ?? ""), format: "name" },
]
