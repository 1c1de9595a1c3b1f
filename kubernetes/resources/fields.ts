import type { Schema } from "../../config/resources/schema.ts"

/** Returns the schema of an object without fields. */
export const unused = (description = "Unused."): Schema => ({ type: "object", description })

export const noStatus = (kind: string) => unused(`Unused for ${kind}.`)
