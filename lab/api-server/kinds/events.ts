import { type StatusCause, invalidValue } from "../../../kubernetes/schema/causes.ts"
import { type KubeObject, getStringAt } from "../object.ts"
import type { KindRules } from "./kind.ts"

// Events are stored as core v1. `events.k8s.io/v1` serves the same objects with other field names.

const names: readonly (readonly [v1: string, events: string])[] = [
  ["involvedObject", "regarding"],
  ["message", "note"],
  ["source", "deprecatedSource"],
  ["firstTimestamp", "deprecatedFirstTimestamp"],
  ["lastTimestamp", "deprecatedLastTimestamp"],
  ["count", "deprecatedCount"],
  ["reportingComponent", "reportingController"],
]

const coreNames = names.map(([v1, events]) => [events, v1] as const)

function renameFields(
  object: KubeObject,
  apiVersion: string,
  pairs: readonly (readonly [string, string])[],
): KubeObject {
  const names = new Map(pairs)
  const fields = Object.entries(object).map(([key, value]) => [names.get(key) ?? key, value])
  return { ...(Object.fromEntries(fields) as KubeObject), apiVersion }
}

function validate(event: KubeObject): StatusCause[] {
  const involvedNamespace = getStringAt(event, "involvedObject", "namespace")
  const own = event.metadata.namespace ?? ""
  if (involvedNamespace === own || (involvedNamespace === "" && own === "default")) return []
  return [invalidValue("involvedObject.namespace", involvedNamespace, "does not match event.namespace")]
}

const selectReferenceField = (field: string) => (event: KubeObject) => getStringAt(event, "involvedObject", field)

export const eventRules: KindRules = {
  prepare: (event) => {
    event["involvedObject"] ??= {}
    event["source"] ??= {}
    for (const field of ["firstTimestamp", "lastTimestamp", "eventTime"]) event[field] ??= null
    for (const field of ["reportingComponent", "reportingInstance"]) event[field] ??= ""
  },
  validate,
  canCreateOnUpdate: true,
  selectable: {
    "involvedObject.kind": selectReferenceField("kind"),
    "involvedObject.namespace": selectReferenceField("namespace"),
    "involvedObject.name": selectReferenceField("name"),
    "involvedObject.uid": selectReferenceField("uid"),
    "involvedObject.apiVersion": selectReferenceField("apiVersion"),
    "involvedObject.resourceVersion": selectReferenceField("resourceVersion"),
    "involvedObject.fieldPath": selectReferenceField("fieldPath"),
    reason: (event) => getStringAt(event, "reason"),
    reportingComponent: (event) => getStringAt(event, "reportingComponent"),
    source: (event) => getStringAt(event, "source", "component") || getStringAt(event, "reportingComponent"),
    type: (event) => getStringAt(event, "type"),
  },
}

export const eventsGroupRules: KindRules = {
  ...eventRules,
  selectable: {
    ...eventRules.selectable,
    ...Object.fromEntries(
      ["kind", "namespace", "name", "uid"].map((field) => [`regarding.${field}`, selectReferenceField(field)]),
    ),
    reportingController: (event) => getStringAt(event, "reportingComponent"),
  },
  encode: (event) => renameFields(event, "v1", coreNames),
  decode: (event) => renameFields(event, "events.k8s.io/v1", names),
}
