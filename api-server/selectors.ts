import type { KubeObject } from "./object.ts"
import { badRequestError } from "./status.ts"
import type { ServedKind } from "./kinds/kind.ts"

export type ObjectPredicate = (object: KubeObject) => boolean
const matchAll: ObjectPredicate = () => true

const labelName = /^(?:[a-z0-9](?:[-a-z0-9.]*[a-z0-9])?\/)?[A-Za-z0-9](?:[-A-Za-z0-9_.]*[A-Za-z0-9])?$/

/**
 * Parses a label selector, such as `a=b,c!=d,e in (f,g),!k`.
 * @throws {ApiError} 400 if it is invalid.
 */
export function parseLabelSelector(text: string): ObjectPredicate {
  if (text.trim() === "") return matchAll
  // Split the selector at commas, except inside parentheses, as in `env in (a,b)`.
  const matches = text.split(/,(?![^()]*\))/).map((part) => parseLabelRequirement(part.trim(), text))
  return (object) => matches.every((match) => match(object.metadata.labels ?? {}))
}

type LabelMatch = (labels: Readonly<Record<string, string>>) => boolean

function parseLabelRequirement(part: string, whole: string): LabelMatch {
  const set = /^(\S+)\s+(in|notin)\s*\(([^()]*)\)$/.exec(part)
  if (set !== null) {
    const key = checkKey(set[1] ?? "", whole)
    const values = (set[3] ?? "").split(",").map((value) => value.trim())
    const isAmong = (labels: Readonly<Record<string, string>>) =>
      Object.hasOwn(labels, key) && values.includes(labels[key] ?? "")
    return set[2] === "in" ? isAmong : (labels) => !isAmong(labels)
  }
  const comparison = /^([^=!\s]+)\s*(==|=|!=)\s*(\S*)$/.exec(part)
  if (comparison !== null) {
    const key = checkKey(comparison[1] ?? "", whole)
    const value = comparison[3] ?? ""
    return comparison[2] === "!="
      ? (labels) => !Object.hasOwn(labels, key) || labels[key] !== value
      : (labels) => Object.hasOwn(labels, key) && labels[key] === value
  }
  const isNegated = part.startsWith("!")
  const key = checkKey(isNegated ? part.slice(1).trim() : part, whole)
  return (labels) => Object.hasOwn(labels, key) !== isNegated
}

function checkKey(key: string, whole: string): string {
  if (!labelName.test(key)) {
    throw badRequestError(
      `unable to parse requirement: found '${key}', expected: identifier (labelSelector "${whole}")`,
    )
  }
  return key
}

/**
 * Parses a field selector, such as `metadata.name=a,spec.type!=b`.
 * @throws {ApiError} 400 if the kind does not support a field.
 */
export function parseFieldSelector(kind: ServedKind, text: string): ObjectPredicate {
  if (text.trim() === "") return matchAll
  const matches = text
    .split(/(?<!\\),/)
    .filter((part) => part !== "")
    .map((part) => parseFieldRequirement(kind, part, text))
  return (object) => matches.every((match) => match(object))
}

function parseFieldRequirement(kind: ServedKind, part: string, whole: string): ObjectPredicate {
  const [, name, operator, text = ""] = /^([^=!]+)(==|=|!=)(.*)$/s.exec(part) ?? []
  const field = name?.trim()
  const read = field === undefined ? undefined : findFieldReader(kind, field)
  if (read === undefined) {
    const reason = field === undefined ? `invalid selector: '${part}'` : `field label not supported: ${field}`
    const resource = `${kind.group}/${kind.version}, Resource=${kind.resource}`
    throw badRequestError(
      `Unable to find ${JSON.stringify(resource)} that match label selector "", field selector ${JSON.stringify(whole)}: ${reason}`,
    )
  }
  const value = text.replaceAll(/\\([\\,=])/g, "$1")
  return operator === "!=" ? (object) => read(object) !== value : (object) => read(object) === value
}

function findFieldReader(kind: ServedKind, field: string): ((object: KubeObject) => string) | undefined {
  if (field === "metadata.name") return (object) => object.metadata.name ?? ""
  if (field === "metadata.namespace") return (object) => object.metadata.namespace ?? ""
  const own = kind.rules.selectable
  return own !== undefined && Object.hasOwn(own, field) ? own[field] : undefined
}
