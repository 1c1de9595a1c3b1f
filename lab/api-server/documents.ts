import type { IncomingMessage, ServerResponse } from "node:http"
import { buildAggregatedDiscovery, buildLegacyDiscovery, serverVersion } from "./discovery.ts"
import { negotiateFormat } from "./negotiate.ts"
import { buildOpenApiV2 } from "./openapi-v2.ts"
import { buildOpenApiDocument, buildOpenApiIndex } from "./openapi.ts"
import type { KindRegistry } from "./registry.ts"
import { finishResponse, respondJson, respondText } from "./respond.ts"
import { PageNotFoundError } from "./routes.ts"

/**
 * Serves health, version, discovery and OpenAPI paths. Returns true if it handled the request.
 * @throws {PageNotFoundError} for an unknown discovery or OpenAPI path.
 */
export function serveNonResourcePath(
  registry: KindRegistry,
  request: IncomingMessage,
  response: ServerResponse,
  path: string,
  parts: readonly string[],
  query: URLSearchParams,
): boolean {
  if (["/healthz", "/livez", "/readyz"].some((root) => path === root || path.startsWith(`${root}/`))) {
    respondText(response, 200, "ok")
    return true
  }

  if (path === "/version") {
    respondJson(response, 200, serverVersion)
    return true
  }

  if (path === "/openapi/v2") {
    const { type, bytes } = buildOpenApiV2(registry, request.headers.accept)
    response.setHeader("content-type", type)
    finishResponse(response, 200, bytes)
    return true
  }

  if (path === "/openapi/v3") {
    response.setHeader("content-type", "text/plain; charset=utf-8")
    const index = registry.getOpenApiIndex(() => buildOpenApiIndex(registry))
    respondJson(response, 200, index)
    return true
  }

  if (path.startsWith("/openapi/v3/")) {
    const document = buildOpenApiDocument(registry, parts.slice(2))
    if (document === undefined) throw new PageNotFoundError()
    response.setHeader("cache-control", query.has("hash") ? "public, immutable" : "no-cache, private")
    respondJson(response, 200, document)
    return true
  }

  const isDiscoveryPath = (parts[0] === "api" && parts.length <= 2) || (parts[0] === "apis" && parts.length <= 3)
  if (!isDiscoveryPath) return false
  if (parts.length === 1 && (parts[0] === "api" || parts[0] === "apis")) {
    const wanted = negotiateFormat(request.headers.accept, true)
    if (wanted.as === "APIGroupDiscoveryList") {
      response.setHeader("content-type", "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList")
      response.setHeader("cache-control", "public")
      respondJson(response, 200, buildAggregatedDiscovery(registry, parts[0] === "api"))
      return true
    }
  }

  const document = buildLegacyDiscovery(registry, parts)
  if (document === undefined) throw new PageNotFoundError()
  respondJson(response, 200, document)
  return true
}
