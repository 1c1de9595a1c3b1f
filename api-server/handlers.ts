import { omitUndefined } from "../common/omit-undefined.ts"
import { parseObject, parsePatch, parseYamlText } from "./body.ts"
import type { DeleteOptions } from "./deletion.ts"
import { listObjects, buildListBody } from "./list.ts"
import type { ResponseFormat } from "./negotiate.ts"
import { getAtPath, isObject, type JsonObject, type KubeObject, getStringAt } from "./object.ts"
import { applyJsonPatch } from "./patch/json.ts"
import { applyMergePatch } from "./patch/merge.ts"
import { applyStrategicMergePatch } from "./patch/strategic.ts"
import { toStoreKey, type ResourceStore, type RequestTarget, type ObjectWriteResult } from "./resources.ts"
import { handleAuthReview } from "./reviews.ts"
import {
  badRequestError,
  forbiddenField,
  invalidOptionsError,
  methodNotAllowedError,
  unsupportedMediaTypeError,
  buildStatusDetails,
} from "./status.ts"
import type { Store } from "./store.ts"
import { applyScale, toScale, issueToken } from "./subresources.ts"
import { type IncludeObject, toPartialObjectMetadata, buildTableResponse } from "./table.ts"

export interface ResourceRequest {
  readonly method: string
  readonly target: RequestTarget
  readonly query: URLSearchParams
  readonly mediaType: string
  readonly body: Buffer
  readonly wanted: ResponseFormat
}

export interface ResourceResponse {
  readonly code: number
  readonly body: JsonObject
}

/** Handles all resource requests except watches. Its methods throw `ApiError`. */
export class ResourceHandlers {
  readonly #store: Store
  readonly #resources: ResourceStore
  readonly #nowMs: () => number

  constructor(store: Store, resources: ResourceStore, nowMs: () => number) {
    this.#store = store
    this.#resources = resources
    this.#nowMs = nowMs
  }

  answer(call: ResourceRequest): ResourceResponse {
    const { kind, name, namespace, subresource } = call.target
    // Requests across all namespaces are read-only.
    const reads = call.method === "GET" || call.method === "HEAD"
    if (kind.namespaced && namespace === "" && !reads) throw methodNotAllowedError()
    if (subresource !== "" && call.method === "DELETE") throw methodNotAllowedError()
    if (subresource === "scale") return this.#scale(call)
    if (subresource === "token") return this.#token(call)
    switch (call.method) {
      case "GET":
      case "HEAD":
        requireVerb(call, name === "" ? "list" : "get")
        return name === "" ? this.#list(call) : this.#shown(call, 200, this.#resources.get(call.target))
      case "POST":
        if (name !== "") throw methodNotAllowedError()
        requireVerb(call, "create")
        return this.#create(call)
      case "PUT": {
        if (name === "") throw methodNotAllowedError()
        requireVerb(call, "update")
        const body = parseObject(call.body, call.mediaType, kind.kind, kind.custom)
        return this.#written(
          call,
          this.#resources.update(call.target, () => body as KubeObject, { replace: true }),
        )
      }
      case "PATCH":
        if (name === "") throw methodNotAllowedError()
        requireVerb(call, "patch")
        return this.#written(call, this.#patch(call))
      case "DELETE":
        requireVerb(call, name === "" ? "deletecollection" : "delete")
        return name === "" ? this.#deleteCollection(call) : this.#delete(call)
      default:
        throw methodNotAllowedError()
    }
  }

  /** Returns a function that renders watch events in the format that the client requested. */
  show(call: ResourceRequest): (object: KubeObject, first: boolean) => JsonObject {
    const { as, version } = call.wanted
    // An invalid query must fail before the watch starts.
    includeIn(call.query)
    if (as === "object") return (object) => object
    if (as !== "Table") return (object) => toPartialObjectMetadata(object, version)
    return (object, first) => this.#toTable(call, [object], { resourceVersion: object.metadata.resourceVersion }, first)
  }

  #create(call: ResourceRequest): ResourceResponse {
    const { kind } = call.target
    const body = parseObject(call.body, call.mediaType, kind.kind, kind.custom)
    if (kind.verbs.length === 1) {
      const answer = handleAuthReview(
        kind.resource,
        typeof body === "object" && body !== null ? (body as JsonObject) : {},
      )
      if (answer === undefined) throw methodNotAllowedError()
      return { code: 201, body: answer }
    }
    return this.#shown(call, 201, this.#resources.create(call.target, body))
  }

  #scale(call: ResourceRequest): ResourceResponse {
    const target = { ...call.target, subresource: "" }
    const answered = (object: KubeObject): ResourceResponse => ({ code: 200, body: toScale(object) })
    if (call.method === "GET" || call.method === "HEAD") return answered(this.#resources.get(target))
    const patches = call.method === "PATCH" && call.mediaType === "application/merge-patch+json"
    if (!patches && call.method !== "PUT") throw methodNotAllowedError()
    const change = patches ? parsePatch(call.body) : parseObject(call.body, call.mediaType, "Scale", false)
    return answered(this.#resources.update(target, (old) => applyScale(old, change), { replace: false }).object)
  }

  #token(call: ResourceRequest): ResourceResponse {
    if (call.method !== "POST") throw methodNotAllowedError()
    const request = parseObject(call.body, call.mediaType, "TokenRequest", false)
    const account = this.#resources.get({ ...call.target, subresource: "" })
    return { code: 201, body: issueToken(account, isObject(request) ? request : {}, this.#nowMs()) }
  }

  #patch(call: ResourceRequest): ObjectWriteResult {
    const { target } = call
    const { kind } = target
    if (call.query.has("force") && call.mediaType !== "application/apply-patch+yaml")
      throw invalidOptionsError("PatchOptions", [forbiddenField("force", "may not be specified for non-apply patch")])
    const change = (patch: (object: KubeObject, by: unknown) => unknown): ObjectWriteResult => {
      const by = parsePatch(call.body)
      return this.#resources.update(target, (old) => patch(old, by) as KubeObject, { replace: false })
    }
    switch (call.mediaType) {
      case "application/merge-patch+json":
        return change((old, by) => {
          if (!isObject(by)) throw badRequestError("error decoding patch: the patch is not an object")
          return applyMergePatch(old, by)
        })
      case "application/json-patch+json":
        return change(applyJsonPatch)
      case "application/apply-patch+yaml":
        return this.#resources.apply(target, parseYamlText(call.body), call.query.get("force") === "true")
      case "application/strategic-merge-patch+json":
        if (!kind.custom) return change((old, by) => applyStrategicMergePatch(kind.schema, old, by))
        break
      default:
        break
    }
    throw unsupportedMediaTypeError([
      "application/json-patch+json",
      "application/merge-patch+json",
      ...(kind.custom ? [] : ["application/strategic-merge-patch+json"]),
      "application/apply-patch+yaml",
    ])
  }

  #list(call: ResourceRequest): ResourceResponse {
    const { kind, namespace } = call.target
    const result = listObjects(this.#store, kind, namespace, call.query)
    const { as, version } = call.wanted
    if (as === "Table") {
      const { continue: next, ...rest } = result.metadata
      const metadata = next === "" || next === undefined ? rest : result.metadata
      return { code: 200, body: this.#toTable(call, result.items, metadata) }
    }
    if (as !== "object") {
      const items = result.items.map((object) => toPartialObjectMetadata(object, version))
      const apiVersion = `meta.k8s.io/${version}`
      return { code: 200, body: { kind: "PartialObjectMetadataList", apiVersion, metadata: result.metadata, items } }
    }
    return { code: 200, body: buildListBody(kind, result) }
  }

  #delete(call: ResourceRequest): ResourceResponse {
    const { target } = call
    const { kind } = target
    const options = deleteOptions(call)
    const dryRun = target.dryRun || options.dryRun
    const { object, isRemoved } = this.#resources.delete({ ...target, dryRun }, options)
    if (!isRemoved || kind.rules.deleteReturnsObject === true) return this.#shown(call, 200, object)
    const details = buildStatusDetails(kind, target.name, { uid: object.metadata.uid })
    return { code: 200, body: { kind: "Status", apiVersion: "v1", metadata: {}, status: "Success", details } }
  }

  #deleteCollection(call: ResourceRequest): ResourceResponse {
    const { target } = call
    const { kind, namespace } = target
    const options = deleteOptions(call)
    const result = listObjects(this.#store, kind, namespace, call.query)
    for (const { metadata } of result.items) {
      const one = { ...target, namespace: metadata.namespace ?? "", name: metadata.name ?? "" }
      // An earlier deletion may have cascaded to this object.
      if (this.#store.get(toStoreKey(one)) !== undefined)
        this.#resources.delete({ ...one, dryRun: target.dryRun || options.dryRun }, {})
    }
    return { code: 200, body: buildListBody(kind, result) }
  }

  #written(call: ResourceRequest, written: ObjectWriteResult): ResourceResponse {
    return this.#shown(call, written.created ? 201 : 200, written.object)
  }

  #shown(call: ResourceRequest, code: number, object: KubeObject): ResourceResponse {
    const { as, version } = call.wanted
    const { resourceVersion } = object.metadata
    if (as === "Table") return { code, body: this.#toTable(call, [object], { resourceVersion }) }
    return { code, body: as === "PartialObjectMetadata" ? toPartialObjectMetadata(object, version) : object }
  }

  #toTable(call: ResourceRequest, rows: readonly KubeObject[], metadata: JsonObject, columns = true): JsonObject {
    const { version } = call.wanted
    const include = includeIn(call.query)
    return buildTableResponse(call.target.kind, rows, { metadata, version, include, nowMs: this.#nowMs(), columns })
  }
}

function requireVerb(call: ResourceRequest, verb: string): void {
  if (!call.target.kind.verbs.includes(verb)) throw methodNotAllowedError()
}

function includeIn(query: URLSearchParams): IncludeObject {
  const text = query.get("includeObject") ?? ""
  if (text === "" || text === "Metadata") return "Metadata"
  if (text === "None" || text === "Object") return text
  throw badRequestError(`unrecognized includeObject value: ${JSON.stringify(text)}`)
}

function deleteOptions(call: ResourceRequest): DeleteOptions & { readonly dryRun: boolean } {
  if (call.body.length === 0) return { dryRun: false }
  const body = parseObject(call.body, call.mediaType, "DeleteOptions", false)
  const uid = getStringAt(body, "preconditions", "uid")
  const resourceVersion = getStringAt(body, "preconditions", "resourceVersion")
  const dryRun = getAtPath(body, "dryRun")
  return omitUndefined({
    uid: uid || undefined,
    resourceVersion: resourceVersion || undefined,
    dryRun: Array.isArray(dryRun) && dryRun.includes("All"),
  })
}
