import { plainText } from "../../common/plain-text.ts"

export interface Cell {
  readonly text: string
  /** Puts colour around the text when it has its width. */
  readonly style?: (text: string) => string
}

const gap = 2
/** The last column keeps so much while others can give way. */
const leastOfLast = 16

/** Rows as lines of at most `width`. Where they are wider, the last column gives way first, then the widest ones. */
export function columns(given: readonly (readonly Cell[])[], width: number): readonly string[] {
  const rows = given.map((row) => row.map((cell) => ({ ...cell, text: onOneLine(cell.text) })))
  const widths: number[] = []
  for (const row of rows) for (const [i, { text }] of row.entries()) widths[i] = Math.max(widths[i] ?? 0, text.length)
  const sum = () => widths.reduce((total, one) => total + one + gap, -gap)
  const last = widths.length - 1
  widths[last] = Math.max(Math.min(widths[last] ?? 0, leastOfLast), (widths[last] ?? 0) - Math.max(0, sum() - width))
  while (sum() > width) {
    const widest = widths.indexOf(Math.max(...widths))
    if ((widths[widest] ?? 0) <= 1) break
    widths[widest] = (widths[widest] ?? 0) - 1
  }
  return rows.map((row) =>
    row
      .map(({ text, style = (plain: string) => plain }, i) => {
        const short = cut(text, widths[i] ?? 0)
        return `${style(short)}${i === row.length - 1 ? "" : " ".repeat((widths[i] ?? 0) - short.length + gap)}`
      })
      .join(""),
  )
}

/** Much of it was written by others: it must neither act on the terminal nor begin another line. */
const onOneLine = (text: string): string => plainText(text).replaceAll(/[\n\t]/g, " ")

/** At most so long. What is left out begins with a word, unless the word alone is too long. */
export function cut(given: string, width: number): string {
  const text = onOneLine(given)
  if (text.length <= width) return text
  if (width <= 1) return text.slice(0, width)
  const words = text.slice(0, width - 1).replace(/\s+\S*$/, "")
  const isLong = words.length > width / 2
  return `${isLong ? words : text.slice(0, width - 1)}…`
}
