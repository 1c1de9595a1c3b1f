import { createHash } from "node:crypto"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { JsonObject } from "../../kubernetes/schema/json.ts"
import type { OpenApiSchema } from "../../kubernetes/schema/openapi.ts"
import { type ServedKind, getApiVersion } from "./kinds/kind.ts"
import type { KindRegistry } from "./registry.ts"

// This file builds only the parts of the OpenAPI documents that kubectl reads: the `fieldValidation` parameter of PATCH, and the
// schemas for `kubectl explain`. Patch merge keys are omitted, because kubectl has them built in.

export const openApiInfo = { title: "Kubernetes", version: "v1.36.2" }

/** Returns the path of a kind's API version, such as `apis/apps/v1`. */
export function getVersionPath(kind: ServedKind): string {
  return kind.group === "" ? `api/${kind.version}` : `apis/${kind.group}/${kind.version}`
}

/** Builds `/openapi/v3`, which lists the document of each API version with its hash. */
export function buildOpenApiIndex(registry: KindRegistry): JsonObject {
  const paths = [...new Set(registry.kinds.map(getVersionPath))]
  return {
    paths: Object.fromEntries(
      paths.map((path) => {
        const text = JSON.stringify(buildOpenApiDocument(registry, path.split("/")))
        const hash = createHash("sha512").update(text).digest("hex").toUpperCase()
        return [path, { serverRelativeURL: `/openapi/v3/${path}?hash=${hash}` }]
      }),
    ),
  }
}

/**
 * Builds the OpenAPI v3 document for an API path such as `["apis", "metallb.io", "v1beta1"]`. Returns undefined if the server
 * does not serve that API version.
 */
export function buildOpenApiDocument(registry: KindRegistry, path: readonly string[]): JsonObject | undefined {
  const wanted = path.join("/")
  const kinds = registry.kinds.filter((kind) => getVersionPath(kind) === wanted)
  if (kinds.length === 0) return undefined
  return {
    openapi: "3.0.0",
    info: openApiInfo,
    paths: Object.fromEntries(kinds.flatMap(buildOperations)),
    components: { schemas: Object.fromEntries(kinds.map((kind) => [getSchemaName(kind), buildSchema(kind)])) },
  }
}

/** Returns a schema name, such as `io.metallb.v1beta1.IPAddressPool`. */
function getSchemaName(kind: ServedKind): string {
  const group = kind.group === "" ? "io.k8s.api.core" : kind.group.split(".").reverse().join(".")
  return `${group}.${kind.version}.${kind.kind}`
}

function toGroupVersionKind(kind: ServedKind): JsonObject {
  return { group: kind.group, version: kind.version, kind: kind.kind }
}

function buildOperations(kind: ServedKind): [string, JsonObject][] {
  const base = `/${getVersionPath(kind)}${kind.isNamespaced ? "/namespaces/{namespace}" : ""}/${kind.resource}`
  const toQueryParameter = (name: string) => ({ name, in: "query", schema: { type: "string", uniqueItems: true } })
  const parameters = ["dryRun", "fieldManager", "fieldValidation"].map(toQueryParameter)
  const reference = { $ref: `#/components/schemas/${getSchemaName(kind)}` }
  const responses = { 200: { description: "OK", content: { "application/json": { schema: reference } } } }
  const write = (action: string, types: readonly string[]) => ({
    operationId: `${action}${kind.kind}`,
    parameters,
    requestBody: { content: Object.fromEntries(types.map((type) => [type, { schema: reference }])) },
    responses,
    "x-kubernetes-action": action,
    "x-kubernetes-group-version-kind": toGroupVersionKind(kind),
  })
  const read = {
    operationId: `read${kind.kind}`,
    responses,
    "x-kubernetes-group-version-kind": toGroupVersionKind(kind),
  }
  const patches = ["application/apply-patch+yaml", "application/json-patch+json", "application/merge-patch+json"]
  return [
    [base, { post: write("post", ["application/json"]) }],
    [`${base}/{name}`, { get: read, put: write("put", ["application/json"]), patch: write("patch", patches) }],
  ]
}

function buildSchema(kind: ServedKind): JsonObject {
  const schema = kind.schema ?? openSchema
  return {
    ...withoutPatchExtensions(schema),
    description: schema.description ?? `${kind.kind} of ${getApiVersion(kind)}.`,
    "x-kubernetes-group-version-kind": [toGroupVersionKind(kind)],
  }
}

const openSchema: OpenApiSchema = {
  type: "object",
  properties: {
    apiVersion: { type: "string" },
    kind: { type: "string" },
    metadata: { type: "object" },
    spec: { type: "object" },
    status: { type: "object" },
  },
}

/** Returns the schema without the `x-kubernetes-patch-*` keys, which control strategic merge patches. */
function withoutPatchExtensions(schema: OpenApiSchema): JsonObject {
  const {
    properties,
    items,
    additionalProperties,
    "x-kubernetes-patch-merge-key": _,
    "x-kubernetes-patch-strategy": __,
    ...rest
  } = schema
  return omitUndefined({
    ...rest,
    properties:
      properties &&
      Object.fromEntries(Object.entries(properties).map(([key, below]) => [key, withoutPatchExtensions(below)])),
    items: items && withoutPatchExtensions(items),
    additionalProperties:
      typeof additionalProperties === "object" ? withoutPatchExtensions(additionalProperties) : additionalProperties,
  })
}
