import { SecretText } from "../../config/secret-text.ts"
import { err, ok, type Result } from "../../common/result.ts"
import type { ApiServerClient } from "../client/cluster.ts"
import { type ApiFailure, isNotFound } from "../client/failure.ts"
import { isObject, type JsonObject, getObjectAt, asString } from "../client/json.ts"
import type { ApiClientLogger } from "../client/log.ts"
import { type WebhookCertificates, type CertificateFileName, certificateFileNames } from "./certificates.ts"
import { issueCertificatesInSubprocess, issueServerCertificateInSubprocess } from "./subprocess.ts"
import { describeCertificateRenewalReason, decideCertificateRenewal, type CertificatePemFiles } from "./verdict.ts"

export interface CertificateSecretOptions {
  readonly cluster: ApiServerClient
  readonly namespace: string
  /** The name of the Secret, which is created if it is missing. */
  readonly name: string
  /** The DNS name of the server certificate. */
  readonly dnsName: string
  readonly log: ApiClientLogger
}

export interface EnsureCertificatesResult {
  readonly certificates: WebhookCertificates
  readonly hasWritten: boolean
}

/** The query parameters for writing certificates. Troupe uses the same field manager name as MetalLB. */
export const metallbFieldManagerQueryParams = { fieldManager: "MetalLB" }

/** Reads the certificates from the Secret, and renews them if necessary. Returns an error on a write conflict. */
export async function ensureWebhookCertificates(
  { cluster, namespace, name, dnsName, log }: CertificateSecretOptions,
  nowMs: number,
  signal: AbortSignal,
): Promise<Result<EnsureCertificatesResult, ApiFailure>> {
  const collection = `/api/v1/namespaces/${namespace}/secrets`
  const fetched = await cluster.request({ verb: "get", path: `${collection}/${name}`, resource: "secrets", signal })
  if (!fetched.ok && !isNotFound(fetched.error)) return fetched
  const secret = fetched.ok ? getObjectAt(fetched.value) : undefined
  const pems = decodePems(secret)
  const verdict = decideCertificateRenewal(pems, dnsName, nowMs)
  const present = toCertificates(pems)
  if (verdict.decision === "keep") return ok({ certificates: present, hasWritten: false })

  const reasons = verdict.reasons.map(describeCertificateRenewalReason)
  log.info("new webhook certificates", { op: "certRotation", secret: `${namespace}/${name}`, reasons })
  const certificates =
    verdict.decision === "renew-all"
      ? await issueCertificatesInSubprocess(dnsName, nowMs)
      : { ca: present.ca, server: await issueServerCertificateInSubprocess(present.ca, dnsName, nowMs) }
  const body = withCertificates(secret, namespace, name, certificates)
  const common = { resource: "secrets", query: metallbFieldManagerQueryParams, body, signal }
  const written = await cluster.request(
    secret === undefined
      ? { verb: "create", path: collection, ...common }
      : { verb: "update", path: `${collection}/${name}`, ...common },
  )
  return written.ok ? ok({ certificates, hasWritten: true }) : err(written.error)
}

function decodePems(secret: JsonObject | undefined): CertificatePemFiles {
  const data = getObjectAt(secret, "data")
  return Object.fromEntries(
    certificateFileNames.map((file) => [file, Buffer.from(asString(data[file]), "base64").toString()]),
  )
}

function toCertificates(pems: CertificatePemFiles): WebhookCertificates {
  const toKeyPair = (cert: CertificateFileName, key: CertificateFileName) => ({
    cert: pems[cert] ?? "",
    key: new SecretText(pems[key] ?? ""),
  })
  return { ca: toKeyPair("ca.crt", "ca.key"), server: toKeyPair("tls.crt", "tls.key") }
}

/**
 * Returns the Secret with the new certificates. The Secret keeps its resourceVersion, so if several controllers update it at
 * once, only one succeeds.
 */
function withCertificates(
  secret: JsonObject | undefined,
  namespace: string,
  name: string,
  { ca, server }: WebhookCertificates,
): JsonObject {
  const files: Readonly<Record<CertificateFileName, string>> = {
    "ca.crt": ca.cert,
    "ca.key": ca.key.reveal(),
    "tls.crt": server.cert,
    "tls.key": server.key.reveal(),
  }
  const data = Object.fromEntries(
    Object.entries(files).map(([file, pem]) => [file, Buffer.from(pem).toString("base64")]),
  )
  const metadata = isObject(secret?.["metadata"]) ? secret["metadata"] : { namespace, name }
  return {
    type: "Opaque",
    ...secret,
    apiVersion: "v1",
    kind: "Secret",
    metadata,
    data: { ...getObjectAt(secret, "data"), ...data },
  }
}
