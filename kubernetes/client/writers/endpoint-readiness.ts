import type { ApiRequest, ApiClient } from "../connection/api-client.ts"
import { type JsonObject, asObjectArray } from "../../../common/json.ts"
import { getUid, getName, getNamespace } from "../connection/metadata.ts"
import { toReconcileResult, type ReconcileResult } from "./reconciler.ts"
import type { EndpointSlice, Pod } from "../../objects.ts"
import { defineCollection } from "../connection/collections.ts"
import { requestList } from "../connection/requests.ts"

/**
 * Selects the EndpointSlices that Kubernetes itself manages.
 * Only these are safe to edit, because Kubernetes repairs any mistake.
 */
const labelSelector = "endpointslice.kubernetes.io/managed-by=endpointslice-controller.k8s.io"
const maxParallelWrites = 16

interface EndpointUpdate {
  readonly pods: readonly Pod[]
  readonly isReady: boolean
  /** Returns true if the Service (`namespace/name`) is known and does not set `publishNotReadyAddresses`. */
  readonly followsReadiness: (service: string) => boolean
}

/**
 * Marks the given Pods as ready or not ready in their EndpointSlices.
 * Kubernetes needs 15 to 20 s for this if the leader of kube-controller-manager ran on the failed node.
 */
export async function setEndpointReadiness(
  cluster: ApiClient,
  update: EndpointUpdate,
  signal: AbortSignal,
): Promise<ReconcileResult> {
  const namespaces = new Set(update.pods.map(getNamespace))
  const podUids = new Set(update.pods.map(getUid))
  const patches: ApiRequest[] = []
  for (const namespace of namespaces) {
    const slices = defineCollection("discovery.k8s.io/v1", "endpointslices", "EndpointSlice", namespace)
    const { path, resource } = slices
    const listed = await requestList(cluster, slices, { query: { labelSelector, resourceVersion: 0 }, signal })
    if (!listed.ok) return toReconcileResult(listed.error)
    for (const slice of listed.value.items) {
      const service = `${namespace}/${slice.metadata?.labels?.["kubernetes.io/service-name"] ?? ""}`
      const body = update.followsReadiness(service) ? buildPatch(slice, podUids, update.isReady) : []
      const contentType = "application/json-patch+json"
      if (body.length > 0)
        patches.push({ verb: "patch", path: `${path}/${getName(slice)}`, resource, contentType, body, signal })
    }
  }
  for (let i = 0; i < patches.length; i += maxParallelWrites) {
    const responses = await Promise.all(patches.slice(i, i + maxParallelWrites).map((patch) => cluster.request(patch)))
    const error = responses.find((response) => !response.ok)?.error
    // Status 422 means that a `test` operation of the JSON Patch failed, because the endpoints were reordered.
    if (error) return error.kind === "refused" && error.status === 422 ? { kind: "conflict" } : toReconcileResult(error)
  }
  return { kind: "done", hasWritten: patches.length > 0 }
}

/**
 * Builds a JSON Patch (RFC 6902) that sets the readiness of the Pods' endpoints in an EndpointSlice. Unlike a PUT, the patch does
 * not conflict if another client has already made the same change.
 */
function buildPatch(slice: EndpointSlice, podUids: ReadonlySet<string>, isReady: boolean): readonly JsonObject[] {
  return asObjectArray(slice.endpoints).flatMap((endpoint, index) => {
    const uid = endpoint.targetRef?.uid ?? ""
    const { serving, terminating } = endpoint.conditions ?? {}
    if (!podUids.has(uid) || serving === isReady) return []
    return [
      { op: "test", path: `/endpoints/${index}/targetRef/uid`, value: uid },
      { op: "add", path: `/endpoints/${index}/conditions/ready`, value: isReady && terminating !== true },
      { op: "add", path: `/endpoints/${index}/conditions/serving`, value: isReady },
    ]
  })
}
