import { type Document, parseAllDocuments, parseDocument } from "yaml"
import { compile } from "../../config/compile.ts"
import { err, ok, type Result } from "../../common/result.ts"
import { isObject, type JsonObject, listOf, objectAt, textOf } from "../../kubernetes/client/json.ts"
import { checkObject } from "../../admin/manifests/check-object.ts"
import { clusterFacts } from "../../admin/manifests/facts.ts"
import { idOf, idText, keyOfId, objectSet } from "../../admin/manifests/objects.ts"
import { Names } from "./names.ts"
import { MigrationFault, Section } from "./read.ts"
import { resourcesOf } from "./resources.ts"

export interface Migration {
  /** In the order in which they are written. */
  readonly resources: readonly JsonObject[]
  /** Names that had to change, as sentences. */
  readonly changes: readonly string[]
  /** Keys that mean nothing: probably misspelt. */
  readonly unknown: readonly string[]
}

/**
 * MetalLB's ConfigMap of before 0.13 as custom resources, or why it cannot be. The texts are those of MetalLB's converter.
 * `onlyData`: the text is what the ConfigMap holds under `config`.
 */
export function migrateConfigMap(text: string, onlyData: boolean): Result<Migration, string> {
  try {
    const { config, namespace } = onlyData ? { config: text, namespace: "" } : configOf(text)
    const home = namespace || "metallb-system"
    const names = new Names()
    const section = new Section(valueOf(config, "the configuration", "failsafe"), "")
    const resources = resourcesOf(section, home, names)
    const unknown = section.unread()
    if (resources.length === 0) {
      const instead = unknown.length === 0 ? "" : `; there is only ${unknown.join(", ")}`
      return err(`the configuration has no peers and no address-pools${instead}`)
    }
    const objects = objectSet(resources, home)
    // Of two with one name `kubectl apply` would keep the last.
    const twice = resources.find((one) => objects.get(keyOfId(idOf(one, home))) !== one)
    if (twice) return err(`two would become ${idText(idOf(twice, home))}: give one of them another name`)
    const { configuration, unreadable } = clusterFacts(objects, home)
    const [refused] = unreadable
    if (refused) return err(`${refused.id.kind} ${refused.id.name}: ${refused.text}`)
    const compiled = compile(configuration, { mode: "any", namespace: home })
    if (!compiled.ok) return err(compiled.error[0]?.text ?? "")
    // Such as a name with a blank, which the old format took.
    for (const one of resources)
      for (const { text } of checkObject(one).faults) return err(`${idText(idOf(one, home))}: ${text}`)
    return ok({ resources, changes: names.changes, unknown })
  } catch (thrown) {
    if (thrown instanceof MigrationFault) return err(thrown.message)
    throw thrown
  }
}

/** The ConfigMap with a configuration, among whatever else the file holds. */
function configOf(text: string): { readonly config: string; readonly namespace: string } {
  const maps = valuesOf(text).filter((value) => isObject(value) && value["kind"] === "ConfigMap")
  if (maps.length === 0) throw new MigrationFault("not a configmap")
  const found = maps.flatMap((value) => {
    const config = textOf(objectAt(value, "data")["config"])
    return config === "" ? [] : [{ config, namespace: textOf(objectAt(value, "metadata")["namespace"]) }]
  })
  const [only] = found
  if (only === undefined) throw new MigrationFault("bad ConfigMap: no data")
  if (found.length > 1) throw new MigrationFault(`${found.length} ConfigMaps with a configuration: give one of them`)
  return only
}

/** The documents of a file; the items of a List stand for themselves. */
function valuesOf(text: string): readonly unknown[] {
  const documents = parseAllDocuments(text, { prettyErrors: false, merge: true })
  return (Array.isArray(documents) ? documents : []).flatMap((document) => {
    const value = valueIn(document, "the file")
    return isObject(value) && value["kind"] === "List" ? listOf(value["items"]) : [value]
  })
}

/** Without the excerpt of the source: it may hold a password. */
const valueOf = (text: string, what: string, schema: "failsafe"): unknown =>
  valueIn(parseDocument(text, { prettyErrors: false, merge: true, schema }), what)

function valueIn(document: Document, what: string): unknown {
  const [mistake] = document.errors
  if (mistake) throw new MigrationFault(`${what} is not YAML: ${mistake.message.split("\n")[0] ?? ""}`)
  try {
    return document.toJS({ maxAliasCount: 1000 })
  } catch {
    throw new MigrationFault(`${what} has aliases that multiply without end`)
  }
}
