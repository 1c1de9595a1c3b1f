import { err, ok, type Result } from "../common/result.ts"
import type { LabelSelector } from "./objects.ts"
import { quoteExpression, quoteGoString, quoteSelector } from "./go-text.ts"
import { validateLabelKey, validateLabelValue } from "./name-syntax.ts"

/**
 * Kubernetes label selectors: terms inside one are ANDed, an empty one matches everything, `NotIn` and `DoesNotExist`
 * also match objects that lack the key.
 */

type Labels = Readonly<Record<string, string>>
type Expression = NonNullable<LabelSelector["matchExpressions"]>[number]

/** Returns true if the labels satisfy all terms of the selector. */
export function matchesSelector(selector: LabelSelector, labels: Labels): boolean {
  for (const [key, value] of Object.entries(selector.matchLabels ?? {}))
    if (getLabel(labels, key) !== value) return false
  return (selector.matchExpressions ?? []).every((expression) => matchesExpression(expression, labels))
}

/** Returns true if any selector matches. An empty list matches nothing. */
export const matchesAnySelector = (selectors: readonly LabelSelector[], labels: Labels): boolean =>
  selectors.some((selector) => matchesSelector(selector, labels))

function matchesExpression({ key, operator, values = [] }: Expression, labels: Labels): boolean {
  const value = getLabel(labels, key)
  switch (operator) {
    case "In":
      return value !== undefined && values.includes(value)
    case "NotIn":
      return value === undefined || !values.includes(value)
    case "Exists":
      return value !== undefined
    case "DoesNotExist":
      return value === undefined
    default:
      return false // An unknown selector operator matches nothing. Validation reports the error.
  }
}

/** Parses the text of `kubectl get --selector`, such as `a=b,c!=d,e in (f,g),!k`. The error is the first invalid key. */
export function parseKubectlSelector(text: string): Result<LabelSelector, string> {
  // A comma inside parentheses separates values, not terms.
  const terms = text.trim() === "" ? [] : text.split(/,(?![^()]*\))/)
  const matchExpressions = terms.map((term) => parseTerm(term.trim()))
  const invalid = matchExpressions.find(({ key }) => validateLabelKey(key) !== undefined)
  return invalid === undefined ? ok({ matchExpressions }) : err(invalid.key)
}

function parseTerm(term: string): Expression {
  const set = /^(\S+)\s+(in|notin)\s*\(([^()]*)\)$/.exec(term)
  const [, key, operator, list = ""] = set ?? /^([^=!\s]+)\s*(==|=|!=)\s*(\S*)$/.exec(term) ?? []
  if (key !== undefined) {
    const values = list.split(",").map((value) => value.trim())
    return { key, operator: operator === "notin" || operator === "!=" ? "NotIn" : "In", values }
  }
  return term.startsWith("!")
    ? { key: term.slice(1).trim(), operator: "DoesNotExist" }
    : { key: term, operator: "Exists" }
}

/** Formats a selector for `kubectl get --selector`: `app=web,tier in (a,b),!old`. */
export function formatKubectlSelector({ matchLabels = {}, matchExpressions = [] }: LabelSelector): string {
  const labels = Object.entries(matchLabels).map(([key, value]) => `${key}=${value}`)
  const others = matchExpressions.map(({ key, operator, values = [] }) => {
    if (operator === "Exists") return key
    if (operator === "DoesNotExist") return `!${key}`
    return `${key} ${operator === "NotIn" ? "notin" : "in"} (${values.join(",")})`
  })
  return [...labels.sort(), ...others].join(",")
}

const getLabel = (labels: Labels, key: string): string | undefined =>
  Object.hasOwn(labels, key) ? labels[key] : undefined

/** Returns Kubernetes' error message for an invalid selector, or undefined if it is valid. */
export function validateSelector(selector: LabelSelector): string | undefined {
  for (const [key, value] of Object.entries(selector.matchLabels ?? {}).sort(compareKeys)) {
    const error = validateRequirement(key, "=", [value])
    if (error !== undefined) return error
  }
  for (const { key, operator, values } of selector.matchExpressions ?? []) {
    if (!["In", "NotIn", "Exists", "DoesNotExist"].includes(operator))
      return `${quoteGoString(operator)} is not a valid label selector operator`
    const error = validateRequirement(key, operator, values ?? [])
    if (error !== undefined) return error
  }
  return undefined
}

function validateRequirement(key: string, operator: string, values: readonly string[]): string | undefined {
  const errors: string[] = []
  const keyError = validateLabelKey(key)
  if (keyError !== undefined) errors.push(`key: Invalid value: ${quoteGoString(key)}: ${keyError}`)
  const list = JSON.stringify(values)
  if ((operator === "In" || operator === "NotIn") && values.length === 0)
    errors.push(`values: Invalid value: ${list}: for 'in', 'notin' operators, values set can't be empty`)
  if ((operator === "Exists" || operator === "DoesNotExist") && values.length > 0)
    errors.push(`values: Invalid value: ${list}: values set must be empty for exists and does not exist`)
  for (const [index, value] of values.entries()) {
    const valueError = validateLabelValue(value)
    if (valueError !== undefined)
      errors.push(`values[${index}][${key}]: Invalid value: ${quoteGoString(value)}: ${valueError}`)
  }
  return errors.length > 1 ? `[${errors.join(", ")}]` : errors[0]
}

/**
 * Checks a list of label selectors for duplicate selectors, expressions or values. Returns MetalLB's error message for the first
 * duplicate, if any. `field` names the list in that message.
 */
export function findDuplicateSelector(selectors: readonly LabelSelector[], field: string): string | undefined {
  const sorted = selectors.map(withSortedValues)
  for (const selector of sorted) {
    const expressions = selector.matchExpressions ?? []
    for (const { values = [] } of expressions) {
      const value = findDuplicate(values)
      if (value !== undefined)
        return `duplicate definition of match expression value in label selector ${quoteGoString(value)}`
    }
    const expression = findDuplicate(expressions.map(quoteExpression))
    if (expression !== undefined) return `duplicate definition of match expressions ${expression}`
  }
  const selector = findDuplicate(sorted.map(quoteSelector))
  return selector === undefined ? undefined : `duplicate definition of ${field} ${selector}`
}

/** Returns the first text that occurs a second time, if any. */
export function findDuplicate(texts: readonly string[]): string | undefined {
  const seen = new Set<string>()
  return texts.find((text) => seen.size === seen.add(text).size)
}

const withSortedValues = (selector: LabelSelector): LabelSelector => ({
  ...selector,
  matchExpressions: (selector.matchExpressions ?? []).map((expression) => ({
    ...expression,
    values: [...(expression.values ?? [])].sort(),
  })),
})

/** Formats a selector in Kubernetes' canonical form, for comparison: `a=b,c in (d,e),!f`. */
export function canonicalizeSelector(selector: LabelSelector): string {
  const requirements: [string, string][] = Object.entries(selector.matchLabels ?? {}).map(([k, v]) => [k, `${k}=${v}`])
  for (const { key, operator, values = [] } of selector.matchExpressions ?? []) {
    const set = `(${[...values].sort().join(",")})`
    if (operator === "In") requirements.push([key, `${key} in ${set}`])
    else if (operator === "NotIn") requirements.push([key, `${key} notin ${set}`])
    else requirements.push([key, operator === "Exists" ? key : `!${key}`])
  }
  return requirements
    .sort(compareKeys)
    .map(([, text]) => text)
    .join(",")
}

const compareKeys = ([a]: readonly [string, unknown], [b]: readonly [string, unknown]): number =>
  a < b ? -1 : a > b ? 1 : 0

/** Returns true if any selector matches, or if the list is empty. */
export const selectorsAllow = (selectors: readonly LabelSelector[], labels: Labels): boolean =>
  selectors.length === 0 || matchesAnySelector(selectors, labels)
