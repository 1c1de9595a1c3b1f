import type { SchemaRules } from "../../config/resources/violations.ts"

/** A structural schema, which is the subset of OpenAPI v3 that CRDs use. It also describes the built-in kinds. */
export interface OpenApiSchema extends SchemaRules<OpenApiSchema> {
  readonly type?: string | undefined
  readonly description?: string | undefined
  readonly "x-kubernetes-preserve-unknown-fields"?: boolean | undefined
  readonly "x-kubernetes-embedded-resource"?: boolean | undefined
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
