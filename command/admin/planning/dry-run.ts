import { asObjectArray, asString, getObjectAt, isObject, type JsonObject } from "../../../common/json.ts"
import { truncateText } from "../../../common/plain-text.ts"
import type { ApiClient } from "../../../kubernetes/client/connection/api-client.ts"
import { defineCollection } from "../../../kubernetes/client/connection/collections.ts"
import { type ApiFailure, isNotFound } from "../../../kubernetes/client/connection/failure.ts"
import { mergePatch, requestObject } from "../../../kubernetes/client/connection/requests.ts"
import { webhookRules } from "../../../kubernetes/webhooks/rules.ts"
import { dropEmptyFields } from "../manifests/apply.ts"
import { type FieldPath, findDroppedFields } from "../manifests/dropped-fields.ts"
import { findPlaceholder } from "../manifests/input.ts"
import { getObjectId, isJudged, isMetalLBResource, isService } from "../manifests/objects.ts"
import type { Manifest } from "../manifests/parse.ts"

/** The API server's answer to the dry run of one manifest. */
export type DryRun =
  | { readonly outcome: "accepted" }
  | {
      /**
       * - `denied`: only Troupe's webhook objects, which has judged the cluster without the earlier manifests.
       * - `unasked`: the user may not write the object, or the answer would say nothing about it.
       * - `failed`: the API server could not decide.
       */
      readonly outcome: "refused" | "denied" | "unasked" | "failed"
      readonly reason: string
    }

const maxRequests = 8
const query = { dryRun: "All", fieldManager: "troupe-plan", fieldValidation: "Strict" }

/** Asks the API server whether it would accept the manifests that a plan judges. `namespace` is for objects that name none. */
export async function dryRunAll(
  cluster: Pick<ApiClient, "request">,
  manifests: readonly Manifest[],
  { namespace, installNamespace }: { readonly namespace: string; readonly installNamespace: string },
): Promise<ReadonlyMap<Manifest, DryRun>> {
  const listInput = (kind: string) => manifests.map(({ object }) => object).filter((object) => object["kind"] === kind)
  const namespaces = new Set(listInput("Namespace").map((object) => getObjectAt(object, "metadata")["name"]))
  const definitions = listInput("CustomResourceDefinition").map((object) => getObjectAt(object, "spec"))
  const discoveries = new Map<string, ReturnType<ApiClient["request"]>>()
  /** By the path of a collection. One refusal in the audit log is enough. */
  const forbidden = new Map<string, DryRun>()

  async function dryRun(object: JsonObject): Promise<DryRun> {
    const [apiVersion, kind] = [asString(object["apiVersion"]), asString(object["kind"])]
    const metadata = getObjectAt(object, "metadata")
    const isOurs = isMetalLBResource(object) || isService(object)
    const isDefinition = ({ group, names }: JsonObject) =>
      apiVersion.startsWith(`${asString(group)}/`) && getObjectAt(names)["kind"] === kind
    if (definitions.some(isDefinition)) return unasked("its CRD is among the manifests")
    if ("sops" in object || (!isOurs && findPlaceholder(object))) return unasked("it is encrypted or not rendered")
    // These become parts of a path.
    if (!/^([\w-][\w.-]*\/)?\w+$/.test(apiVersion)) return { outcome: "refused", reason: "the apiVersion is invalid" }
    const name = asString(metadata["name"])
    const home = getObjectId(object, installNamespace).namespace
    const own = isMetalLBResource(object) || kind === "Secret" ? home : asString(metadata["namespace"]) || namespace
    if ([name, own].some((part) => /^\.{0,2}$|[/%]/.test(part))) return unasked("it has no name that can be asked for")

    const path = `/${apiVersion.includes("/") ? "apis" : "api"}/${apiVersion}`
    if (!discoveries.has(path)) discoveries.set(path, cluster.request({ verb: "get", path, resource: "discovery" }))
    const discovered = await discoveries.get(path)
    if (discovered?.ok === false && !isNotFound(discovered.error)) return toDryRun(discovered.error, object)
    const resource = asObjectArray(getObjectAt(discovered, "value")["resources"]).find(
      (one) => one["kind"] === kind && !asString(one["name"]).includes("/"),
    )
    if (resource === undefined)
      return { outcome: "refused", reason: `the cluster has no kind ${kind} in ${apiVersion}` }
    // An extension API server must implement dry runs itself, and some store the object.
    if (!isJudged(object, installNamespace)) return unasked("the plan does not judge its kind")

    const scope = resource["namespaced"] === true ? own : undefined
    const collection = defineCollection(
      apiVersion,
      asString(resource["name"]),
      kind,
      scope && encodeURIComponent(scope),
    )
    const known = forbidden.get(collection.path)
    if (known !== undefined) return known

    const target = encodeURIComponent(name)
    const present = await requestObject(cluster, collection, { verb: "get", name: target })
    const answer = present.ok
      ? await requestObject(cluster, collection, {
          verb: "patch",
          name: target,
          query,
          contentType: mergePatch,
          body: findDroppedFields(present.value, object).certain.reduce(
            (patch, field) => setNull(patch, field),
            dropEmptyItems(object),
          ),
        })
      : isNotFound(present.error)
        ? await requestObject(cluster, collection, { verb: "create", query, body: dropEmptyFields(object) })
        : present
    if (answer.ok) return { outcome: "accepted" }
    if (isNotFound(answer.error) && namespaces.has(scope)) return unasked("its Namespace is among the manifests")
    const result = toDryRun(answer.error, object)
    if (result.outcome === "unasked" && present.ok) forbidden.set(collection.path, result)
    return result
  }

  const answers = new Map<Manifest, DryRun>()
  const queue = manifests.values()
  const work = async () => {
    for (const manifest of queue) answers.set(manifest, await dryRun(manifest.object))
  }
  await Promise.all(Array.from({ length: maxRequests }, work))
  return answers
}

const unasked = (reason: string): DryRun => ({ outcome: "unasked", reason })

/** In a merge patch, null removes a field, except within a list. */
const dropEmptyItems = (object: JsonObject): JsonObject =>
  Object.fromEntries(
    Object.entries(object).map(([key, value]) => [
      key,
      isObject(value) ? dropEmptyItems(value) : dropEmptyFields(value),
    ]),
  )

/** Makes a merge patch remove a field. If the patch lacks a map of the spec around it, that map goes too. */
function setNull(patch: JsonObject, [key = "", ...below]: FieldPath, depth = 0): JsonObject {
  const isWhole =
    below.length === 0 || (depth > 0 && !isObject(patch[key]) && key !== "labels" && key !== "annotations")
  return { ...patch, [key]: isWhole ? null : setNull(getObjectAt(patch[key]), below, depth + 1) }
}

function toDryRun(failure: ApiFailure, object: JsonObject): DryRun {
  const { message } = failure
  const status = failure.kind === "refused" ? failure.status : 0
  // An admission policy can answer with 403 too, but only an authorizer names the user. A proxy gives no reason.
  if (failure.kind === "refused" && [403, 405].includes(status) && (failure.reason === "" || /\buser "/i.test(message)))
    return unasked("you may not write it")
  if (message.includes("does not support dry run")) return unasked("a webhook does not support dry runs")

  // The API server quotes a patch that it cannot decode, and a policy can quote any field.
  const password = asString(getObjectAt(object, "spec")["password"])
  const text = message.replace(/patch: Invalid value: "[^]*": (?=strict decoding|json:|unrecognized|cannot )/, "")
  const isSecret =
    object["kind"] === "Secret" || (password !== "" && text.includes(password)) || /patch: Invalid/.test(text)
  const reason = isSecret
    ? `the API server answers with status ${status}. Its message may quote a secret. A server-side dry run with kubectl shows it`
    : truncateText(text, 1000)
  if (webhookRules.some(({ name }) => message.includes(`"${name}" denied`))) return { outcome: "denied", reason }
  const isRefusal = [400, 403, 404, 413, 422].includes(status) || message.includes("denied the request")
  return { outcome: isRefusal ? "refused" : "failed", reason }
}
