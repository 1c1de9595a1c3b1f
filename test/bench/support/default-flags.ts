import fs from "node:fs"
import type { Role } from "../../support/bundled/program.ts"

/** Returns the flags of a daemon in the default installation. The manifests are generated from the chart. */
export function readDefaultFlags(role: Role): readonly string[] {
  const manifest = fs.readFileSync(new URL(`../../../deploy/${role}.yaml`, import.meta.url), "utf8")
  const flags = manifest.match(/(?<=^ *- )--\S+$/gm)
  if (flags === null) throw new Error(`deploy/${role}.yaml has no flags.`)
  return flags
}
