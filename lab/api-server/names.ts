import { createHash, randomBytes } from "node:crypto"
import { validateName } from "../../config/name-syntax.ts"
import type { KindRules } from "./kinds/kind.ts"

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
  return validateName(nameFormat ?? "subdomain", isPrefix && name.endsWith("-") ? `${name.slice(0, -1)}a` : name)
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
