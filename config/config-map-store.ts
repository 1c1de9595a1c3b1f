import type { Result } from "../common/result.ts"

/** The field `data` of a ConfigMap. */
export type ConfigMapData = Readonly<Record<string, string>>

/** The content of a ConfigMap at one resource version. */
export interface StoredConfigMap {
  readonly resourceVersion: string
  readonly data: ConfigMapData
}

/** Access to one ConfigMap in Troupe's namespace. Errors are the API server's messages. No method rejects. */
export interface ConfigMapStore {
  /** Reads the current content. The value is undefined if the ConfigMap does not exist. */
  read(): Promise<Result<StoredConfigMap | undefined, string>>
  /**
   * Sets these keys, creating the ConfigMap if necessary, and returns the new resource version. With `resourceVersion`,
   * fails with the error `conflict` if the ConfigMap has changed since.
   */
  apply(data: ConfigMapData, resourceVersion?: string): Promise<Result<string, string>>
  /** Sets these keys in the existing ConfigMap and leaves all others unchanged. Null removes a key. */
  patch(data: Readonly<Record<string, string | null>>): Promise<Result<string, string>>
  /** Calls `onChange` with the current content, and again after each change. Passes undefined if the ConfigMap is deleted. */
  watch(onChange: (stored: StoredConfigMap | undefined) => void): { stop(): Promise<void> }
}
