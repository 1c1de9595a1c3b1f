import { type Document, parseAllDocuments, parseDocument } from "yaml"
import { compileConfiguration } from "../../config/compile.ts"
import { err, ok, type Result } from "../../common/result.ts"
import { isObject, type JsonObject, asArray, getObjectAt, asString } from "../../common/json.ts"
import { checkObject } from "../../admin/manifests/check-object.ts"
import { parseClusterObjects } from "../../admin/manifests/parse-objects.ts"
import { getObjectId, formatObjectId, toObjectKey, createObjectSet } from "../../admin/manifests/objects.ts"
import { NameSanitizer } from "./names.ts"
import { ConversionError, LegacyConfigSection } from "./read.ts"
import { convertToResources } from "./resources.ts"

export interface ConfigMapConversion {
  /** The generated custom resources, in the order in which they are printed. */
  readonly resources: readonly JsonObject[]
  /** One message for each pool or BFD profile that was renamed to give it a valid Kubernetes name. */
  readonly changes: readonly string[]
  /** The unrecognized keys in the legacy ConfigMap. They are probably typos. */
  readonly unknown: readonly string[]
}

/**
 * Converts the legacy ConfigMap of MetalLB (before 0.13) to custom resources. Errors are worded as in MetalLB's converter. If
 * `isDataOnly` is true, `text` is only the ConfigMap's `data.config` value.
 */
export function migrateConfigMap(text: string, isDataOnly: boolean): Result<ConfigMapConversion, string> {
  try {
    const { config, namespace } = isDataOnly ? { config: text, namespace: "" } : findConfig(text)
    const installNamespace = namespace || "metallb-system"
    const names = new NameSanitizer()
    // Errors must not quote the source, because it may contain a password.
    const document = parseDocument(config, { prettyErrors: false, merge: true, schema: "failsafe" })
    const section = new LegacyConfigSection(readDocument(document, "the configuration"), "")
    const resources = convertToResources(section, installNamespace, names)
    const unknown = section.listUnreadKeys()
    if (resources.length === 0) {
      const unknownKeys = unknown.length === 0 ? "" : ` (unknown keys: ${unknown.join(", ")})`
      return err(`the MetalLB configuration has no peers and no address-pools${unknownKeys}`)
    }
    const objects = createObjectSet(resources, installNamespace)
    // Reject duplicate names, because `kubectl apply` would keep only the last.
    const duplicate = resources.find(
      (resource) => objects.get(toObjectKey(getObjectId(resource, installNamespace))) !== resource,
    )
    if (duplicate)
      return err(
        `two entries in the MetalLB ConfigMap would be converted to the same ${formatObjectId(getObjectId(duplicate, installNamespace))}. Rename one of them.`,
      )
    const { configuration, unreadable } = parseClusterObjects(objects, installNamespace)
    const [refused] = unreadable
    if (refused) return err(`${refused.id.kind} ${refused.id.name}: ${refused.text}`)
    const compiled = compileConfiguration(configuration, { mode: "any", namespace: installNamespace })
    if (!compiled.ok) return err(compiled.error[0]?.text ?? "")
    // Validate the converted resources, because the legacy ConfigMap format allowed names that Kubernetes rejects.
    for (const resource of resources)
      for (const { text } of checkObject(resource).errors)
        return err(`${formatObjectId(getObjectId(resource, installNamespace))}: ${text}`)
    return ok({ resources, changes: names.changes, unknown })
  } catch (thrown) {
    if (thrown instanceof ConversionError) return err(thrown.message)
    throw thrown
  }
}

/** Finds the one ConfigMap in the file that has the key `config`. */
function findConfig(text: string): { readonly config: string; readonly namespace: string } {
  const maps = parseDocuments(text).filter((value) => isObject(value) && value["kind"] === "ConfigMap")
  if (maps.length === 0) throw new ConversionError("not a configmap")
  const found = maps.flatMap((value) => {
    const config = asString(getObjectAt(value, "data")["config"])
    return config === "" ? [] : [{ config, namespace: asString(getObjectAt(value, "metadata")["namespace"]) }]
  })
  const [only] = found
  if (only === undefined) throw new ConversionError("bad ConfigMap: no data")
  if (found.length > 1)
    throw new ConversionError(`${found.length} ConfigMaps have a data.config field. Pass only one of them.`)
  return only
}

/** Parses the documents of a file, and flattens Lists. */
function parseDocuments(text: string): readonly unknown[] {
  const documents = parseAllDocuments(text, { prettyErrors: false, merge: true })
  return (Array.isArray(documents) ? documents : []).flatMap((document) => {
    const value = readDocument(document, "the file")
    return isObject(value) && value["kind"] === "List" ? asArray(value["items"]) : [value]
  })
}

function readDocument(document: Document, subject: string): unknown {
  const [syntaxError] = document.errors
  if (syntaxError) throw new ConversionError(`${subject} is not YAML: ${syntaxError.message.split("\n")[0] ?? ""}`)
  try {
    return document.toJS({ maxAliasCount: 1000 })
  } catch {
    throw new ConversionError(`${subject} has too many YAML aliases`)
  }
}
