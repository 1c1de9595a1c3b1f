import type { AccessCheck } from "../../kubernetes/client/access.ts"
import type { KeyPair } from "../../kubernetes/certificates/certificates.ts"
import { orderSelfSigned } from "../../kubernetes/certificates/order.ts"
import { err, ok, type Result } from "../../common/result.ts"
import type { Log } from "../../supervision/actor.ts"
import type { TlsSettings } from "../flags/tls.ts"
import { followCertificateFiles, readCertificateFiles } from "./certificate-files.ts"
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
}

/** Answers `/metrics` in Prometheus' format. */
export const metricsHandler =
  (read: () => Promise<string>): Handler =>
  async ({ path }) =>
    path === "/metrics"
      ? { status: 200, type: "text/plain; version=0.0.4; charset=utf-8", body: await read() }
      : undefined

/** `/metrics` over HTTPS, for those whom the API server lets. The error is a sentence. */
export async function openMetrics({ certDirectory, settings, ...port }: MetricsPort): Promise<Result<Server, string>> {
  const pair = certDirectory === "" ? await selfSigned() : readCertificateFiles(certDirectory)
  if (!pair.ok) return pair
  const handlers = [guarded(port.access, port.metrics, port.log), ...(port.others ?? [])]
  const served = await serve({ host: port.host, port: port.port, tls: { settings, pair: pair.value } }, handlers)
  if (!served.ok || certDirectory === "") return served
  const server = served.value
  const renewed = (pair: KeyPair) => {
    server.use(pair)
    port.log.info("a new certificate for /metrics", { op: "certificates", directory: certDirectory })
  }
  const followed = followCertificateFiles(certDirectory, pair.value, renewed, port.log)
  return ok({
    ...server,
    async close() {
      await followed.stop()
      await server.close()
    },
  })
}

async function selfSigned(): Promise<Result<KeyPair, string>> {
  try {
    return ok(await orderSelfSigned(Date.now()))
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
