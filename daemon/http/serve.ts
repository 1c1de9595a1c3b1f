import fs from "node:fs"
import type http from "node:http"
import type { AddressInfo, Socket } from "node:net"
import type { KeyPair } from "../../kubernetes/certificates/certificates.ts"
import { err, ok, type Result } from "../../common/result.ts"
import { Bodies } from "./bodies.ts"
import { Connections } from "./connections.ts"
import { create, reasonOf, secureOptions, type Tls } from "./http-server.ts"
import { removeStaleSocket } from "./stale-socket.ts"
import { RequestQueue, type RequestRefusal } from "./requests.ts"

export interface Answer {
  readonly status: number
  readonly type?: string
  readonly headers?: Readonly<Record<string, string>>
  readonly body: string
  /** Sent in place of `body`. */
  readonly bytes?: Uint8Array
}
/** A request by its headers. */
export interface Head {
  readonly method: string
  readonly path: string
  readonly query: URLSearchParams
  /** From this host itself: loopback or a Unix socket. */
  readonly local: boolean
  /** A header by its name in lower case; empty when there is none. */
  readonly header: (name: string) => string
}
export interface Asked extends Head {
  /** Empty where `bodies` is not given. */
  readonly body: string
}
export type Handler = (request: Asked) => Answer | undefined | Promise<Answer | undefined>

export interface Server {
  /** The TCP port; 0 for a Unix socket. */
  readonly port: number
  /** From the next connection on. Only over TLS; throws when the key does not belong to the certificate. */
  readonly use: (pair: KeyPair) => void
  /** What was closed or refused to protect this process, by its reason. */
  readonly refused: () => ReadonlyMap<Refusal, number>
  readonly close: () => Promise<void>
}

export type Refusal = "connections" | "connections-of-source" | "headers" | "bodies" | "body-late" | RequestRefusal

export const text = (body: string, status = 200): Answer => ({ status, body: `${body}\n` })
export const json = (value: unknown, status = 200): Answer => ({
  status,
  type: "application/json",
  body: `${JSON.stringify(value)}\n`,
})

/** Where to listen: a TCP port, or a Unix socket that only its owner may open. */
export type ListenAt =
  | {
      readonly host: string
      readonly port: number
      readonly tls?: Tls
      /** Absent: requests with a body are refused. */
      readonly bodies?: BodyRules
    }
  | { readonly socket: string }

export interface BodyRules {
  /** Of one body. */
  readonly limitBytes: number
  /** Of all bodies together: those on their way, and those of requests that are being answered. */
  readonly budgetBytes: number
  /** An answer that needs no body, such as that there is nothing at this path. Then the body is not read. */
  readonly refuse?: (head: Head) => Answer | undefined
}

const connectionLimits = { total: 500, perSource: 100 }
/** How long a client may go on sending what nobody reads, so that it gets to read the answer. */
const lingerMs = 1_000

/**
 * A small HTTP server: the first handler that answers, wins; none is a 404, a throw a 500 without the details. The
 * error of the Result is a sentence that names the place and what is wrong.
 */
export async function serve(at: ListenAt, handlers: readonly Handler[]): Promise<Result<Server, string>> {
  const refused = new Map<Refusal, number>()
  const refuse = (reason: Refusal) => void refused.set(reason, (refused.get(reason) ?? 0) + 1)
  const connections = new Connections(connectionLimits, refuse)
  const rules = "bodies" in at ? at.bodies : undefined
  const bodies = new Bodies(rules?.budgetBytes ?? 0, refuse)
  const requests = new RequestQueue(refuse)

  async function respond(request: http.IncomingMessage, response: http.ServerResponse): Promise<void> {
    const head = headOf(request)
    const early = head === undefined ? text("bad request", 400) : refusedByHead(request, head, rules)
    if (early !== undefined) refuse("headers")
    if (head === undefined || early !== undefined) return send(response, early ?? text("bad request", 400), request)
    const body = hasBody(request) ? await bodies.read(request) : { text: "", release: () => undefined }
    if (body === undefined) return
    const answered = connections.answering(request.socket)
    const result = await answer({ ...head, body: body.text }, handlers)
    requests.reserve(response, (result.bytes ?? result.body).length)
    send(response, result)
    answered()
    body.release()
  }

  const tls = "tls" in at ? at.tls : undefined
  const made = await create(tls, (request, response) =>
    requests.add(request, response, () => void respond(request, response)),
  )
  if (!made.ok) return made
  const server = made.value
  server.on("connection", (socket: Socket) => connections.add(socket))
  if ("socket" in at) await removeStaleSocket(at.socket)
  const place = "socket" in at ? at.socket : `${at.host}:${at.port}`
  return new Promise((resolve) => {
    server.once("error", (error: NodeJS.ErrnoException) =>
      resolve(err(`cannot listen on ${place}: ${reasonOf(error)}`)),
    )
    const listening = () => {
      server.removeAllListeners("error")
      server.on("error", () => undefined)
      if ("socket" in at) fs.chmodSync(at.socket, 0o600)
      const port = "socket" in at ? 0 : (server.address() as AddressInfo).port
      resolve(
        ok({
          port,
          use: (pair) => {
            if (tls && "setSecureContext" in server) server.setSecureContext(secureOptions({ ...tls, pair }))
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
    if ("socket" in at) server.listen(at.socket, listening)
    else server.listen(at.port, at.host, listening)
  })
}

function headOf(request: http.IncomingMessage): Head | undefined {
  const url = URL.parse(request.url ?? "/", "http://localhost")
  if (!url) return undefined
  const { remoteAddress } = request.socket
  return {
    method: request.method ?? "GET",
    path: url.pathname,
    query: url.searchParams,
    local: remoteAddress === undefined || isLoopback(remoteAddress),
    header: (name) => String(request.headers[name] ?? ""),
  }
}

const hasBody = ({ headers }: http.IncomingMessage): boolean =>
  headers["transfer-encoding"] !== undefined || Number(headers["content-length"] ?? 0) > 0

/** By its headers alone: nobody has us read and keep what we would refuse afterwards. */
function refusedByHead(request: http.IncomingMessage, head: Head, rules: BodyRules | undefined): Answer | undefined {
  const early = rules?.refuse?.(head)
  if (early !== undefined || !hasBody(request)) return early
  if (rules === undefined) return text("this port takes no bodies", 413)
  const length = request.headers["content-length"]
  if (length === undefined) return text("the length of the body is missing", 411)
  return Number(length) > rules.limitBytes ? text("the body is too large", 413) : undefined
}

/** With `unread`, a request whose body is not wanted: its connection is closed. */
function send(response: http.ServerResponse, answer: Answer, unread?: http.IncomingMessage): void {
  const { status, type, headers, body, bytes } = answer
  const closing = unread !== undefined && hasBody(unread)
  // HTTP/2 has no such header.
  if (closing && unread.httpVersionMajor === 1) response.setHeader("connection", "close")
  response.writeHead(status, { "content-type": type ?? "text/plain; charset=utf-8", ...headers })
  response.end(bytes ?? body)
  if (!closing) return
  unread.resume()
  const timer = setTimeout(() => unread.destroy(), lingerMs)
  unread.once("close", () => clearTimeout(timer))
}

async function answer(asked: Asked, handlers: readonly Handler[]): Promise<Answer> {
  try {
    return (await firstAnswer(handlers, asked)) ?? text("not found", 404)
  } catch {
    return text("internal error", 500)
  }
}

/** The first handler that answers, wins. */
export async function firstAnswer(handlers: readonly Handler[], asked: Asked): Promise<Answer | undefined> {
  for (const handler of handlers) {
    const found = await handler(asked)
    if (found) return found
  }
  return undefined
}

const isLoopback = (address: string): boolean => /^(?:127\.|::1$|::ffff:127\.)/.test(address)
