import { text } from "node:stream/consumers"
import { SecretText } from "../../config/secret-text.ts"
import type { CertificateWithKey } from "./certificates.ts"
import { issueWebhookCertificates, issueSelfSignedCertificate, issueServerCertificate } from "./issue.ts"
import type { CertificateGenerationResult, CertificateIssueRequest, PemCertificateWithKey } from "./subprocess.ts"

// Reads one certificate request from standard input, writes the certificates to standard output, and exits.
const request = JSON.parse(await text(process.stdin)) as CertificateIssueRequest
const toPemKeyPair = ({ cert, key }: CertificateWithKey): PemCertificateWithKey => ({ cert, key: key.reveal() })

async function issueRequested(): Promise<CertificateGenerationResult> {
  switch (request.kind) {
    case "ca-and-server": {
      const { ca, server } = await issueWebhookCertificates(request.dnsName, request.nowMs)
      return { ca: toPemKeyPair(ca), server: toPemKeyPair(server) }
    }
    case "server": {
      const ca = { cert: request.ca.cert, key: new SecretText(request.ca.key) }
      return { server: toPemKeyPair(await issueServerCertificate(ca, request.dnsName, request.nowMs)) }
    }
    case "self-signed":
      return { server: toPemKeyPair(await issueSelfSignedCertificate(request.nowMs)) }
    default:
      return request satisfies never
  }
}

process.stdout.write(JSON.stringify(await issueRequested()))
