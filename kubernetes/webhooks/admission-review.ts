import { omitUndefined } from "../../common/omit-undefined.ts"
import { err, ok, type Result } from "../../common/result.ts"
import { parseResource } from "../client/watch/parse/resource.ts"
import { isObject, type JsonObject, getObjectAt, asString } from "../../common/json.ts"
import type { ReviewResult, ReviewRequest } from "./review.ts"
import type { Operation, WebhookRule } from "./rules.ts"

/** The request of an AdmissionReview. */
export interface AdmissionRequest {
  readonly apiVersion: string
  readonly uid: string
  readonly request: JsonObject
}

const versions = ["admission.k8s.io/v1", "admission.k8s.io/v1beta1"]
const operations: readonly string[] = ["CREATE", "UPDATE", "DELETE"] satisfies Operation[]

/** Parses an AdmissionReview. The error is a message for the client. */
export function readAdmissionReview(body: unknown): Result<AdmissionRequest, string> {
  const { apiVersion, kind } = getObjectAt(body)
  if (kind !== "AdmissionReview" || typeof apiVersion !== "string" || !versions.includes(apiVersion))
    return err(`the request body is not an AdmissionReview with apiVersion ${versions.join(" or ")}`)
  const request = getObjectAt(body, "request")
  const uid = asString(request["uid"])
  return uid === "" ? err("the AdmissionReview has no request.uid") : ok({ apiVersion, uid, request })
}

/** Extracts the object to validate from an admission request. If it violates the schema, the error names the invalid fields. */
export function readReviewRequest(
  { request }: AdmissionRequest,
  { kind, version }: WebhookRule,
): Result<ReviewRequest, string> {
  const operation = asString(request["operation"])
  if (!operations.includes(operation))
    return err(`request.operation ${JSON.stringify(operation)} is not CREATE, UPDATE or DELETE`)
  const field = operation === "DELETE" ? "oldObject" : "object"
  const object = request[field]
  if (!isObject(object)) return err(`request.${field} of the AdmissionReview is not an object`)
  const apiVersion = `metallb.io/${version}`
  if (object["kind"] !== kind || object["apiVersion"] !== apiVersion)
    return err(`request.${field} is not a valid ${kind} of ${apiVersion}`)
  const parsed = parseResource(object, kind)
  // Allow deleting an object that violates the schema. Only the object's name is needed to validate a deletion.
  if (parsed.violations !== undefined && operation !== "DELETE")
    return err(`${kind} ${parsed.name}: ${parsed.violations.map(({ message }) => message).join("; ")}`)
  const namespace = asString(getObjectAt(object, "metadata")["namespace"]) || asString(request["namespace"])
  const name = parsed.name || asString(request["name"])
  const old = operation === "UPDATE" ? request["oldObject"] : undefined
  const previous = kind === "IPAddressPool" && isObject(old) ? parseResource(old, kind) : undefined
  return ok(
    omitUndefined({ kind, operation: operation as Operation, namespace, object: { ...parsed, name }, previous }),
  )
}

/** Builds the AdmissionReview that allows or denies a request. */
export function buildAdmissionResponse({ apiVersion, uid }: AdmissionRequest, review: ReviewResult): JsonObject {
  const response =
    review.decision === "allowed"
      ? { allowed: true, status: { code: 200 }, warnings: review.warnings.length > 0 ? review.warnings : undefined }
      : { allowed: false, status: { code: 403, reason: "Forbidden", message: review.text } }
  return { apiVersion, kind: "AdmissionReview", response: omitUndefined({ uid, ...response }) }
}

/** Builds the response for a request that could not be processed. `code` is an HTTP status. */
export function buildAdmissionError(request: AdmissionRequest | undefined, code: number, message: string): JsonObject {
  const { apiVersion = "admission.k8s.io/v1", uid = "" } = request ?? {}
  return { apiVersion, kind: "AdmissionReview", response: { uid, allowed: false, status: { code, message } } }
}
