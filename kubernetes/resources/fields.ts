import type { TypedSchema } from "../../config/resources/schema.ts"

/** Returns the schema of an object without fields. */
export const emptyObjectField = (description = "Unused."): TypedSchema => ({ type: "object", description })

export const emptyStatusSchema = (kind: string) => emptyObjectField(`Unused for ${kind}.`)
