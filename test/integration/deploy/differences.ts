import { isObject, textOf } from "../../../kubernetes/client/json.ts"
import { type Manifest, nameOf } from "./manifests.ts"

/**
 * What differs between two renderings, one line each: objects that are new or gone by their name, or `every` one of a kind,
 * then each field that changed. An item of a list goes by its `name` or its value, so that an item more does not move the others.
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
      lines.push(`new: every ${textOf(object["kind"])}`)
    else lines.push(`new: ${name}`)
  }
  for (const [name, object] of old)
    lines.push(noneStays(object, before, after) ? `gone: every ${textOf(object["kind"])}` : `gone: ${name}`)
  return [...new Set(lines)]
    .map((line) => line.replace("metallb-system/", "").replace("spec.template.spec.", "pod."))
    .sort()
}

/** No object of this kind is in both. */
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

/** Fields that hold no object and no list, by their path. An item of a list of texts is a path without a value. */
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
