import type { Log } from "../../../common/log.ts"
import type { ApiClient } from "../connection/api-client.ts"
import type { Collection } from "../connection/collections.ts"
import { isNotFound } from "../connection/failure.ts"
import type { StartInformer } from "../watch/informer.ts"
import { type JsonObject, asObjectArray } from "../../../common/json.ts"
import { withOwnerReference } from "../connection/metadata.ts"
import type { PodOwnerLookup } from "./own-pod.ts"
import { type ReconcileResult, toReconcileResult } from "./reconciler.ts"
import type { Time } from "../connection/time.ts"
import type { ApiObject } from "../../objects.ts"
import { type ObjectRequest, type ObjectResult, mergePatch, requestObject } from "../connection/requests.ts"

/** The dependencies of a reconciler that writes the Kubernetes objects of one kind. */
export interface WriterContext {
  readonly cluster: ApiClient
  readonly namespace: string
  readonly getOwnPod: PodOwnerLookup
  readonly startInformer: StartInformer
  readonly log: Log
  readonly time: Time
}

/** Sends a request as part of one reconcile, and returns the object in the response. */
export type SendRequest = (request: ObjectRequest) => Promise<ObjectResult>

/** A Kubernetes object that is owned by the Pod in which this process runs. `spec` is written only when the object is created. */
interface OwnedObject {
  readonly collection: Collection
  readonly name: string
  readonly labels: Readonly<Record<string, string>>
  readonly spec?: JsonObject
  /** Writes this object's status. `object` is the current copy from the API server. */
  readonly writeStatus: (object: ApiObject, send: SendRequest) => Promise<ObjectResult>
}

/**
 * Reconciles an object that this Pod owns. It creates the object if it is missing, corrects its metadata, and
 * then writes its status.
 */
export async function reconcileOwnedObject(
  { cluster, namespace, getOwnPod }: WriterContext,
  { collection, name, labels, spec, writeStatus }: OwnedObject,
  signal: AbortSignal,
): Promise<ReconcileResult> {
  const { apiVersion, kind } = collection
  let hasWritten = false
  const send: SendRequest = async (request) => {
    const response = await requestObject(cluster, collection, { ...request, signal })
    hasWritten ||= response.ok && request.verb !== "get"
    return response
  }
  const owner = await getOwnPod(signal)
  if (!owner.ok) return toReconcileResult(owner.error)

  let object = await send({ verb: "get", name })
  if (!object.ok && isNotFound(object.error)) {
    const metadata: ApiObject["metadata"] = { name, namespace, labels, ownerReferences: owner.value && [owner.value] }
    object = await send({ verb: "create", body: { apiVersion, kind, metadata, spec } })
  }
  if (!object.ok) return toReconcileResult(object.error)

  const current = object.value.metadata ?? {}
  const lacksLabels = Object.entries(labels).some(([key, value]) => (current.labels?.[key] ?? "") !== value)
  const ownerReferences = withOwnerReference(asObjectArray(current.ownerReferences), owner.value)
  if (ownerReferences !== undefined || lacksLabels) {
    const body: ApiObject = { metadata: { resourceVersion: current.resourceVersion, labels, ownerReferences } }
    object = await send({ verb: "patch", name, contentType: mergePatch, body })
  }
  if (object.ok) object = await writeStatus(object.value, send)
  return object.ok ? { kind: "done", hasWritten } : toReconcileResult(object.error)
}

/**
 * Reduces an object to its UID, labels, owner references and status. An informer can then ignore changes to other fields, such
 * as `resourceVersion`.
 */
export function pickReconciledFields(watchedObject: ApiObject): ApiObject {
  const { labels, ownerReferences, uid } = watchedObject.metadata ?? {}
  return { metadata: { labels, ownerReferences, uid }, status: watchedObject.status }
}
