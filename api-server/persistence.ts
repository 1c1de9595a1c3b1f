import { stringifyExactJson, readExactJson } from "../common/exact-json.ts"
import { readFile, rename, writeFile } from "node:fs/promises"
import { isObject } from "./object.ts"
import type { Store, StoreDump } from "./store.ts"

const saveDelayMs = 200

/** Saves the store to a JSON file atomically, shortly after a change. A crash loses the unsaved changes. */
export class StorePersistence {
  readonly #store: Store
  readonly #file: string
  #timer: NodeJS.Timeout | undefined
  #writing: Promise<void> = Promise.resolve()

  constructor(store: Store, file: string) {
    this.#store = store
    this.#file = file
  }

  /**
   * Loads the file. Returns false if it does not exist.
   * @throws {Error} if it is unreadable or not a store dump.
   */
  async load(): Promise<boolean> {
    let text: string
    try {
      text = await readFile(this.#file, "utf8")
    } catch (error) {
      if (isObject(error) && error["code"] === "ENOENT") return false
      throw error
    }
    const dump: unknown = readExactJson(text)
    if (!isDump(dump)) throw new Error(`${this.#file} does not hold the objects of an embedded API server`)
    this.#store.load(dump)
    return true
  }

  scheduleSave(): void {
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined
      this.#write()
    }, saveDelayMs)
  }

  /** Saves pending changes now. */
  async flush(): Promise<void> {
    clearTimeout(this.#timer)
    this.#timer = undefined
    this.#write()
    await this.#writing
  }

  #write(): void {
    const text = stringifyExactJson(this.#store.dump())
    this.#writing = this.#writing.then(async () => {
      try {
        const temporary = `${this.#file}.tmp`
        await writeFile(temporary, text)
        await rename(temporary, this.#file)
      } catch {
        // The next change tries again.
      }
    })
  }
}

function isDump(value: unknown): value is StoreDump {
  if (!isObject(value) || !Number.isSafeInteger(value["revision"]) || !Array.isArray(value["objects"])) return false
  return value["objects"].every((entry) => {
    if (!isObject(entry)) return false
    const { key, object } = entry
    return isObject(key) && typeof key["storageKey"] === "string" && isObject(object) && isObject(object["metadata"])
  })
}
