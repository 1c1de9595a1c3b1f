import fs from "node:fs"
import type http from "node:http"
import type { AddressInfo, Socket } from "node:net"
import type { KeyPair } from "../../kubernetes/certificates/certificates.ts"
import { err, ok, type Result } from "../../common/result.ts"
import { allowSkipping, BodyReader, skipBody } from "./bodies.ts"
import { ConnectionLimiter, type ConnectionLimits } from "./connections.ts"
import {
  createHttpServer,
  formatListenError,
  hasTooManyHeaders,
  toSecureOptions,
  type ServerTls,
} from "./http-server.ts"
import { removeStaleSocket } from "./stale-socket.ts"
import { RequestQueue, type RequestQueueRejection } from "./requests.ts"

/** The response of a handler. `type` is the Content-Type, and defaults to plain text. */
export interface HandlerResponse {
  readonly status: number
  readonly type?: string
  readonly headers?: Readonly<Record<string, string>>
  readonly body: string
  /** Binary content, which is sent in place of `body`. */
  readonly bytes?: Uint8Array
}
/** The method, path and headers of an HTTP request, which are known before the body is read. */
export interface RequestHead {
  readonly method: string
  readonly path: string
  readonly query: URLSearchParams
  /** The client's IP address. A Unix socket has none. */
  readonly source?: string | undefined
  /** True if the client uses loopback or a Unix socket. */
  readonly isLocal: boolean
  /** Returns a header by its lower-case name, or an empty string. */
  readonly header: (name: string) => string
}
/** An HTTP request whose body has been read completely. */
export interface HandlerRequest extends RequestHead {
  /** The request body. It is empty on ports that accept no bodies. */
  readonly body: string
}
/** Handles a request, or returns undefined to pass it to the next handler. */
export type HttpHandler = (
  request: HandlerRequest,
) => HandlerResponse | undefined | Promise<HandlerResponse | undefined>

/** A listening HTTP server. */
export interface HttpServer {
  /** The TCP port; 0 for a Unix socket. */
  readonly port: number
  /**
   * Replaces the TLS certificate for new connections.
   * @throws {Error} if the key does not match the certificate.
   */
  readonly use: (pair: KeyPair) => void
  /** Returns the number of connections and requests that the server has rejected, for each reason. */
  readonly refused: () => ReadonlyMap<HttpRejectionReason, number>
  readonly close: () => Promise<void>
}

type HttpRejectionReason =
  "connections" | "connections-of-source" | "headers" | "bodies" | "body-late" | RequestQueueRejection

const rejectionReasons: readonly HttpRejectionReason[] = [
  "connections",
  "connections-of-source",
  "headers",
  "bodies",
  "body-late",
  "pipelining",
  "requests",
]

/** Builds a plain-text response with a trailing newline. */
export const textResponse = (body: string, status = 200): HandlerResponse => ({ status, body: `${body}\n` })
/** Builds a JSON response. */
export const jsonResponse = (value: unknown, status = 200): HandlerResponse => ({
  status,
  type: "application/json",
  body: `${JSON.stringify(value)}\n`,
})

/** Where to listen: a TCP port, or a Unix socket that only its owner may open. */
export type HttpListenAddress =
  | {
      /** As in Go, `0.0.0.0`, `::` and the empty string mean all addresses of both families. */
      readonly host: string
      readonly port: number
      readonly tls?: ServerTls
      readonly connections?: ConnectionLimits
      /** The limits for request bodies. If they are absent, requests with a body are refused. */
      readonly bodies?: RequestBodyPolicy
    }
  | { readonly socket: string }

interface RequestBodyPolicy {
  /** The maximum size of one HTTP request body. */
  readonly limitBytes: number
  /** Maximum total size of all HTTP request bodies that are being received or handled. */
  readonly budgetBytes: number
  /** Called before a request's body is read. Returns a response to reject the request, or undefined to accept it. */
  readonly refuse?: (head: RequestHead) => HandlerResponse | undefined
}

const defaultLimits = { total: 500, perSource: 100 }

/**
 * Starts an HTTP server. Each request gets the response of the first handler that returns one. The status is 404 if no handler
 * does, and 500 if a handler throws. If the server cannot listen, returns an error with the address and the cause.
 */
export async function serveHttp(
  listenAddress: HttpListenAddress,
  handlers: readonly HttpHandler[],
): Promise<Result<HttpServer, string>> {
  const refused = new Map(rejectionReasons.map((reason) => [reason, 0]))
  const refuse = (reason: HttpRejectionReason) => void refused.set(reason, (refused.get(reason) ?? 0) + 1)
  const limits = "connections" in listenAddress ? listenAddress.connections : undefined
  const connections = new ConnectionLimiter(limits ?? defaultLimits, refuse)
  const rules = "bodies" in listenAddress ? listenAddress.bodies : undefined
  const bodies = new BodyReader(rules?.budgetBytes ?? 0, refuse)
  const requests = new RequestQueue(refuse)
  const isUnix = "socket" in listenAddress

  /** Queues a request. One with a body does not wait, because Node would meanwhile parse and hold the body without our limits. */
  function admit(request: http.IncomingMessage, response: http.ServerResponse): void {
    const reject = (rejection: HandlerResponse) => {
      refuse("headers")
      if (!hasBody(request) && !hasTooManyHeaders(request))
        return requests.add(request, response, () => send(response, rejection))
      skipBody(request, response)
      send(response, rejection)
    }
    if (hasTooManyHeaders(request)) return reject(textResponse("too many headers", 431))
    const head = parseHead(request, isUnix)
    if (head === undefined) return reject(textResponse("bad request", 400))
    const rejection = checkHead(request, head, rules)
    if (rejection !== undefined) return reject(rejection)
    const handle = () => void respond(request, response, head)
    requests.add(request, response, handle, { isUrgent: hasBody(request) })
  }

  async function respond(
    request: http.IncomingMessage,
    response: http.ServerResponse,
    head: RequestHead,
  ): Promise<void> {
    const body = hasBody(request) ? await bodies.read(request) : { text: "", release: () => undefined }
    if (body === undefined) return
    const unprotect = connections.protect(request.socket)
    const result = await dispatch({ ...head, body: body.text }, handlers)
    requests.reserve(response, (result.bytes ?? result.body).length)
    send(response, result)
    unprotect()
    body.release()
  }

  const tls = "tls" in listenAddress ? listenAddress.tls : undefined
  const created = await createHttpServer(tls, admit)
  if (!created.ok) return created
  const server = created.value
  server.on("connection", (socket: Socket) => connections.add(socket))
  server.on(tls ? "secureConnection" : "connection", (socket: Socket) => {
    allowSkipping(socket)
    // A reset connection has no address, and would pass the limits per address. Node keeps an address that has been read once.
    if (!isUnix && socket.remoteAddress === undefined) socket.destroy()
  })

  if (isUnix) await removeStaleSocket(listenAddress.socket)
  const address = isUnix ? listenAddress.socket : `${listenAddress.host}:${listenAddress.port}`
  return new Promise((resolve) => {
    server.once("error", (error: NodeJS.ErrnoException) =>
      resolve(err(`cannot listen on ${address}: ${formatListenError(error)}`)),
    )

    const onListening = () => {
      server.removeAllListeners("error")
      server.on("error", () => undefined)
      if (isUnix) fs.chmodSync(listenAddress.socket, 0o600)
      const port = isUnix ? 0 : (server.address() as AddressInfo).port
      resolve(
        ok({
          port,
          use: (pair) => {
            if (tls && "setSecureContext" in server) server.setSecureContext(toSecureOptions({ ...tls, pair }))
          },
          refused: () => refused,
          close: () =>
            new Promise<void>((closed) => {
              server.close(() => closed())
              connections.closeAll()
            }),
        }),
      )
    }

    if (isUnix) server.listen(listenAddress.socket, onListening)
    else server.listen(listenAddress.port, toNodeHost(listenAddress.host), onListening)
  })
}

/** Without a host, Node listens in both families, and falls back to IPv4 on a kernel without IPv6. */
const toNodeHost = (host: string): string | undefined => (["", "0.0.0.0", "::"].includes(host) ? undefined : host)

/** A parsed parameter costs many times its size. The commands send fewer than 50. */
const maxParameters = 100

function parseHead(request: http.IncomingMessage, isUnix: boolean): RequestHead | undefined {
  const target = request.url ?? "/"
  if (target.split("&", maxParameters + 1).length > maxParameters) return undefined
  const url = URL.parse(target, "http://localhost")
  if (!url) return undefined
  const { remoteAddress } = request.socket
  return {
    method: request.method ?? "GET",
    path: url.pathname,
    query: url.searchParams,
    source: remoteAddress,
    isLocal: isUnix || isLoopback(remoteAddress ?? ""),
    header: (name) => String(request.headers[name] ?? ""),
  }
}

const hasBody = ({ headers }: http.IncomingMessage): boolean =>
  headers["transfer-encoding"] !== undefined || Number(headers["content-length"] ?? 0) > 0

/** Checks a request's headers before its body is read. Returns an error response if the request must be rejected. */
function checkHead(
  request: http.IncomingMessage,
  head: RequestHead,
  rules: RequestBodyPolicy | undefined,
): HandlerResponse | undefined {
  const early = rules?.refuse?.(head)
  if (early !== undefined || !hasBody(request)) return early
  if (rules === undefined) return textResponse("this HTTP server does not accept requests with a body", 413)
  const length = request.headers["content-length"]
  if (length === undefined) return textResponse("the Content-Length header is missing", 411)
  return Number(length) > rules.limitBytes ? textResponse("the body is too large", 413) : undefined
}

function send(response: http.ServerResponse, { status, type, headers, body, bytes }: HandlerResponse): void {
  response.writeHead(status, { "content-type": type ?? "text/plain; charset=utf-8", ...headers })
  response.end(bytes ?? body)
}

async function dispatch(request: HandlerRequest, handlers: readonly HttpHandler[]): Promise<HandlerResponse> {
  try {
    return (await runHandlers(handlers, request)) ?? textResponse("not found", 404)
  } catch {
    return textResponse("internal error", 500)
  }
}

/** Calls the HTTP handlers in order until one returns a response, and returns that response. */
export async function runHandlers(
  handlers: readonly HttpHandler[],
  request: HandlerRequest,
): Promise<HandlerResponse | undefined> {
  for (const handler of handlers) {
    const response = await handler(request)
    if (response) return response
  }
  return undefined
}

const isLoopback = (address: string): boolean => /^(?:127\.|::1$|::ffff:127\.)/.test(address)
