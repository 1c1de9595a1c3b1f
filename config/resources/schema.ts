import { omitUndefined } from "../../common/omit-undefined.ts"

/**
 * Schemas of custom resources, in the structural OpenAPI v3 form that CustomResourceDefinitions use. Each schema is the
 * source of the CRD, the validation in `check.ts`, and the TypeScript type (`TypeOf`).
 */

/**
 * The OpenAPI keywords that describe and constrain a field.
 * The generated CRD lists them in the order in which they are given.
 */
export interface SchemaOptions {
  readonly description?: string
  readonly default?: string | number | boolean
  readonly enum?: readonly string[]
  readonly format?: "int32" | "int64" | "date-time"
  readonly minimum?: number
  readonly maximum?: number
  readonly minLength?: number
  readonly maxLength?: number
  readonly pattern?: string
  readonly minItems?: number
  readonly maxItems?: number
  readonly "x-kubernetes-list-type"?: "atomic" | "map"
  readonly "x-kubernetes-list-map-keys"?: readonly string[]
  readonly "x-kubernetes-map-type"?: "atomic"
  readonly "x-kubernetes-validations"?: readonly CelRule[]
}

/** A CEL validation rule of a CRD. Only the Kubernetes API server evaluates it; Troupe's own schema check does not. */
export interface CelRule {
  readonly message: string
  readonly rule: string
}

declare const value: unique symbol

/** An OpenAPI schema. `Value` is the type of valid values, and exists only at compile time. */
export interface TypedSchema<Value = unknown> extends SchemaOptions {
  readonly type: "string" | "integer" | "boolean" | "array" | "object"
  readonly required?: readonly string[]
  readonly properties?: SchemaFields
  readonly items?: TypedSchema
  /** The schema of a map's values. */
  readonly additionalProperties?: TypedSchema
  readonly [value]?: Value
}

export type SchemaFields = Readonly<Record<string, TypedSchema>>

/** The type of the values that a schema accepts. */
export type TypeOf<Of extends TypedSchema> = Of extends TypedSchema<infer Value> ? Value : never

/** Additional OpenAPI keywords for a field's schema. A plain string sets only the `description`. */
type SchemaDetails = string | SchemaOptions
const toOptions = (details: SchemaDetails): SchemaOptions =>
  typeof details === "string" ? { description: details } : details

/** Returns the schema of a string. */
export const stringSchema = (details: SchemaDetails = {}): TypedSchema<string> => ({
  type: "string",
  ...toOptions(details),
})
/** Returns the schema of a boolean. */
export const booleanSchema = (details: SchemaDetails = {}): TypedSchema<boolean> => ({
  type: "boolean",
  ...toOptions(details),
})
/** Returns the schema of an integer. */
export const integerSchema = (details: SchemaDetails = {}): TypedSchema<number> => ({
  type: "integer",
  ...toOptions(details),
})

/**
 * Returns the schema of a string enum.
 * Its TypeScript type is plain `string`, because some callers validate only types and accept any string.
 */
export const enumSchema = (details: SchemaOptions & Required<Pick<SchemaOptions, "enum">>): TypedSchema<string> => ({
  ...details,
  type: "string",
})

/** Returns the schema of an array of `items`. */
export const arraySchema = <Item>(
  items: TypedSchema<Item>,
  details: SchemaDetails = {},
): TypedSchema<readonly Item[]> => ({
  type: "array",
  ...toOptions(details),
  items,
})

/** Returns the schema of a map from strings to strings, such as a set of labels. */
export const stringMapSchema = (details: SchemaDetails = {}): TypedSchema<Readonly<Record<string, string>>> => ({
  type: "object",
  ...toOptions(details),
  additionalProperties: stringSchema(),
})

type ValueOf<Of extends SchemaFields, Needed extends keyof Of> = Flat<
  { readonly [Name in Needed]: TypeOf<Of[Name]> } & {
    readonly [Name in Exclude<keyof Of, Needed>]?: TypeOf<Of[Name]>
  }
>
type Flat<Type> = { [Name in keyof Type]: Type[Name] }

/** Builds the schema of an object with these properties. A property is optional unless it is listed in `required`. */
export const objectSchema = <Of extends SchemaFields, Needed extends keyof Of & string = never>(
  details: SchemaDetails,
  properties: Of,
  required: readonly Needed[] = [],
): TypedSchema<ValueOf<Of, Needed>> & { readonly properties: Of } =>
  omitUndefined({
    type: "object",
    required: required.length > 0 ? required : undefined,
    ...toOptions(details),
    properties,
  })
