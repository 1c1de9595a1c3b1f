import { omitUndefined } from "../../common/omit-undefined.ts"
import type { StatusCause } from "../../kubernetes/schema/causes.ts"
import type { JsonObject } from "../../kubernetes/schema/json.ts"
import type { ServedKind } from "./kinds/kind.ts"

/** An error that a handler throws to answer the client with a Status object. Any other exception is a bug. */
export class ApiError extends Error {
  readonly code: number
  readonly body: JsonObject
  readonly headers: Readonly<Record<string, string>>

  constructor(
    code: number,
    reason: string,
    message: string,
    details?: JsonObject,
    headers: Readonly<Record<string, string>> = {},
  ) {
    super(message)
    this.code = code
    this.headers = headers
    this.body = omitUndefined({
      kind: "Status",
      apiVersion: "v1",
      metadata: {},
      status: "Failure",
      message,
      reason,
      details,
      code,
    })
  }
}

/** Returns the resource name with its group, such as `leases.coordination.k8s.io`, or `services` for the core group. */
function formatResourceName(kind: ServedKind): string {
  return kind.group === "" ? kind.resource : `${kind.resource}.${kind.group}`
}

/** Builds the `details` of a Status about one object. */
export const buildApiStatusDetails = (kind: ServedKind, name: string, extraFields: JsonObject = {}): JsonObject =>
  omitUndefined({ name, group: kind.group || undefined, kind: kind.resource, ...extraFields })

/** Builds an API error with status 400. */
export function badRequestError(message: string): ApiError {
  return new ApiError(400, "BadRequest", message)
}

/** Creates the 400 error for a body that cannot be decoded as this kind. */
export function undecodableError({ kind, version }: Pick<ServedKind, "kind" | "version">, reason: string): ApiError {
  return badRequestError(`${kind} in version "${version}" cannot be handled as a ${kind}: ${reason}`)
}

export function notFoundError(kind: ServedKind, name: string): ApiError {
  const message = `${formatResourceName(kind)} "${name}" not found`
  return new ApiError(404, "NotFound", message, buildApiStatusDetails(kind, name))
}

export function alreadyExistsError(kind: ServedKind, name: string): ApiError {
  const message = `${formatResourceName(kind)} "${name}" already exists`
  return new ApiError(409, "AlreadyExists", message, buildApiStatusDetails(kind, name))
}

export function conflictError(kind: ServedKind, name: string, reason: string): ApiError {
  const message = `Operation cannot be fulfilled on ${formatResourceName(kind)} "${name}": ${reason}`
  return new ApiError(409, "Conflict", message, buildApiStatusDetails(kind, name))
}

export const objectModifiedMessage =
  "the object has been modified; please apply your changes to the latest version and try again"

export function forbiddenError(
  kind: ServedKind,
  name: string,
  reason: string,
  causes?: readonly StatusCause[],
): ApiError {
  const message = `${formatResourceName(kind)} "${name}" is forbidden: ${reason}`
  return new ApiError(403, "Forbidden", message, buildApiStatusDetails(kind, name, { causes }))
}

/** Creates the 422 Invalid error for an object. `identifyBy` selects whether it names the kind or the plural resource. */
export function invalidObjectError(
  kind: ServedKind,
  name: string,
  causes: readonly StatusCause[],
  identifyBy: "kind" | "resource" = "kind",
): ApiError {
  const word = identifyBy === "kind" ? kind.kind : kind.resource
  // Use the API group under which the object is stored. For an Event in events.k8s.io, that is the core group.
  const group = kind.storageKey.split("/")[0] ?? ""
  const full = group === "" ? word : `${word}.${group}`
  const texts = causes.map((cause) => (cause.field === undefined ? cause.message : `${cause.field}: ${cause.message}`))
  const unique = [...new Set(texts)]
  const text = unique.length === 1 ? unique[0] : `[${unique.join(", ")}]`
  const details = omitUndefined<JsonObject>({ name, group: group || undefined, kind: word, causes })
  return new ApiError(422, "Invalid", `${full} "${name}" is invalid: ${text}`, details)
}

/** Creates a 422 error for invalid request options, such as `PatchOptions`. */
export function invalidOptionsError(optionsKind: string, causes: readonly StatusCause[]): ApiError {
  const text = causes.map((cause) => `${cause.field}: ${cause.message}`).join(", ")
  const details = { group: "meta.k8s.io", kind: optionsKind, causes }
  return new ApiError(422, "Invalid", `${optionsKind}.meta.k8s.io "" is invalid: ${text}`, details)
}

export function methodNotAllowedError(): ApiError {
  return new ApiError(405, "MethodNotAllowed", "the server does not allow this method on the requested resource", {})
}

export function mediaTypeError(accepted: readonly string[]): ApiError {
  return new ApiError(
    415,
    "UnsupportedMediaType",
    `the body of the request was in an unknown format - accepted media types include: ${accepted.join(", ")}`,
  )
}

export function notAcceptableError(offered: readonly string[]): ApiError {
  return new ApiError(406, "NotAcceptable", `only the following media types are accepted: ${offered.join(", ")}`)
}

export function tooManyRequestsError(): ApiError {
  const text = "the server has received too many requests and has asked us to try again later"
  return new ApiError(429, "TooManyRequests", text, { retryAfterSeconds: 1 }, { "retry-after": "1" })
}

export function expiredError(message: string): ApiError {
  return new ApiError(410, "Expired", message)
}

/** Creates the error for a requested resource version that is newer than the store's. */
export function tooLargeVersionError(requested: number, current: number): ApiError {
  return new ApiError(504, "Timeout", `Too large resource version: ${requested}, current: ${current}`, {
    causes: [{ reason: "ResourceVersionTooLarge", message: "Too large resource version" }],
    retryAfterSeconds: 1,
  })
}
