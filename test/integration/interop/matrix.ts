import type { Feature } from "./features.ts"
import type { Outcome } from "./checks.ts"
import type { RouterName } from "./router.ts"
import type { Testbed } from "./testbed.ts"

const routers: readonly RouterName[] = ["BIRD", "FRR", "GoBGP", "OpenBGPD"]

export type Cells = Readonly<Record<string, Outcome | { readonly failed: string }>>
const columns = routers.flatMap((router) => [false, true].map((internal) => ({ router, internal })))
const columnName = ({ router, internal }: (typeof columns)[number]): string =>
  `${router} ${internal ? "internal" : "external"}`

/** Checks one feature concurrently with every router, over eBGP and iBGP. */
export async function cellsOf({ variant, check }: Feature, testbed: Testbed): Promise<Cells> {
  const cells = await Promise.all(
    columns.map(async (column) => {
      const session = testbed.session(column.router, variant, column.internal)
      const outcome =
        typeof session === "string"
          ? { lacks: session }
          : await check(session, testbed).catch((error: unknown) => ({ failed: String(error) }))
      return [columnName(column), outcome] as const
    }),
  )
  return Object.fromEntries(cells)
}

/** Renders the matrix, with a footnote for each feature that a peer lacks. */
export function markdown(features: readonly Feature[], measured: ReadonlyMap<string, Cells>): string {
  const notes: string[] = []
  const note = (text: string): number => {
    if (!notes.includes(text)) notes.push(text)
    return notes.indexOf(text) + 1
  }
  const rows = features.map(({ title, source }) => {
    const cells = columns.map((column) => {
      const cell = measured.get(title)?.[columnName(column)]
      if (cell === undefined) return "not run"
      if ("failed" in cell) return "FAILS"
      return "works" in cell ? "yes" : `– (${note(cell.lacks)})`
    })
    return `| ${[title, source, ...cells].join(" | ")} |`
  })
  const head = ["feature", "source", ...columns.map(columnName)]
  return [
    `| ${head.join(" | ")} |`,
    `|${head.map(() => "---|").join("")}`,
    ...rows,
    "",
    ...notes.map((text, i) => `${i + 1}. ${text}`),
  ].join("\n")
}
