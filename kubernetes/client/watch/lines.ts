/** The size limit of one watch event. It is far above etcd's object size limit of about 1.5 MB. */
const lineLimit = 16 * 1024 * 1024

/**
 * Splits a watch stream into lines, and calls `onChunk` for every chunk.
 * @throws {Error} if a line exceeds the limit.
 */
export async function* readLines(stream: AsyncIterable<Uint8Array>, onChunk: () => void): AsyncGenerator<string> {
  const decoder = new TextDecoder()
  let rest = ""
  for await (const chunk of stream) {
    onChunk()
    // Only the new text is searched. Otherwise a large object would be copied once for each of its chunks.
    const lines = decoder.decode(chunk, { stream: true }).split("\n")
    lines[0] = rest + lines[0]
    rest = lines.pop() ?? ""
    for (const line of lines) if (line !== "") yield line
    if (rest.length > lineLimit) throw new Error(`a watch event is larger than ${lineLimit} characters`)
  }
}
