import { omitUndefined } from "../../../common/omit-undefined.ts"
import type { OpenApiSchema } from "../../../kubernetes/schema/openapi.ts"
import type { CrdVersion, Crd } from "../definition.ts"
import type { KubeObject } from "../object.ts"
import { objectMetaSchema } from "../../../kubernetes/schema/metadata.ts"
import type { ServedKind, KindRules } from "./kind.ts"
import { enforceStatusSubresource } from "./rules.ts"

/** Converts an object to another version of its resource. The caller sets `apiVersion`. */
export type VersionConverter = (object: KubeObject, toVersion: string) => KubeObject

const verbs = ["delete", "deletecollection", "get", "list", "patch", "create", "update", "watch"]
const text: OpenApiSchema = { type: "string" }

/** Returns one `ServedKind` for each served version of a CRD. Objects are stored in the storage version. */
export function createKindsFromCrd(definition: Crd, convert: VersionConverter | undefined): ServedKind[] {
  const { versions } = definition.spec
  const storage = versions.find((version) => version.storage)?.name ?? versions[0]?.name ?? ""
  return versions
    .filter((version) => version.served)
    .map((version) => createCustomKind(definition, version, storage, convert))
}

function createCustomKind(
  definition: Crd,
  version: CrdVersion,
  storage: string,
  convert: VersionConverter | undefined,
): ServedKind {
  const { group, names, scope } = definition.spec
  const apiVersion = `${group}/${version.name}`
  const hasStatus = version.subresources?.status !== undefined
  const convertTo = (object: KubeObject, to: string): KubeObject => ({
    ...(convert === undefined ? object : convert(object, to)),
    apiVersion: `${group}/${to}`,
  })
  const warning = version.deprecationWarning ?? `${apiVersion} ${names.kind} is deprecated`

  return omitUndefined({
    group,
    version: version.name,
    kind: names.kind,
    listKind: names.listKind ?? `${names.kind}List`,
    resource: names.plural,
    singular: names.singular ?? names.kind.toLowerCase(),
    isNamespaced: scope === "Namespaced",
    shortNames: names.shortNames ?? [],
    categories: names.categories ?? [],
    verbs,
    subresources: hasStatus ? ["status"] : [],
    storageKey: `${group}/${names.plural}`,
    isCustom: true,
    schema: withMetadata(version.schema?.openAPIV3Schema),
    empty: {},
    columns: [],
    printerColumns: version.additionalPrinterColumns ?? [
      { name: "Age", type: "date", jsonPath: ".metadata.creationTimestamp" },
    ],
    deprecationWarning: version.deprecated === true ? warning : undefined,
    rules: omitUndefined<KindRules>({
      hasGeneration: true,
      needsResourceVersion: true,
      hasStatusSubresource: hasStatus,
      prepare: hasStatus ? preserveUnwritableFields : undefined,
      encode: version.name === storage ? undefined : (object) => convertTo(object, storage),
      decode: version.name === storage ? undefined : (object) => convertTo(object, version.name),
    }),
  })
}

/** Restores the fields that the request may not change. A write to the status subresource may change only `status`. */
function preserveUnwritableFields(object: KubeObject, old: KubeObject | undefined, subresource: string): void {
  if (subresource !== "status" || old === undefined) {
    enforceStatusSubresource(object, old, subresource)
    return
  }
  const { managedFields, resourceVersion } = object.metadata
  for (const key of Object.keys(object)) {
    if (!["apiVersion", "kind", "status"].includes(key)) delete object[key]
  }
  for (const [key, value] of Object.entries(old)) {
    if (!["apiVersion", "kind", "status", "metadata"].includes(key)) object[key] = value
  }
  object.metadata = omitUndefined({
    ...old.metadata,
    managedFields: managedFields ?? old.metadata.managedFields,
    resourceVersion: resourceVersion ?? old.metadata.resourceVersion,
  })
}

function withMetadata(schema: OpenApiSchema | undefined): OpenApiSchema {
  if (schema === undefined) return { type: "object", "x-kubernetes-preserve-unknown-fields": true }
  return {
    ...schema,
    properties: { ...schema.properties, apiVersion: text, kind: text, metadata: objectMetaSchema },
  }
}
