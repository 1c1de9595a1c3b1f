/** Validation of label keys and values, with Kubernetes' error messages. */

const alphanumerics = "alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character"
const namePattern = "([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9]"
const valuePattern = `(${namePattern})?`
const subdomainPattern = "[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*"
const nameRegex = new RegExp(`^${namePattern}$`)
const valueRegex = new RegExp(`^${valuePattern}$`)
const subdomainRegex = new RegExp(`^${subdomainPattern}$`)

const badName = `name part must consist of ${alphanumerics} (e.g. 'MyName',  or 'my.name',  or '123-abc', regex used for validation is '${namePattern}')`
const badValue = `a valid label must be an empty string or consist of ${alphanumerics} (e.g. 'MyValue',  or 'my_value',  or '12345', regex used for validation is '${valuePattern}')`
const badPrefix = `prefix part a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '-' or '.', and must start and end with an alphanumeric character (e.g. 'example.com', regex used for validation is '${subdomainPattern}')`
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
      if (!subdomainRegex.test(prefix)) errors.push(badPrefix)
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
