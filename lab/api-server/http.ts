import { memoize } from "../../common/collections.ts"
import { stringifyExactJson } from "../../common/exact-json.ts"
import { unsupportedValue } from "../../kubernetes/schema/causes.ts"
import type { JsonObject } from "../../kubernetes/schema/json.ts"
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http"
import { setTimeout as sleep } from "node:timers/promises"
import { stringify as yamlText } from "yaml"
import { ConnectionLostError, parseMediaType, readBody } from "./body.ts"
import { type FailureInjection, drawInjectedFailure } from "./chaos.ts"
import { serveNonResourcePath } from "./documents.ts"
import type { ResourceRequest, ResourceHandlers } from "./handlers.ts"
import { negotiateFormat } from "./negotiate.ts"
import type { KindRegistry } from "./registry.ts"
import { respondJson, respondText, addWarningHeaders } from "./respond.ts"
import { PageNotFoundError, resolveResourcePath } from "./routes.ts"
import { ApiError, badRequestError, invalidOptionsError, tooManyRequestsError } from "./status.ts"
import type { Store } from "./store.ts"
import { isWatchQuery, serveWatch } from "./watch.ts"

export interface HttpOptions {
  readonly store: Store
  readonly registry: KindRegistry
  readonly handlers: ResourceHandlers
  readonly chaos: FailureInjection
  readonly bookmarkIntervalMs: number
  /** A watch is closed if its unsent data exceeds this size. */
  readonly watchBufferBytes: number
  /** The limit of concurrent watches. Further requests get 429. */
  readonly maxWatches: number
}

export interface HttpCounts {
  requests: number
  internalErrors: number
  slowWatchersClosed: number
}

/** An HTTP listener of the embedded API server. It handles routing, encodings, errors and watch streams. */
export class ApiListener {
  readonly server: Server
  readonly counts: HttpCounts = { requests: 0, internalErrors: 0, slowWatchersClosed: 0 }
  readonly #options: HttpOptions
  readonly #watches = new Set<() => void>()

  constructor(options: HttpOptions) {
    this.#options = options
    this.server = createServer({ keepAliveTimeout: 60_000 }, (request, response) => {
      void this.#serve(request, response)
    })
    this.server.on("clientError", (_, socket) => socket.destroy())
  }

  get watches(): number {
    return this.#watches.size
  }

  /** Ends every watch, as a restarting server would. */
  closeWatches(): void {
    for (const end of Array.from(this.#watches)) end()
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    this.counts.requests++
    response.on("error", () => response.destroy())
    try {
      await this.#handle(request, response)
    } catch (error) {
      if (response.headersSent || response.destroyed || error instanceof ConnectionLostError) {
        response.destroy()
      } else if (error instanceof PageNotFoundError) {
        respondText(response, 404, "404 page not found\n")
      } else if (error instanceof ApiError) {
        for (const [name, value] of Object.entries(error.headers)) response.setHeader(name, value)
        respondJson(response, error.code, error.body)
      } else {
        this.counts.internalErrors++
        const text = error instanceof Error ? error.message : String(error)
        respondJson(response, 500, new ApiError(500, "InternalError", `Internal error occurred: ${text}`).body)
      }
    }
  }

  async #handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { chaos } = this.#options
    const method = request.method ?? "GET"
    const { path, parts, query } = parseUrl(request.url ?? "/")
    if (chaos.applies(method, path) && chaos.delayMs > 0) await sleep(chaos.delayMs)
    const failure = drawInjectedFailure(chaos, method, path)
    if (failure === "reset") {
      request.socket.resetAndDestroy()
      return
    }
    if (failure === "too-many-requests") throw tooManyRequestsError()
    if (failure === "internal-error")
      throw new ApiError(500, "InternalError", "Internal error occurred: the test API server simulated a failure")
    if (serveNonResourcePath(this.#options.registry, request, response, path, parts, query)) return
    if (parts[0] !== "api" && parts[0] !== "apis") throw new PageNotFoundError()
    await this.#serveResource(request, response, method, parts, query, failure === "lost-response")
  }

  async #serveResource(
    request: IncomingMessage,
    response: ServerResponse,
    method: string,
    parts: readonly string[],
    query: URLSearchParams,
    shouldLoseResponse: boolean,
  ): Promise<void> {
    const { registry, handlers } = this.#options
    const found = resolveResourcePath(registry, parts)
    const isWatchRequest = method === "GET" && found.name === "" && isWatchQuery(query)
    const format = negotiateFormat(request.headers.accept)
    const warnings: string[] = []
    const { kind } = found
    if (kind.deprecationWarning !== undefined) warnings.push(kind.deprecationWarning)
    const mediaType = parseMediaType(request.headers["content-type"])

    const call: ResourceRequest = {
      method,
      target: {
        ...found,
        manager: getFieldManager(request, query, mediaType),
        isDryRun: parseDryRun(method, query),
        fieldValidation: parseFieldValidation(query),
        warnings,
      },
      query,
      mediaType,
      body: method === "GET" || method === "HEAD" ? Buffer.alloc(0) : await readBody(request),
      format,
    }

    if (isWatchRequest) {
      if (!kind.verbs.includes("watch")) throw new PageNotFoundError()
      addWarningHeaders(response, warnings)
      this.#watch(call, response)
      return
    }

    const result = handlers.handle(call)
    if (shouldLoseResponse) {
      request.socket.resetAndDestroy()
      return
    }

    addWarningHeaders(response, warnings)
    if (format.isYaml) {
      response.setHeader("content-type", "application/yaml")
      respondText(response, result.code, yamlText(result.body))
    } else respondJson(response, result.code, result.body)
  }

  #watch(call: ResourceRequest, response: ServerResponse): void {
    const { store, handlers, bookmarkIntervalMs, watchBufferBytes, maxWatches } = this.#options
    if (this.#watches.size >= maxWatches) throw tooManyRequestsError()

    let stop: () => void = () => undefined
    let hasEnded = false
    const end = () => {
      hasEnded = true
      stop()
      this.#watches.delete(end)
      response.end()
    }

    const open = () => {
      if (response.headersSent) return
      response.writeHead(200, { "content-type": "application/json", "cache-control": "no-cache, private" })
      response.flushHeaders()
    }

    const sink = {
      send: (event: { readonly type: string; readonly object: JsonObject }) => {
        if (hasEnded) return
        if (response.writableLength > watchBufferBytes) {
          this.counts.slowWatchersClosed++
          end()
          response.destroy()
          return
        }
        open()
        response.write(`{"type":"${event.type}","object":${serializeObject(event.object)}}\n`)
      },
      close: end,
    }

    this.#watches.add(end)
    response.on("close", end)
    try {
      stop = serveWatch({
        store,
        kind: call.target.kind,
        namespace: call.target.namespace,
        query: call.query,
        render: handlers.createWatchRenderer(call),
        bookmarkIntervalMs,
        sink,
      })
    } catch (error) {
      this.#watches.delete(end)
      response.off("close", end)
      throw error
    }

    if (hasEnded) stop()
    else open()
  }
}

/** Serializes an object to JSON. The result is cached, so that an object is serialized only once for all watches. */
const serializeObject = memoize<JsonObject, string>(stringifyExactJson)

function parseUrl(text: string): { path: string; parts: readonly string[]; query: URLSearchParams } {
  try {
    const url = new URL(text, "http://embedded")
    const parts = url.pathname.split("/").filter((part) => part !== "")
    return { path: url.pathname, parts: parts.map(decodeURIComponent), query: url.searchParams }
  } catch {
    throw badRequestError("the URL cannot be parsed")
  }
}

function getFieldManager(request: IncomingMessage, query: URLSearchParams, type: string): string {
  const requested = query.get("fieldManager") ?? ""
  if (requested !== "" || type === "application/apply-patch+yaml") return requested
  return (request.headers["user-agent"] ?? "unknown").split("/")[0]?.slice(0, 128) || "unknown"
}

const optionsByMethod: Readonly<Record<string, string>> = {
  POST: "CreateOptions",
  PUT: "UpdateOptions",
  PATCH: "PatchOptions",
  DELETE: "DeleteOptions",
}

function parseDryRun(method: string, query: URLSearchParams): boolean {
  const requested = query.getAll("dryRun").filter((value) => value !== "")
  if (requested.some((value) => value !== "All") && Object.hasOwn(optionsByMethod, method))
    throw invalidOptionsError(optionsByMethod[method] ?? "", [unsupportedValue("dryRun", requested, ["All"])])
  return requested.length > 0
}

function parseFieldValidation(query: URLSearchParams): "Strict" | "Warn" | "Ignore" {
  const text = query.get("fieldValidation") ?? ""
  if (text === "") return "Warn"
  if (text === "Strict" || text === "Warn" || text === "Ignore") return text
  throw badRequestError(
    `fieldValidation: Unsupported value: ${JSON.stringify(text)}: supported values: "Ignore", "Strict", "Warn"`,
  )
}
