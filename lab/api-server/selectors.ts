import { matchesSelector, parseKubectlSelector } from "../../config/selector.ts"
import type { KubeObject } from "./object.ts"
import { badRequestError } from "./status.ts"
import type { ServedKind } from "./kinds/kind.ts"

export type ObjectPredicate = (object: KubeObject) => boolean
const matchAll: ObjectPredicate = () => true

/**
 * Parses a label selector, such as `a=b,c!=d,e in (f,g),!k`.
 * @throws {ApiError} 400 if it is invalid.
 */
export function parseLabelSelector(text: string): ObjectPredicate {
  const selector = parseKubectlSelector(text)
  if (selector.ok) return (object) => matchesSelector(selector.value, object.metadata.labels ?? {})
  throw badRequestError(
    `unable to parse requirement: found '${selector.error}', expected: identifier (labelSelector "${text}")`,
  )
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
