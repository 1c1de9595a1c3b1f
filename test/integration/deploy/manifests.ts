import { parse } from "yaml"
import { type JsonObject, objectAt, textOf } from "../../../kubernetes/client/json.ts"

export type Manifest = JsonObject

/** The objects of a YAML stream; empty documents are left out. Throws where it is no YAML. */
export const manifestsIn = (yaml: string): Manifest[] => yaml.split(/^---$/m).flatMap(manifestIn)

// Most renderings of a chart have most documents in common, and definitions are long.
const parsed = new Map<string, readonly Manifest[]>()
function manifestIn(text: string): readonly Manifest[] {
  const known = parsed.get(text)
  if (known) return known
  const value = parse(text) as Manifest | null
  const manifests = value === null ? [] : [value]
  parsed.set(text, manifests)
  return manifests
}

/** `Kind namespace/name`, or `Kind name`. */
export function nameOf(object: Manifest): string {
  const { name, namespace } = objectAt(object, "metadata")
  const prefix = namespace === undefined ? "" : `${textOf(namespace)}/`
  return `${textOf(object["kind"])} ${prefix}${textOf(name)}`
}
