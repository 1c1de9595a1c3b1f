import { isObject } from "../../common/json.ts"

/** An error in a legacy MetalLB ConfigMap (before 0.13) that aborts its conversion to custom resources. */
export class ConversionError extends Error {}

/**
 * Reads a YAML mapping in a legacy MetalLB ConfigMap (before 0.13).
 * @throws {ConversionError} from any read method, if a value has the wrong type.
 */
export class LegacyConfigSection {
  /** The YAML values by lowercase key. As in MetalLB, keys are case-insensitive and unknown keys are ignored. */
  readonly #values: ReadonlyMap<string, unknown>
  readonly #readKeys = new Set<string>()
  readonly #inside: LegacyConfigSection[] = []
  readonly path: string

  constructor(value: unknown, path: string) {
    if (!isAbsent(value) && !isObject(value))
      throw new ConversionError(`${path || "the configuration"} must be a mapping`)
    const entries = isObject(value) ? Object.entries(value) : []
    this.#values = new Map(entries.map(([key, entry]) => [key.toLowerCase(), entry]))
    this.path = path
  }

  /** Returns the paths of the keys in this part of the legacy ConfigMap, including nested keys, that were never read. */
  listUnreadKeys(): readonly string[] {
    const own = [...this.#values.keys()].filter((key) => !this.#readKeys.has(key)).map((key) => this.#getPath(key))
    return [...own, ...this.#inside.flatMap((section) => section.listUnreadKeys())]
  }

  /**
   * Returns a YAML scalar as text, so a password such as `0123` keeps its leading zero.
   * Returns "" if the key is absent.
   */
  readText(key: string): string {
    const value = this.#get(key)
    if (isAbsent(value)) return ""
    if (typeof value !== "string") throw new ConversionError(`${this.#getPath(key)} must be a string`)
    return value
  }

  /** Returns a non-negative integer, or undefined if the key is absent. */
  readNumber(key: string): number | undefined {
    const text = this.readText(key)
    if (text === "") return undefined
    if (!/^\d{1,15}$/.test(text)) throw new ConversionError(`${this.#getPath(key)} must be a whole number`)
    return Number(text)
  }

  readBoolean(key: string): boolean | undefined {
    const text = this.readText(key)
    if (text === "") return undefined
    if (/^(?:true|yes|on)$/i.test(text)) return true
    if (/^(?:false|no|off)$/i.test(text)) return false
    throw new ConversionError(`${this.#getPath(key)} must be true or false`)
  }

  readTexts(key: string): readonly string[] {
    return this.#list(key).map((item) => {
      if (typeof item !== "string") throw new ConversionError(`${this.#getPath(key)} must be a list of strings`)
      return item
    })
  }

  readSections(key: string): readonly LegacyConfigSection[] {
    const sections = this.#list(key).map(
      (item, index) => new LegacyConfigSection(item, `${this.#getPath(key)}[${index}]`),
    )
    this.#inside.push(...sections)
    return sections
  }

  /** Reads the value of `key` as a map of strings. Returns an empty map if the key is absent. */
  readStringMap(key: string): Readonly<Record<string, string>> {
    const value = this.#get(key)
    if (isAbsent(value)) return {}
    if (!isObject(value)) throw new ConversionError(`${this.#getPath(key)} must be a mapping`)
    return Object.fromEntries(
      Object.entries(value).map(([name, entry]) => {
        if (typeof entry !== "string") throw new ConversionError(`${this.#getPath(key)}.${name} must be a string`)
        return [name, entry]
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
    if (!Array.isArray(value)) throw new ConversionError(`${this.#getPath(key)} must be a list`)
    return value
  }

  #getPath(key: string): string {
    return this.path === "" ? key : `${this.path}.${key}`
  }
}

const isAbsent = (value: unknown): boolean =>
  value === undefined || value === null || value === "" || value === "~" || value === "null"
