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

/** Returns the schema of an object's field, from `properties` or `additionalProperties`. */
export function getFieldSchema(schema: OpenApiSchema | undefined, field: string): OpenApiSchema | undefined {
  const { properties, additionalProperties } = schema ?? {}
  if (properties !== undefined && Object.hasOwn(properties, field)) return properties[field]
  return typeof additionalProperties === "object" ? additionalProperties : undefined
}
