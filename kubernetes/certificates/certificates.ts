import type { SecretText } from "../../config/secret-text.ts"

/** A certificate chain and its private key, both in PEM. */
export interface KeyPair {
  readonly cert: string
  readonly key: SecretText
}

/** The webhook server's CA, and the server certificate that it signed. */
export interface Certificates {
  readonly ca: KeyPair
  readonly server: KeyPair
}

/** The keys of the certificate Secret, as in MetalLB. */
export const secretFiles = ["ca.crt", "ca.key", "tls.crt", "tls.key"] as const
export type CertificateFileName = (typeof secretFiles)[number]

/** One day in milliseconds. */
export const dayMs = 24 * 60 * 60 * 1000
