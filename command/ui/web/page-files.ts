import { createHash } from "node:crypto"
import fs from "node:fs"
import { stripTypeScriptTypes } from "node:module"
import { fileURLToPath } from "node:url"

interface PageFile {
  readonly type: string
  readonly text: string
}

/** The dashboard's static files, by URL path. */
export interface PageFiles {
  readonly files: Readonly<Record<string, PageFile>>
  /** Hash of the inline import map, for the Content-Security-Policy. */
  readonly inlineScript: string
}

const script = "text/javascript; charset=utf-8"
const types: Readonly<Record<string, string>> = {
  ts: script,
  css: "text/css; charset=utf-8",
  svg: "image/svg+xml",
}

/** The import specifiers of the JavaScript libraries that the dashboard uses. */
const libraries = ["preact", "preact/hooks", "htm", "htm/preact"]

/** A JSON file that contains all of the dashboard's static files. It exists only in release builds. */
const packed = new URL("./page.json", import.meta.url)

/** Returns the dashboard's static files. A release reads them from `page.json`. Otherwise they are built from the sources. */
export const loadPageFiles = (): PageFiles =>
  fs.existsSync(packed) ? (JSON.parse(fs.readFileSync(packed, "utf8")) as PageFiles) : buildPageFiles()

/** Reads the dashboard's source files, and converts TypeScript to JavaScript. The files are not bundled. */
export function buildPageFiles(): PageFiles {
  const imports = libraries.map((name) => [name, `/libraries/${name}.js`])
  const map = JSON.stringify({ imports: Object.fromEntries(imports) as unknown })
  const directory = new URL("./page/", import.meta.url)
  const read = (name: string) => fs.readFileSync(new URL(name, directory), "utf8")
  const files: Record<string, PageFile> = {
    "/": { type: "text/html; charset=utf-8", text: read("index.html").replace("{}", () => map) },
    "/common/elapsed.ts": { type: script, text: stripTypes(read("../../../../common/elapsed.ts")) },
    "/model/search.ts": { type: script, text: stripTypes(read("../../model/search.ts")) },
    "/model/parts.ts": { type: script, text: stripTypes(read("../../model/parts.ts")) },
  }
  for (const name of fs.readdirSync(directory).sort()) {
    const type = types[name.slice(name.lastIndexOf(".") + 1)]
    if (type === undefined) continue
    files[`/${name}`] = { type, text: type === script ? stripTypes(read(name)) : read(name) }
  }
  for (const name of libraries) {
    const file = fileURLToPath(import.meta.resolve(name))
    files[`/libraries/${name}.js`] = {
      type: script,
      text: fs.readFileSync(file, "utf8").replace(/\n?\/\/# sourceMappingURL=.*\s*$/, "\n"),
    }
  }
  return { files, inlineScript: `'sha256-${createHash("sha256").update(map).digest("base64")}'` }
}

/** Converts TypeScript to JavaScript by removing the types, and suppresses Node's ExperimentalWarning about that. */
function stripTypes(source: string): string {
  const emitWarning = process.emitWarning.bind(process)
  process.emitWarning = () => undefined
  try {
    return stripTypeScriptTypes(source)
  } finally {
    process.emitWarning = emitWarning
  }
}
