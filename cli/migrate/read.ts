import { isObject } from "../../kubernetes/client/json.ts"

/** An error in the old configuration that aborts the conversion. */
export class ConversionError extends Error {}

/**
 * A mapping of the old format. Scalars stay strings, so a password `0123` is preserved. Keys are case-insensitive, and
 * unknown keys are ignored, as in MetalLB. Accessors throw `ConversionError` for a wrong type.
 */
export class LegacyConfigSection {
  readonly #values: ReadonlyMap<string, unknown>
  readonly #readKeys = new Set<string>()
  readonly #inside: LegacyConfigSection[] = []
  readonly path: string

  constructor(value: unknown, path: string) {
    if (!isAbsent(value) && !isObject(value))
      throw new ConversionError(`${path || "the configuration"} must be a mapping`)
    const entries = isObject(value) ? Object.entries(value) : []
    this.#values = new Map(entries.map(([key, one]) => [key.toLowerCase(), one]))
    this.path = path
  }

  /** Returns the paths of all keys that were never read, recursively. */
  unread(): readonly string[] {
    const own = [...this.#values.keys()].filter((key) => !this.#readKeys.has(key)).map((key) => this.#at(key))
    return [...own, ...this.#inside.flatMap((section) => section.unread())]
  }

  text(key: string): string {
    const value = this.#get(key)
    if (isAbsent(value)) return ""
    if (typeof value !== "string") throw this.#must(key, "a string")
    return value
  }

  /** Returns a non-negative integer, or undefined if the key is absent. */
  number(key: string): number | undefined {
    const text = this.text(key)
    if (text === "") return undefined
    if (!/^\d{1,15}$/.test(text)) throw this.#must(key, "a whole number")
    return Number(text)
  }

  flag(key: string): boolean | undefined {
    const text = this.text(key)
    if (text === "") return undefined
    if (/^(?:true|yes|on)$/i.test(text)) return true
    if (/^(?:false|no|off)$/i.test(text)) return false
    throw this.#must(key, "true or false")
  }

  texts(key: string): readonly string[] {
    return this.#list(key).map((item) => {
      if (typeof item !== "string") throw this.#must(key, "a list of strings")
      return item
    })
  }

  sections(key: string): readonly LegacyConfigSection[] {
    const sections = this.#list(key).map((item, index) => new LegacyConfigSection(item, `${this.#at(key)}[${index}]`))
    this.#inside.push(...sections)
    return sections
  }

  /** Returns a map of strings. */
  labels(key: string): Readonly<Record<string, string>> {
    const value = this.#get(key)
    if (isAbsent(value)) return {}
    if (!isObject(value)) throw this.#must(key, "a mapping")
    return Object.fromEntries(
      Object.entries(value).map(([name, one]) => {
        if (typeof one !== "string") throw this.#must(`${key}.${name}`, "a string")
        return [name, one]
      }),
    )
  }

  #get(key: string): unknown {
    this.#readKeys.add(key)
    return this.#values.get(key)
  }

  #list(key: string): readonly unknown[] {
    const value = this.#get(key)
    if (isAbsent(value)) return []
    if (!Array.isArray(value)) throw this.#must(key, "a list")
    return value
  }

  #at(key: string): string {
    return this.path === "" ? key : `${this.path}.${key}`
  }

  #must(key: string, expectation: string): ConversionError {
    return new ConversionError(`${this.#at(key)} must be ${expectation}`)
  }
}

const isAbsent = (value: unknown): boolean =>
  value === undefined || value === null || value === "" || value === "~" || value === "null"
