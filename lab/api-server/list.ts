import { omitUndefined } from "../../common/omit-undefined.ts"
import { forbiddenField } from "../../kubernetes/schema/causes.ts"
import { isJsonObject, type JsonObject } from "../../kubernetes/schema/json.ts"
import { toServedVersion } from "./forms.ts"
import { getApiVersion, type ServedKind } from "./kinds/kind.ts"
import { type KubeObject, omit, formatNamespacedName } from "./object.ts"
import { parseFieldSelector, parseLabelSelector, type ObjectPredicate } from "./selectors.ts"
import { badRequestError, expiredError, invalidOptionsError, tooLargeVersionError } from "./status.ts"
import type { Store } from "./store.ts"

export interface ListResult {
  readonly items: readonly KubeObject[]
  readonly metadata: JsonObject
}

/** Parses the label and field selectors of a request into a predicate on stored objects. */
export function parseSelectors(kind: ServedKind, query: URLSearchParams): ObjectPredicate {
  const labels = parseLabelSelector(query.get("labelSelector") ?? "")
  const fields = parseFieldSelector(kind, query.get("fieldSelector") ?? "")
  return (object) => labels(object) && fields(object)
}

/**
 * Parses the `resourceVersion` parameter.
 * @throws {ApiError} 400 if it is not a number.
 */
export function parseResourceVersion(query: URLSearchParams): number | undefined {
  const text = query.get("resourceVersion") ?? ""
  if (text === "") return undefined
  if (!/^\d{1,15}$/.test(text)) {
    throw badRequestError(
      `invalid resource version: resourceVersion: Invalid value: ${JSON.stringify(text)}: strconv.ParseUint: parsing ${JSON.stringify(text)}: invalid syntax`,
    )
  }
  return Number(text)
}

/**
 * Returns a list, or one page of it. Later pages show the state at the first page's revision.
 * @throws {ApiError} 400 for an invalid query, or 410 if the revision was compacted.
 */
export function listObjects(store: Store, kind: ServedKind, namespace: string, query: URLSearchParams): ListResult {
  const matches = parseSelectors(kind, query)
  const hasSelector = (query.get("labelSelector") ?? "") !== "" || (query.get("fieldSelector") ?? "") !== ""
  const limit = parseLimit(query)

  const token = query.get("continue") ?? ""
  const page = token === "" ? { revision: parseExactVersion(store, query), after: "" } : decodeToken(token)
  const revision = page.revision ?? store.revision
  const all =
    page.revision === undefined
      ? store.list(kind.storageKey, namespace)
      : store.listAt(kind.storageKey, namespace, revision)
  if (all === undefined) {
    throw expiredError(
      token === ""
        ? `The resourceVersion for the provided list is too old.`
        : "The provided continue parameter is too old to display a consistent list result. You must start a new list without the continue parameter.",
    )
  }

  const rest = all.filter(
    (object) => matches(object) && (page.after === "" || formatNamespacedName(object.metadata) > page.after),
  )
  const items = limit === 0 ? rest : rest.slice(0, limit)
  const last = items.at(-1)
  const more = rest.length - items.length
  const next = more > 0 && last !== undefined ? encodeToken(revision, formatNamespacedName(last.metadata)) : ""

  return {
    items: items.map((object) => toServedVersion(kind, object)),
    metadata: omitUndefined({
      resourceVersion: String(revision),
      continue: next !== "" || kind.isCustom ? next : undefined,
      remainingItemCount: next !== "" && !hasSelector ? more : undefined,
    }),
  }
}

/** Builds a list response. Items of built-in kinds omit `apiVersion` and `kind`. */
export function buildListBody(kind: ServedKind, result: ListResult): JsonObject {
  const items = kind.isCustom ? result.items : result.items.map((object) => omit(object, "apiVersion", "kind"))
  return { kind: kind.listKind, apiVersion: getApiVersion(kind), metadata: result.metadata, items }
}

function parseLimit(query: URLSearchParams): number {
  const text = query.get("limit") ?? ""
  if (text === "") return 0
  if (!/^\d{1,9}$/.test(text))
    throw badRequestError(`strconv.ParseInt: parsing ${JSON.stringify(text)}: invalid syntax`)
  return Number(text)
}

/** Returns the exact store revision that a list request asks for, or undefined for the current revision. */
function parseExactVersion(store: Store, query: URLSearchParams): number | undefined {
  const version = parseResourceVersion(query)
  if (version === undefined && query.has("resourceVersionMatch")) {
    const text = "resourceVersionMatch is forbidden unless resourceVersion is provided"
    throw invalidOptionsError("ListOptions", [forbiddenField("resourceVersionMatch", text)])
  }
  if (version === undefined || version === 0) return undefined
  if (version > store.revision) throw tooLargeVersionError(version, store.revision)
  return query.get("resourceVersionMatch") === "Exact" ? version : undefined
}

function encodeToken(revision: number, last: string): string {
  const token = { v: "meta.k8s.io/v1", rv: revision, start: `${last}\u0000` }
  return Buffer.from(JSON.stringify(token)).toString("base64url")
}

function decodeToken(text: string): { revision: number; after: string } {
  try {
    const token: unknown = JSON.parse(Buffer.from(text, "base64url").toString())
    if (isJsonObject(token) && Number.isSafeInteger(token["rv"]) && typeof token["start"] === "string") {
      return { revision: Number(token["rv"]), after: token["start"].split("\u0000")[0] ?? "" }
    }
  } catch {
    // Ignore the JSON error. The function throws the same Bad Request error for every invalid continue token.
  }
  throw badRequestError(`continue key is not valid: ${JSON.stringify(text.slice(0, 100))}`)
}
