import type { Log } from "../../../common/log.ts"
import { ok, type Result } from "../../../common/result.ts"
import type { ClusterApi, ClusterHandlers } from "../../../config/cluster-api.ts"
import type { ApiClient } from "../connection/api-client.ts"
import { type ApiFailure, isNotFound } from "../connection/failure.ts"
import { getUid } from "../connection/metadata.ts"
import type { OwnerReference } from "../../objects.ts"
import { podCollection } from "../connection/collections.ts"
import { requestList, requestObject } from "../connection/requests.ts"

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
    const fetched = await requestObject(cluster, podCollection(namespace), { verb: "get", name, signal })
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

interface OwnPod {
  readonly namespace: string
  readonly name: string
  /** That of the speakers' Pods, if they are watched anyway. */
  readonly labelSelector: string | undefined
}

/**
 * Returns a function that tells whether the Pod is being deleted or is gone, or undefined if that is not known. Unless the watch
 * has seen the deletion, it asks the API server, because the watch could lag behind the kubelet's.
 */
export function watchPodDeletion(
  cluster: Pick<ApiClient, "request">,
  api: Pick<ClusterApi, "watch">,
  { namespace, name, labelSelector }: OwnPod,
): () => Promise<boolean | undefined> {
  if (name === "") return async () => undefined
  let isDeleted = false
  const speakerPods: ClusterHandlers["speakerPods"] = (pods) => {
    isDeleted ||= pods.some((pod) => pod.name === name && pod.isDeleted)
  }
  if (labelSelector !== undefined) api.watch({ speakerPods: { labelSelector } }, { speakerPods, synced() {} })
  return async () => {
    if (isDeleted) return true
    const signal = AbortSignal.timeout(deletionCheckMs)
    const fetched = await requestObject(cluster, podCollection(namespace), { verb: "get", name, signal })
    if (fetched.ok) return fetched.value.metadata?.deletionTimestamp !== undefined
    return isDeleted || isNotFound(fetched.error) || undefined
  }
}

const revisionLabel = "controller-revision-hash"

/**
 * Returns true if this Pod is part of a rollout: its DaemonSet still has an older Pod of another revision. Returns undefined if
 * the API server does not tell.
 */
export async function isInRollout(
  cluster: Pick<ApiClient, "request">,
  { namespace, name }: Omit<OwnPod, "labelSelector">,
): Promise<boolean | undefined> {
  if (name === "") return false
  const pods = podCollection(namespace)
  const own = await requestObject(cluster, pods, { verb: "get", name })
  if (!own.ok) return isNotFound(own.error) ? false : undefined

  const { labels, ownerReferences, creationTimestamp = "" } = own.value.metadata ?? {}
  const revision = labels?.[revisionLabel]
  const owner = ownerReferences?.[0]?.uid
  if (revision === undefined) return false

  const others = await requestList(cluster, { ...pods, labelSelector: `${revisionLabel}!=${revision}` })
  if (!others.ok) return undefined
  return others.value.items.some(
    ({ metadata }) =>
      metadata?.ownerReferences?.[0]?.uid === owner && String(metadata?.creationTimestamp) < String(creationTimestamp),
  )
}
