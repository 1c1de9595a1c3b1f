import { findViolations, getJsonTypeName, listTypes, type Violation } from "../../config/resources/violations.ts"
import { type StatusCause, duplicateValue, invalidValue, unsupportedValue, requiredField } from "./causes.ts"
import { formatValue } from "./json.ts"
import type { OpenApiSchema } from "./openapi.ts"

const MAX_CAUSES = 100

/** Validates an object against its schema, with the same error messages as kube-apiserver. */
export const validateAgainstSchema = (schema: OpenApiSchema, object: unknown): StatusCause[] =>
  findViolations(schema, object, "").take(MAX_CAUSES).map(toCause).toArray()

function toCause({ rule, schema, path, value, count }: Violation): StatusCause {
  const cause = (reason: string, message: string) => ({ reason, message, field: path })
  const invalid = (text: string) => invalidValue(path, count ?? value, `${path} in body ${text}`)
  switch (rule) {
    case "type": {
      const actual = getJsonTypeName(value)
      const detail = `${path} in body must be of type ${listTypes(schema).join()}: "${actual}"`
      return cause("FieldValueTypeInvalid", `Invalid value: "${actual}": ${detail}`)
    }
    case "required":
      return requiredField(path)
    case "enum":
      return unsupportedValue(path, value, schema.enum ?? [])
    case "uniqueItems":
      return duplicateValue(path, value)
    case "minLength":
      return invalid(`should be at least ${schema.minLength} chars long`)
    case "maxLength":
      return cause("FieldValueTooLong", `Too long: may not be more than ${schema.maxLength} bytes`)
    case "pattern":
      return invalid(`should match '${schema.pattern}'`)
    case "format":
      return invalid(`must be of type ${schema.format}: "${formatValue(value)}"`)
    case "minimum":
      return invalid(`should be greater than ${schema.exclusiveMinimum ? "" : "or equal to "}${schema.minimum}`)
    case "maximum":
      return invalid(`should be less than ${schema.exclusiveMaximum ? "" : "or equal to "}${schema.maximum}`)
    case "multipleOf":
      return invalid(`should be a multiple of ${schema.multipleOf}`)
    case "int32":
      return invalidValue(path, value, "Checked value must be of type integer with format int32")
    case "minItems":
      return invalid(`should have at least ${schema.minItems} items`)
    case "minProperties":
      return invalid(`should have at least ${schema.minProperties} properties`)
    case "maxItems":
    case "maxProperties":
      return cause("FieldValueTooMany", `Too many: ${count}: must have at most ${schema[rule]} items`)
    case "anyOf":
      return invalidValue(path, "", `"${path}" must validate at least one schema (anyOf)`)
    case "oneOf": {
      const found = count === 0 ? "Found none valid" : `Found ${count} valid alternatives`
      return invalidValue(path, "", `"${path}" must validate one and only one schema (oneOf). ${found}`)
    }
    case "not":
      return invalidValue(path, "", `"${path}" must not validate the schema (not)`)
    case "additionalProperties":
      return invalid("is a forbidden property")
  }
}
