import fs from "node:fs"
import { homedir } from "node:os"
import path from "node:path"

/** Creates and returns a cache directory for downloads and compressed layers. It is safe to delete between builds. */
export function getCacheDirectory(...names: readonly string[]): string {
  const root = process.env["XDG_CACHE_HOME"] || path.join(homedir(), ".cache")
  const directory = path.join(root, "troupe", "image", ...names)
  fs.mkdirSync(directory, { recursive: true })
  return directory
}

/** Writes a file through a temporary file and a rename, so that readers never see a part of it. */
export function writeAtomically(file: string, bytes: Uint8Array): void {
  const temporary = `${file}.${process.pid}`
  fs.writeFileSync(temporary, bytes)
  fs.renameSync(temporary, file)
}
