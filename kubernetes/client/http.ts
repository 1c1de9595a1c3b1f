import http from "node:http"
import https from "node:https"
import { isDeepStrictEqual } from "node:util"
import type { Answer, HttpRequest, Tls } from "./exchange.ts"
import { SharedConnection } from "./shared-connection.ts"
import type { Time } from "./time.ts"

/** What goes along with a request so that the server lets it in. */
export interface Credentials {
  readonly headers: Readonly<Record<string, string>>
  readonly tls: Tls
  /** Connects through a proxy. Absent: straight to the server. */
  readonly proxy?: http.Agent
}

export interface Connections {
  /** Resolves with the beginning of the answer; rejects with the system's error. */
  send(request: HttpRequest, credentials: Credentials): Promise<Answer>
  /** Starts a health check of the HTTP/2 connection, if there is one. */
  check(): void
  /** Requests under way fail. */
  close(): void
}

/** Shorter than the 90 s after which an API server closes a connection that nobody uses: it must not be just then. */
const idleMs = 30_000

/**
 * HTTP to one server, over connections that are used again, until the CA, the client certificate or the server name
 * changes. By Node's own clients: libraries for it cost each daemon 30 MB and more.
 */
export function keepConnections(time: Time): Connections {
  let kept: Kept | undefined

  function keptFor(url: string, tls: Tls): Kept {
    if (kept !== undefined && isDeepStrictEqual(kept.tls, tls)) return kept
    // Requests under way on the old connections end by themselves; the agent closes those that are idle.
    kept?.shared?.retire()
    const options = { keepAlive: true, timeout: idleMs }
    kept = url.startsWith("http:")
      ? { tls, agent: new http.Agent(options) }
      : { tls, agent: new https.Agent({ ...options, ...tls }), shared: new SharedConnection(new URL(url), tls, time) }
    return kept
  }

  return {
    async send(request, { headers: login, tls, proxy }) {
      const { body } = request
      // Node says the length of a body by itself, but not with DELETE.
      const length = body === undefined ? {} : { "Content-Length": Buffer.byteLength(body) }
      const headers = { ...request.headers, ...login, ...length }
      if (proxy !== undefined) return sendAlone(request, headers, proxy)
      const { shared, agent } = keptFor(request.url, tls)
      return (await shared?.send(request, headers)) ?? sendAlone(request, headers, agent)
    },
    check: () => kept?.shared?.check(),
    close() {
      kept?.agent.destroy()
      kept?.shared?.close()
      kept = undefined
    },
  }
}

interface Kept {
  readonly tls: Tls
  readonly agent: http.Agent
  /** Absent without TLS: API servers speak HTTP/2 only with it. */
  readonly shared?: SharedConnection
}

/** By HTTP/1.1: no other request uses the connection at the same time. */
function sendAlone(
  { url, method, body, signal }: HttpRequest,
  headers: http.OutgoingHttpHeaders,
  agent: http.Agent,
): Promise<Answer> {
  const { request } = url.startsWith("http:") ? http : https
  return new Promise((resolve, reject) => {
    const sent = request(url, { method, headers, agent, signal }, (answer) => {
      // The caller may not read the answer, and Node ends the process for an error without a listener.
      answer.on("error", () => undefined)
      resolve({ status: answer.statusCode ?? 0, headers: answer.headers, body: answer })
    })
    sent.on("error", reject)
    sent.end(body)
  })
}
