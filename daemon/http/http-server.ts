import http from "node:http"
import type { Http2SecureServer } from "node:http2"
import type { Server as HttpsServer } from "node:https"
import type { KeyPair } from "../../kubernetes/certificates/certificates.ts"
import { err, ok, type Result } from "../../common/result.ts"
import type { TlsSettings } from "../flags/tls.ts"

export interface Tls {
  readonly settings: TlsSettings
  readonly pair: KeyPair
  readonly http2?: boolean
}

const handshakeTimeoutMs = 10_000
const headersTimeoutMs = 5_000
const requestTimeoutMs = 10_000
/**
 * An API server and Prometheus close a connection that they have not used for 90 s. If we did it first, it could be just when a
 * request is on its way: an API server does not repeat the call of a webhook, and refuses the edit.
 */
const keepAliveTimeoutMs = 100_000
/** Node looks this often which connections are over their time. */
const checkEveryMs = 1_000

type AnyServer = http.Server | HttpsServer | Http2SecureServer

/**
 * Node's server for plain HTTP, for HTTPS, or for HTTPS and HTTP/2. The error is a sentence. TLS is loaded where it is
 * asked for: the health port opens sooner without it.
 */
export async function create(tls: Tls | undefined, listener: http.RequestListener): Promise<Result<AnyServer, string>> {
  try {
    const server = await (tls?.http2 ? createHttp2(tls, listener) : createHttp1(tls, listener))
    // Node would answer an unknown Expect header and a missing Host header itself, and so bypass the limits on requests.
    server.on("checkExpectation", listener)
    return ok(Object.assign(server, { requireHostHeader: false }))
  } catch (error) {
    // What OpenSSL says about a certificate or key quotes neither.
    return err(`cannot serve over TLS: ${reasonOf(error)}`)
  }
}

async function createHttp1(tls: Tls | undefined, listener: http.RequestListener): Promise<http.Server | HttpsServer> {
  const timeouts = {
    headersTimeout: headersTimeoutMs,
    requestTimeout: requestTimeoutMs,
    connectionsCheckingInterval: checkEveryMs,
  }
  if (!tls) return http.createServer(timeouts, listener)
  const https = await import("node:https")
  return https.createServer({ ...timeouts, keepAliveTimeout: keepAliveTimeoutMs, ...secureOptions(tls) }, listener)
}

async function createHttp2(tls: Tls, listener: http.RequestListener): Promise<Http2SecureServer> {
  const http2 = await import("node:http2")
  const server = http2.createSecureServer({
    ...secureOptions(tls),
    allowHTTP1: true,
    settings: { maxConcurrentStreams: 100 },
  })
  // Their requests and responses are made to look like HTTP/1's.
  server.on("request", listener as unknown as Parameters<typeof server.on>[1])
  server.setTimeout(requestTimeoutMs)
  return server
}

export const secureOptions = ({ settings, pair }: Tls) => ({
  ...settings,
  cert: pair.cert,
  key: pair.key.reveal(),
  handshakeTimeout: handshakeTimeoutMs,
})

/** Why a port cannot be opened, in words. */
export function reasonOf(error: unknown): string {
  const code = (error as NodeJS.ErrnoException).code
  if (code === "EADDRINUSE") return "the address is in use"
  if (code === "EACCES") return "permission denied"
  if (code === "ENOENT") return "no such file or directory"
  return error instanceof Error ? error.message : String(error)
}
