import { createPrivateKey, type KeyObject, X509Certificate } from "node:crypto"
import { dayMs, type CertificateFileName } from "./certificates.ts"

/** PEM files by name. An empty file counts as missing. */
export type CertificatePems = Readonly<Partial<Record<CertificateFileName, string>>>

/** The decision about which webhook certificates must be renewed. */
export interface CertificateVerdict {
  readonly decision: "keep" | "renew-server" | "renew-all"
  /** The reasons for the renewal. Problems with the CA come first. The list is empty only if `decision` is `keep`. */
  readonly reasons: readonly RenewalReason[]
}

type CertificateFile = "ca.crt" | "tls.crt"
export type RenewalReason =
  | { readonly kind: "missing" | "unreadable"; readonly file: CertificateFileName }
  | {
      readonly kind: "not-yet-valid" | "expires-soon" | "expired"
      readonly file: CertificateFile
      readonly atMs: number
    }
  /** The private key does not match the certificate. */
  | { readonly kind: "wrong-key"; readonly file: CertificateFile }
  /**
   * The CA certificate or the server certificate is unusable. `unusable-ca-key` means that the CA's key is not an RSA key, so
   * Troupe cannot sign a new server certificate with it.
   */
  | { readonly kind: "no-ca" | "not-signed-by-ca" | "not-for-servers" | "unusable-ca-key" }
  | { readonly kind: "wrong-name"; readonly dnsName: string }

/** How long before its expiry a certificate is renewed. The margin lets renewal fail for weeks without an outage. */
const renewBeforeMs = 90 * dayMs
/** The extended key usage of TLS servers (RFC 5280 §4.2.1.12). */
const serverUse = "1.3.6.1.5.5.7.3.1"

/** Decides which certificates must be renewed, for example because they expire soon or do not match `dnsName`. Never throws. */
export function checkCertificates(pems: CertificatePems, dnsName: string, nowMs: number): CertificateVerdict {
  const ca = readKeyPair(pems, "ca.crt", "ca.key", nowMs)
  const caReasons = [...ca.reasons]
  // An issuer must have the CA flag (RFC 5280 §4.2.1.9).
  if (ca.certificate?.ca === false) caReasons.push({ kind: "no-ca" })
  if (caReasons.length > 0) return { decision: "renew-all", reasons: caReasons }

  const server = readKeyPair(pems, "tls.crt", "tls.key", nowMs)
  const reasons = [...server.reasons]
  if (server.certificate !== undefined) {
    // Ignore the subject's Common Name (RFC 9525 §2).
    if (server.certificate.checkHost(dnsName, { subject: "never" }) === undefined)
      reasons.push({ kind: "wrong-name", dnsName })
    if (!server.certificate.keyUsage?.includes(serverUse)) reasons.push({ kind: "not-for-servers" })
    if (ca.certificate !== undefined && !isSignedBy(server.certificate, ca.certificate))
      reasons.push({ kind: "not-signed-by-ca" })
  }
  if (reasons.length === 0) return { decision: "keep", reasons }
  if (ca.key?.asymmetricKeyType === "rsa") return { decision: "renew-server", reasons }
  return { decision: "renew-all", reasons: [{ kind: "unusable-ca-key" }, ...reasons] }
}

function readKeyPair(pems: CertificatePems, certFile: CertificateFile, keyFile: "ca.key" | "tls.key", nowMs: number) {
  const reasons: RenewalReason[] = []
  const parse = <T>(file: CertificateFileName, parser: (pem: string) => T): T | undefined => {
    const pem = pems[file] ?? ""
    if (pem === "") return void reasons.push({ kind: "missing", file })
    try {
      return parser(pem)
    } catch {
      // Omit the PEM parser's error message, because it may quote the private key.
      return void reasons.push({ kind: "unreadable", file })
    }
  }
  const certificate = parse(certFile, (pem) => new X509Certificate(pem))
  const key = parse(keyFile, (pem): KeyObject => createPrivateKey(pem))
  if (certificate !== undefined) {
    const fromMs = certificate.validFromDate.getTime()
    const untilMs = certificate.validToDate.getTime()
    if (nowMs < fromMs) reasons.push({ kind: "not-yet-valid", file: certFile, atMs: fromMs })
    if (nowMs >= untilMs) reasons.push({ kind: "expired", file: certFile, atMs: untilMs })
    else if (nowMs >= untilMs - renewBeforeMs) reasons.push({ kind: "expires-soon", file: certFile, atMs: untilMs })
    if (key !== undefined && !certificate.checkPrivateKey(key)) reasons.push({ kind: "wrong-key", file: certFile })
  }
  return { certificate, key, reasons }
}

const isSignedBy = (certificate: X509Certificate, ca: X509Certificate): boolean =>
  certificate.checkIssued(ca) && certificate.verify(ca.publicKey)

/** Formats the reason for a certificate renewal as a log message. */
export function describeRenewalReason(reason: RenewalReason): string {
  switch (reason.kind) {
    case "missing":
      return `${reason.file} is missing`
    case "unreadable":
      return `${reason.file} is not valid PEM`
    case "not-yet-valid":
      return `${reason.file} is not valid before ${new Date(reason.atMs).toISOString()}`
    case "expires-soon":
    case "expired":
      return `${reason.file} ${reason.kind === "expired" ? "expired" : "expires"} at ${new Date(reason.atMs).toISOString()}`
    case "wrong-key":
      return `${reason.file} does not match its private key`
    case "no-ca":
      return "ca.crt is not a CA certificate"
    case "unusable-ca-key":
      return "ca.key is not an RSA key"
    case "not-signed-by-ca":
      return "tls.crt is not signed by ca.crt"
    case "not-for-servers":
      return "the extended key usage of tls.crt does not allow server authentication"
    case "wrong-name":
      return `tls.crt is not valid for the DNS name ${reason.dnsName}`
    default:
      return reason satisfies never
  }
}
