import type { StatusCause } from "../../../kubernetes/schema/causes.ts"
import type { JsonObject } from "../../../kubernetes/schema/json.ts"
import type { OpenApiSchema } from "../../../kubernetes/schema/openapi.ts"
import type { AdditionalPrinterColumn } from "../definition.ts"
import type { KubeObject } from "../object.ts"

/**
 * A resource kind in one API version, as the embedded API server serves it. All versions of a kind have the same `storageKey`, so
 * they show the same objects.
 */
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
  /** The subresources that API discovery lists for this kind. Only those in `servedSubresources` are implemented. */
  readonly subresources: readonly string[]
  readonly storageKey: string
  readonly isCustom: boolean
  /** The schema of the whole object. Absent for kinds whose objects are stored exactly as the client sends them. */
  readonly schema?: OpenApiSchema
  /** The fields, other than `metadata`, that an object of this kind has even if the client sets none. */
  readonly empty: JsonObject
  readonly columns: readonly TableColumn[]
  /** The `additionalPrinterColumns` of a custom resource. If set, tables show the name and these instead of `columns`. */
  readonly printerColumns?: readonly AdditionalPrinterColumn[]
  readonly deprecationWarning?: string
  readonly rules: KindRules
}

/**
 * The defaults, validation and other behavior of one resource kind, like a REST strategy in kube-apiserver. The behavior that all
 * kinds share is in `resources.ts`.
 */
export interface KindRules {
  /** Fills in the kind's default values. It modifies the object, and runs before `managedFields` is updated. */
  readonly applyDefaults?: (object: KubeObject) => void
  /** Sets server-controlled fields in place, before validation. `old` is set for updates. */
  readonly prepare?: (object: KubeObject, old: KubeObject | undefined, subresource: string) => void
  readonly validate?: (object: KubeObject, old: KubeObject | undefined, subresource: string) => readonly StatusCause[]
  /** Returns the warnings for an object that is accepted. */
  readonly warn?: (object: KubeObject) => readonly string[]
  /** Assigns cluster IPs and node ports to a Service. It modifies the object, and runs after validation. */
  readonly allocate?: (object: KubeObject, old: KubeObject | undefined) => readonly StatusCause[]
  /** If true, `metadata.generation` increases when anything except metadata and status changes. */
  readonly hasGeneration?: boolean
  /** The format of object names. Default: `subdomain`. */
  readonly names?: "subdomain" | "label" | "path"
  /** If true, a PUT creates an object that does not exist. */
  readonly canCreateOnUpdate?: boolean
  /** If true, a PUT without a resourceVersion is rejected. */
  readonly needsResourceVersion?: boolean
  /** If true, DELETE responds with the object instead of a Status. */
  readonly returnsDeleted?: boolean
  /** If true, the kind has a status subresource, and writes to the main resource keep the old status. */
  readonly hasStatusSubresource?: boolean
  /** The fields that a field selector can use in addition to `metadata.name` and `metadata.namespace`. */
  readonly selectable?: Readonly<Record<string, (object: KubeObject) => string>>
  /**
   * Converts an object from its stored API version to this API version. `encode` does the reverse. Only kinds with several API
   * versions define these two functions.
   */
  readonly decode?: (object: KubeObject) => KubeObject
  readonly encode?: (object: KubeObject) => KubeObject
}

/** A column of the table that `kubectl get` prints. */
export interface TableColumn {
  readonly name: string
  readonly type: string
  readonly format: string
  readonly priority: number
  readonly description: string
  readonly cell: (object: KubeObject, nowMs: number) => unknown
}

/** Returns a kind's `apiVersion`, such as `v1` or `apps/v1`. */
export function getApiVersion(kind: Pick<ServedKind, "group" | "version">): string {
  return kind.group === "" ? kind.version : `${kind.group}/${kind.version}`
}
