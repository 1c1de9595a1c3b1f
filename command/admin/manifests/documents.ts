import { asArray, isObject, parseJson } from "../../../common/json.ts"
import { UserError } from "../../../common/user-error.ts"
import { indexLines, maxDepth, parseYaml } from "../../../kubernetes/parse-yaml.ts"

export const maxBytes = 64 * 1024 * 1024
const maxNodes = 5_000_000

/** What is left of the limits that all inputs share. An alias counts as what it stands for. */
export interface Budget {
  nodes: number
  characters: number
}

export const createBudget = (): Budget => ({ nodes: maxNodes, characters: maxBytes })

/** Returns the line, from 1, of a field such as `spec.addresses[0]`, or of its closest parent that exists. */
export type LineFinder = (path: string) => number

/** A document's value, or why it has none. It begins on `line`, and `repeated` is the line of a key that its map already has. */
export type Document = { readonly text: string; readonly line: number; readonly findLine: LineFinder } & (
  | { readonly value: unknown; readonly repeated?: number | undefined }
  | { readonly error: string }
)

const tooDeep = () => new UserError(`a document is nested more than ${maxDepth} levels deep`)
const tooMany = () => new UserError(`the input has more than ${maxNodes} keys and values`)

/**
 * Splits a text as kubectl does: into the JSON objects at its start, and the YAML documents between lines of `---`.
 * @throws {UserError} if a limit is exceeded.
 */
export function* readDocuments(text: string, budget: Budget): Iterable<Document> {
  let at = 0
  let line = 1
  const take = (end: number) => {
    const part = { text: text.slice(at, end), line }
    for (; at < end; at++) if (text[at] === "\n") line++
    return part
  }

  for (;;) {
    const end = findJsonEnd(text, at, budget)
    const value = parseJson(text.slice(at, end))
    if (value === undefined) break
    yield readDocument(take(end), budget, value)
  }

  for (const { index, 0: separator } of text.matchAll(/(?<=^|\n)---[^\n]*\n?/g)) {
    yield readDocument(take(index), budget)
    const part = take(index + separator.length)
    if (!/^---\s*(?:#|$)/.test(separator))
      yield { text: separator, line: part.line, findLine: () => part.line, error: "only a comment may follow ---" }
  }
  yield readDocument(take(text.length), budget)
}

/** Returns where the braces that open at `start` close. It tests the limits, because `JSON.parse` has none. */
function findJsonEnd(text: string, start: number, budget: Budget): number {
  let depth = 0
  let nodes = 0
  for (let at = start; at < text.length; at++) {
    const character = text.charAt(at)
    if (character <= " ") continue
    if (depth === 0 && character !== "{") break
    if (character === '"') while (++at < text.length && text[at] !== '"') at += text[at] === "\\" ? 1 : 0
    else if (character === "{" || character === "[") depth++
    else if ((character === "}" || character === "]") && --depth === 0) return at + 1
    else if (character === "," || character === ":") nodes++
    if (depth > maxDepth) throw tooDeep()
    if (nodes > budget.nodes) throw tooMany()
  }
  return start
}

/** A longer JSON object is a saved List, in which only the slower YAML parser could look for repeated keys. */
const maxWrittenLength = 1_000_000

function readDocument(
  part: { readonly text: string; readonly line: number },
  budget: Budget,
  json?: unknown,
): Document {
  const { text, line } = part
  // The parser must stop before it has built too much.
  let left = budget.nodes
  const countEvent = (event: string) => {
    if (event === "close" && --left < 0) throw tooMany()
  }
  const yaml = json !== undefined && text.length > maxWrittenLength ? { value: json } : parseYaml(text, countEvent)
  const parsed = json !== undefined && "reason" in yaml ? { value: json } : yaml
  if ("reason" in parsed) {
    if (parsed.reason.includes("maxDepth")) throw tooDeep()
    return { text, line, findLine: () => line + parsed.line, error: parsed.reason }
  }

  const { value = null, repeated } = parsed as { value?: unknown; repeated?: number }
  const hasMapAsKey = spend(value, budget, 0)
  let find: LineFinder | undefined
  const findLine: LineFinder = (path) => line + (find ??= indexLines(text))(path)
  if (hasMapAsKey) return { text, line, findLine, error: "a key is a map. Quote a value that starts with a brace" }
  return { text, line, findLine, value, repeated: repeated === undefined ? undefined : line + repeated }
}

/** Charges a value to the budget. Returns true if one of its keys was a map, as in `{{ name }}`. */
function spend(value: unknown, budget: Budget, depth: number): boolean {
  if (--budget.nodes < 0) throw tooMany()
  if (typeof value === "string" && (budget.characters -= value.length) < 0)
    throw new UserError(`the input's aliases expand to more than ${maxBytes / 2 ** 20} MiB`)
  if (typeof value !== "object" || value === null) return false
  if (depth === maxDepth) throw tooDeep()
  const spendInner = (inner: unknown) => spend(inner, budget, depth + 1)
  if (!isObject(value)) return asArray(value).some(spendInner)
  return Object.keys(value).some((key) => key === "[object Object]" || spendInner(key) || spendInner(value[key]))
}
