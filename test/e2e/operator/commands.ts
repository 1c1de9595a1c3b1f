// The commands that an operator copies: those of the pages, and those of Helm's notes.
import fs from "node:fs"
import { withLocalChart } from "../../support/docs.ts"

const pages = ["README.md", ...fs.globSync("docs/**/*.md").sort()]

/** No kubelet runs, so `--wait` would never end. */
const adapt = (command: string): string =>
  withLocalChart(command)
    .replace(/ --wait\b/, "")
    .replace(/\s+#.*/, "")

/** Lists the commands in `text` that match `start`. They end with their line, or with their code span. */
export const findCommands = (text: string, start: RegExp): readonly string[] =>
  [...text.replaceAll(/\\\n\s*/g, "").matchAll(new RegExp(`${start.source}[^\`\\n]*`, "g"))].map(([all]) => adapt(all))

const findInPages = (start: RegExp) => [
  ...new Set(pages.flatMap((page) => findCommands(fs.readFileSync(page, "utf8"), start))),
]

export const upgradeStart = /helm upgrade metallb /
export const [install = ""] = findInPages(/helm install metallb /)
export const upgrades = findInPages(upgradeStart)
export const rollbacks = findInPages(/helm rollback metallb /)
export const [uninstall = ""] = findInPages(/helm uninstall metallb /)
