import type { Log } from "../../../common/log.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { ok, type Result } from "../../../common/result.ts"
import type { ApiRequest, ApiClient } from "../connection/api-client.ts"
import type { Collection } from "../connection/collections.ts"
import { type ApiFailure, isNotFound } from "../connection/failure.ts"
import type { StartInformer } from "../watch/informer.ts"
import { asStringMap, getObjectAt, type JsonObject } from "../../../common/json.ts"
import { getResourceVersion, withOwnerReference } from "../connection/metadata.ts"
import type { PodOwnerLookup } from "./own-pod.ts"
import { type ReconcileResult, toReconcileResult } from "./reconciler.ts"
import type { Time } from "../connection/time.ts"

/** The dependencies of a reconciler that writes the Kubernetes objects of one kind. */
export interface WriterContext {
  readonly cluster: ApiClient
  readonly namespace: string
  readonly getOwnPod: PodOwnerLookup
  readonly startInformer: StartInformer
  readonly log: Log
  readonly time: Time
}

export const mergePatch = "application/merge-patch+json"

export type ObjectResult = Result<JsonObject, ApiFailure>
/** Sends a request as part of one reconcile, and returns the object in the response. */
export type SendRequest = (request: Omit<ApiRequest, "signal">) => Promise<ObjectResult>

/** A Kubernetes object that is owned by the Pod in which this process runs. `spec` is written only when the object is created. */
interface OwnedObject {
  readonly collection: Collection
  readonly name: string
  readonly labels: Readonly<Record<string, string>>
  readonly spec?: JsonObject
  /** Writes this object's status. `object` is the current copy from the API server. */
  readonly writeStatus: (object: JsonObject, send: SendRequest) => Promise<ObjectResult>
}

/**
 * Reconciles an object that this Pod owns. It creates the object if it is missing, corrects its metadata, and
 * then writes its status.
 */
export async function reconcileOwnedObject(
  { cluster, namespace, getOwnPod }: WriterContext,
  { collection: { path, resource, apiVersion, kind }, name, labels, spec, writeStatus }: OwnedObject,
  signal: AbortSignal,
): Promise<ReconcileResult> {
  let hasWritten = false
  const send: SendRequest = async (request) => {
    const response = await cluster.request({ ...request, signal })
    if (!response.ok) return response
    hasWritten ||= request.verb !== "get"
    return ok(getObjectAt(response.value))
  }
  const owner = await getOwnPod(signal)
  if (!owner.ok) return toReconcileResult(owner.error)

  let object = await send({ verb: "get", path: `${path}/${name}`, resource })
  if (!object.ok && isNotFound(object.error)) {
    const metadata = omitUndefined({
      name,
      namespace,
      labels,
      ownerReferences: owner.value && [owner.value],
    })
    object = await send({ verb: "create", path, resource, body: { apiVersion, kind, metadata, spec } })
  }
  if (!object.ok) return toReconcileResult(object.error)

  const current = getObjectAt(object.value, "metadata")
  const lacksLabels = Object.entries(labels).some(
    ([key, value]) => (asStringMap(current["labels"])[key] ?? "") !== value,
  )
  const ownerReferences = withOwnerReference(current["ownerReferences"], owner.value)
  if (ownerReferences !== undefined || lacksLabels) {
    const metadata = omitUndefined({
      resourceVersion: getResourceVersion(object.value),
      labels,
      ownerReferences,
    })
    object = await send({
      verb: "patch",
      path: `${path}/${name}`,
      resource,
      contentType: mergePatch,
      body: { metadata },
    })
  }
  if (object.ok) object = await writeStatus(object.value, send)
  return object.ok ? { kind: "done", hasWritten } : toReconcileResult(object.error)
}

/**
 * Reduces an object to its UID, labels, owner references and status. An informer can then ignore changes to other fields, such
 * as `resourceVersion`.
 */
export function pickReconciledFields(watchedObject: JsonObject): JsonObject {
  const { labels, ownerReferences, uid } = getObjectAt(watchedObject, "metadata")
  return { metadata: { labels, ownerReferences, uid }, status: watchedObject["status"] }
}
