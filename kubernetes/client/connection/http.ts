import http from "node:http"
import https from "node:https"
import type { Duplex } from "node:stream"
import { isDeepStrictEqual } from "node:util"
import { type HttpResponse, type HttpRequest, type ClientTls, toTlsOptions } from "./exchange.ts"
import { withoutBrackets } from "./proxy.ts"
import { SharedConnection } from "./shared-connection.ts"
import type { Time } from "./time.ts"
import { openTunnel } from "./tunnel.ts"

/** Authentication headers and TLS options of a request. */
export interface Credentials {
  readonly headers: Readonly<Record<string, string | string[]>>
  readonly tls: ClientTls
  /** The URL of a proxy. Absent for a direct connection. */
  readonly proxy?: string
}

export interface ConnectionPool {
  /** Sends a request, and resolves when the response headers arrive. Rejects with Node's network or TLS error. */
  send(request: HttpRequest, credentials: Credentials): Promise<HttpResponse>
  /** Returns the IP addresses in the server's certificate. Empty before the first request, and with a proxy. */
  listCertified(): readonly string[]
  /** Starts a health check of the HTTP/2 connection, if there is one. */
  check(): void
  /** Closes all connections. Pending requests fail. */
  close(): void
}

/**
 * How long an idle connection stays open. The API server closes idle connections after 90 s. Closing them earlier avoids sending
 * a request just as the server closes the connection.
 */
const idleMs = 30_000

/**
 * Creates a pool of HTTP connections to one API server. The connections are replaced when the TLS options change. The pool uses
 * Node's built-in HTTP clients, because third-party clients need 30 MB or more of memory.
 */
export function createConnectionPool(time: Time): ConnectionPool {
  let transport: Transport | undefined

  function getTransport(url: string, credentials: Credentials): Transport {
    const { tls, proxy } = credentials
    if (transport !== undefined && isDeepStrictEqual(transport.tls, tls)) return transport
    // Changed TLS options need new connections. Requests that are in flight complete on the old connections.
    transport?.shared?.retire()
    const server = new URL(url)
    const agent = createAgent(server, credentials)
    const hasHttp2 = server.protocol === "https:" && proxy === undefined
    transport = hasHttp2 ? { tls, agent, shared: new SharedConnection(server, tls, time) } : { tls, agent }
    return transport
  }

  return {
    async send(request, credentials) {
      const { body } = request
      // Node.js does not set Content-Length for DELETE requests.
      const length = body === undefined ? {} : { "Content-Length": Buffer.byteLength(body) }
      const headers = { ...request.headers, ...credentials.headers, ...length }
      const { shared, agent } = getTransport(request.url, credentials)
      return (await shared?.send(request, headers)) ?? sendHttp1(request, headers, agent)
    },
    listCertified: () => transport?.shared?.altNames.match(/(?<=IP Address:)[^,]+/g) ?? [],
    check: () => transport?.shared?.check(),
    close() {
      transport?.agent.destroy()
      transport?.shared?.close()
      transport = undefined
    },
  }
}

/** Creates an agent for HTTP/1.1 connections to the server. */
export function createAgent(server: URL, { tls, proxy }: Credentials): http.Agent {
  const options = { keepAlive: true, timeout: idleMs }
  const agent =
    server.protocol === "http:"
      ? new http.Agent(options)
      : new https.Agent({ ...options, ...toTlsOptions({ servername: withoutBrackets(server.hostname), ...tls }) })
  if (proxy === undefined) return agent
  const connect = agent.createConnection.bind(agent)
  agent.createConnection = (request, done) => {
    openTunnel(proxy, server, tls)
      .then((socket) => (server.protocol === "http:" ? socket : connect({ ...request, socket } as typeof request)))
      .then(
        (socket) => done?.(null, socket as Duplex),
        (error: Error) => done?.(error, undefined as never),
      )
    return undefined
  }
  return agent
}

interface Transport {
  readonly tls: ClientTls
  readonly agent: http.Agent
  /** The HTTP/2 connection. Absent with a proxy, and without TLS. */
  readonly shared?: SharedConnection
}

function sendHttp1(
  { url, method, body, signal }: HttpRequest,
  headers: http.OutgoingHttpHeaders,
  agent: http.Agent,
): Promise<HttpResponse> {
  const { request } = url.startsWith("http:") ? http : https
  return new Promise((resolve, reject) => {
    const sent = request(url, { method, headers, agent, signal }, (response) => {
      // Without a listener, an error on an unread response would crash the process.
      response.on("error", () => undefined)
      resolve({ status: response.statusCode ?? 0, headers: response.headers, body: response })
    })
    sent.on("error", reject)
    sent.end(body)
  })
}
