import { X509Certificate } from "node:crypto"
import type { Log } from "../../common/log.ts"
import { sleep, systemTime, type Time } from "../../kubernetes/client/connection/time.ts"
import type { AccessCheck } from "../../kubernetes/client/connection/access.ts"
import { dayMs, type KeyPair } from "../../kubernetes/certificates/certificates.ts"
import { spawnIssueSelfSigned } from "../../kubernetes/certificates/subprocess.ts"
import { err, ok, type Result } from "../../common/result.ts"
import type { TlsSettings } from "../flags/tls.ts"
import { type CertificateWatcher, watchCertificateFiles, readCertificateFiles } from "./certificate-files.ts"
import { type HandlerResponse, type HttpHandler, type HttpServer, serveHttp, textResponse } from "./serve.ts"

export interface MetricsPort {
  readonly host: string
  readonly port: number
  /** Directory with `tls.crt` and `tls.key`. If empty, a self-signed certificate is kept in memory. */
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
export function createMetricsHandler(renderMetrics: () => Promise<string>): HttpHandler {
  let scrape: Promise<string> | undefined
  return async ({ path }) => {
    if (path !== "/metrics") return undefined
    scrape ??= renderMetrics().finally(() => (scrape = undefined))
    return { status: 200, type: "text/plain; version=0.0.4; charset=utf-8", body: await scrape }
  }
}

/** Serves `/metrics` over HTTPS to clients that the API server authorizes. Returns an error if the port cannot be opened. */
export async function startMetricsServer({
  certDirectory,
  settings,
  time = systemTime,
  ...port
}: MetricsPort): Promise<Result<HttpServer, string>> {
  const pair = certDirectory === "" ? await issueSelfSigned(time) : readCertificateFiles(certDirectory)
  if (!pair.ok) return pair
  const handlers = [authorizeMetrics(port.access, port.metrics, port.log), ...(port.others ?? [])]
  const served = await serveHttp({ host: port.host, port: port.port, tls: { settings, pair: pair.value } }, handlers)
  if (!served.ok) return served
  const server = served.value
  const onRenewed = (pair: KeyPair) => {
    server.use(pair)
    port.log.info("loaded a new certificate for /metrics", { op: "certificates", directory: certDirectory })
  }
  const watcher =
    certDirectory === ""
      ? renewSelfSigned(pair.value, onRenewed, port.log, time)
      : watchCertificateFiles(certDirectory, pair.value, onRenewed, port.log)
  return ok({
    ...server,
    async close() {
      await watcher.stop()
      await server.close()
    },
  })
}

const validityCheckMs = 60_000

/** Replaces the certificate when it is not yet valid or about to expire, for example after the clock was corrected. */
function renewSelfSigned(first: KeyPair, onRenewed: (pair: KeyPair) => void, log: Log, time: Time): CertificateWatcher {
  const stopped = new AbortController()
  async function run(): Promise<void> {
    let certificate = new X509Certificate(first.cert)
    for (; !stopped.signal.aborted; await sleep(time, validityCheckMs, stopped.signal)) {
      const nowMs = time.wallMs()
      if (certificate.validFromDate.getTime() <= nowMs && nowMs < certificate.validToDate.getTime() - dayMs) continue
      const pair = await issueSelfSigned(time)
      if (pair.ok) {
        certificate = new X509Certificate(pair.value.cert)
        onRenewed(pair.value)
      } else log.warn("cannot renew the certificate for /metrics", { op: "certificates", error: pair.error })
    }
  }
  void run()
  return { stop: async () => stopped.abort() }
}

async function issueSelfSigned(time: Time): Promise<Result<KeyPair, string>> {
  try {
    return ok(await spawnIssueSelfSigned(time.wallMs()))
  } catch (error) {
    return err(`no certificate: ${error instanceof Error ? error.message : "unknown error"}`)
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
