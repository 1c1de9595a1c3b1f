import { asString, getObjectAt, type JsonObject } from "../../../common/json.ts"
import { findNearMiss } from "../../../common/near-miss.ts"
import { validateName } from "../../../config/name-syntax.ts"
import { storedSchemas } from "../../../config/resources/specs.ts"
import { crds } from "../../../kubernetes/resources/definitions.ts"
import { serviceSchema } from "../../../kubernetes/schema/built-in.ts"
import { invalidValue, requiredField, type StatusCause } from "../../../kubernetes/schema/causes.ts"
import { objectMetaSchema, validateMetadataKeys } from "../../../kubernetes/schema/metadata.ts"
import type { OpenApiSchema } from "../../../kubernetes/schema/openapi.ts"
import { pruneUnknownFields } from "../../../kubernetes/schema/prune.ts"
import { validateServiceManifest } from "../../../kubernetes/schema/service.ts"
import { validateAgainstSchema } from "../../../kubernetes/schema/validate.ts"
import { getApiGroup, isMetalLBResource, isService } from "./objects.ts"

/** An error or warning about one field of an object. */
export interface ObjectError {
  /** The path of the field, such as `spec.addresses[0]`. It is empty for the object itself. */
  readonly path: string
  readonly text: string
}

const maxErrors = 100

export const toObjectError = ({ field = "", message }: StatusCause): ObjectError => ({ path: field, text: message })

export function listUnknownFields(schema: OpenApiSchema, value: unknown): readonly string[] {
  const unknown: string[] = []
  pruneUnknownFields(schema, value, "", unknown)
  return unknown.slice(0, maxErrors)
}

const checkSchema = (schema: OpenApiSchema, value: JsonObject): readonly ObjectError[] => [
  ...listUnknownFields(schema, value).map((path) => ({ path, text: `unknown field "${path}"` })),
  ...validateAgainstSchema(schema, value).map(toObjectError),
]

/** Each kind has its own rule for names, so only those of Services and of Troupe's resources are checked. */
export function checkMetadata(object: JsonObject): readonly ObjectError[] {
  const metadata = getObjectAt(object, "metadata")
  const name = asString(metadata["name"])
  const fault = validateName(isService(object) ? "label" : "subdomain", name)?.replace(/ \(e\.g\..*/, "")
  const isOurs = isMetalLBResource(object) || isService(object)
  const causes = validateMetadataKeys(metadata).slice(0, maxErrors)
  if (isOurs && name === "") causes.push(requiredField("metadata.name", "name or generateName is required"))
  else if (isOurs && fault !== undefined) causes.push(invalidValue("metadata.name", name, fault))
  const namespaceFault = validateName("label", asString(metadata["namespace"]) || "default")
  if (namespaceFault !== undefined)
    causes.push(invalidValue("metadata.namespace", metadata["namespace"], namespaceFault))
  return [
    ...checkSchema({ properties: { metadata: objectMetaSchema } }, { metadata: object["metadata"] ?? {} }),
    // Another program's object need not be rendered, and SOPS may have encrypted it.
    ...causes
      .filter(({ message }) => isOurs || !/^Invalid value: "[^"]*(?:\$|\{\{|ENC\[)/.test(message))
      .map(toObjectError),
  ]
}

/** Checks a Service without its metadata. `present` is the Service that the cluster has. */
export function checkService(service: JsonObject, present?: JsonObject): readonly ObjectError[] {
  const { metadata: _, ...body } = service
  const errors = checkSchema(serviceSchema, body)
  return errors.length > 0 ? errors : validateServiceManifest(body, present).slice(0, maxErrors).map(toObjectError)
}

/** Finds one of our kinds under a wrong `apiVersion`. Other projects have kinds of the same names, with other fields. */
export function checkGroup(object: JsonObject): readonly ObjectError[] {
  const group = getApiGroup(object)
  const kind = asString(object["kind"])
  const suggest = (path: string, meant: string) => [
    { path, text: `there is no kind ${kind} in ${asString(object["apiVersion"])}. Did you mean ${meant}?` },
  ]
  // The group of a CRD has a dot.
  if (!group.includes(".") && !isService(object) && findNearMiss(kind, ["Service"]))
    return kind === "Service" ? suggest("apiVersion", "v1") : suggest("kind", "Service")

  const crd = crds.find(({ spec }) => spec.names.kind === kind && kind in writtenKinds)
  const version = crd?.spec.versions.find(({ storage }) => storage)
  if (crd === undefined || version === undefined) return []
  const schema = version.schema.openAPIV3Schema as OpenApiSchema
  const spec = getObjectAt(object, "spec")
  const isNear = !group.includes(".") || [group, ...group.split(".")].some((part) => findNearMiss(part, ourNames))
  const hasOurFields = Object.keys(spec).length > 0 && checkSchema(schema, { spec }).length === 0
  return isNear || hasOurFields ? suggest("apiVersion", `${crd.spec.group}/${version.name}`) : []
}

const ourNames = ["metallb", "metallb.io", "troupe"]
const writtenKinds = { ...storedSchemas, AddressSource: true }
