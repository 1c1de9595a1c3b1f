import { once } from "node:events"
import type { Writable } from "node:stream"
import { pipeline } from "node:stream/promises"
import { createGzip } from "node:zlib"
import tar from "tar-stream"

/** A compressed tar archive that is being written. */
export interface SupportArchive {
  /** Adds a file, or lists it in `omitted` if it would exceed the size limit. */
  add(name: string, content: string): Promise<void>
  /** Lists a file in `omitted`. */
  omit(name: string): void
  /** Returns how much more fits within the size limit. */
  getRoomBytes(): number
  /** Adds a final file, such as the list of errors, regardless of the archive's size limit. */
  addLast(name: string, content: string): Promise<void>
  /** Resolves when everything is written. Rejects if the output fails. */
  finish(): Promise<void>
  counts(): { readonly files: number; readonly bytes: number; readonly omitted: readonly string[] }
}

/** Streams a `.tar.gz` to `output`. `limitBytes` applies before compression. */
export function startSupportArchive(
  output: Writable,
  directory: string,
  nowMs: number,
  limitBytes: number,
): SupportArchive {
  const pack = tar.pack()
  const written = pipeline(pack, createGzip(), output)
  let failure: unknown
  written.catch((error: unknown) => {
    failure = error
  })
  const omitted: string[] = []
  let files = 0
  let bytes = 0

  async function put(name: string, content: string): Promise<void> {
    if (failure !== undefined) throw failure
    const body = Buffer.from(content)
    const entry = { name: `${directory}/${name}`, size: body.length, mtime: new Date(nowMs), mode: 0o600 }
    const stream = pack.entry(entry)
    stream.end(body)
    // After a write error, `stream` never closes. Also wait on `written`, which rejects in that case.
    await Promise.race([once(stream, "close"), written])
    files++
    bytes += body.length
  }

  return {
    async add(name, content) {
      if (bytes + Buffer.byteLength(content) > limitBytes) omitted.push(name)
      else await put(name, content)
    },
    omit: (name) => void omitted.push(name),
    getRoomBytes: () => limitBytes - bytes,
    addLast: put,
    async finish() {
      pack.finalize()
      await written
    },
    counts: () => ({ files, bytes, omitted }),
  }
}
