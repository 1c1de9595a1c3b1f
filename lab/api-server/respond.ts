import { stringifyExactJson } from "../../common/exact-json.ts"
import type { JsonObject } from "../../kubernetes/schema/json.ts"
import type { ServerResponse } from "node:http"

export function addWarningHeaders(response: ServerResponse, warnings: readonly string[]): void {
  const unique = [...new Set(warnings)].slice(0, 20)
  if (unique.length === 0) return
  const quoted = unique.map((text) => `299 - "${toHeaderText(text).replaceAll("\\", "\\\\").replaceAll('"', '\\"')}"`)
  response.setHeader("warning", quoted)
}

/** Makes a text safe for a header value, which allows no control characters and nothing beyond Latin-1. */
function toHeaderText(text: string): string {
  return text.replaceAll(/[^\x20-\x7e]/g, "?").slice(0, 1000)
}

export function respondJson(response: ServerResponse, code: number, body: JsonObject): void {
  const text = stringifyExactJson(body)
  if (!response.hasHeader("content-type")) response.setHeader("content-type", "application/json")
  finishResponse(response, code, text)
}

export function respondText(response: ServerResponse, code: number, text: string): void {
  if (!response.hasHeader("content-type")) response.setHeader("content-type", "text/plain; charset=utf-8")
  finishResponse(response, code, text)
}

export function finishResponse(response: ServerResponse, statusCode: number, body: string | Uint8Array): void {
  if (!response.hasHeader("cache-control")) response.setHeader("cache-control", "no-cache, private")
  response.statusCode = statusCode
  response.setHeader("content-length", Buffer.byteLength(body))
  response.end(body)
}
