import type { Log } from "../../common/log.ts"
import { SecretText } from "../../config/secret-text.ts"
import { err, ok, type Result } from "../../common/result.ts"
import type { ApiClient } from "../client/connection/api-client.ts"
import { type ApiFailure, isNotFound } from "../client/connection/failure.ts"
import { type Certificates, type CertificateFileName, type KeyPair, secretFiles } from "./certificates.ts"
import { spawnIssueCertificates, spawnIssueServer } from "./subprocess.ts"
import { describeRenewalReason, checkCertificates, type CertificatePems } from "./verdict.ts"
import type { Secret } from "../objects.ts"
import { requestObject } from "../client/connection/requests.ts"
import { secretCollection } from "../client/connection/collections.ts"

/*
 * New certificates must pass the check of `verdict.ts` before they are stored. If one from the kept CA fails it, the
 * controller logs why, and replaces the CA too. If those fail as well, it stores nothing, logs the reasons, and tries again
 * later.
 */

export interface CertificateSecret {
  readonly cluster: ApiClient
  readonly namespace: string
  /** The name of the Secret, which is created if it is missing. */
  readonly name: string
  /** The DNS name of the server certificate. */
  readonly dnsName: string
  readonly log: Log
}

export interface StoredCertificates {
  readonly certificates: Certificates
  readonly hasWritten: boolean
}

/** The query parameters for writing certificates. Troupe uses the same field manager name as MetalLB. */
export const fieldManagerQuery = { fieldManager: "MetalLB" }

/**
 * Reads the certificates from the Secret, and renews them if necessary. Returns an error on a write conflict.
 * @throws {Error} if no valid certificates can be issued.
 */
export async function ensureCertificates(
  { cluster, namespace, name, dnsName, log }: CertificateSecret,
  nowMs: number,
  signal: AbortSignal,
): Promise<Result<StoredCertificates, ApiFailure>> {
  const collection = secretCollection(namespace)
  const fetched = await requestObject(cluster, collection, { verb: "get", name, signal })
  if (!fetched.ok && !isNotFound(fetched.error)) return fetched
  const secret = fetched.ok ? fetched.value : undefined
  const pems = decodePems(secret)
  const verdict = checkCertificates(pems, dnsName, nowMs)
  const present = toCertificates(pems)
  if (verdict.decision === "keep") return ok({ certificates: present, hasWritten: false })

  const reasons = verdict.reasons.map(describeRenewalReason)
  log.info("new webhook certificates", { op: "certRotation", secret: `${namespace}/${name}`, reasons })
  const certificates = await renew(verdict.decision === "renew-server" ? present.ca : undefined, dnsName, nowMs, log)
  const body = withCertificates(secret, namespace, name, certificates)
  const target = secret === undefined ? { verb: "create" as const } : { verb: "update" as const, name }
  const written = await requestObject(cluster, collection, { ...target, query: fieldManagerQuery, body, signal })
  return written.ok ? ok({ certificates, hasWritten: true }) : err(written.error)
}

/** Issues certificates that pass our own check, from `ca` if that is possible. Any others would be renewed for ever. */
async function renew(ca: KeyPair | undefined, dnsName: string, nowMs: number, log: Log): Promise<Certificates> {
  const certificates = ca
    ? { ca, server: await spawnIssueServer(ca, dnsName, nowMs) }
    : await spawnIssueCertificates(dnsName, nowMs)
  const reasons = checkCertificates(toPems(certificates), dnsName, nowMs).reasons.map(describeRenewalReason)
  if (reasons.length === 0) return certificates
  if (ca === undefined) throw new Error(`the new webhook certificates are not valid: ${reasons.join(", ")}`)

  log.error("the webhook's CA cannot issue a valid certificate, so it is replaced", { op: "certRotation", reasons })
  return renew(undefined, dnsName, nowMs, log)
}

const toPems = ({ ca, server }: Certificates): Readonly<Record<CertificateFileName, string>> => ({
  "ca.crt": ca.cert,
  "ca.key": ca.key.reveal(),
  "tls.crt": server.cert,
  "tls.key": server.key.reveal(),
})

function decodePems(secret: Secret | undefined): CertificatePems {
  const data = secret?.data ?? {}
  return Object.fromEntries(secretFiles.map((file) => [file, Buffer.from(data[file] ?? "", "base64").toString()]))
}

function toCertificates(pems: CertificatePems): Certificates {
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
  secret: Secret | undefined,
  namespace: string,
  name: string,
  certificates: Certificates,
): Secret {
  const data = Object.fromEntries(
    Object.entries(toPems(certificates)).map(([file, pem]) => [file, Buffer.from(pem).toString("base64")]),
  )
  return {
    type: "Opaque",
    ...secret,
    apiVersion: "v1",
    kind: "Secret",
    metadata: secret?.metadata ?? { namespace, name },
    data: { ...secret?.data, ...data },
  }
}
