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

/** A structural schema, which is the subset of OpenAPI v3 that CRDs use. It also describes the built-in kinds. */
export interface OpenApiSchema {
  readonly type?: string | undefined
  readonly description?: string | undefined
  readonly properties?: Readonly<Record<string, OpenApiSchema>> | undefined
  readonly additionalProperties?: OpenApiSchema | boolean | undefined
  readonly items?: OpenApiSchema | undefined
  readonly required?: readonly string[] | undefined
  readonly enum?: readonly unknown[] | undefined
  readonly default?: unknown
  readonly nullable?: boolean | undefined
  readonly format?: string | undefined
  readonly pattern?: string | undefined
  readonly minimum?: number | undefined
  readonly maximum?: number | undefined
  readonly exclusiveMinimum?: boolean | undefined
  readonly exclusiveMaximum?: boolean | undefined
  readonly multipleOf?: number | undefined
  readonly minLength?: number | undefined
  readonly maxLength?: number | undefined
  readonly minItems?: number | undefined
  readonly maxItems?: number | undefined
  readonly uniqueItems?: boolean | undefined
  readonly minProperties?: number | undefined
  readonly maxProperties?: number | undefined
  readonly allOf?: readonly OpenApiSchema[] | undefined
  readonly anyOf?: readonly OpenApiSchema[] | undefined
  readonly oneOf?: readonly OpenApiSchema[] | undefined
  readonly not?: OpenApiSchema | undefined
  readonly "x-kubernetes-preserve-unknown-fields"?: boolean | undefined
  readonly "x-kubernetes-int-or-string"?: boolean | undefined
  readonly "x-kubernetes-embedded-resource"?: boolean | undefined
  readonly "x-kubernetes-list-type"?: string | undefined
  readonly "x-kubernetes-list-map-keys"?: readonly string[] | undefined
  readonly "x-kubernetes-map-type"?: string | undefined
  readonly "x-kubernetes-validations"?: readonly ValidationRule[] | undefined
  readonly "x-kubernetes-patch-merge-key"?: string | undefined
  readonly "x-kubernetes-patch-strategy"?: string | undefined
}

/** An entry of `x-kubernetes-validations` in a CRD schema. */
export interface ValidationRule {
  readonly rule: string
  readonly message?: string
  readonly messageExpression?: string
  readonly reason?: string
  readonly fieldPath?: string
  readonly optionalOldSelf?: boolean
}
