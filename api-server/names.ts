import { createHash, randomBytes } from "node:crypto"
import type { KindRules } from "./kinds/kind.ts"

// Validates and generates object names (RFC 1123 labels and subdomains).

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

/** Returns the error for an invalid name, or undefined. If `isPrefix` is true, the name may end in `-`. */
export function validateObjectName(
  nameFormat: KindRules["names"],
  name: string,
  isPrefix: boolean,
): string | undefined {
  if (nameFormat === "path") {
    if (name === "." || name === "..") return `may not be '${name}'`
    const bad = ["/", "%"].filter((letter) => name.includes(letter))
    return bad.length === 0 ? undefined : `may not contain '${bad[0]}'`
  }
  const { pattern, max, message } = forms[nameFormat ?? "subdomain"]
  const whole = isPrefix && name.endsWith("-") ? `${name.slice(0, -1)}a` : name
  if (whole.length > max) return `must be no more than ${max} characters`
  return pattern.test(whole) ? undefined : message
}

// The characters of generated names. Without vowels and look-alike characters, they cannot spell words.
const letters = "bcdfghjklmnpqrstvwxz2456789"

/** Appends five random characters to `base`, the value of `metadata.generateName`. The result has at most 63 characters. */
export function generateName(base: string): string {
  const suffix = [...randomBytes(5)].map((byte) => letters[byte % letters.length]).join("")
  return `${base.slice(0, 58)}${suffix}`
}

/** Computes the `storageVersionHash` of a discovery document. */
export function storageVersionHash(group: string, version: string, kind: string): string {
  return createHash("sha256").update(`${group}/${version}/${kind}`).digest().subarray(0, 8).toString("base64")
}
