import { X509Certificate } from "node:crypto"
import type { Log } from "../../common/log.ts"
import { systemTime, type Time } from "../../kubernetes/client/connection/time.ts"
import type { AccessCheck } from "../../kubernetes/client/connection/access.ts"
import { dayMs, type KeyPair } from "../../kubernetes/certificates/certificates.ts"
import { spawnIssueSelfSigned } from "../../kubernetes/certificates/subprocess.ts"
import { ok, type Result } from "../../common/result.ts"
import type { TlsSettings } from "../flags/tls.ts"
import { watchCertificateFiles, readCertificateFiles } from "./certificate-files.ts"
import type { ServerTls } from "./http-server.ts"
import { type HandlerResponse, type HttpHandler, type HttpServer, serveHttp, textResponse } from "./serve.ts"

export interface MetricsPort {
  readonly host: string
  readonly port: number
  /** Directory with `tls.crt` and `tls.key`. If empty, a self-signed certificate is issued for the first client. */
  readonly certDirectory: string
  readonly settings: TlsSettings
  readonly access: AccessCheck
  readonly metrics: HttpHandler
  /** Handlers that need no authorization. */
  readonly others?: readonly HttpHandler[]
  readonly log: Log
  readonly time?: Time
}

/** Serves `/metrics` in Prometheus' text format. Concurrent requests share one scrape. */
export function createMetricsHandler(renderMetrics: () => Promise<Uint8Array>): HttpHandler {
  let scrape: Promise<Uint8Array> | undefined
  return async ({ path }) => {
    if (path !== "/metrics") return undefined
    scrape ??= renderMetrics().finally(() => (scrape = undefined))
    return { status: 200, type: "text/plain; version=0.0.4; charset=utf-8", body: "", bytes: await scrape }
  }
}

/** Each scraper needs one connection. A stalled TLS handshake holds about 100 kB. */
const connections = { total: 64, perSource: 32 }

/** Serves `/metrics` over HTTPS to clients that the API server authorizes. Returns an error if the port cannot be opened. */
export async function startMetricsServer({
  certDirectory,
  settings,
  time = systemTime,
  ...port
}: MetricsPort): Promise<Result<HttpServer, string>> {
  const listen = (tls: ServerTls) =>
    serveHttp({ host: port.host, port: port.port, tls, connections }, [
      authorizeMetrics(port.access, port.metrics, port.log),
      ...(port.others ?? []),
    ])
  if (certDirectory === "") return listen({ settings, pair: createLazyIssuer(port.log, time) })

  const pair = readCertificateFiles(certDirectory)
  if (!pair.ok) return pair
  const served = await listen({ settings, pair: pair.value })
  if (!served.ok) return served

  const server = served.value
  const onRenewed = (renewed: KeyPair) => {
    server.use(renewed)
    port.log.info("loaded a new certificate for /metrics", { op: "certificates", directory: certDirectory })
  }
  const watcher = watchCertificateFiles(certDirectory, pair.value, onRenewed, port.log)
  return ok({
    ...server,
    async close() {
      await watcher.stop()
      await server.close()
    },
  })
}

/** Clients cannot make a failing issuer run more often than this. */
const issueRetryMs = 10_000

/**
 * Returns a source of a self-signed certificate. Issuing takes a process and 0.3 s of CPU time, so it waits for the first client.
 * It is repeated if the certificate is not yet valid or about to expire, for example after the clock was corrected.
 */
function createLazyIssuer(log: Log, time: Time): () => Promise<KeyPair | undefined> {
  let current: { readonly pair: KeyPair; readonly fromMs: number; readonly untilMs: number } | undefined
  let issuing: Promise<void> | undefined
  let retryAtMs = Number.NEGATIVE_INFINITY
  async function issue(): Promise<void> {
    try {
      const pair = await spawnIssueSelfSigned(time.wallMs())
      const { validFromDate, validToDate } = new X509Certificate(pair.cert)
      current = { pair, fromMs: validFromDate.getTime(), untilMs: validToDate.getTime() - dayMs }
    } catch (error) {
      retryAtMs = time.monotonicMs() + issueRetryMs
      const reason = error instanceof Error ? error.message : "unknown error"
      log.warn("cannot issue a certificate for /metrics", { op: "certificates", error: reason })
    }
  }
  return async () => {
    const nowMs = time.wallMs()
    const isValid = current !== undefined && current.fromMs <= nowMs && nowMs < current.untilMs
    if (!isValid && time.monotonicMs() >= retryAtMs) await (issuing ??= issue().finally(() => (issuing = undefined)))
    return current?.pair
  }
}

/** Requires authorization for `/metrics`. Other paths go to the next handler. */
function authorizeMetrics(authorizer: AccessCheck, handler: HttpHandler, log: Log): HttpHandler {
  let lastLoggedReason = ""
  return async (request) => {
    if (request.path !== "/metrics") return undefined
    if (request.method !== "GET" && request.method !== "HEAD") return textResponse("use GET", 405)
    const access = await authorizer.check(request.header("authorization"))
    if (access.kind === "allowed") return handler(request)
    if (access.kind === "unavailable" && access.reason !== lastLoggedReason) {
      lastLoggedReason = access.reason
      log.warn(access.text, { op: "metrics", reason: access.reason })
    }
    return refusals[access.kind](access.text)
  }
}

const refusals = {
  unauthenticated: (message: string): HandlerResponse => ({
    ...textResponse(message, 401),
    headers: { "www-authenticate": "Bearer" },
  }),
  forbidden: (message: string): HandlerResponse => textResponse(message, 403),
  unavailable: (message: string): HandlerResponse => textResponse(message, 503),
}
