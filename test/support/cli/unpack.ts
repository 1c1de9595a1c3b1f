import { gunzipSync } from "node:zlib"
import tar from "tar-stream"

/** Unpacks an archive of `troupe collect`. Returns the contents by name, without the top directory. */
export async function unpacked(archive: Buffer): Promise<ReadonlyMap<string, string>> {
  const files = new Map<string, string>()
  const extract = tar.extract()
  extract.end(gunzipSync(archive))
  for await (const entry of extract) {
    const parts: Buffer[] = []
    for await (const part of entry) parts.push(part as Buffer)
    files.set(entry.header.name.replace(/^troupe-collect-\d{8}-\d{6}\//, ""), Buffer.concat(parts).toString())
  }
  return files
}
