/** JSON with lossless integers. Kubernetes' int64 fields can exceed 2⁵³, so such values are represented as BigInt. */

// From the ECMAScript proposal "JSON.parse source text access"; TypeScript's library does not declare it yet.
const { rawJSON } = JSON as unknown as { readonly rawJSON: (text: string) => unknown }
type Reviver = (this: unknown, key: string, value: unknown) => unknown

const replaceBigInt = (_: string, member: unknown) => (typeof member === "bigint" ? rawJSON(String(member)) : member)

/**
 * Serializes like `JSON.stringify`, and writes a BigInt as a JSON number.
 * @throws {TypeError} if the value is circular.
 */
export function stringifyExactJson(value: unknown): string {
  try {
    return JSON.stringify(value)
  } catch (thrown) {
    if (!(thrown instanceof TypeError)) throw thrown
    return JSON.stringify(value, replaceBigInt)
  }
}

/**
 * Parses like `JSON.parse`, and returns a BigInt for an unsafe integer.
 * @throws {SyntaxError} if `text` is not JSON.
 */
export function readExactJson(text: string): unknown {
  return /\d{16}/.test(text) ? JSON.parse(text, revive as unknown as Reviver) : JSON.parse(text)
}

function revive(_: string, value: unknown, context: { readonly source?: string }): unknown {
  return typeof value === "number" && !Number.isSafeInteger(value) && /^-?\d+$/.test(context.source ?? "")
    ? BigInt(context.source ?? "")
    : value
}

/** Parses like `readExactJson`. Returns undefined if `text` is not JSON. */
export function parseExactJson(text: string): unknown {
  try {
    return readExactJson(text)
  } catch {
    return undefined
  }
}
