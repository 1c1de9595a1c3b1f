import { X509Certificate } from "node:crypto"
import { pause, realTime, type Time } from "../../kubernetes/client/time.ts"
import type { AccessCheck } from "../../kubernetes/client/access.ts"
import { dayMs, type KeyPair } from "../../kubernetes/certificates/certificates.ts"
import { orderSelfSigned } from "../../kubernetes/certificates/order.ts"
import { err, ok, type Result } from "../../common/result.ts"
import type { Log } from "../../supervision/actor.ts"
import type { TlsSettings } from "../flags/tls.ts"
import { type FollowedFiles, followCertificateFiles, readCertificateFiles } from "./certificate-files.ts"
import { type Answer, type Handler, type Server, serve, text } from "./serve.ts"

export interface MetricsPort {
  readonly host: string
  readonly port: number
  /** With `tls.crt` and `tls.key`; empty: a certificate that is made now and kept nowhere. */
  readonly certDirectory: string
  readonly settings: TlsSettings
  readonly access: AccessCheck
  readonly metrics: Handler
  /** For everybody. */
  readonly others?: readonly Handler[]
  readonly log: Log
  readonly time?: Time
}

/** Serves `/metrics` in Prometheus' text format. Concurrent requests share one scrape. */
export function metricsHandler(read: () => Promise<string>): Handler {
  let scrape: Promise<string> | undefined
  return async ({ path }) => {
    if (path !== "/metrics") return undefined
    scrape ??= read().finally(() => (scrape = undefined))
    return { status: 200, type: "text/plain; version=0.0.4; charset=utf-8", body: await scrape }
  }
}

/** `/metrics` over HTTPS, for those whom the API server lets. The error is a sentence. */
export async function openMetrics({
  certDirectory,
  settings,
  time = realTime,
  ...port
}: MetricsPort): Promise<Result<Server, string>> {
  const pair = certDirectory === "" ? await selfSigned(time) : readCertificateFiles(certDirectory)
  if (!pair.ok) return pair
  const handlers = [guarded(port.access, port.metrics, port.log), ...(port.others ?? [])]
  const served = await serve({ host: port.host, port: port.port, tls: { settings, pair: pair.value } }, handlers)
  if (!served.ok) return served
  const server = served.value
  const renewed = (pair: KeyPair) => {
    server.use(pair)
    port.log.info("a new certificate for /metrics", { op: "certificates", directory: certDirectory })
  }
  const followed =
    certDirectory === ""
      ? renewSelfSigned(pair.value, renewed, port.log, time)
      : followCertificateFiles(certDirectory, pair.value, renewed, port.log)
  return ok({
    ...server,
    async close() {
      await followed.stop()
      await server.close()
    },
  })
}

const validityCheckMs = 60_000

/** Replaces the certificate when it is not yet valid or about to expire, for example after the clock was corrected. */
function renewSelfSigned(first: KeyPair, onRenewed: (pair: KeyPair) => void, log: Log, time: Time): FollowedFiles {
  const stopped = new AbortController()
  async function run(): Promise<void> {
    let certificate = new X509Certificate(first.cert)
    for (; !stopped.signal.aborted; await pause(time, validityCheckMs, stopped.signal)) {
      const nowMs = time.wallMs()
      if (certificate.validFromDate.getTime() <= nowMs && nowMs < certificate.validToDate.getTime() - dayMs) continue
      const pair = await selfSigned(time)
      if (pair.ok) {
        certificate = new X509Certificate(pair.value.cert)
        onRenewed(pair.value)
      } else log.warn("cannot renew the certificate for /metrics", { op: "certificates", error: pair.error })
    }
  }
  void run()
  return { stop: async () => stopped.abort() }
}

async function selfSigned(time: Time): Promise<Result<KeyPair, string>> {
  try {
    return ok(await orderSelfSigned(time.wallMs()))
  } catch (error) {
    return err(`no certificate: ${error instanceof Error ? error.message : "unknown error"}`)
  }
}

/** Lets nobody see what `handler` answers but those with the right. Paths it does not know are nobody's secret. */
export function guarded(allowing: AccessCheck, handler: Handler, log: Log): Handler {
  let said = ""
  return async (asked) => {
    if (asked.path !== "/metrics") return undefined
    if (asked.method !== "GET" && asked.method !== "HEAD") return text("use GET", 405)
    const access = await allowing.check(asked.header("authorization"))
    if (access.kind === "allowed") return handler(asked)
    if (access.kind === "unavailable" && access.reason !== said) {
      said = access.reason
      log.warn(access.text, { op: "metrics", reason: access.reason })
    }
    return refusals[access.kind](access.text)
  }
}

const refusals = {
  unauthenticated: (why: string): Answer => ({ ...text(why, 401), headers: { "www-authenticate": "Bearer" } }),
  forbidden: (why: string): Answer => text(why, 403),
  unavailable: (why: string): Answer => text(why, 503),
}
