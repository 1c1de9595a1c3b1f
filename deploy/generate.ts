import { mkdirSync, writeFileSync } from "node:fs"
import { generateFiles } from "./generated.ts"

// The entry point of `npm run generate`. A test checks that the generated files are up to date.
for (const [file, text] of generateFiles()) {
  const path = new URL(file, import.meta.url)
  mkdirSync(new URL(".", path), { recursive: true })
  writeFileSync(path, text)
  console.log(`deploy/${file}`)
}
