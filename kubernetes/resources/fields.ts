import type { TypedSchema } from "../../config/resources/schema.ts"

/** Returns the schema of an object without fields. */
export const emptyObjectSchema = (description = "Unused."): TypedSchema => ({ type: "object", description })

export const emptyStatusSchema = (kind: string) => emptyObjectSchema(`Unused for ${kind}.`)
