import { createHash } from "node:crypto"
import fs from "node:fs"
import { homedir } from "node:os"
import path from "node:path"

/** Creates and returns a cache directory for downloads and compressed layers. It is safe to delete between builds. */
export function getCacheDirectory(...names: readonly string[]): string {
  const directory = path.join(
    process.env["XDG_CACHE_HOME"] || path.join(homedir(), ".cache"),
    "troupe",
    "image",
    ...names,
  )
  fs.mkdirSync(directory, { recursive: true })
  return directory
}

export const computeDigest = (
  algorithm: "sha256" | "sha512",
  bytes: Uint8Array,
  encoding: "hex" | "base64" = "hex",
): string => createHash(algorithm).update(bytes).digest(encoding)

/** Writes a file through a temporary file and a rename, so that readers never see a part of it. */
export function writeAtomically(file: string, bytes: Uint8Array): void {
  const temporary = `${file}.${process.pid}`
  fs.writeFileSync(temporary, bytes)
  fs.renameSync(temporary, file)
}
