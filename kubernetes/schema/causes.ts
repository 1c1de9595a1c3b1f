import { formatValue } from "./json.ts"

/** A field's validation error, as in `Status.details.causes`. */
export interface StatusCause {
  readonly reason?: string
  readonly message: string
  readonly field?: string
}

/** Builds the validation error for a missing field, as Kubernetes' `field.Required` does. */
export const requiredField = (field: string, detail = ""): StatusCause => ({
  reason: "FieldValueRequired",
  message: detail === "" ? "Required value" : `Required value: ${detail}`,
  field,
})

/** Formats an invalid value as kube-apiserver does in error messages. */
function formatErrorValue(value: unknown): string {
  return typeof value === "string" ? JSON.stringify(value) : formatValue(value)
}

/** Builds the validation error for an invalid value, as Kubernetes' `field.Invalid` does. */
export const invalidValue = (field: string, value: unknown, detail: string): StatusCause => ({
  reason: "FieldValueInvalid",
  message: `Invalid value: ${formatErrorValue(value)}: ${detail}`,
  field,
})

/** Builds the validation error for a value that is not in `allowed`, as Kubernetes' `field.NotSupported` does. */
export const unsupportedValue = (field: string, value: unknown, allowed: readonly unknown[]): StatusCause => ({
  reason: "FieldValueNotSupported",
  message: `Unsupported value: ${formatErrorValue(value)}: supported values: ${allowed.map(formatErrorValue).join(", ")}`,
  field,
})

/** Builds the validation error for a repeated list item, as Kubernetes' `field.Duplicate` does. */
export const duplicateValue = (field: string, value: unknown): StatusCause => ({
  reason: "FieldValueDuplicate",
  message: `Duplicate value: ${formatErrorValue(value)}`,
  field,
})

/** Builds the validation error for a field that must not be set, as Kubernetes' `field.Forbidden` does. */
export const forbiddenField = (field: string, detail: string): StatusCause => ({
  reason: "FieldValueForbidden",
  message: `Forbidden: ${detail}`,
  field,
})
