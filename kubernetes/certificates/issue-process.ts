import { text } from "node:stream/consumers"
import { SecretText } from "../../config/secret-text.ts"
import type { KeyPair } from "./certificates.ts"
import { issueCertificates, issueSelfSigned, issueServerCertificate } from "./issue.ts"
import type { IssuedCertificates, CertificateRequest, PemKeyPair } from "./order.ts"

// Reads one certificate request from standard input, writes the certificates to standard output, and exits.
const order = JSON.parse(await text(process.stdin)) as CertificateRequest
const plain = ({ cert, key }: KeyPair): PemKeyPair => ({ cert, key: key.reveal() })

async function fulfil(): Promise<IssuedCertificates> {
  switch (order.kind) {
    case "ca-and-server": {
      const { ca, server } = await issueCertificates(order.dnsName, order.nowMs)
      return { ca: plain(ca), server: plain(server) }
    }
    case "server": {
      const ca = { cert: order.ca.cert, key: new SecretText(order.ca.key) }
      return { server: plain(await issueServerCertificate(ca, order.dnsName, order.nowMs)) }
    }
    case "self-signed":
      return { server: plain(await issueSelfSigned(order.nowMs)) }
    default:
      return order satisfies never
  }
}

process.stdout.write(JSON.stringify(await fulfil()))
