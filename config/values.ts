import { apiGroup } from "../common/api-group.ts"
import { asString, getObjectAt, type JsonObject, parseJson } from "../common/json.ts"
import type { ConfigResources, ParsedService } from "./objects.ts"

/** Marks a resource that the controller made from the Helm values. Its value is `SECRET/NAME`. */
export const generatedAnnotation = `chart.${apiGroup}/generated-as`

/** The hash of the item of the values from which a resource was last written. */
export const itemAnnotation = `chart.${apiGroup}/item-hash`

/** The names of the annotations and labels that the item itself had, with commas. Any others are the user's. */
export const keysAnnotations = {
  annotations: `chart.${apiGroup}/item-annotations`,
  labels: `chart.${apiGroup}/item-labels`,
}

/** Marks a resource whose update was refused. Its value is a `Refusal` in JSON. */
export const refusalAnnotation = `chart.${apiGroup}/refused`

/** On the controller's Deployment: the resources of the values, as `KIND/NAME` with commas. Viewers may not read the Secret. */
export const listedAnnotation = `chart.${apiGroup}/listed`

/** A custom resource, either as the values list it or as the cluster has it. */
export interface ValuesResource {
  readonly kind: string
  readonly name: string
  readonly labels: Readonly<Record<string, string>>
  readonly annotations: Readonly<Record<string, string>>
  readonly spec: JsonObject
  /** `VALUES/RESOURCE`. The first part changes with the values, and the rest with the spec or the labels of the resource. */
  readonly version: string
  /** True for a pool that the AddressSource of its name has written. */
  readonly hasSource: boolean
  /** What the resource adds to the configuration. Empty if it has `errors`. */
  readonly config: Partial<ConfigResources>
  readonly errors: readonly string[]
}

/** The objects that show whether an update takes something from a Service. */
export interface ValuesUsers extends Pick<ConfigResources, "nodes" | "namespaces"> {
  readonly services: readonly ParsedService[]
}

/** Why an update was refused. It holds for one `version` of the resource. */
export interface Refusal {
  readonly version: string
  /** A clause, such as "Service default/web would lose its IP address 192.0.2.1". */
  readonly loss: string
  /** The JSON patch that makes the change anyway. */
  readonly patch: string
}

export interface ValuesPlan {
  /** The items to create or update. Each one is safe only after those before it. */
  readonly writes: readonly ValuesResource[]
  /** The refused updates, by `toId`. */
  readonly refusals: ReadonlyMap<string, Refusal>
  /** Sentences about invalid values. */
  readonly errors: readonly string[]
  /** Sentences about the resources that are refused, kept or skipped, each with its command. */
  readonly notes: readonly string[]
}

export const toId = ({ kind, name }: Pick<ValuesResource, "kind" | "name">): string => `${kind}/${name}`

/** Returns true for a resource from the values of any release. The annotation has the name, so a user's copy does not count. */
export const isGenerated = ({ name, annotations }: Pick<ValuesResource, "name" | "annotations">): boolean =>
  annotations[generatedAnnotation]?.split("/")[1] === name

/** Returns the annotations or labels that a user has added to a generated resource, such as `troupe.dev/exclude`. An update keeps them. */
export function getAdded(
  field: keyof typeof keysAnnotations,
  resource: ValuesResource | undefined,
): Readonly<Record<string, string>> {
  if (resource === undefined || !isGenerated(resource)) return {}
  const listed = resource.annotations[keysAnnotations[field]]?.split(",") ?? []
  const isAdded = (key: string) => !listed.includes(key) && !key.startsWith(`chart.${apiGroup}/`)
  return Object.fromEntries(Object.entries(resource[field]).filter(([key]) => isAdded(key)))
}

export function readRefusal({ annotations }: Pick<ValuesResource, "annotations">): Refusal | undefined {
  const { version, loss, patch } = getObjectAt(parseJson(annotations[refusalAnnotation] ?? ""))
  return typeof version === "string" ? { version, loss: asString(loss), patch: asString(patch) } : undefined
}
