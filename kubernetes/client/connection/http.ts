import http from "node:http"
import https from "node:https"
import { isDeepStrictEqual } from "node:util"
import type { HttpResponse, HttpRequest, ClientTls } from "./exchange.ts"
import { SharedConnection } from "./shared-connection.ts"
import type { Time } from "./time.ts"

/** Authentication headers and TLS options of a request. */
export interface Credentials {
  readonly headers: Readonly<Record<string, string>>
  readonly tls: ClientTls
  /** The agent of an HTTP proxy. Absent for a direct connection. */
  readonly proxy?: http.Agent
}

export interface ConnectionPool {
  /** Sends a request, and resolves when the response headers arrive. Rejects with Node's network or TLS error. */
  send(request: HttpRequest, credentials: Credentials): Promise<HttpResponse>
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

  function getTransport(url: string, tls: ClientTls): Transport {
    if (transport !== undefined && isDeepStrictEqual(transport.tls, tls)) return transport
    // Changed TLS options need new connections. Requests that are in flight complete on the old connections.
    transport?.shared?.retire()
    const options = { keepAlive: true, timeout: idleMs }
    transport = url.startsWith("http:")
      ? { tls, agent: new http.Agent(options) }
      : {
          tls,
          agent: new https.Agent({ ...options, ...tls }),
          shared: new SharedConnection(new URL(url), tls, time),
        }
    return transport
  }

  return {
    async send(request, { headers: login, tls, proxy }) {
      const { body } = request
      // Node.js does not set Content-Length for DELETE requests.
      const length = body === undefined ? {} : { "Content-Length": Buffer.byteLength(body) }
      const headers = { ...request.headers, ...login, ...length }
      if (proxy !== undefined) return sendHttp1(request, headers, proxy)
      const { shared, agent } = getTransport(request.url, tls)
      return (await shared?.send(request, headers)) ?? sendHttp1(request, headers, agent)
    },
    check: () => transport?.shared?.check(),
    close() {
      transport?.agent.destroy()
      transport?.shared?.close()
      transport = undefined
    },
  }
}

interface Transport {
  readonly tls: ClientTls
  readonly agent: http.Agent
  /** The HTTP/2 connection. Absent without TLS, because API servers support HTTP/2 only over TLS. */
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
