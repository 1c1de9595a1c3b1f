import { text } from "node:stream/consumers"
import { SecretText } from "../../config/secret-text.ts"
import type { KeyPair } from "./certificates.ts"
import { issueCertificates, issueSelfSigned, issueServerCertificate } from "./issue.ts"
import type { IssuedCertificates, CertificateRequest, PemKeyPair } from "./subprocess.ts"

// Reads one certificate request from standard input, writes the certificates to standard output, and exits.
const request = JSON.parse(await text(process.stdin)) as CertificateRequest
const toPemKeyPair = ({ cert, key }: KeyPair): PemKeyPair => ({ cert, key: key.reveal() })

async function issueRequested(): Promise<IssuedCertificates> {
  switch (request.kind) {
    case "ca-and-server": {
      const { ca, server } = await issueCertificates(request.dnsName, request.nowMs)
      return { ca: toPemKeyPair(ca), server: toPemKeyPair(server) }
    }
    case "server": {
      const ca = { cert: request.ca.cert, key: new SecretText(request.ca.key) }
      return { server: toPemKeyPair(await issueServerCertificate(ca, request.dnsName, request.nowMs)) }
    }
    case "self-signed":
      return { server: toPemKeyPair(await issueSelfSigned(request.nowMs)) }
    default:
      return request satisfies never
  }
}

process.stdout.write(JSON.stringify(await issueRequested()))
