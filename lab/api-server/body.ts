import { parseExactJson, readExactJson } from "../../common/exact-json.ts"
import { isJsonObject } from "../../kubernetes/schema/json.ts"
import type { IncomingMessage } from "node:http"
import { parse as parseYaml } from "yaml"
import { decodeProtobuf } from "./protobuf.ts"
import { ApiError, badRequestError, mediaTypeError } from "./status.ts"

const MAX_BYTES = 3 * 1024 * 1024
const MAX_DEPTH = 200
const MAX_SHOWN = 1024
const protobufType = "application/vnd.kubernetes.protobuf"

/** Reads a request body. Rejects with 413 above 3 MiB, and discards the rest so that the client receives the response. */
export function readBody(request: IncomingMessage): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = []
    let size = 0
    request.on("data", (chunk: Buffer) => {
      size += chunk.length
      if (size <= MAX_BYTES) chunks.push(chunk)
      else {
        chunks.length = 0
        const text = `Request entity too large: limit is ${MAX_BYTES}`
        reject(new ApiError(413, "RequestEntityTooLarge", text, undefined, { connection: "close" }))
      }
    })
    request.on("end", () => resolve(Buffer.concat(chunks)))
    request.on("error", reject)
    request.on("close", () => reject(new ConnectionLostError()))
  })
}

/** The client disconnected before its request was complete. */
export class ConnectionLostError extends Error {}

/** Returns the media type of a Content-Type header in lower case, without parameters. */
export function parseMediaType(header: string | undefined): string {
  return (header ?? "").split(";")[0]?.trim().toLowerCase() ?? ""
}

/**
 * Parses a JSON, YAML or protobuf body. `kindName` is used in errors.
 * @throws {ApiError} 400 or 415.
 */
export function parseObject(bytes: Buffer, type: string, kindName: string, isCustom: boolean): unknown {
  if (type === "" || type === "application/json") return parseJson(bytes, kindName)
  if (type === "application/yaml" || type === "application/x-yaml") return parseYamlText(bytes)
  if (type === protobufType && !isCustom) return decodeProtobuf(bytes)
  throw mediaTypeError(["application/json", "application/yaml", ...(isCustom ? [] : [protobufType])])
}

function parseJson(bytes: Buffer, kindName: string): unknown {
  const text = bytes.toString("utf8")
  let value: unknown
  try {
    value = readExactJson(text)
  } catch (error) {
    throw badRequestError(
      `the object provided is unrecognized (must be of type ${kindName}): couldn't get version/kind; json parse error: ${formatJsonError(text, error)} (${text.slice(0, MAX_SHOWN) || "<empty>"})`,
    )
  }
  return checkDepth(value)
}

/**
 * Parses the YAML or JSON body of a server-side apply.
 * @throws {ApiError} 400 if it is invalid.
 */
export function parseYamlText(bytes: Buffer): unknown {
  let value: unknown
  try {
    const text = bytes.toString("utf8")
    value = parseExactJson(text) ?? withNumbers(parseYaml(text, { maxAliasCount: 50, intAsBigInt: true }))
  } catch (error) {
    throw badRequestError(`error decoding YAML: ${error instanceof Error ? (error.message.split("\n")[0] ?? "") : ""}`)
  }
  return checkDepth(value)
}

/** Converts each BigInt that is a safe integer to a number. */
function withNumbers(value: unknown): unknown {
  if (typeof value === "bigint") return Number.isSafeInteger(Number(value)) ? Number(value) : value
  if (Array.isArray(value)) return value.map(withNumbers)
  if (!isJsonObject(value)) return value
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, withNumbers(item)]))
}

/**
 * Parses the JSON body of a patch.
 * @throws {ApiError} 400 if it is invalid.
 */
export function parsePatch(bytes: Buffer): unknown {
  const text = bytes.toString("utf8")
  try {
    return checkDepth(readExactJson(text))
  } catch (error) {
    if (error instanceof ApiError) throw error
    throw badRequestError(`error decoding patch: ${formatJsonError(text, error)}`)
  }
}

/** Formats a JSON syntax error as Go's decoder does. */
function formatJsonError(text: string, error: unknown): string {
  const message = error instanceof Error ? error.message : ""
  const position = /position (\d+)/.exec(message)?.[1]
  if (message.includes("end of JSON") || position === undefined || Number(position) >= text.length)
    return "unexpected end of JSON input"
  return `invalid character '${text[Number(position)] ?? ""}' at offset ${position}`
}

/** Rejects JSON that is nested too deeply, so that the recursive code that processes it later cannot overflow the stack. */
function checkDepth(value: unknown): unknown {
  let level: unknown[] = [value]
  for (let depth = 0; level.length > 0; depth++) {
    if (depth > MAX_DEPTH) throw badRequestError(`the object is nested more than ${MAX_DEPTH} levels deep`)
    level = level.flatMap((item) => (Array.isArray(item) ? item : isJsonObject(item) ? Object.values(item) : []))
  }
  return value
}
