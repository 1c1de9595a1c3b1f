/**
 * Text of others, fit to be shown. What would act on a terminal (move the cursor, erase, colour) or change the order in
 * which it is read is written out as `\u001b`, which is also how JSON writes it. Line ends and tabs stay.
 */
export const plainText = (text: string): string =>
  text.replace(/(?![\n\t])[\p{Cc}\p{Bidi_Control}]/gu, (one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, "0")}`)

/** At most `length` characters, and how many are left out. */
export const shortened = (text: string, length: number): string =>
  text.length <= length ? text : `${text.slice(0, length)}… (${text.length - length} more characters)`

/** Like `plainText`, but also escapes line breaks, so that the text cannot add lines to the output. */
export const singleLine = (text: string): string => plainText(text).replace(/[\n\u2028\u2029]/g, "\\n")

/** Quotes a value that a tenant controls, such as an annotation. The result is one line of limited length. */
export const quoted = (text: string): string => singleLine(JSON.stringify(shortened(text, 100)))
