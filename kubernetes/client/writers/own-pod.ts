import type { Log } from "../../../common/log.ts"
import { ok, type Result } from "../../../common/result.ts"
import type { ApiClient } from "../connection/api-client.ts"
import { type ApiFailure, isNotFound } from "../connection/failure.ts"
import { getObjectAt } from "../connection/json.ts"
import { type OwnerReference, getUid } from "../connection/metadata.ts"

type OwnerResult = Result<OwnerReference | undefined, ApiFailure>

/** Returns an owner reference to this Pod, or undefined outside a Pod. */
export type PodOwnerLookup = (signal: AbortSignal) => Promise<OwnerResult>

/** Returns a function that looks up the owner reference to this process's Pod. A successful result is cached. */
export function createPodOwnerLookup(
  cluster: ApiClient,
  namespace: string,
  podName: string | undefined,
  log: Log,
): PodOwnerLookup {
  if (podName === undefined || podName === "") return async () => ok(undefined)
  let known: Promise<OwnerResult> | undefined
  return async (signal) => {
    known ??= readPod(podName, signal)
    const response = await known
    if (!response.ok) known = undefined
    return response
  }

  async function readPod(name: string, signal: AbortSignal): Promise<OwnerResult> {
    const path = `/api/v1/namespaces/${namespace}/pods/${name}`
    const fetched = await cluster.request({ verb: "get", path, resource: "pods", signal })
    if (fetched.ok) return ok({ apiVersion: "v1", kind: "Pod", name, uid: getUid(fetched.value) })
    if (!isNotFound(fetched.error)) return fetched
    log.warn(
      `Pod ${namespace}/${name} was not found, so the status objects that this process writes will not be garbage-collected`,
    )
    return ok(undefined)
  }
}

/** A stopping speaker has two seconds, and needs most of them for other things. */
const deletionCheckMs = 400

/**
 * Asks the API server whether the Pod is being deleted or is gone, because a watch could lag behind the kubelet's.
 * Returns undefined if that is not known.
 */
export async function isPodDeleted(cluster: ApiClient, namespace: string, name: string): Promise<boolean | undefined> {
  if (name === "") return undefined
  const path = `/api/v1/namespaces/${namespace}/pods/${name}`
  const signal = AbortSignal.timeout(deletionCheckMs)
  const fetched = await cluster.request({ verb: "get", path, resource: "pods", signal })
  return fetched.ok
    ? "deletionTimestamp" in getObjectAt(fetched.value, "metadata")
    : isNotFound(fetched.error) || undefined
}
