import { omitUndefined } from "../../common/omit-undefined.ts"
import { forbiddenField } from "../../kubernetes/schema/causes.ts"
import { isJsonObject, type JsonObject } from "../../kubernetes/schema/json.ts"
import { parseObject, parsePatch, parseYamlText } from "./body.ts"
import type { DeleteOptions } from "./deletion.ts"
import { listObjects, buildListBody } from "./list.ts"
import type { ResponseFormat } from "./negotiate.ts"
import { getValueAt, type KubeObject, getStringAt } from "./object.ts"
import { applyJsonPatch } from "./patch/json.ts"
import { applyMergePatch } from "./patch/merge.ts"
import { applyStrategicMergePatch } from "./patch/strategic.ts"
import { toStoreKey, type ResourceStore, type RequestTarget, type ObjectWriteResult } from "./resources.ts"
import { handleAuthReview } from "./reviews.ts"
import {
  badRequestError,
  invalidOptionsError,
  methodNotAllowedError,
  mediaTypeError,
  buildApiStatusDetails,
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
  readonly format: ResponseFormat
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

  handle(call: ResourceRequest): ResourceResponse {
    const { kind, name, namespace, subresource } = call.target
    const isRead = call.method === "GET" || call.method === "HEAD"
    if (kind.isNamespaced && namespace === "" && !isRead) throw methodNotAllowedError()
    if (subresource !== "" && call.method === "DELETE") throw methodNotAllowedError()
    if (subresource === "scale") return this.#handleScale(call)
    if (subresource === "token") return this.#handleToken(call)

    switch (call.method) {
      case "GET":
      case "HEAD":
        requireVerb(call, name === "" ? "list" : "get")
        return name === "" ? this.#list(call) : this.#respond(call, 200, this.#resources.get(call.target))
      case "POST":
        if (name !== "") throw methodNotAllowedError()
        requireVerb(call, "create")
        return this.#create(call)
      case "PUT": {
        if (name === "") throw methodNotAllowedError()
        requireVerb(call, "update")
        const body = parseObject(call.body, call.mediaType, kind.kind, kind.isCustom)
        return this.#respondToWrite(
          call,
          this.#resources.update(call.target, () => body as KubeObject, { isReplace: true }),
        )
      }
      case "PATCH":
        if (name === "") throw methodNotAllowedError()
        requireVerb(call, "patch")
        return this.#respondToWrite(call, this.#patch(call))
      case "DELETE":
        requireVerb(call, name === "" ? "deletecollection" : "delete")
        return name === "" ? this.#deleteCollection(call) : this.#delete(call)
      default:
        throw methodNotAllowedError()
    }
  }

  /** Returns a function that renders watch events in the format that the client requested. */
  createWatchRenderer(call: ResourceRequest): (object: KubeObject, isFirst: boolean) => JsonObject {
    const { as, version } = call.format
    // An invalid query must fail before the watch starts.
    parseIncludeObject(call.query)
    if (as === "object") return (object) => object
    if (as !== "Table") return (object) => toPartialObjectMetadata(object, version)
    return (object, isFirst) =>
      this.#toTable(call, [object], { resourceVersion: object.metadata.resourceVersion }, isFirst)
  }

  #create(call: ResourceRequest): ResourceResponse {
    const { kind } = call.target
    const body = parseObject(call.body, call.mediaType, kind.kind, kind.isCustom)
    if (kind.verbs.length === 1) {
      const review = handleAuthReview(
        kind.resource,
        typeof body === "object" && body !== null ? (body as JsonObject) : {},
      )
      if (review === undefined) throw methodNotAllowedError()
      return { code: 201, body: review }
    }
    return this.#respond(call, 201, this.#resources.create(call.target, body))
  }

  #handleScale(call: ResourceRequest): ResourceResponse {
    const target = { ...call.target, subresource: "" }
    const respond = (object: KubeObject): ResourceResponse => ({ code: 200, body: toScale(object) })
    if (call.method === "GET" || call.method === "HEAD") return respond(this.#resources.get(target))
    const isPatch = call.method === "PATCH" && call.mediaType === "application/merge-patch+json"
    if (!isPatch && call.method !== "PUT") throw methodNotAllowedError()
    const change = isPatch ? parsePatch(call.body) : parseObject(call.body, call.mediaType, "Scale", false)
    return respond(this.#resources.update(target, (old) => applyScale(old, change), { isReplace: false }).object)
  }

  #handleToken(call: ResourceRequest): ResourceResponse {
    if (call.method !== "POST") throw methodNotAllowedError()
    const request = parseObject(call.body, call.mediaType, "TokenRequest", false)
    const account = this.#resources.get({ ...call.target, subresource: "" })
    return {
      code: 201,
      body: issueToken(account, isJsonObject(request) ? request : {}, this.#nowMs()),
    }
  }

  #patch(call: ResourceRequest): ObjectWriteResult {
    const { target } = call
    const { kind } = target
    if (call.query.has("force") && call.mediaType !== "application/apply-patch+yaml")
      throw invalidOptionsError("PatchOptions", [forbiddenField("force", "may not be specified for non-apply patch")])

    const change = (patch: (object: KubeObject, body: unknown) => unknown): ObjectWriteResult => {
      const body = parsePatch(call.body)
      return this.#resources.update(target, (old) => patch(old, body) as KubeObject, { isReplace: false })
    }

    switch (call.mediaType) {
      case "application/merge-patch+json":
        return change((old, body) => {
          if (!isJsonObject(body)) throw badRequestError("error decoding patch: the patch is not an object")
          return applyMergePatch(old, body)
        })
      case "application/json-patch+json":
        return change(applyJsonPatch)
      case "application/apply-patch+yaml":
        return this.#resources.apply(target, parseYamlText(call.body), call.query.get("force") === "true")
      case "application/strategic-merge-patch+json":
        if (!kind.isCustom) return change((old, body) => applyStrategicMergePatch(kind.schema, old, body))
        break
      default:
        break
    }

    throw mediaTypeError([
      "application/json-patch+json",
      "application/merge-patch+json",
      ...(kind.isCustom ? [] : ["application/strategic-merge-patch+json"]),
      "application/apply-patch+yaml",
    ])
  }

  #list(call: ResourceRequest): ResourceResponse {
    const { kind, namespace } = call.target
    const result = listObjects(this.#store, kind, namespace, call.query)
    const { as, version } = call.format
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
    const options = parseDeleteOptions(call)
    const isDryRun = target.isDryRun || options.isDryRun
    const { object, isRemoved } = this.#resources.delete({ ...target, isDryRun }, options)
    if (!isRemoved || kind.rules.returnsDeleted === true) return this.#respond(call, 200, object)
    const details = buildApiStatusDetails(kind, target.name, { uid: object.metadata.uid })
    return { code: 200, body: { kind: "Status", apiVersion: "v1", metadata: {}, status: "Success", details } }
  }

  #deleteCollection(call: ResourceRequest): ResourceResponse {
    const { target } = call
    const { kind, namespace } = target
    const options = parseDeleteOptions(call)
    const result = listObjects(this.#store, kind, namespace, call.query)
    for (const { metadata } of result.items) {
      const item = { ...target, namespace: metadata.namespace ?? "", name: metadata.name ?? "" }
      // Skip the object if deleting an earlier object has already deleted this one too.
      if (this.#store.get(toStoreKey(item)) !== undefined)
        this.#resources.delete({ ...item, isDryRun: target.isDryRun || options.isDryRun }, {})
    }
    return { code: 200, body: buildListBody(kind, result) }
  }

  #respondToWrite(call: ResourceRequest, written: ObjectWriteResult): ResourceResponse {
    return this.#respond(call, written.isCreated ? 201 : 200, written.object)
  }

  #respond(call: ResourceRequest, code: number, object: KubeObject): ResourceResponse {
    const { as, version } = call.format
    const { resourceVersion } = object.metadata
    if (as === "Table") return { code, body: this.#toTable(call, [object], { resourceVersion }) }
    return { code, body: as === "PartialObjectMetadata" ? toPartialObjectMetadata(object, version) : object }
  }

  #toTable(call: ResourceRequest, rows: readonly KubeObject[], metadata: JsonObject, hasColumns = true): JsonObject {
    const { version } = call.format
    const include = parseIncludeObject(call.query)
    return buildTableResponse(call.target.kind, rows, { metadata, version, include, nowMs: this.#nowMs(), hasColumns })
  }
}

function requireVerb(call: ResourceRequest, verb: string): void {
  if (!call.target.kind.verbs.includes(verb)) throw methodNotAllowedError()
}

function parseIncludeObject(query: URLSearchParams): IncludeObject {
  const text = query.get("includeObject") ?? ""
  if (text === "" || text === "Metadata") return "Metadata"
  if (text === "None" || text === "Object") return text
  throw badRequestError(`unrecognized includeObject value: ${JSON.stringify(text)}`)
}

function parseDeleteOptions(call: ResourceRequest): DeleteOptions & { readonly isDryRun: boolean } {
  if (call.body.length === 0) return { isDryRun: false }
  const body = parseObject(call.body, call.mediaType, "DeleteOptions", false)
  const uid = getStringAt(body, "preconditions", "uid")
  const resourceVersion = getStringAt(body, "preconditions", "resourceVersion")
  const dryRun = getValueAt(body, "dryRun")
  return omitUndefined({
    uid: uid || undefined,
    resourceVersion: resourceVersion || undefined,
    isDryRun: Array.isArray(dryRun) && dryRun.includes("All"),
  })
}
