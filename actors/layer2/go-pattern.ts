/** The classes that Go knows by name, as in `[[:alpha:]]`. */
const namedClasses: ReadonlyMap<string, string> = new Map(
  Object.entries({
    alnum: "0-9A-Za-z",
    alpha: "A-Za-z",
    ascii: "\\x00-\\x7f",
    blank: "\\t-\\t - ",
    cntrl: "\\x7f\\x00-\\x1f",
    digit: "0-9",
    graph: "!-~",
    lower: "a-z",
    print: " -~",
    punct: "!-/:-@[-`{-~",
    space: " \\t-\\r",
    upper: "A-Z",
    word: "\\w",
    xdigit: "0-9A-Fa-f",
  }),
)

/** Quoted text, an escape, a named class, a group that begins with flags, or a named group. */
const specialParts = /\\Q.*?(?:\\E|$)|\\x\{|\\.|\[:\^?[a-z]+:\]|\(\(\?[ims]+\)|\(\?P</gs
/** JavaScript accepts these escapes, and reads them as plain letters. */
const refusedEscapes = ["\\p", "\\P", "\\C", "\\a", "\\x{"]

/**
 * Compiles a regular expression in Go's syntax, which MetalLB's configuration has. Throws a SyntaxError for a part that cannot be
 * translated, so that the pattern does not match other names than in MetalLB.
 */
export function goPattern(pattern: string): RegExp {
  const [whole = "", flags = ""] = /^\(\?([ims]+)\)/.exec(pattern) ?? []
  return new RegExp(pattern.slice(whole.length).replace(specialParts, translated), flags)
}

function translated(part: string): string {
  if (part === "\\A") return "^"
  if (part === "\\z") return "$"
  if (part === "(?P<") return "(?<"
  if (part.startsWith("((?")) return `(?${part.slice(3, -1)}:`
  if (part.startsWith("\\Q")) return part.replace(/^\\Q|\\E$/g, "").replace(/\W/g, "\\$&")
  if (part.startsWith("[:")) return namedClasses.get(part.slice(2, -2)) ?? refuse(part)
  return refusedEscapes.includes(part) ? refuse(part) : part
}

function refuse(part: string): never {
  throw new SyntaxError(`${part} is not supported: list the characters instead, as in [a-z]`)
}
