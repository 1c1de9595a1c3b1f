import { omitUndefined } from "../../common/omit-undefined.ts"
import { ok, type Result } from "../../common/result.ts"
import type { KubernetesApiRequest, ApiServerClient } from "./cluster.ts"
import type { ApiResourceCollection } from "./collections.ts"
import { type ApiFailure, isNotFound } from "./failure.ts"
import type { Informer } from "./informer.ts"
import { asStringMap, getObjectAt, type JsonObject } from "./json.ts"
import type { ApiClientLogger } from "./log.ts"
import { getResourceVersion, replacePodOwnerReference } from "./metadata.ts"
import type { PodOwnerReferenceGetter } from "./own-pod.ts"
import { type ReconcileResult, toReconcileResult } from "./reconciler.ts"
import type { ApiClientClock } from "./time.ts"

/** The dependencies of a reconciler that writes the Kubernetes objects of one kind. */
export interface KubernetesObjectWriterDependencies {
  readonly cluster: ApiServerClient
  readonly namespace: string
  readonly getOwnPod: PodOwnerReferenceGetter
  /** Starts an informer. It is stopped when the `KubernetesWatchAndWriteApi` is stopped. */
  readonly startInformer: <T>(
    collection: ApiResourceCollection,
    keep: (object: JsonObject) => T | undefined,
  ) => Informer<T>
  readonly log: ApiClientLogger
  readonly time: ApiClientClock
}

export const mergePatchContentType = "application/merge-patch+json"

export type ApiObjectResult = Result<JsonObject, ApiFailure>
/** Sends a request as part of one reconcile, and returns the object in the response. */
export type ApiRequestSender = (request: Omit<KubernetesApiRequest, "signal">) => Promise<ApiObjectResult>

/** A Kubernetes object that is owned by the Pod in which this process runs. `spec` is written only when the object is created. */
interface OwnedObject {
  readonly collection: ApiResourceCollection
  readonly name: string
  readonly labels: Readonly<Record<string, string>>
  readonly spec?: JsonObject
  /** Writes this object's status. `object` is the current copy from the API server. */
  readonly writeStatus: (object: JsonObject, send: ApiRequestSender) => Promise<ApiObjectResult>
}

/**
 * Reconciles an object that this Pod owns. It creates the object if it is missing, corrects its labels and owner reference, and
 * then writes its status.
 */
export async function reconcileObjectOwnedByThisPod(
  { cluster, namespace, getOwnPod }: KubernetesObjectWriterDependencies,
  { collection: { path, resource, apiVersion, kind }, name, labels, spec, writeStatus }: OwnedObject,
  signal: AbortSignal,
): Promise<ReconcileResult> {
  let hasWritten = false
  const send: ApiRequestSender = async (request) => {
    const response = await cluster.request({ ...request, signal })
    if (!response.ok) return response
    hasWritten ||= request.verb !== "get"
    return ok(getObjectAt(response.value))
  }
  const owner = await getOwnPod(signal)
  if (!owner.ok) return toReconcileResult(owner.error)

  let object = await send({ verb: "get", path: `${path}/${name}`, resource })
  if (!object.ok && isNotFound(object.error)) {
    const metadata = omitUndefined({ name, namespace, labels, ownerReferences: owner.value && [owner.value] })
    object = await send({ verb: "create", path, resource, body: { apiVersion, kind, metadata, spec } })
  }
  if (!object.ok) return toReconcileResult(object.error)

  const current = getObjectAt(object.value, "metadata")
  const currentLabels = asStringMap(current["labels"])
  const ownerReferences = replacePodOwnerReference(current["ownerReferences"], owner.value)
  if (ownerReferences !== undefined || Object.entries(labels).some(([key, value]) => currentLabels[key] !== value)) {
    const metadata = omitUndefined({ resourceVersion: getResourceVersion(object.value), labels, ownerReferences })
    object = await send({
      verb: "patch",
      path: `${path}/${name}`,
      resource,
      contentType: mergePatchContentType,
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
export function keepOnlyFieldsNeededToReconcile(watchedObject: JsonObject): JsonObject {
  const { labels, ownerReferences, uid } = getObjectAt(watchedObject, "metadata")
  return { metadata: { labels, ownerReferences, uid }, status: watchedObject["status"] }
}
