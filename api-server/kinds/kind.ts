import type { AdditionalPrinterColumn, OpenApiSchema } from "../definition.ts"
import type { StatusCause, JsonObject, KubeObject } from "../object.ts"

/** One served version of a resource. All versions share `storageKey`, and therefore their objects. */
export interface ServedKind {
  readonly group: string
  readonly version: string
  readonly kind: string
  readonly listKind: string
  readonly resource: string
  readonly singular: string
  readonly isNamespaced: boolean
  readonly shortNames: readonly string[]
  readonly categories: readonly string[]
  readonly verbs: readonly string[]
  /** The subresources in discovery. Only `servedSubresources` are implemented. */
  readonly subresources: readonly string[]
  readonly storageKey: string
  readonly isCustom: boolean
  /** The schema of the whole object. Absent for kinds that are stored unchanged. */
  readonly schema?: OpenApiSchema
  /** The fields that an empty object of this kind has besides `metadata`. */
  readonly empty: JsonObject
  readonly columns: readonly TableColumn[]
  /** The `additionalPrinterColumns` of a custom resource. They replace `columns`. */
  readonly printerColumns?: readonly AdditionalPrinterColumn[]
  readonly deprecationWarning?: string
  readonly rules: KindRules
}

/** Kind-specific behavior, like a REST strategy in kube-apiserver. Common rules are in `resources.ts`. */
export interface KindRules {
  /** Applies static defaults in place, before field ownership is computed. */
  readonly applyDefaults?: (object: KubeObject) => void
  /** Sets server-controlled fields in place, before validation. `old` is set for updates. */
  readonly prepare?: (object: KubeObject, old: KubeObject | undefined, subresource: string) => void
  readonly validate?: (object: KubeObject, old: KubeObject | undefined, subresource: string) => readonly StatusCause[]
  /** Allocates addresses and ports in place, after validation. */
  readonly allocate?: (object: KubeObject, old: KubeObject | undefined) => readonly StatusCause[]
  /** If true, `metadata.generation` increases when anything except metadata and status changes. */
  readonly hasGeneration?: boolean
  /** The format of object names. Default: `subdomain`. */
  readonly names?: "subdomain" | "label" | "rfc1035" | "path"
  /** If true, a PUT creates an object that does not exist. */
  readonly canCreateOnUpdate?: boolean
  /** If true, a PUT without a resourceVersion is rejected. */
  readonly needsResourceVersion?: boolean
  /** If true, DELETE responds with the object instead of a Status. */
  readonly shouldReturnDeletedObject?: boolean
  /** If true, the kind has a status subresource, and writes to the main resource keep the old status. */
  readonly hasStatusSubresource?: boolean
  /** The fields that a field selector can use in addition to `metadata.name` and `metadata.namespace`. */
  readonly selectable?: Readonly<Record<string, (object: KubeObject) => string>>
  /**
   * Converts a stored object to this version. `encode` does the reverse. Only kinds with several versions have them.
   */
  readonly decode?: (object: KubeObject) => KubeObject
  readonly encode?: (object: KubeObject) => KubeObject
}

export interface TableColumn {
  readonly name: string
  readonly type: string
  readonly format: string
  readonly priority: number
  readonly description: string
  readonly cell: (object: KubeObject, nowMs: number) => unknown
}

export function getApiVersion(kind: Pick<ServedKind, "group" | "version">): string {
  return kind.group === "" ? kind.version : `${kind.group}/${kind.version}`
}
