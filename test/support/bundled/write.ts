// Writes the bundle of this checkout into the new directory that the argument names.
import path from "node:path"
import { bundledTroupe } from "./program.ts"

const [directory] = process.argv.slice(2)
if (directory === undefined) throw new Error("Usage: node test/support/bundled/write.ts NEW-DIRECTORY")
await bundledTroupe("Troupe", path.resolve(import.meta.dirname, "../../.."), directory)
