import { parse } from "yaml"
import { type JsonObject, getObjectAt, asString } from "../../../common/json.ts"

export type Manifest = JsonObject

/** Parses a YAML stream and skips empty documents. Throws on invalid YAML. */
export const manifestsIn = (yaml: string): Manifest[] => yaml.split(/^---$/m).flatMap(manifestIn)

// Parsed documents are cached, because renderings share most of them and CRDs are long.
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
  const { name, namespace } = getObjectAt(object, "metadata")
  const prefix = namespace === undefined ? "" : `${asString(namespace)}/`
  return `${asString(object["kind"])} ${prefix}${asString(name)}`
}
