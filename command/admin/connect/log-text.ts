/** Reads a stream, and returns its last `limitBytes` as text with the number of bytes left out. */
export async function readTail(
  stream: AsyncIterable<Uint8Array>,
  limitBytes: number,
): Promise<{ readonly text: string; readonly omittedBytes: number }> {
  let kept: Uint8Array[] = []
  let bytes = 0
  let total = 0
  for await (const chunk of stream) {
    total += chunk.length
    kept.push(chunk)
    bytes += chunk.length
    // Drop old data only after twice the limit is buffered. Trimming after every chunk would be slow for a log of gigabytes.
    if (bytes > 2 * limitBytes) {
      kept = [Buffer.concat(kept).subarray(-limitBytes)]
      bytes = limitBytes
    }
  }

  const tail = Buffer.concat(kept).subarray(-limitBytes)
  const text = tail.toString("utf8")
  if (total <= limitBytes) return { text, omittedBytes: 0 }
  // Start at the first complete line.
  const begin = text.indexOf("\n") + 1
  return { text: text.slice(begin), omittedBytes: total - Buffer.byteLength(text.slice(begin)) }
}

/** Returns `text`. If its start was cut off, prepends a line with the number of omitted bytes. */
export const withTruncationNote = ({ text, omittedBytes }: Awaited<ReturnType<typeof readTail>>): string =>
  omittedBytes === 0 ? text : `[the first ${omittedBytes} bytes were omitted]\n${text}`
