import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs"
import { join } from "node:path"
import { generateFiles } from "./generated.ts"

// The entry point of `npm run generate`. A test checks that the generated files are up to date.
for (const [file, text] of generateFiles()) {
  const path = new URL(file, import.meta.url)
  if (existsSync(path) && readFileSync(path, "utf8") === text) continue
  mkdirSync(new URL(".", path), { recursive: true })
  writeFileSync(path, text)
  console.log(join("deploy", file))
}
