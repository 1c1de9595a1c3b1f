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
    rest += decoder.decode(chunk, { stream: true })
    let start = 0
    for (let end = rest.indexOf("\n"); end >= 0; end = rest.indexOf("\n", start)) {
      if (end > start) yield rest.slice(start, end)
      start = end + 1
    }
    rest = rest.slice(start)
    if (rest.length > lineLimit) throw new Error(`a watch event is larger than ${lineLimit} characters`)
  }
}
