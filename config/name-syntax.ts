/** The syntax of object names (RFC 1123), label keys and label values, with Kubernetes' error messages. */
import { hash } from "node:crypto"

const label = "[a-z0-9]([-a-z0-9]*[a-z0-9])?"
const lowerCase = "must consist of lower case alphanumeric characters"

const forms = {
  subdomain: {
    pattern: new RegExp(`^${label}(\\.${label})*$`),
    max: 253,
    message: `a lowercase RFC 1123 subdomain ${lowerCase}, '-' or '.', and must start and end with an alphanumeric character (e.g. 'example.com', regex used for validation is '${label}(\\.${label})*')`,
  },
  label: {
    pattern: new RegExp(`^${label}$`),
    max: 63,
    message: `a lowercase RFC 1123 label ${lowerCase} or '-', and must start and end with an alphanumeric character (e.g. 'my-name',  or '123-abc', regex used for validation is '${label}')`,
  },
} as const

/** Returns the error for an invalid object name, or undefined. */
export function validateName(form: keyof typeof forms, name: string): string | undefined {
  const { pattern, max, message } = forms[form]
  if (name.length > max) return `must be no more than ${max} characters`
  return pattern.test(name) ? undefined : message
}

const alphanumerics = "alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character"
const namePattern = "([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9]"
const valuePattern = `(${namePattern})?`
const nameRegex = new RegExp(`^${namePattern}$`)
const valueRegex = new RegExp(`^${valuePattern}$`)

const badName = `name part must consist of ${alphanumerics} (e.g. 'MyName',  or 'my.name',  or '123-abc', regex used for validation is '${namePattern}')`
const badValue = `a valid label must be an empty string or consist of ${alphanumerics} (e.g. 'MyValue',  or 'my_value',  or '12345', regex used for validation is '${valuePattern}')`
const badKey = `a qualified name must consist of ${alphanumerics} (e.g. 'MyName',  or 'my.name',  or '123-abc', regex used for validation is '${namePattern}') with an optional DNS subdomain prefix and '/' (e.g. 'example.com/MyName')`

/** Returns Kubernetes' error message for an invalid label key, or undefined if it is valid. */
export function validateLabelKey(key: string): string | undefined {
  const parts = key.split("/")
  if (parts.length > 2) return badKey
  const name = parts.at(-1) ?? ""
  const errors: string[] = []
  if (parts.length === 2) {
    const prefix = parts[0] ?? ""
    if (prefix.length === 0) errors.push("prefix part must be non-empty")
    else {
      if (prefix.length > 253) errors.push("prefix part must be no more than 253 bytes")
      if (!forms.subdomain.pattern.test(prefix)) errors.push(`prefix part ${forms.subdomain.message}`)
    }
  }
  if (name.length === 0) errors.push("name part must be non-empty")
  else if (name.length > 63) errors.push("name part must be no more than 63 bytes")
  if (!nameRegex.test(name)) errors.push(badName)
  return errors.length > 0 ? errors.join("; ") : undefined
}

/** Returns Kubernetes' error message for an invalid label value, or undefined if it is valid. */
export function validateLabelValue(value: string): string | undefined {
  const errors: string[] = []
  if (value.length > 63) errors.push("must be no more than 63 bytes")
  if (!valueRegex.test(value)) errors.push(badValue)
  return errors.length > 0 ? errors.join("; ") : undefined
}

/** Returns an object's name as a label's value. A name can be longer than a value, and then ends in a hash. */
export const toLabelValue = (name: string): string =>
  name.length <= 63 ? name : `${name.slice(0, 52)}-${hash("sha256", name, "hex").slice(0, 10)}`
