import { escapeControlCharacters } from "../../common/plain-text.ts"

/** A table column, and how it shrinks in a narrow terminal. */
export interface Column {
  readonly title: string
  /** The column may shrink to this width. Absent: its cells are never shortened. */
  readonly minWidth?: number
  /** If true, the column is left out when the table does not fit otherwise. The last such column goes first. */
  readonly isOptional?: boolean
  /** True if the cells are names. Names are shortened in such a way that they stay distinct. */
  readonly hasNames?: boolean
}

const gap = "  "

/** Lays out a header and rows as lines of at most `width` characters. */
export function fitTable(
  columns: readonly Column[],
  rows: readonly (readonly string[])[],
  width: number,
): readonly string[] {
  const shown = columns.map((column, i) => {
    const cells = rows.map((row) => onOneLine(row[i] ?? ""))
    const full = Math.max(column.title.length, ...cells.map((cell) => cell.length))
    return {
      ...column,
      cells,
      width: full,
      min: Math.min(full, Math.max(column.title.length, column.minWidth ?? full)),
    }
  })
  const total = (field: "width" | "min") => shown.reduce((sum, column) => sum + column[field] + gap.length, -gap.length)
  for (let i = shown.length - 1; i >= 0 && total("min") > width; i--)
    if (shown[i]?.isOptional === true) shown.splice(i, 1)
  while (total("width") > Math.max(width, total("min")))
    shown.reduce((a, b) => (b.width / b.min >= a.width / a.min ? b : a)).width--
  const texts = shown.map(({ title, cells, width, hasNames }) =>
    [title, ...(hasNames === true ? abbreviate(cells, width) : cells.map((cell) => truncateLine(cell, width)))].map(
      (text) => text.padEnd(width),
    ),
  )
  return Array.from({ length: rows.length + 1 }, (_, row) =>
    truncateLine(
      texts
        .map((column) => column[row])
        .join(gap)
        .trimEnd(),
      width,
    ),
  )
}

/** Shortens names to `width`. Each gets its ellipsis where the fewest other names would look the same, preferably in the middle. */
function abbreviate(names: readonly string[], width: number): readonly string[] {
  const shorten = (name: string, head: number) =>
    name.length <= width ? name : `${name.slice(0, head)}…${name.slice(name.length - (width - 1 - head))}`
  const heads = Array.from({ length: width }, (_, i) => i).sort(
    (a, b) => Math.abs(a - width / 2) - Math.abs(b - width / 2),
  )
  const distinct = [...new Set(names)]
  return names.map((name) => {
    if (name.length <= width) return name
    const clashes = heads.map((head) => distinct.filter((other) => shorten(other, head) === shorten(name, head)).length)
    return shorten(name, heads[clashes.indexOf(Math.min(...clashes))] ?? 0)
  })
}

/** Escapes control characters and line breaks in untrusted text. */
const onOneLine = (text: string): string => escapeControlCharacters(text).replaceAll(/[\n\t]/g, " ")

/** Truncates text to `width` with an ellipsis, at a word boundary where possible. */
export function truncateLine(input: string, width: number): string {
  const text = onOneLine(input)
  if (text.length <= width) return text
  if (width <= 1) return text.slice(0, width)
  const words = text.slice(0, width - 1).replace(/\s+\S*$/, "")
  const isLong = words.length > width / 2
  return `${isLong ? words : text.slice(0, width - 1)}…`
}
