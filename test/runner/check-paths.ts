// Checks that each path in a document or a comment exists. `test/unit/docs/links.test.ts` checks the anchors of links.
import fs from "node:fs"
import path from "node:path"

/** These look like paths of the repository, but name a build's output, a file elsewhere or a Kubernetes object. */
const foreign =
  /^(\.|app|dist|coverage|node_modules|charts|frr-k8s)\/|^bin\/node$|^deploy\/metallb-|^memberlist\/config|NAME/
/** Plans may name files that do not exist yet. */
const plans = "docs/next.md"

// The gate runs this without git.
const entries = fs.globSync(["**", ".*", ".{ci,github}/**"], {
  exclude: ["node_modules", "app", "dist", "coverage", "tmp"],
})
const known = new Set(entries)
const names = new Set(entries.map((entry) => path.basename(entry)))

for (const file of entries) {
  if (file === plans || !/\.(md|ts|mjs|go|sh|ya?ml)$|^Dockerfile$|^\.ci\//.test(file)) continue
  for (const [index, line] of fs.readFileSync(file, "utf8").split("\n").entries()) {
    const prose = file.endsWith(".md") ? line : (/(^\s*(\/?\*|#)|(^|\s)\/\/ ).*/.exec(line)?.[0] ?? "")
    for (const name of listPaths(prose).filter((name) => !exists(name, file))) {
      console.error(`${file}:${index + 1}: ${name} does not exist.`)
      process.exitCode = 1
    }
  }
}

/** Leaves out URLs, absolute paths, patterns and words that contain a variable. */
function listPaths(text: string): readonly string[] {
  const words = text.match(/(?<![\w./@$<>{}*~:-])[\w.][\w./-]*(?![\w./*<{$-])/g) ?? []
  return words.map((word) => word.replace(/(?<=[\w/])\.$/, "")).filter((word) => isPath(word) && !foreign.test(word))
}

function isPath(word: string): boolean {
  const [first = "", ...rest] = word.split("/")
  // Other bare names, such as pool.yaml, are usually the reader's files.
  if (rest.length === 0) return /\w\.(ts|md)$/.test(word)
  const isDomain = /\w\./.test(first)
  return (
    !isDomain && (known.has(first) || /\/$|\.(ts|[cm]?js|md|go|sh|ya?ml|json|tpl|txt|css|html|png|svg)$/.test(word))
  )
}

/** A path starts at the root, in the chart, or anywhere in the top-level folder of `file`. A bare name may be anywhere. */
function exists(name: string, file: string): boolean {
  if (!name.includes("/")) return names.has(name)
  const isIn = (folder: string) => known.has(path.join(folder, name, "."))
  if (name.startsWith("../")) return isIn(path.dirname(file))
  const [module] = file.split("/")
  return [".", "deploy/chart"].some(isIn) || entries.some((entry) => entry.split("/")[0] === module && isIn(entry))
}
