import type { LabelSelector } from "./objects.ts"

/**
 * Formats values like Go's `%q` and `%v`.
 * Troupe's error messages must equal MetalLB's, because scripts may search for them.
 */

const namedEscapes: Readonly<Record<string, string>> = {
  "\u0007": "\\a",
  "\b": "\\b",
  "\f": "\\f",
  "\n": "\\n",
  "\r": "\\r",
  "\t": "\\t",
  "\v": "\\v",
  "\\": "\\\\",
  '"': '\\"',
}

/** Formats a string like Go's `%q`: in double quotes, with non-printable characters escaped. */
export function quoteGoString(text: string): string {
  let quoted = '"'
  for (const character of text) quoted += namedEscapes[character] ?? escapeCharacter(character)
  return `${quoted}"`
}

function escapeCharacter(character: string): string {
  const code = character.codePointAt(0) ?? 0
  if (character === " " || /[\p{L}\p{M}\p{N}\p{P}\p{S}]/u.test(character)) return character
  if (code < 0x80) return `\\x${code.toString(16).padStart(2, "0")}`
  if (code < 0x1_0000) return `\\u${code.toString(16).padStart(4, "0")}`
  return `\\U${code.toString(16).padStart(8, "0")}`
}

/** Formats a list like Go's `%q`: `["a" "b"]`. */
export const quoteGoList = (texts: readonly string[]): string => `[${texts.map(quoteGoString).join(" ")}]`

type Expression = NonNullable<LabelSelector["matchExpressions"]>[number]

const formatExpressionWith = (print: (text: string) => string, { key, operator, values }: Expression): string =>
  `{${print(key)} ${print(operator)} [${(values ?? []).map(print).join(" ")}]}`

function formatSelectorWith(print: (text: string) => string, selector: LabelSelector): string {
  const labels = Object.entries(selector.matchLabels ?? {}).sort(([a], [b]) => (a < b ? -1 : 1))
  const map = labels.map(([key, value]) => `${print(key)}:${print(value)}`).join(" ")
  const expressions = (selector.matchExpressions ?? []).map((expression) => formatExpressionWith(print, expression))
  return `{map[${map}] [${expressions.join(" ")}]}`
}

/** Formats a label selector like Go's `%v`: `{map[foo:bar] [{key In [a b]}]}`. */
export const formatSelector = (selector: LabelSelector): string => formatSelectorWith(String, selector)
/** Formats a label selector like Go's `%q`: `{map["foo":"bar"] []}`. */
export const quoteSelector = (selector: LabelSelector): string => formatSelectorWith(quoteGoString, selector)
/** Formats a match expression like Go's `%q`: `{"key" "In" ["a" "b"]}`. */
export const quoteExpression = (expression: Expression): string => formatExpressionWith(quoteGoString, expression)
