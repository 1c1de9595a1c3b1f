import { setLruEntry } from "../../../common/collections.ts"
import type { ParsedSecret } from "../../../config/objects.ts"
import { SecretText } from "../../../config/secret-text.ts"
import { type JsonObject, getObjectAt, asString } from "../json.ts"
import { getObjectName } from "../metadata.ts"

const maxCachedPasswords = 1000

/**
 * Returns a function that reduces a Secret to its name, its type and, for `kubernetes.io/basic-auth`, its password. The function
 * reuses the `SecretText` instance of an unchanged password, so that recreating the Secret does not reset BGP sessions.
 */
export function createPasswordSecretParser(): (secret: JsonObject) => ParsedSecret {
  const last = new Map<string, SecretText>()
  return (secret) => {
    const name = getObjectName(secret)
    const type = asString(secret["type"])
    if (type !== "kubernetes.io/basic-auth") return { name, type }
    const encoded = getObjectAt(secret, "data")["password"]
    if (encoded === undefined) return { name, type }
    const text = Buffer.from(asString(encoded), "base64").toString()
    const before = last.get(name)
    const password = before?.equals(text) ? before : new SecretText(text)
    setLruEntry(last, name, password, maxCachedPasswords)
    return { name, type, password }
  }
}
