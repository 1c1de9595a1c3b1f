import { err, ok } from "../../common/result.ts"
import type { ConfigMapData, ConfigMapStore, StoredConfigMap } from "../../config/config-map-store.ts"

/** One ConfigMap in memory, with resource versions and watches. */
export class MemoryConfigMap implements ConfigMapStore {
  stored: StoredConfigMap | undefined
  requests = 0
  /** If set, every request fails with this message. */
  failure: string | undefined
  readonly #watchers = new Set<(stored: StoredConfigMap | undefined) => void>()
  #version = 0

  /** Replaces or deletes the ConfigMap, as a user would. */
  replace(data: ConfigMapData | undefined): void {
    this.stored = data && { data, resourceVersion: String(++this.#version) }
    for (const onChange of this.#watchers) onChange(this.stored)
  }

  async read() {
    this.requests++
    return this.failure === undefined ? ok(this.stored) : err(this.failure)
  }

  async apply(data: ConfigMapData, resourceVersion?: string) {
    this.requests++
    if (this.failure !== undefined) return err(this.failure)
    if (resourceVersion !== undefined && resourceVersion !== this.stored?.resourceVersion) return err("conflict")
    this.replace({ ...this.stored?.data, ...data })
    return ok(String(this.#version))
  }

  patch = async (data: Readonly<Record<string, string | null>>) => {
    this.requests++
    if (this.failure !== undefined) return err(this.failure)
    const entries = Object.entries({ ...this.stored?.data, ...data })
    this.replace(Object.fromEntries(entries.filter((entry): entry is [string, string] => entry[1] !== null)))
    return ok(String(this.#version))
  }

  watch(onChange: (stored: StoredConfigMap | undefined) => void) {
    this.#watchers.add(onChange)
    if (this.stored !== undefined) onChange(this.stored)
    return { stop: async () => void this.#watchers.delete(onChange) }
  }
}
