/**
 * A secret string that is printed and serialized as `<redacted>`. Only `reveal` returns the text, and structured cloning
 * omits it. Two instances never compare as deeply equal, so reuse the instance while the text is unchanged.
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
