/**
 * A secret string that prints and serializes as `<redacted>`. Only `reveal` returns it, and a structured clone omits
 * it. Deep comparison sees only `revision`, so reuse the object while the text is unchanged.
 */
export class SecretText {
  static #createdCount = 0
  readonly revision = ++SecretText.#createdCount
  readonly #text: string

  constructor(text: string) {
    this.#text = text
  }

  reveal(): string {
    return this.#text
  }

  equals(text: string): boolean {
    return this.#text === text
  }

  toString(): string {
    return redacted
  }

  toJSON(): string {
    return redacted
  }

  /** Hides the secret from `console.log` and `util.inspect`. */
  [Symbol.for("nodejs.util.inspect.custom")](): string {
    return redacted
  }
}

const redacted = "<redacted>"
