import { compileSource } from "../../../config/address-source/source.ts"
import { validateName } from "../../../config/name-syntax.ts"
import { storedSchemas } from "../../../config/resources/specs.ts"
import { checkCelRules } from "../../../kubernetes/schema/cel.ts"
import type { OpenApiSchema } from "../../../kubernetes/schema/openapi.ts"
import { pruneUnknownFields } from "../../../kubernetes/schema/prune.ts"
import { validateAgainstSchema } from "../../../kubernetes/schema/validate.ts"
import { metallbApiGroup } from "../../../kubernetes/resources/kind.ts"
import { type JsonObject, getObjectAt, asString } from "../../../common/json.ts"
import { crds } from "../../../kubernetes/resources/definitions.ts"
import { getObjectId, isMetalLBResource } from "./objects.ts"

/** An error or warning about one field of an object. */
export interface ObjectError {
  /** The path of the field, such as `spec.addresses[0]`. It is empty for the object itself. */
  readonly path: string
  readonly text: string
}

export interface ObjectCheck {
  readonly errors: readonly ObjectError[]
  readonly warnings: readonly ObjectError[]
  /** True if the object matches its CRD schema. Only such objects become part of the configuration. */
  readonly isReadable: boolean
}

const passed: ObjectCheck = { errors: [], warnings: [], isReadable: true }
const failWith = (path: string, text: string): ObjectCheck => ({
  errors: [{ path, text }],
  warnings: [],
  isReadable: false,
})

/**
 * Validates a `metallb.io` object as the API server would (name, schema, unknown fields, CEL). Other objects pass.
 *
 * @param isStored True if an API server has accepted the object. The daemons' rules then decide on the values of its spec.
 */
export function checkObject(object: JsonObject, isStored = false): ObjectCheck {
  if (!isMetalLBResource(object)) return passed

  const { apiVersion, kind } = object
  const found = crds.find(({ spec }) => spec.names.kind === kind)
  if (found === undefined) return failWith("kind", describeUnknownKind(asString(kind)))
  const version = found.spec.versions.find(({ name }) => `${found.spec.group}/${name}` === apiVersion)
  if (version === undefined) {
    const known = found.spec.versions.map(({ name }) => `${found.spec.group}/${name}`).join(", ")
    return failWith("apiVersion", `${asString(kind)} has no version ${asString(apiVersion)}. Available: ${known}`)
  }

  // The API server ignores the status of an applied object.
  const { metadata: _, status: __, ...body } = object
  const schema = version.schema.openAPIV3Schema as OpenApiSchema
  const unknown: string[] = []
  pruneUnknownFields(schema, body, "", unknown)
  const broken = isStored && asString(kind) in storedSchemas ? [] : validateBody(schema, body)

  const deprecation = version.deprecationWarning
  return {
    errors: [
      ...checkName(object),
      ...unknown.map((path) => describeUnknownField(path, getObjectAt(object, "spec"))),
      ...broken.map(({ field = "", message }) => ({ path: field, text: message })),
      ...(kind === "AddressSource" && broken.length === 0 ? checkSource(object) : []),
    ],
    isReadable: broken.length === 0,
    warnings: deprecation === undefined ? [] : [{ path: "apiVersion", text: deprecation }],
  }
}

/** YAML reads a password, or its end, as a key in `password: {a}`, `{password:a}` and `{password: a,b}`. */
function describeUnknownField(path: string, spec: JsonObject): ObjectError {
  const isInPassword = /^spec\.password[^\w-]/.test(path)
  const mayBeItsEnd = "password" in spec && spec[path.slice("spec.".length)] === null
  return isInPassword || mayBeItsEnd
    ? { path: "spec.password", text: "unknown field, whose name may be part of the password. Quote the password" }
    : { path, text: `unknown field "${path}"` }
}

function validateBody(schema: OpenApiSchema, body: JsonObject) {
  const invalid = validateAgainstSchema(schema, body)
  return invalid.length > 0 ? invalid : checkCelRules(schema, body, undefined, "")
}

/**
 * Returns an error if a MetalLB resource is outside Troupe's namespace. The error's first line is the same as the admission
 * webhook's message.
 */
export const checkNamespace = (object: JsonObject, installNamespace: string): readonly ObjectError[] =>
  isMetalLBResource(object) && getObjectId(object, installNamespace).namespace !== installNamespace
    ? [
        {
          path: "metadata.namespace",
          text: `resource must be created in ${installNamespace} namespace\nUse --troupe-namespace if Troupe runs in another one.`,
        },
      ]
    : []

const describeUnknownKind = (kind: string): string =>
  kind === "AddressPool"
    ? `the API group ${metallbApiGroup} has no kind AddressPool. Use an IPAddressPool and an advertisement instead`
    : `the API group ${metallbApiGroup} has no kind ${kind}`

function checkSource(object: JsonObject): readonly ObjectError[] {
  const source = compileSource({ name: getObjectId(object, "").name, spec: object["spec"] })
  return source.ok ? [] : source.error
}

/** Checks that the name is an RFC 1123 subdomain. */
function checkName(object: JsonObject): ObjectError[] {
  const name = asString(getObjectAt(object, "metadata")["name"])
  if (name === "") return [{ path: "metadata.name", text: "Required value: name or generateName is required" }]
  if (validateName("subdomain", name) === undefined) return []
  const text = `Invalid value: ${JSON.stringify(name)}: a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '-' or '.', and must start and end with an alphanumeric character`
  return [{ path: "metadata.name", text }]
}
