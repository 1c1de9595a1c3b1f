import { type Duplex, pipeline, type Readable } from "node:stream"
import { createGunzip } from "node:zlib"
import { err, ok, type Result } from "../../../common/result.ts"
import { type RequestCounter, createRequestCounters } from "./counters.ts"
import { stringifyExactJson, parseExactJson } from "../../../common/exact-json.ts"
import { type ApiFailure, toResponseFailure, toTransportFailure, toUnreachableFailure } from "./failure.ts"
import type { HttpResponse, HttpRequest } from "./exchange.ts"
import { createConnectionPool } from "./http.ts"
import { parseJson } from "../../../common/json.ts"
import type { ClusterLogin, PodPort } from "./login.ts"
import { withoutBrackets } from "./proxy.ts"
import { type Ip, parseIp } from "../../../protocols/ip.ts"
import { sleep, type Time } from "./time.ts"
import { httpMethodsByVerb, type Verb } from "./verbs.ts"

/** An authenticated client for one API server. */
export interface ApiClient {
  readonly server: string
  readonly context: string
  /** The namespace of the kubeconfig context, or of this Pod. */
  readonly namespace: string | undefined
  /** Sends a request, and returns the parsed JSON body. */
  request(request: ApiRequest): Promise<Result<unknown, ApiFailure>>
  /** Sends a request, and returns the body as a stream that ends when the signal aborts. */
  open(request: ApiRequest): Promise<Result<Readable, ApiFailure>>
  /** Opens a port-forward connection to a Pod's loopback address. */
  forward(podPort: PodPort): Promise<Result<Duplex, ApiFailure>>
  /** Pings the API server, and fails over to a new connection if it is unresponsive. Has no effect over HTTP/1.1. */
  checkConnection(): void
  /** Returns the addresses in the server's URL and certificate. A virtual address must be there, or kubectl would refuse it. */
  listServerAddresses(): readonly Ip[]
  counters(): readonly RequestCounter[]
  /** Closes all connections. Pending requests fail. */
  close(): Promise<void>
}

/** A request to the Kubernetes API. */
export interface ApiRequest {
  readonly verb: Verb
  readonly path: string
  /** The plural resource name, such as `services` or `services/status`. API requests are counted by this name. */
  readonly resource: string
  readonly query?: Readonly<Record<string, string | number | boolean | undefined>>
  /** The request body, which is sent as JSON. BigInts are serialized as JSON numbers. */
  readonly body?: unknown
  /** If true, integers above 2⁵³ in the response are parsed as BigInt, which is slower. */
  readonly hasExactIntegers?: boolean
  readonly contentType?: string
  /** The user to impersonate, unless the kubeconfig names one. */
  readonly as?: string | undefined
  readonly signal?: AbortSignal
  /** The timeout for the whole response. For `ApiClient.open`, it covers only the headers. Default 30 s. */
  readonly timeoutMs?: number
}

// The size limit of a response body. A page of 500 objects could exceed it in theory, but real pages are far smaller.
const maxBodyBytes = 256 * 1024 * 1024

/** Creates a client, which connects on its first request. It repeats a request up to `maxRetries` times if `Retry-After` asks for it. */
export function createApiClient(login: ClusterLogin, time: Time, maxRetries = 0): ApiClient {
  const { server, context, namespace } = login
  const connections = createConnectionPool(time)
  const counters = createRequestCounters()

  const loadCredentials = () =>
    login.loadCredentials().then(ok, (thrown: unknown) => err(toUnreachableFailure(login.describeFailure(thrown))))

  /** Repeats a call whose credentials were refused, if there can be new ones. */
  async function withLogin<T>(call: () => Promise<Result<T, ApiFailure>>): Promise<Result<T, ApiFailure>> {
    const result = await call()
    const isUnauthorized = !result.ok && result.error.kind === "refused" && result.error.status === 401
    if (!isUnauthorized || login.expireCredentials === undefined) return result
    login.expireCredentials()
    return call()
  }

  async function send(request: ApiRequest, signal: AbortSignal): Promise<Result<Readable, ApiFailure>> {
    for (let retries = 0; ; retries++) {
      const result = await withLogin(() => sendOnce(request, signal))
      const waitMs = !result.ok && result.error.kind === "refused" ? result.error.retryAfterMs : undefined
      if (waitMs === undefined || retries === maxRetries) return result
      await sleep(time, waitMs, signal)
      if (signal.aborted) return result
    }
  }

  async function sendOnce(request: ApiRequest, signal: AbortSignal): Promise<Result<Readable, ApiFailure>> {
    const credentials = await loadCredentials()
    if (!credentials.ok) return credentials
    const startMs = time.monotonicMs()
    const count = (code: string) =>
      counters.count(request.verb, request.resource, code, (time.monotonicMs() - startMs) / 1000)
    try {
      const response = await connections.send(toHttpRequest(server, request, signal), credentials.value)
      const { status, headers } = response
      const body = decompress(response)
      count(String(status))
      if (status < 300) return ok(body)
      const failure = toResponseFailure(status, await readText(body), headers["retry-after"])
      const target = status < 400 ? URL.parse(headers.location ?? "", server)?.origin : undefined
      if (target === undefined) return err(failure)
      // kubectl follows, and so gives the credentials to a server that the kubeconfig does not name.
      return err({ ...failure, message: `${server} redirects to ${target}. Put the final URL into the kubeconfig` })
    } catch (thrown) {
      count("unreachable")
      return err(toTransportFailure(server, thrown))
    }
  }

  /** Calls `run`, and aborts it when the request times out or the caller aborts. The error says which of the two happened. */
  async function withTimeout<T>(
    request: ApiRequest,
    run: (signal: AbortSignal) => Promise<Result<T, ApiFailure>>,
  ): Promise<Result<T, ApiFailure>> {
    const timeout = new AbortController()
    const timeoutMs = request.timeoutMs ?? 30_000
    const cancel = time.after(timeoutMs, () => timeout.abort())
    const signals = request.signal === undefined ? [timeout.signal] : [timeout.signal, request.signal]
    const result = await run(AbortSignal.any(signals))
    cancel()
    if (result.ok || result.error.kind === "refused") return result
    if (request.signal?.aborted === true) return err(toUnreachableFailure("stopped"))
    if (!timeout.signal.aborted) return result
    return err(toUnreachableFailure(`${server} did not answer within ${Math.ceil(timeoutMs / 1000)} s`))
  }

  return {
    server,
    context,
    namespace,
    request: (request) =>
      withTimeout(request, async (signal) => {
        const response = await send(request, signal)
        if (!response.ok) return response
        try {
          const body = (request.hasExactIntegers ? parseExactJson : parseJson)(await readText(response.value))
          return body === undefined ? err(toUnreachableFailure(`${server} returned invalid JSON`)) : ok(body)
        } catch (thrown) {
          return err(toTransportFailure(server, thrown))
        }
      }),
    open: (request) => withTimeout(request, (signal) => send(request, signal)),
    forward: (podPort) =>
      withLogin(async () => {
        const credentials = await loadCredentials()
        // Only commands forward ports, and that needs the large Kubernetes client library.
        const { forwardPort } = await import("./port-forward.ts")
        return credentials.ok ? forwardPort(server, credentials.value, time, podPort) : credentials
      }),
    checkConnection: () => connections.check(),
    listServerAddresses() {
      const texts = [withoutBrackets(URL.parse(server)?.hostname ?? ""), ...connections.listCertified()]
      return [...new Set(texts.flatMap((text) => parseIp(text) ?? []))]
    },
    counters: () => counters.read(),
    close: async () => connections.close(),
  }
}

function toHttpRequest(server: string, request: ApiRequest, signal: AbortSignal): HttpRequest {
  const query = new URLSearchParams()
  for (const [name, value] of Object.entries(request.query ?? {}))
    if (value !== undefined) query.set(name, String(value))
  const as = request.as && { "Impersonate-User": request.as }
  const encoding = request.verb === "list" ? "gzip" : "identity"
  const headers = { Accept: "application/json", "Accept-Encoding": encoding, "User-Agent": "troupe", ...as }
  const type = { "Content-Type": request.contentType ?? "application/json" }
  return {
    url: `${server}${request.path}${query.size > 0 ? `?${query.toString()}` : ""}`,
    method: httpMethodsByVerb[request.verb],
    headers: request.body === undefined ? headers : { ...headers, ...type },
    body: request.body === undefined ? undefined : stringifyExactJson(request.body),
    signal,
  }
}

/** Returns the response body as a stream, decompressed if necessary. The stream also emits the connection's errors. */
const decompress = ({ headers, body }: HttpResponse): Readable =>
  headers["content-encoding"] === "gzip"
    ? pipeline(body, createGunzip({ chunkSize: 64 * 1024 }), () => undefined)
    : body

async function readText(response: Readable): Promise<string> {
  const decoder = new TextDecoder()
  const parts: string[] = []
  let size = 0
  for await (const chunk of response as AsyncIterable<Buffer>) {
    size += chunk.length
    if (size > maxBodyBytes) throw new Error(`the response is larger than ${maxBodyBytes} bytes`)
    parts.push(decoder.decode(chunk, { stream: true }))
  }
  return parts.join("") + decoder.decode()
}
