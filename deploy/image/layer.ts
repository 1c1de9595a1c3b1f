import { createHash } from "node:crypto"
import path from "node:path"
import { buffer } from "node:stream/consumers"
import tar from "tar-stream"

/** A file or directory in an image layer. Parent directories are created automatically. */
export type LayerFile =
  | {
      readonly path: string
      readonly content: Uint8Array
      readonly isExecutable?: boolean
      readonly capabilities?: number[]
    }
  | { readonly path: string; readonly directoryMode: number }

/**
 * Builds a reproducible tar archive: sorted by name, owned by root, dated 1970.
 * @throws {Error} if two files have the same path.
 */
export async function buildLayerTar(files: readonly LayerFile[]): Promise<Buffer> {
  const entries = withDirectories(files)

  const pack = tar.pack()
  const capabilities = new Map<string, Buffer>()
  for (const [name, file] of [...entries].sort(([a], [b]) => (a < b ? -1 : 1))) {
    const common = { name, mtime: new Date(0), uid: 0, gid: 0 }
    if ("directoryMode" in file) {
      pack.entry({ ...common, type: "directory", mode: file.directoryMode })
      continue
    }
    const mode = file.isExecutable ? 0o755 : 0o644
    if (file.capabilities === undefined) {
      pack.entry({ ...common, mode }, Buffer.from(file.content))
      continue
    }
    // The tar library cannot write binary extended attributes. Write a 20-byte text placeholder here, and overwrite it below.
    const placeholder = createHash("sha256").update(name).digest("hex").slice(0, 20)
    capabilities.set(placeholder, encodeFileCapabilities(file.capabilities))
    pack.entry({ ...common, mode, pax: { "SCHILY.xattr.security.capability": placeholder } }, Buffer.from(file.content))
  }

  pack.finalize()
  const archive = await buffer(pack)
  // The tar library cannot write binary attributes, so it wrote placeholders.
  // Replace them with the files' Linux capabilities.
  for (const [placeholder, bytes] of capabilities) bytes.copy(archive, archive.indexOf(placeholder))
  return archive
}

/** Returns the files and all directories above them, by path. */
function withDirectories(files: readonly LayerFile[]): Map<string, LayerFile> {
  const entries = new Map<string, LayerFile>()
  for (const file of files) {
    if (entries.has(file.path)) throw new Error(`two files in the image layer have the same path ${file.path}`)
    entries.set(file.path, file)
  }

  for (const { path: name } of files) {
    for (let above = path.dirname(name); above !== "."; above = path.dirname(above)) {
      if (!entries.has(above)) entries.set(above, { path: above, directoryMode: 0o755 })
    }
  }
  return entries
}

/** Encodes Linux file capabilities as the extended attribute `security.capability`, version 2. See capabilities(7). */
function encodeFileCapabilities(capabilities: readonly number[]): Buffer {
  const bytes = Buffer.alloc(20)
  // Leave the "effective" bit clear, so that the binary can start even in a container that lacks one of the
  // capabilities.
  bytes.writeUInt32LE(0x02000000, 0)
  bytes.writeUInt32LE(
    capabilities.reduce((set, capability) => (set | (1 << capability)) >>> 0, 0),
    4,
  )
  return bytes
}
