import fs from "node:fs"
import path from "node:path"
import test from "ava"
import { apiGroup } from "../../../common/api-group.ts"
import { release } from "../../../common/release.ts"

const exclude = ["node_modules", "dist", "coverage"]
const pages = fs.globSync("**/*.md", { exclude })

const readProse = (page: string): string => fs.readFileSync(page, "utf8").replaceAll(/^```[^]*?^```$/gm, "")

/** Returns a page's anchors, which GitHub derives from its headings. */
function listAnchors(page: string): readonly string[] {
  const prose = readProse(page)
  const headings = [...prose.matchAll(/^#+ (.*)/gm)].map(([, title = ""]) =>
    title
      .toLowerCase()
      .replaceAll(/[^\p{L}\p{N} _-]/gu, "")
      .replaceAll(" ", "-"),
  )
  return [...headings, ...[...prose.matchAll(/<a id="(.*?)"/g)].map(([, id = ""]) => id)]
}

/** Returns the links of a page that stay in the repository. */
const listLinks = (page: string): readonly { file: string; anchor: string | undefined }[] =>
  [...readProse(page).matchAll(/\]\((?![a-z]+:)([^)#\s]*)(?:#([^)\s]*))?\)/g)].map(([, file, anchor]) => ({
    file: file ? path.join(path.dirname(page), file) : page,
    anchor,
  }))

test("every link leads to a file, and to a heading in it", (t) => {
  t.true(pages.includes("docs/tutorial.md"))
  const broken = pages.flatMap((page) =>
    listLinks(page)
      .filter(({ file, anchor }) => !fs.existsSync(file) || (anchor && !listAnchors(file).includes(anchor)))
      .map(({ file, anchor = "" }) => `${page}: ${file}#${anchor}`),
  )
  t.deepEqual(broken, [])
})

test("the index leads to every page, and to every symptom", (t) => {
  const links = listLinks("docs/README.md")
  const unlisted = pages.filter((page) => page.startsWith("docs/") && !links.some(({ file }) => file === page))
  t.deepEqual(
    unlisted.filter((page) => page !== "docs/next.md"),
    ["docs/README.md"],
  )
  const symptoms = "docs/guides/troubleshooting.md"
  t.deepEqual(
    links.flatMap(({ file, anchor }) => (file === symptoms ? [anchor] : [])),
    listAnchors(symptoms).slice(1),
  )
})

test("prose is wrapped at 120 columns, so that a change can be reviewed", (t) => {
  const long = ["README.md", ...pages.filter((page) => page.startsWith("docs/"))].flatMap((page) =>
    readProse(page)
      // `npm run generate` writes the version, and wraps nothing.
      .replaceAll(release.version, "0.0.0")
      // Nor do the commands that replace the API group (deploy/release/README.md).
      .replaceAll(apiGroup, apiGroup.slice(0, 10))
      .split("\n")
      // Tables, code and URLs cannot be wrapped.
      .filter((line) => !/^(\||!| {4})/.test(line) && line.replaceAll(/\S*(:\/\/|ghcr\.io)\S+/g, "").length > 120)
      .map((line) => `${page}: ${line}`),
  )
  t.deepEqual(long, [])
})

test("every page that a message or a comment names exists", (t) => {
  const missing = fs
    .globSync("**/*.{ts,yaml,txt}", { exclude })
    .flatMap((file) => fs.readFileSync(file, "utf8").match(/(?<![\w./-])docs\/[\w/-]+\.md/g) ?? [])
    .filter((page) => page !== "docs/next.md" && !fs.existsSync(page))
  t.deepEqual(missing, [])
})
