import type { IncomingHttpHeaders } from "node:http"
import { isIP, type TcpSocketConnectOpts } from "node:net"
import type { Readable } from "node:stream"
import tls from "node:tls"

/** The options of `tls.connect` that a kubeconfig can set. */
export interface ClientTls {
  readonly ca?: string | Buffer
  readonly cert?: string | Buffer
  readonly key?: string | Buffer
  readonly rejectUnauthorized?: boolean
  readonly servername?: string
  /** No setting of a kubeconfig: a second way to the server, which must have the same name in its certificate there. */
  readonly nearby?: { readonly to: { readonly host: string; readonly port: number }; readonly isFirst: boolean }
}

/** Returns options for `tls.connect` that reach and trust the servers that Go does, where Node's defaults would not. */
export function toTlsOptions(client: ClientTls): tls.ConnectionOptions & Partial<TcpSocketConnectOpts> {
  const { servername, nearby: _, ...options } = client
  return {
    ...options,
    // Node stops reading a bundle at a damaged certificate.
    ca:
      options.ca?.toString().split(/(?=-----BEGIN )/) ??
      (options.rejectUnauthorized === false ? [] : listSystemAuthorities()),
    // Each certificate of `ca` is trusted, even one that another CA has signed. OpenSSL would demand the root.
    allowPartialTrustChain: true,
    // Node gives up an address after 250 ms if the name has another one. This outlasts one lost SYN.
    autoSelectFamilyAttemptTimeout: 2_000,
    ...(servername !== undefined && {
      // SNI does not allow IP addresses (RFC 6066 §3).
      servername: isIP(servername) === 0 ? servername : "",
      // Go does not take the common name for a host name.
      checkServerIdentity: (_, certificate) =>
        tls.checkServerIdentity(servername, { ...certificate, subject: { ...certificate.subject, CN: "" } }),
    }),
  }
}

/** Node's own list comes on top, because the system's may be empty, as in a small image. */
const listSystemAuthorities = () => [
  ...new Set([...tls.getCACertificates("system"), ...tls.getCACertificates("default")]),
]

export interface HttpRequest {
  readonly url: string
  readonly method: string
  readonly headers: Readonly<Record<string, string>>
  readonly body: string | undefined
  /** Aborts the request and the response stream. */
  readonly signal: AbortSignal
}

/** An HTTP/1.1 or HTTP/2 response. */
export interface HttpResponse {
  readonly status: number
  readonly headers: IncomingHttpHeaders
  readonly body: Readable
}
