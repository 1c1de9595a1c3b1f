import { formatValue } from "../../../kubernetes/schema/json.ts"
import { formatAge, formatHumanDuration } from "../duration.ts"
import { getValueAt, getArrayAt, getStringAt } from "../object.ts"
import {
  ageColumn,
  type CellRenderer,
  defineColumn,
  formatLabels,
  nameColumn,
  orNone,
  defineWideColumn,
  renderString,
} from "./columns.ts"
import type { TableColumn } from "./kind.ts"

// This file defines the table columns of the workload kinds in `kubectl get all`.

const renderNumber =
  (...path: readonly (string | number)[]): CellRenderer =>
  (object) =>
    Number(getValueAt(object, ...path) ?? 0)
/** Defines the Containers and Images columns. `path` locates the spec that contains the Pod template. */
function defineTemplateColumns(...path: readonly string[]): TableColumn[] {
  const render =
    (field: string): CellRenderer =>
    (object) =>
      getArrayAt(object, ...path, "template", "spec", "containers")
        .map((container) => getStringAt(container, field))
        .join(",")
  return [defineWideColumn("Containers", render("name")), defineWideColumn("Images", render("image"))]
}

const renderSelector: CellRenderer = (object) =>
  formatLabels(getValueAt(object, "spec", "selector", "matchLabels") ?? getValueAt(object, "spec", "selector"))
const template = defineTemplateColumns("spec")
const selected = defineWideColumn("Selector", renderSelector)
const renderReadyReplicas: CellRenderer = (object) =>
  `${Number(getValueAt(object, "status", "readyReplicas") ?? 0)}/${Number(getValueAt(object, "spec", "replicas") ?? 1)}`

export const deploymentColumns: readonly TableColumn[] = [
  nameColumn,
  defineColumn("Ready", renderReadyReplicas),
  defineColumn("Up-to-date", (o) => formatValue(getValueAt(o, "status", "updatedReplicas") ?? 0)),
  defineColumn("Available", (o) => formatValue(getValueAt(o, "status", "availableReplicas") ?? 0)),
  ageColumn,
  ...template,
  selected,
]
export const daemonSetColumns: readonly TableColumn[] = [
  nameColumn,
  defineColumn("Desired", renderNumber("status", "desiredNumberScheduled"), "integer"),
  defineColumn("Current", renderNumber("status", "currentNumberScheduled"), "integer"),
  defineColumn("Ready", renderNumber("status", "numberReady"), "integer"),
  defineColumn("Up-to-date", renderNumber("status", "updatedNumberScheduled"), "integer"),
  defineColumn("Available", renderNumber("status", "numberAvailable"), "integer"),
  defineColumn("Node Selector", (object) =>
    formatLabels(getValueAt(object, "spec", "template", "spec", "nodeSelector")),
  ),
  ageColumn,
  ...template,
  selected,
]
export const replicaSetColumns: readonly TableColumn[] = [
  nameColumn,
  defineColumn("Desired", renderNumber("spec", "replicas"), "integer"),
  defineColumn("Current", renderNumber("status", "replicas"), "integer"),
  defineColumn("Ready", renderNumber("status", "readyReplicas"), "integer"),
  ageColumn,
  ...template,
  selected,
]
export const statefulSetColumns: readonly TableColumn[] = [
  nameColumn,
  defineColumn("Ready", renderReadyReplicas),
  ageColumn,
  ...template,
]
export const autoscalerColumns: readonly TableColumn[] = [
  nameColumn,
  defineColumn("Reference", (object) => {
    const target = getValueAt(object, "spec", "scaleTargetRef")
    return `${getStringAt(target, "kind")}/${getStringAt(target, "name")}`
  }),
  defineColumn("Targets", () => "<none>"),
  defineColumn("MinPods", (o) => formatValue(getValueAt(o, "spec", "minReplicas") ?? "<unset>")),
  defineColumn("MaxPods", (o) => formatValue(getValueAt(o, "spec", "maxReplicas") ?? 0)),
  defineColumn("Replicas", (o) => formatValue(getValueAt(o, "status", "currentReplicas") ?? 0)),
  ageColumn,
]
export const cronJobColumns: readonly TableColumn[] = [
  nameColumn,
  defineColumn("Schedule", renderString("spec", "schedule")),
  defineColumn("Timezone", (object) => orNone(getStringAt(object, "spec", "timeZone"))),
  defineColumn("Suspend", (object) => getValueAt(object, "spec", "suspend") === true, "boolean"),
  defineColumn("Active", (object) => getArrayAt(object, "status", "active").length, "integer"),
  defineColumn("Last Schedule", (object, nowMs) =>
    orNone(formatAge(getValueAt(object, "status", "lastScheduleTime"), nowMs).replace("<unknown>", "")),
  ),
  ageColumn,
  ...defineTemplateColumns("spec", "jobTemplate", "spec"),
  defineWideColumn("Selector", () => "<none>"),
]
export const jobColumns: readonly TableColumn[] = [
  nameColumn,
  defineColumn("Status", (object) => {
    const done = getArrayAt(object, "status", "conditions").find(
      (condition) => getStringAt(condition, "status") === "True",
    )
    return done === undefined ? "Running" : getStringAt(done, "type")
  }),
  defineColumn(
    "Completions",
    (o) => `${Number(getValueAt(o, "status", "succeeded") ?? 0)}/${Number(getValueAt(o, "spec", "completions") ?? 1)}`,
  ),
  defineColumn("Duration", (object, nowMs) => {
    const start = Date.parse(getStringAt(object, "status", "startTime"))
    if (Number.isNaN(start)) return ""
    const end = Date.parse(getStringAt(object, "status", "completionTime"))
    return formatHumanDuration((Number.isNaN(end) ? nowMs : end) - start)
  }),
  ageColumn,
  ...template,
  selected,
]
