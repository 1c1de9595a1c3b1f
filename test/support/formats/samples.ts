import fs from "node:fs"
import path from "node:path"

/** Returns the path of a sample that version 1 wrote (docs/reference/formats.md). No sample is ever changed or regenerated. */
export const locateSample = (name: string): string => path.join(import.meta.dirname, "v1", name)

export const readSample = (name: string): string => fs.readFileSync(locateSample(name), "utf8")
