import { isObject, asString } from "../../../common/json.ts"
import { type Manifest, nameOf } from "./manifests.ts"

/**
 * Lists the differences between two renderings, one per line: added and removed objects by name (or `every` for a whole kind),
 * then each changed field. List items are matched by `name` or by value, so that an added item does not shift the others.
 */
export function differences(before: readonly Manifest[], after: readonly Manifest[]): string[] {
  const old = new Map(before.map((object) => [nameOf(object), object]))
  const lines: string[] = []
  for (const object of after) {
    const name = nameOf(object)
    const was = old.get(name)
    old.delete(name)
    if (was) lines.push(...changes(leaves(was), leaves(object)).map((change) => `${name}: ${change}`))
    else if (before.some(({ kind }) => kind === object["kind"]) && noneStays(object, before, after))
      lines.push(`new: every ${asString(object["kind"])}`)
    else lines.push(`new: ${name}`)
  }
  for (const [name, object] of old)
    lines.push(noneStays(object, before, after) ? `gone: every ${asString(object["kind"])}` : `gone: ${name}`)
  return [...new Set(lines)]
    .map((line) => line.replace("metallb-system/", "").replace("spec.template.spec.", "pod."))
    .sort()
}

/** Returns true if no object of this kind is in both renderings. */
function noneStays({ kind }: Manifest, before: readonly Manifest[], after: readonly Manifest[]): boolean {
  const names = new Set(before.filter((object) => object["kind"] === kind).map(nameOf))
  return !after.some((object) => names.has(nameOf(object)))
}

function changes(from: ReadonlyMap<string, string>, to: ReadonlyMap<string, string>): string[] {
  return [...new Set([...from.keys(), ...to.keys()])].flatMap((path) => {
    const [one, other] = [from.get(path), to.get(path)]
    if (one === other) return []
    if (other === undefined) return [`${path} gone`]
    return [`${path}${other === "" ? "" : ` ${other}`}${one === undefined ? " new" : `, was ${one}`}`]
  })
}

/** Returns the scalar fields by path. An item of a string list is a path without a value. */
function leaves(value: unknown, path = "", found = new Map<string, string>()): Map<string, string> {
  if (Array.isArray(value)) {
    for (const [at, item] of value.entries()) {
      if (!isObject(item)) found.set(`${path} ${String(item)}`, "")
      else if (typeof item["name"] === "string") {
        const { name, ...rest } = item
        leaves(rest, `${path}[${name}]`, found)
      } else leaves(item, `${path}[${at}]`, found)
    }
  } else if (isObject(value)) {
    for (const [key, item] of Object.entries(value)) leaves(item, path === "" ? key : `${path}.${key}`, found)
    if (Object.keys(value).length === 0) found.set(path, "{}")
  } else found.set(path, String(value))
  return found
}
