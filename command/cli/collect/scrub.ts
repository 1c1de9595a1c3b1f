/** `SecretScrubber` ignores secrets that are shorter than `minLength` or longer than `maxLength` characters. */
const minLength = 6
const maxLength = 8 * 1024
const lineOfKey = 24

/**
 * Removes known secrets from any text, including their base64, hexadecimal, URL and JSON encodings. `redact.ts` recognizes
 * secrets only by their context, so this class catches the copies that appear elsewhere. Each text is scanned once.
 */
export class SecretScrubber {
  /** The secret strings to remove, grouped by their first characters. Each group is sorted longest first. */
  readonly #needles = new Map<string, string[]>()
  /** A lookup table that speeds up the search for secrets in text. It has a 1 at the hash of each secret's first 3 characters. */
  readonly #prefixHashes = new Uint8Array(1 << 16)

  add(secret: string): void {
    for (const variant of new Set([secret, secret.trim()])) this.#addOne(variant)
    // A multi-line secret, such as a private key, may be logged line by line. Search for its lines individually too.
    for (const line of secret.split(/\r?\n/)) if (line.length >= lineOfKey) this.#addOne(line)
  }

  clean(text: string): string {
    if (this.#needles.size === 0) return text
    const kept: string[] = []
    let from = 0
    for (let at = 0; at + minLength <= text.length; at++) {
      if (this.#prefixHashes[hashAt(text, at)] === 0) continue
      const candidates = this.#needles.get(text.slice(at, at + minLength))
      const needle = candidates?.find((candidate) => text.startsWith(candidate, at))
      if (needle === undefined) continue
      kept.push(text.slice(from, at))
      from = at + needle.length
      at = from - 1
    }
    return kept.length === 0 ? text : [...kept, text.slice(from)].join("<redacted>")
  }

  #addOne(secret: string): void {
    if (secret.length < minLength || secret.length > maxLength || secret.startsWith("<redacted")) return
    if (this.#needles.get(secret.slice(0, minLength))?.includes(secret)) return
    const bytes = Buffer.from(secret)
    const escaped = JSON.stringify(secret).slice(1, -1)
    const plain = [secret, escaped, JSON.stringify(escaped).slice(1, -1), encodeURIComponent(secret.toWellFormed())]
    for (const form of new Set([...plain, bytes.toString("hex"), ...listBase64Forms(bytes)])) this.#addNeedle(form)
  }

  #addNeedle(needle: string): void {
    const prefix = needle.slice(0, minLength)
    const alike = this.#needles.get(prefix) ?? []
    if (alike.includes(needle)) return
    this.#needles.set(prefix, alike)
    this.#prefixHashes[hashAt(needle, 0)] = 1
    const shorter = alike.findIndex(({ length }) => length < needle.length)
    alike.splice(shorter === -1 ? alike.length : shorter, 0, needle)
  }
}

const hashAt = (text: string, at: number): number =>
  ((text.charCodeAt(at) * 31 + text.charCodeAt(at + 1)) * 31 + text.charCodeAt(at + 2)) & 0xffff

/**
 * Returns the substrings to search for to find `bytes` within base64-encoded data. The encoding depends on the offset of `bytes`
 * in that data, modulo 3, so all three offsets are covered.
 */
function listBase64Forms(bytes: Buffer): readonly string[] {
  return [0, 1, 2].flatMap((offset) => {
    const encoded = Buffer.concat([Buffer.alloc(offset), bytes])
      .toString("base64")
      .replace(/={1,2}$/, "")
    const from = Math.ceil((offset * 8) / 6)
    // A base64 character holds 6 bits. If `bytes` fills the last one only partly, that character can vary, so drop it.
    const to = ((offset + bytes.length) * 8) % 6 === 0 ? encoded.length : encoded.length - 1
    const inner = encoded.slice(from, to)
    return inner.length < minLength ? [] : [inner, inner.replaceAll("+", "-").replaceAll("/", "_")]
  })
}
