import { createCipheriv, createDecipheriv, createHash, createSecretKey } from "node:crypto"
import { memoize } from "../../common/collections.ts"
import { err, ok, type Result } from "../../common/result.ts"

/** The length of the nonce. Messages are encrypted with AES-GCM and a key of 16, 24 or 32 bytes. */
const NONCE_BYTES = 12
const TAG_BYTES = 16
const BLOCK_BYTES = 16

/**
 * The version of memberlist's encryption format. Format 0 pads to whole blocks (PKCS #7), and format 1 has no padding.
 * memberlist uses format 0 only with version 1 of its gossip protocol.
 */
export type EncryptionVersion = 0 | 1

/** The bytes that encryption adds to a packet: version, nonce and tag. */
export const encryptionOverheadBytes: number = 1 + NONCE_BYTES + TAG_BYTES

export type EncryptionError =
  | { readonly kind: "ciphertext-too-short"; readonly actual: number }
  | { readonly kind: "unknown-encryption-version"; readonly version: number }
  /** No key decrypts the message, or its content or label was modified. */
  | { readonly kind: "no-key-fits" }
  | { readonly kind: "bad-padding" }

/** The key and nonce with which one message is encrypted. */
export interface EncryptionParameters {
  readonly key: Uint8Array
  /** The AES-GCM nonce of 12 bytes. It must never be used twice with the same key. */
  readonly nonce: Uint8Array
  readonly version?: EncryptionVersion
}

/** Encrypts a message into `version | nonce | ciphertext | tag`. */
export function encrypt(
  plain: Uint8Array,
  encryption: EncryptionParameters,
  authenticatedData: Uint8Array,
): Uint8Array {
  const { key, nonce, version = 1 } = encryption
  const cipher = createCipheriv(getAlgorithm(key), toKeyObject(key), nonce)
  cipher.setAAD(authenticatedData)
  const sealed = cipher.update(version === 0 ? pad(plain) : plain)
  cipher.final()
  return Buffer.concat([Uint8Array.of(version), nonce, sealed, cipher.getAuthTag()])
}

export function getEncryptedLength(plainBytes: number, version: EncryptionVersion = 1): number {
  return encryptionOverheadBytes + (version === 1 ? plainBytes : plainBytes + BLOCK_BYTES - (plainBytes % BLOCK_BYTES))
}

/** Decrypts with the first matching key, and passes that key to `onKeyMatched`. Accepts both encryption versions. */
export function decrypt(
  payload: Uint8Array,
  keys: readonly Uint8Array[],
  authenticatedData: Uint8Array,
  onKeyMatched?: (key: Uint8Array) => void,
): Result<Uint8Array, EncryptionError> {
  const version = payload[0]
  if (version === undefined) return err({ kind: "ciphertext-too-short", actual: 0 })
  if (version > 1) return err({ kind: "unknown-encryption-version", version })
  if (payload.length < getEncryptedLength(0, version === 0 ? 0 : 1))
    return err({ kind: "ciphertext-too-short", actual: payload.length })
  const nonce = payload.subarray(1, 1 + NONCE_BYTES)
  const sealed = payload.subarray(1 + NONCE_BYTES, payload.length - TAG_BYTES)
  const tag = payload.subarray(payload.length - TAG_BYTES)
  for (const key of keys) {
    const decipher = createDecipheriv(getAlgorithm(key), toKeyObject(key), nonce)
    decipher.setAAD(authenticatedData)
    decipher.setAuthTag(tag)
    const plain = decipher.update(sealed)
    try {
      decipher.final()
    } catch {
      continue
    }
    onKeyMatched?.(key)
    return version === 0 ? unpad(plain) : ok(plain)
  }
  return err({ kind: "no-key-fits" })
}

/** Given raw bytes, Node.js throws and catches two errors for each message to find out that they are no key object. */
const toKeyObject = memoize((key: Uint8Array) => createSecretKey(key))

type Algorithm = "aes-128-gcm" | "aes-192-gcm" | "aes-256-gcm"
const getAlgorithm = (key: Uint8Array): Algorithm => `aes-${key.length * 8}-gcm` as Algorithm

function pad(plain: Uint8Array): Uint8Array {
  const missing = BLOCK_BYTES - (plain.length % BLOCK_BYTES)
  return Buffer.concat([plain, new Uint8Array(missing).fill(missing)])
}

function unpad(plain: Uint8Array): Result<Uint8Array, EncryptionError> {
  const added = plain.at(-1) ?? 0
  if (added < 1 || added > BLOCK_BYTES || added > plain.length) return err({ kind: "bad-padding" })
  return ok(plain.subarray(0, plain.length - added))
}

/**
 * Derives both gossip encryption keys from the memberlist secret: the key of MetalLB v0.14.0 to v0.15, and the key of v0.16 and
 * later. Each MetalLB version accepts only one of them.
 */
export const deriveMetallbKeys = (secret: Uint8Array): readonly Uint8Array[] => [
  deriveMetallbKey(secret),
  deriveDigestKey(secret),
]

/** Derives the gossip encryption key as MetalLB v0.16 and later do: the SHA-256 hash of the secret. */
const deriveDigestKey = (secret: Uint8Array): Uint8Array =>
  Uint8Array.from(createHash("sha256").update(secret).digest())

/**
 * Derives the gossip key as MetalLB did before v0.16. It appends the SHA-256 hash of empty input to the secret, and keeps the
 * first 32 bytes (16 before v0.14.0). A trailing newline counts as part of the secret.
 */
export function deriveMetallbKey(secret: Uint8Array, keyBytes: 16 | 32 = 32): Uint8Array {
  const hashOfNothing = createHash("sha256").digest()
  return Uint8Array.from(Buffer.concat([secret, hashOfNothing]).subarray(0, keyBytes))
}
