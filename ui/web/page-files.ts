import { createHash } from "node:crypto"
import fs from "node:fs"
import { stripTypeScriptTypes } from "node:module"
import { fileURLToPath } from "node:url"

/** One file as the browser gets it. */
export interface PageFile {
  readonly type: string
  readonly text: string
}

/** All that the browser loads, by path, and what its content security policy has to allow. */
export interface PageFiles {
  readonly files: Readonly<Record<string, PageFile>>
  /** Of the one script that stands in the page itself: it says where the libraries are. */
  readonly inlineScript: string
}

const script = "text/javascript; charset=utf-8"
const types: Readonly<Record<string, string>> = {
  ts: script,
  css: "text/css; charset=utf-8",
  svg: "image/svg+xml",
}

/** By the names under which the page's modules import them. */
const libraries = {
  preact: "preact",
  "preact/hooks": "preact/hooks",
  htm: "htm",
  "htm/preact": "htm/preact",
}

/** Where a package of ours has them ready: beside the program. */
const packed = new URL("./page.json", import.meta.url)

export const pageFiles = (): PageFiles =>
  fs.existsSync(packed) ? (JSON.parse(fs.readFileSync(packed, "utf8")) as PageFiles) : pageFilesFromSources()

/** Types are taken out of our own modules; nothing is bundled. */
export function pageFilesFromSources(): PageFiles {
  const imports = Object.keys(libraries).map((name) => [name, `/libraries/${name}.js`])
  const map = JSON.stringify({ imports: Object.fromEntries(imports) as unknown })
  const directory = new URL("./page/", import.meta.url)
  const read = (name: string) => fs.readFileSync(new URL(name, directory), "utf8")
  const files: Record<string, PageFile> = {
    "/": { type: "text/html; charset=utf-8", text: read("index.html").replace("{}", () => map) },
  }
  for (const name of fs.readdirSync(directory).sort()) {
    const type = types[name.slice(name.lastIndexOf(".") + 1)]
    if (type === undefined) continue
    files[`/${name}`] = { type, text: type === script ? withoutTypes(read(name)) : read(name) }
  }
  for (const [name, module] of Object.entries(libraries)) {
    const file = fileURLToPath(import.meta.resolve(module))
    files[`/libraries/${name}.js`] = {
      type: script,
      text: fs.readFileSync(file, "utf8").replace(/\n?\/\/# sourceMappingURL=.*\s*$/, "\n"),
    }
  }
  return { files, inlineScript: `'sha256-${createHash("sha256").update(map).digest("base64")}'` }
}

/** What Node does with each file of ours; called by hand, it says once in each process that it may change. */
function withoutTypes(source: string): string {
  const emitWarning = process.emitWarning.bind(process)
  process.emitWarning = () => undefined
  try {
    return stripTypeScriptTypes(source)
  } finally {
    process.emitWarning = emitWarning
  }
}
