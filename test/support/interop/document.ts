import { readFileSync, writeFileSync } from "node:fs"

const file = new URL("../../../docs/bgp.md", import.meta.url)

/** A table of `docs/bgp.md`, delimited by two markers with its name. */
type Table = "matrix" | "fields"

/** With `TROUPE_WRITE_DOCS=1`, tests write their results to the document. */
export const writing = process.env["TROUPE_WRITE_DOCS"] === "1"

function parts(name: Table): readonly [before: string, table: string, after: string] {
  const text = readFileSync(file, "utf8")
  const [begin, end] = [`<!-- ${name} -->\n`, `<!-- end of ${name} -->\n`]
  const [from, to] = [text.indexOf(begin) + begin.length, text.indexOf(end)]
  if (from < begin.length || to < from) throw new Error(`docs/bgp.md has no place for the ${name}`)
  return [text.slice(0, from), text.slice(from, to), text.slice(to)]
}

export const documented = (name: Table = "matrix"): string => parts(name)[1].trim()

export function write(table: string, name: Table = "matrix"): void {
  const [before, , after] = parts(name)
  writeFileSync(file, `${before}\n${table}\n\n${after}`)
}
