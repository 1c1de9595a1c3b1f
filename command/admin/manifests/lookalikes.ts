/* Text that was pasted from a web page or a word processor has characters that only look like those of YAML. */

const names: readonly (readonly [characters: RegExp, name: string, plain: string])[] = [
  [/[\u00a0\u202f\u2007]/, "a no-break space", "a space"],
  [/[\u2000-\u200a\u3000]/, "a typographic space", "a space"],
  [/[\u200b\u2060\u00ad]/, "an invisible character", "nothing"],
  [/\u2013/, "an en dash", "-"],
  [/\u2014/, "an em dash", "-"],
  [/[\u2010-\u2012\u2212]/, "a typographic hyphen", "-"],
  [/[\u2018\u2019\u201c\u201d]/, "a curly quotation mark", "a straight one"],
]

const lookalike = new RegExp(names.map(([{ source }]) => source).join("|"))

function describe(character: string): string {
  const [, name, plain] = names.find(([characters]) => characters.test(character)) ?? []
  const code = character.charCodeAt(0).toString(16).toUpperCase().padStart(4, "0")
  return `${name} (U+${code}). Replace it with ${plain}`
}

/** Names the first lookalike that an error quotes, also as an escape such as `\u00a0`. */
export function nameQuotedLookalike(error: string): string | undefined {
  const text = error.replaceAll(/\\u([\da-f]{4})/gi, (_, code: string) => String.fromCharCode(parseInt(code, 16)))
  const [character] = lookalike.exec(text) ?? []
  return character && `The text has ${describe(character)}`
}

/**
 * Names the first lookalike of a document that may have caused an error: one on the error's line `at`, or in the place of an
 * indentation or a list's dash. Without `at`, any counts. Comments do not. The document begins on line `first`.
 */
export function findLookalike(document: string, first: number, at?: number): string | undefined {
  if (!lookalike.test(document)) return undefined
  for (const [index, line] of document.split("\n").entries()) {
    const found = lookalike.exec(line.replace(/(?:^|[ \t])#.*/, ""))
    if (found && (at === undefined || at === first + index || /^[ -]*$/.test(line.slice(0, found.index))))
      return `Line ${first + index} has ${describe(found[0])}`
  }
  return undefined
}

/** Adds a hint to an error's text, in a line of its own. */
export const withHint = (text: string, hint: string | undefined): string => (hint ? `${text}\n${hint}` : text)
