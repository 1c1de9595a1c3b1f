import { omitUndefined } from "../../../common/omit-undefined.ts"
import { isObject, getObjectAt, parseJson, asString } from "../../../common/json.ts"

/** A failed API request. `message` is human-readable and contains no secret. */
export type ApiFailure =
  /** There was no response, or a malformed one. */
  | { readonly kind: "unreachable"; readonly message: string }
  /** The server responded with an error. `reason` comes from the Status object, such as `NotFound` or `Conflict`. */
  | {
      readonly kind: "refused"
      readonly status: number
      readonly reason: string
      readonly message: string
      readonly retryAfterMs?: number
    }

/** Returns the `ApiFailure` for a request that got no usable response from the API server. */
export const toUnreachableFailure = (message: string): ApiFailure => ({ kind: "unreachable", message })

/** Returns true if the API server responded with 404. */
export const isNotFound = (error: ApiFailure): boolean => error.kind === "refused" && error.status === 404

/** Converts a network or TLS exception to an `ApiFailure`. */
export function toTransportFailure(server: string, thrown: unknown): ApiFailure {
  return toUnreachableFailure(formatTransportError(server, thrown))
}

function formatTransportError(server: string, thrown: unknown): string {
  const { code, message } = findRootCause(thrown)
  const distrust = describeCertificateError(code, message)
  if (distrust !== undefined) return `${server} cannot be trusted: ${distrust}`
  switch (code) {
    case "ERR_SSL_EE_KEY_TOO_SMALL":
      return `the client certificate for ${server} has a weak key. Reissue it with at least 2048 bits`
    case "ECONNREFUSED":
      return `nothing listens at ${server} (connection refused)`
    case "ENOTFOUND":
    case "EAI_AGAIN":
      return `the host name in ${server} cannot be resolved`
    case "EHOSTUNREACH":
    case "ENETUNREACH":
      return `there is no route to ${server}`
    case "ETIMEDOUT":
      return `the connection to ${server} timed out`
    case "ECONNRESET":
    case "EPIPE":
      return `the connection to ${server} broke`
    default:
      if (code.startsWith("HPE_")) return `${server} sent a response that is not valid HTTP`
      return `the request to ${server} failed: ${message}`
  }
}

/** Explains why TLS refused a server, without Node's advice about its own flags. Returns undefined for other errors. */
export function describeCertificateError(code: string, message: string): string | undefined {
  if (message.endsWith("certificate key too weak")) {
    const owner = message.startsWith("CA") ? "the CA of its certificate" : "its certificate"
    return `${owner} has a weak key. Reissue it with at least 2048 bits`
  }
  if (code === "INVALID_PURPOSE")
    return "its certificate is not meant for a server. Reissue it with the usage serverAuth, and without nsCertType"
  if (/SELF_SIGNED|UNABLE_TO_(GET_ISSUER|VERIFY_LEAF)/.test(code))
    return "no trusted CA has signed its certificate. Check ca.crt or certificate-authority. If kubectl connects, reissue the certificate with another subject than its CA's"
  return /CERT|ERR_TLS|ERR_SSL_(?!EE_KEY)/.test(code) ? message : undefined
}

function findRootCause(thrown: unknown): { code: string; message: string } {
  let found = { code: "", message: thrown instanceof Error ? thrown.message : "unknown error" }
  let cause = thrown
  for (let depth = 0; depth < 8 && cause instanceof Error; depth++) {
    if ("code" in cause && typeof cause.code === "string") found = { code: cause.code, message: cause.message }
    cause = cause instanceof AggregateError ? cause.errors[0] : cause.cause
  }
  return found
}

/** Converts an error response to an `ApiFailure`. The body may be a Status object or a proxy's text. */
export function toResponseFailure(status: number, body: string, retryAfter: string | undefined): ApiFailure {
  const response = parseJson(body)
  const seconds = Number(retryAfter ?? getObjectAt(response, "details")["retryAfterSeconds"])
  return omitUndefined({
    kind: "refused",
    status,
    reason: isObject(response) ? asString(response["reason"]) : "",
    message: (isObject(response) && asString(response["message"])) || `the API server answered with status ${status}`,
    retryAfterMs: seconds > 0 ? Math.min(seconds, 300) * 1000 : undefined,
  })
}
