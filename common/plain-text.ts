/** Escapes control and bidirectional characters in untrusted text as JSON does (`\u001b`). Keeps line breaks and tabs. */
export const escapeControlCharacters = (text: string): string =>
  text.replace(
    /[[\p{Cc}\p{Bidi_Control}]--[\n\t]]/gv,
    (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`,
  )

/** Truncates `text` to `length` characters and appends the number of omitted characters. */
export const truncateText = (text: string, length: number): string =>
  text.length <= length ? text : `${text.slice(0, length)}… (${text.length - length} more characters)`

/** Like `escapeControlCharacters`, but also escapes line breaks, so that the text cannot add lines to the output. */
export const toSingleLine = (text: string): string => escapeControlCharacters(text).replace(/[\n\u2028\u2029]/g, "\\n")

/** Quotes a value that a tenant controls, such as an annotation. The result is one line of limited length. */
export const quoteText = (text: string): string => toSingleLine(JSON.stringify(truncateText(text, 100)))

/** Quotes a message that somebody else has written, such as an Event's, so that nobody takes it for our advice. */
export const quoteMessage = (text: string): string => toSingleLine(JSON.stringify(truncateText(text, 400)))

/** Quotes a name that a tenant has given, unless it is a plain word. */
export const quoteName = (name: string): string => (/^[\w.,-]{1,253}$/.test(name) ? name : quoteText(name))

const quoteArgument = (text: string): string =>
  /^[\w@%+=:,./-]*$/.test(text) ? text : `'${toSingleLine(text).replaceAll("'", `'\\''`)}'`

/**
 * Builds a command that a user may paste into a shell. Each value is quoted if it needs to be, and a list becomes one argument
 * for each item. The template must not put a value between quotes of its own.
 */
export const shell = (
  parts: TemplateStringsArray,
  ...values: readonly (string | number | readonly string[])[]
): string =>
  String.raw({ raw: parts }, ...values.map((value) => [value].flat().map(String).map(quoteArgument).join(" ")))

/** Wraps text at `width` columns, and puts a prefix before each line. */
export function wrapText(
  text: string,
  width: number,
  firstLinePrefix: string,
  laterLinePrefix: string,
): readonly string[] {
  const lines: string[] = []
  for (const word of text.split(/\s+/)) {
    const last = lines.at(-1)
    if (last !== undefined && last.length + 1 + word.length <= width) lines[lines.length - 1] = `${last} ${word}`
    else lines.push(`${last === undefined ? firstLinePrefix : laterLinePrefix}${word}`)
  }
  return lines
}
