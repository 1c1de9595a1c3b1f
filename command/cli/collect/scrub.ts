/** `SecretScrubber` ignores secrets that are shorter than `minLength` or longer than `maxLength` characters. */
const minLength = 6
const maxLength = 8 * 1024
const lineOfKey = 24
/**
 * The maximum length of a suspected secret that the scrubber searches for in the support archive.
 * A string is suspected if it only looks like a secret, such as the value of an annotation named `token`.
 * Any cluster user can create such strings, and long ones would slow down the search.
 */
const maxUncertainLength = 512
/**
 * The maximum number of suspected secrets with the same first 6 characters that the scrubber redacts.
 * Wherever a text contains those characters, it is compared with each of these secrets, so many would be slow.
 */
const maxPerPrefix = 16

/**
 * Removes known secrets from any text, including their base64, hexadecimal, URL and JSON encodings. `redact.ts` recognizes
 * secrets only by their context, so this class catches the copies that appear elsewhere. Each text is scanned once.
 */
export class SecretScrubber {
  /** The secret strings to remove, grouped by their first characters. Each group is sorted longest first. */
  readonly #needles = new Map<string, string[]>()
  /** A lookup table that speeds up the search for secrets in text. It has a 1 at the hash of each secret's first 3 characters. */
  readonly #prefixHashes = new Uint8Array(1 << 16)
  #skipped = 0

  /**
   * The number of suspected secrets that the scrubber does not search for, and that may therefore remain in the text.
   * To stay fast, the scrubber skips a string that is too long, or that shares its prefix with too many others.
   */
  get skipped(): number {
    return this.#skipped
  }

  add(secret: string, isCertain: boolean): void {
    for (const variant of new Set([secret, secret.trim()])) this.#addOne(variant, isCertain)
    // A multi-line secret, such as a private key, may be logged line by line. Search for its lines individually too.
    for (const line of secret.split(/\r?\n/)) if (line.length >= lineOfKey) this.#addOne(line, isCertain)
  }

  clean(text: string): string {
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

  #addOne(secret: string, isCertain: boolean): void {
    if (secret.length < minLength || secret.length > maxLength || secret.startsWith("<redacted")) return
    // Ignore a suspected secret that looks like a plain word. Redacting "kubernetes" everywhere would make the archive useless.
    if (!isCertain && !(secret.length >= 8 && /[^a-z-]/.test(secret))) return
    if (!isCertain && secret.length > maxUncertainLength) {
      this.#skipped++
      return
    }
    if (this.#needles.get(secret.slice(0, minLength))?.includes(secret)) return
    const bytes = Buffer.from(secret)
    const escaped = JSON.stringify(secret).slice(1, -1)
    const plain = [secret, escaped, JSON.stringify(escaped).slice(1, -1), encodeURIComponent(secret.toWellFormed())]
    for (const form of new Set([...plain, bytes.toString("hex"), ...listBase64Forms(bytes)]))
      this.#addNeedle(form, isCertain)
  }

  #addNeedle(needle: string, isCertain: boolean): void {
    const prefix = needle.slice(0, minLength)
    const alike = this.#needles.get(prefix) ?? []
    if (alike.includes(needle)) return
    if (!isCertain && alike.length >= maxPerPrefix) {
      this.#skipped++
      return
    }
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
