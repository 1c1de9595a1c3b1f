import { compileSource } from "../../../config/address-source/source.ts"
import { storedSchemas } from "../../../config/resources/specs.ts"
import { checkCelRules } from "../../../kubernetes/schema/cel.ts"
import type { OpenApiSchema } from "../../../kubernetes/schema/openapi.ts"
import { validateAgainstSchema } from "../../../kubernetes/schema/validate.ts"
import { metallbApiGroup } from "../../../kubernetes/resources/kind.ts"
import { type JsonObject, getObjectAt, asString } from "../../../common/json.ts"
import { crds } from "../../../kubernetes/resources/definitions.ts"
import { dropEmptyFields } from "./apply.ts"
import {
  checkGroup,
  checkMetadata,
  checkService,
  listUnknownFields,
  type ObjectError,
  toObjectError,
} from "./check-built-in.ts"
import { getObjectId, isMetalLBResource, isService } from "./objects.ts"
import type { Manifest } from "./parse.ts"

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
 * Validates an object as far as that needs no API server: any object's metadata, a Service, and all of Troupe's resources.
 *
 * @param isStored True if an API server has accepted the object. The daemons' rules then decide on the values of its spec.
 */
export function checkObject(written: JsonObject, isStored = false): ObjectCheck {
  const isOurs = isMetalLBResource(written)
  if (isStored && !isOurs) return passed
  const empty: string[] = []
  const object = dropEmptyFields(written, empty)
  if (!isOurs) {
    const errors = [...checkGroup(object), ...checkMetadata(object), ...(isService(object) ? checkService(object) : [])]
    return { errors, warnings: [], isReadable: errors.length === 0 }
  }

  const { apiVersion, kind } = object
  const found = crds.find(({ spec }) => spec.names.kind === kind)
  if (found === undefined) return failWith("kind", describeUnknownKind(asString(kind)))
  const version = found.spec.versions.find(({ name }) => `${found.spec.group}/${name}` === apiVersion)
  if (version === undefined) {
    const known = found.spec.versions.map(({ name }) => `${found.spec.group}/${name}`).join(", ")
    return failWith("apiVersion", `${asString(kind)} has no version ${asString(apiVersion)}. Available: ${known}`)
  }

  // Of the status, the API server looks only at the names of the fields.
  const { metadata: _, status, ...body } = object
  const schema = version.schema.openAPIV3Schema as OpenApiSchema
  const unknown = listUnknownFields(schema, isStored || status === undefined ? body : { ...body, status })
  const broken = isStored && asString(kind) in storedSchemas ? [] : validateBody(schema, body)
  const spec = getObjectAt(written, "spec")
  const emptyInSpec = empty.filter((path) => /^spec\b/.test(path))

  const deprecation = version.deprecationWarning
  return {
    errors: [
      ...(isStored ? [] : checkMetadata(object)),
      ...[...unknown, ...emptyInSpec.filter((path) => isInPassword(path, spec))].map((path) =>
        describeUnknownField(path, spec),
      ),
      ...broken.map(toObjectError),
      ...(kind === "AddressSource" && broken.length === 0 ? checkSource(object) : []),
    ],
    isReadable: broken.length === 0,
    warnings: [
      ...(deprecation === undefined ? [] : [{ path: "apiVersion", text: deprecation }]),
      ...emptyInSpec.filter((path) => !isInPassword(path, spec)).map((path) => ({ path, text: emptyField })),
    ],
  }
}

const emptyField =
  "this field has no value. A client-side apply leaves it out, but a server-side apply, as by Flux, may refuse it"

/** YAML reads a password, or its end, as a key in `password: {a}`, `{password:a}` and `{password: a,b}`. */
function isInPassword(path: string, spec: JsonObject): boolean {
  const key = path.slice("spec.".length)
  const mayBeItsEnd = typeof spec["password"] === "string" && spec[key] === null && !(key in peerFields)
  return mayBeItsEnd || /^spec\.password[^\w-]/.test(path)
}

const peerFields = getObjectAt(storedSchemas, "BGPPeer", "properties")

const describeUnknownField = (path: string, spec: JsonObject): ObjectError =>
  isInPassword(path, spec)
    ? { path: "spec.password", text: "unknown field, whose name may be part of the password. Quote the password" }
    : { path, text: `unknown field "${path}"` }

function validateBody(schema: OpenApiSchema, body: JsonObject) {
  const invalid = validateAgainstSchema(schema, body)
  return invalid.length > 0 ? invalid : checkCelRules(schema, body, undefined, "")
}

/**
 * Returns an error if a MetalLB resource is outside Troupe's namespace. The error's first line is the same as the admission
 * webhook's message.
 */
export function checkNamespace(
  { object, lacksNamespace }: Pick<Manifest, "object" | "lacksNamespace">,
  installNamespace: string,
): readonly ObjectError[] {
  const { namespace } = getObjectId(object, installNamespace)
  if (!isMetalLBResource(object) || namespace === installNamespace) return []
  const advice = lacksNamespace
    ? `It names no namespace, so kubectl would send it to namespace ${namespace}, where Troupe ignores it. Add the namespace to the manifest. If your tool supplies it, use --assume-troupe-namespace.`
    : "Use --troupe-namespace if Troupe runs in another one."
  return [{ path: "metadata.namespace", text: `resource must be created in ${installNamespace} namespace\n${advice}` }]
}

const describeUnknownKind = (kind: string): string =>
  kind === "AddressPool"
    ? `the API group ${metallbApiGroup} has no kind AddressPool. Use an IPAddressPool and an advertisement instead`
    : `the API group ${metallbApiGroup} has no kind ${kind}`

function checkSource(object: JsonObject): readonly ObjectError[] {
  const source = compileSource({ name: getObjectId(object, "").name, spec: object["spec"] })
  return source.ok ? [] : source.error
}
