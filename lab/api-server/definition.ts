import type { OpenApiSchema } from "../../kubernetes/schema/openapi.ts"

/** The fields of a CustomResourceDefinition (`apiextensions.k8s.io/v1`) that this server uses. */
export interface Crd {
  readonly apiVersion?: string
  readonly kind?: string
  readonly metadata?: { readonly name?: string; readonly annotations?: Readonly<Record<string, string>> }
  readonly spec: {
    readonly group: string
    readonly scope: string
    readonly names: {
      readonly plural: string
      readonly singular?: string
      readonly kind: string
      readonly listKind?: string
      readonly shortNames?: readonly string[]
      readonly categories?: readonly string[]
    }
    readonly versions: readonly CrdVersion[]
    /**
     * The CRD's `spec.conversion`. The embedded API server stores it but never calls a conversion webhook. It uses the conversion
     * functions from its options instead.
     */
    readonly conversion?: unknown
  }
}

/** An entry of `spec.versions` in a CustomResourceDefinition. */
export interface CrdVersion {
  readonly name: string
  readonly served: boolean
  readonly storage: boolean
  readonly deprecated?: boolean
  readonly deprecationWarning?: string
  readonly schema?: { readonly openAPIV3Schema?: OpenApiSchema }
  readonly subresources?: { readonly status?: object; readonly scale?: object }
  readonly additionalPrinterColumns?: readonly AdditionalPrinterColumn[]
}

/** A column that a CustomResourceDefinition adds to the output of `kubectl get`. */
export interface AdditionalPrinterColumn {
  readonly name: string
  readonly type: string
  readonly jsonPath: string
  readonly format?: string
  readonly description?: string
  readonly priority?: number
}
