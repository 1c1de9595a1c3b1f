import http from "node:http"
import type { Server as HttpsServer } from "node:https"
import type { Socket } from "node:net"
import type { Server as TlsServer } from "node:tls"
import type { KeyPair } from "../../kubernetes/certificates/certificates.ts"
import { err, ok, type Result } from "../../common/result.ts"
import type { TlsSettings } from "../flags/tls.ts"

export interface ServerTls {
  readonly settings: TlsSettings
  /** A function is called before each handshake. If it returns nothing, the connection is closed. */
  readonly pair: KeyPair | (() => Promise<KeyPair | undefined>)
}

const handshakeTimeoutMs = 10_000
const headersTimeoutMs = 5_000
const requestTimeoutMs = 10_000
/**
 * How long an idle HTTP connection stays open. It exceeds the 90 s idle timeout of the API server and Prometheus, so that they
 * close first. Otherwise the connection could close just as a webhook call arrives, and such calls are not retried.
 */
const keepAliveTimeoutMs = 100_000
/** How often the Node.js HTTP server checks for timed-out connections. */
const checkEveryMs = 1_000
/** A parsed header costs many times its size. Node's default of 1,000 lets a flood take a whole core. */
const maxHeaders = 100

/** Whether a request has too many headers. Older versions of Node drop the rest of them, which can hide a body. */
export const hasTooManyHeaders = ({ rawHeaders }: http.IncomingMessage): boolean => rawHeaders.length > 2 * maxHeaders

type AnyServer = http.Server | HttpsServer

/**
 * Creates an HTTP or HTTPS server. TLS is imported on demand, so that the health port opens sooner. There is no HTTP/2, because a
 * flood of its streams holds several times as much memory, and no client of these ports needs it.
 */
export async function createHttpServer(
  tls: ServerTls | undefined,
  listener: http.RequestListener,
): Promise<Result<AnyServer, string>> {
  try {
    const server = await createServer(tls, listener)
    // By default, Node itself answers requests with an unknown Expect header or without a Host header. Turn that off, so that our
    // request limits apply to these requests too.
    server.on("checkExpectation", listener)
    if (tls && "setSecureContext" in server) delayHandshakes(server, tls)
    return ok(Object.assign(server, { requireHostHeader: false, maxHeadersCount: maxHeaders + 1 }))
  } catch (error) {
    // The error is safe to show, because OpenSSL's messages never contain the certificate or the private key.
    return err(`cannot serve over TLS: ${formatListenError(error)}`)
  }
}

async function createServer(tls: ServerTls | undefined, listener: http.RequestListener): Promise<AnyServer> {
  const timeouts = {
    headersTimeout: headersTimeoutMs,
    requestTimeout: requestTimeoutMs,
    connectionsCheckingInterval: checkEveryMs,
  }
  if (!tls) return http.createServer(timeouts, listener)
  const https = await import("node:https")
  return https.createServer({ ...timeouts, keepAliveTimeout: keepAliveTimeoutMs, ...toSecureOptions(tls) }, listener)
}

/**
 * Makes each connection wait for the certificate. Node's `SNICallback` cannot, because it skips clients that use an address.
 *
 * Node has no other hook before a handshake. Its TLS server starts the handshake in its own listener for `connection`, so this
 * function removes that listener, and calls it once the certificate is there. If a version of Node starts the handshake in
 * another way, `test/process/daemon/metrics-certificate.test.ts` fails.
 */
function delayHandshakes(server: TlsServer, { settings, pair: getPair }: ServerTls): void {
  if (typeof getPair !== "function") return
  const handshakes = server.listeners("connection")
  let used: KeyPair | undefined

  const accept = async (socket: Socket) => {
    // Until the handshake begins, nobody else handles the socket's errors, and a reset would end the process.
    socket.on("error", () => undefined)
    const pair = await getPair()
    if (pair === undefined || socket.destroyed) return void socket.destroy()
    if (pair !== used) server.setSecureContext(toSecureOptions({ settings, pair }))
    used = pair
    for (const handshake of handshakes) handshake.call(server, socket)
  }

  server.removeAllListeners("connection").on("connection", (socket: Socket) => void accept(socket))
}

/** Returns the options for Node's TLS server. They contain the private key. */
export const toSecureOptions = ({ settings, pair }: ServerTls) => ({
  ...settings,
  ...(typeof pair !== "function" && { cert: pair.cert, key: pair.key.reveal() }),
  handshakeTimeout: handshakeTimeoutMs,
})

/** Formats the error of a failed `listen`. */
export function formatListenError(error: unknown): string {
  const code = (error as NodeJS.ErrnoException).code
  if (code === "EADDRINUSE") return "the address is in use"
  if (code === "EACCES") return "permission denied"
  if (code === "ENOENT") return "no such file or directory"
  return error instanceof Error ? error.message : String(error)
}
