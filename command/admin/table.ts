import { escapeControlCharacters } from "../../common/plain-text.ts"

/** How a table column shrinks in a narrow terminal. */
export interface ColumnLayout {
  /** The width to which the column may shrink. If it is absent, the column's cells are never shortened. */
  readonly minWidth?: number
  /** If true, the column is hidden when the table is too wide. Optional columns are hidden from right to left. */
  readonly isOptional?: boolean
  /** True if the column holds names. Long names are shortened near the middle, so that similar ones stay distinct. */
  readonly hasNames?: boolean
}

const gap = "  "

/** Formats rows as left-aligned columns, two spaces apart. */
export function formatTable(
  rows: readonly (readonly string[])[],
  /** Shortens each row to one line of at most `width` characters. The first row must hold the column titles. */
  fit?: { readonly width: number; readonly columns: readonly ColumnLayout[] },
): string {
  const maxWidth = fit?.width ?? Infinity
  const columns = Array.from({ length: rows.reduce((count, row) => Math.max(count, row.length), 0) }, (_, i) => {
    const layout = fit?.columns[i]
    const [title = "", ...cells] = rows.map((row) => flattenText(row[i] ?? ""))
    const width = cells.reduce((widest, cell) => Math.max(widest, cell.length), title.length)
    const minWidth = Math.min(width, Math.max(title.length, layout?.minWidth ?? width))
    return { ...layout, title, cells, width, minWidth }
  })

  const sum = (field: "width" | "minWidth") =>
    columns.reduce((total, column) => total + column[field] + gap.length, -gap.length)
  for (let i = columns.length - 1; i >= 0 && sum("minWidth") > maxWidth; i--)
    if (columns[i]?.isOptional === true) columns.splice(i, 1)
  while (sum("width") > Math.max(maxWidth, sum("minWidth")))
    columns.reduce((a, b) => (b.width / b.minWidth >= a.width / a.minWidth ? b : a)).width--

  const shorten = (text: string, width: number) => (text.length > width ? truncateLine(text, width) : text)
  const padded = columns.map(({ title, cells, width, hasNames }) =>
    [title, ...(hasNames === true ? abbreviate(cells, width) : cells)].map((cell) =>
      shorten(cell, width).padEnd(width),
    ),
  )
  const lines = rows.map((_, row) => padded.map((column) => column[row]).join(gap))
  return lines.map((line) => shorten(line.trimEnd(), maxWidth)).join("\n")
}

/** Returns a two-column table row for each line of a value. `key` appears only in the first row. */
export const toKeyValueTableRows = (key: string, valueLines: readonly string[]): string[][] =>
  valueLines.map((line, i) => [i === 0 ? key : "", line])

/** Shortens names to `width`, with an ellipsis as near to the middle as possible while the names stay distinct. */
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
const flattenText = (text: string): string => escapeControlCharacters(text).replaceAll(/[\n\t]/g, " ")

/** Truncates text to `width` with an ellipsis, at a word boundary where possible. */
export function truncateLine(input: string, width: number): string {
  const text = flattenText(input)
  if (text.length <= width) return text
  if (width <= 1) return text.slice(0, width)
  const words = text.slice(0, width - 1).replace(/\s+\S*$/, "")
  const isLong = words.length > width / 2
  return `${isLong ? words : text.slice(0, width - 1)}…`
}
