import { FAILSAFE_SCHEMA, load, type LoadOptions, Type, YAMLException } from "js-yaml"

// For manifests and kubeconfigs: the options with which js-yaml reads what kubectl's go-yaml reads, and the lines of fields.

/** The levels of lists and maps in a document. */
export const maxDepth = 100

const scalar = (tag: string, pattern: RegExp, construct: (text: string) => unknown) =>
  new Type(`tag:yaml.org,2002:${tag}`, { kind: "scalar", resolve: (text) => pattern.test(text ?? ""), construct })

/** Go's syntax, in which a leading zero means octal. */
function toNumber(text: string): number {
  const digits = text.replace(/^[-+]|_/g, "").replace(/^0(?=[0-7]+$)/, "0o")
  return text.startsWith("-") ? -Number(digits) : Number(digits)
}

const number = /^[-+]?(?:0[xX][\da-fA-F]+|0o[0-7]+|0b[01]+|(?:\d[\d_]*(?:\.\d*)?|\.\d+)(?:[eE][-+]?\d{1,2})?)$/
const schema = FAILSAFE_SCHEMA.extend({
  implicit: [
    scalar("null", /^(?:|~|null|Null|NULL)$/, () => null),
    scalar("bool", /^(?:[yYnN]|[yY]es|YES|[nN]o|NO|[tT]rue|TRUE|[fF]alse|FALSE|[oO]n|ON|[oO]ff|OFF)$/, (text) =>
      /^(?:y|t|on)/i.test(text),
    ),
    scalar("float", number, toNumber),
    scalar("merge", /^<<$/, (text) => text),
  ],
  explicit: [
    scalar("int", number, toNumber),
    scalar("binary", /^/, (text) => Buffer.from(text, "base64").toString()),
    // An unknown tag has no effect.
    ...(["scalar", "sequence", "mapping"] as const).map((kind) => new Type("", { kind, multi: true })),
  ],
})

/** A fault of the text. Its line counts from 0. */
export interface YamlFault {
  readonly line: number
  readonly reason: string
}

/**
 * Parses one document. Of a repeated key the last value counts, and `repeated` has the first such line. `listener` is called
 * before and after each key and value.
 */
export function parseYaml(
  text: string,
  listener: NonNullable<LoadOptions["listener"]> = () => {},
  json = false,
): { readonly value: unknown; readonly repeated?: number } | YamlFault {
  try {
    // The caller's limits are stricter. To the library, a scalar is a level too.
    const limits = { maxDepth: 2 * maxDepth, maxTotalMergeKeys: 1_000_000 }
    return { value: load(text, { schema, json, listener, ...limits }) }
  } catch (thrown) {
    if (!(thrown instanceof YAMLException)) throw thrown
    const line = thrown.mark?.line ?? 0
    if (thrown.reason === "duplicated mapping key") return { ...parseYaml(text, listener, true), repeated: line }
    if (thrown.reason.startsWith("expected a single document"))
      return { line, reason: "kubectl would skip a document. Put --- before each, and end the lines with LF or CRLF" }
    // Only these reasons quote the text, which may be a password.
    const isQuoting = /\b(?:tag|alias|handle)\b/.test(thrown.reason)
    return {
      line,
      reason: isQuoting ? "a tag or an alias is invalid. Quote a value that starts with a symbol" : thrown.reason,
    }
  }
}

interface Field {
  readonly line: number
  value?: unknown
}

/** Returns a function that finds the line, from 0, of a field such as `spec.addresses[0]`, or of its closest parent. */
export function indexLines(text: string): (path: string) => number {
  const fields = new Map<unknown, ReadonlyMap<string, Field>>()
  const open: { readonly line: number; readonly inner: Map<string, Field>; items: number; key?: Field | undefined }[] =
    []
  let root: Field = { line: 0 }

  parseYaml(
    text,
    (event, { line, result, input, position }) => {
      if (event === "open") return void open.push({ line, inner: new Map(), items: 0 })
      const own = open.pop()
      const parent = open.at(-1)
      // An alias, and a bracket at the start of a line, report a list or map a second time.
      if (own && typeof result === "object" && !fields.has(result)) fields.set(result, own.inner)
      const field: Field = { line: own?.line ?? 0, value: result }
      if (parent === undefined) root = field
      else if (parent.key) {
        parent.key.value = result
        parent.key = undefined
      } else if (/^ *:/.test(input.slice(position, position + 20)))
        parent.inner.set(String(result), (parent.key = field))
      else parent.inner.set(`[${parent.items++}]`, field)
    },
    true,
  )

  function find(from: Field, path: string): number {
    // A key, such as the name of a label, can have dots.
    for (const { index } of path.matchAll(/(?<!^)(?:[.[]|$)/g)) {
      const next = fields.get(from.value)?.get(path.slice(0, index))
      if (next) return find(next, path.slice(index).replace(/^\./, ""))
    }
    return from.line
  }
  return (path) => find(root, path)
}
