import { readFileSync, writeFileSync } from "node:fs"

/** The page of each generated table. There, two markers with the table's name delimit it. */
const pages = { matrix: "test/integration/interop/results.md", fields: "docs/reference/frr.md" }
type Table = keyof typeof pages

const locate = (name: Table): URL => new URL(`../../../${pages[name]}`, import.meta.url)

/** With `TROUPE_WRITE_DOCS=1`, tests write their results to the document. */
export const writing = process.env["TROUPE_WRITE_DOCS"] === "1"

function parts(name: Table): readonly [before: string, table: string, after: string] {
  const text = readFileSync(locate(name), "utf8")
  const [begin, end] = [`<!-- ${name} -->\n`, `<!-- end of ${name} -->\n`]
  const [from, to] = [text.indexOf(begin) + begin.length, text.indexOf(end)]
  if (from < begin.length || to < from) throw new Error(`${pages[name]} has no place for the ${name}`)
  return [text.slice(0, from), text.slice(from, to), text.slice(to)]
}

export const documented = (name: Table = "matrix"): string => parts(name)[1].trim()

export function write(table: string, name: Table = "matrix"): void {
  const [before, , after] = parts(name)
  writeFileSync(locate(name), `${before}\n${table}\n\n${after}`)
}
