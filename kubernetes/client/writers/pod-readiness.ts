import type { Log } from "../../../common/log.ts"
import { formatTimestamp } from "../../../common/timestamp.ts"
import { matchesSelector } from "../../../config/selector.ts"
import type { ApiClient } from "../connection/api-client.ts"
import { setEndpointReadiness } from "./endpoint-readiness.ts"
import { isNotFound } from "../connection/failure.ts"
import type { ParsedService } from "../../../config/objects.ts"
import type { FencedService } from "../watch/parse/service.ts"
import { toReconcileResult, type ReconcileResult, startReconciler } from "./reconciler.ts"
import { sleep, type Time } from "../connection/time.ts"
import { type Condition, type Pod, findCondition } from "../../objects.ts"
import { defineCollection, podCollection } from "../connection/collections.ts"
import { getName, getNamespace } from "../connection/metadata.ts"
import { requestList, requestObject } from "../connection/requests.ts"

/** The reason in the Ready condition of a Pod that Troupe has marked as not ready, because its node is dead. */
export const deadNodeReason = "TroupeNodeIsDead"

const maxParallelWrites = 16
/**
 * On a dead node, the Pods behind LoadBalancer Services are marked not ready this much earlier than the other Pods. kube-proxy
 * then processes the endpoint changes of LoadBalancer Services first.
 */
const headStartMs = 250

/** Returns the new `Ready` condition of a Pod, or undefined to leave the Pod unchanged. */
type Change = (pod: Pod) => Condition | undefined

/**
 * Creates a writer that takes a dead node's Pods out of Service endpoints until the node recovers. The writer sets their `Ready`
 * condition to False, as Kubernetes' node controller does later. No object is deleted, evicted or tainted.
 */
export function createReadinessWriter(
  cluster: ApiClient,
  getCachedServices: () => ReadonlyMap<string, FencedService>,
  log: Log,
  time: Time,
) {
  const reconciler = startReconciler({ description: "readiness of Pods", workers: 2, reconcile, log, time })
  const desiredByNode = new Map<string, "not-ready" | "restored">()

  /**
   * Writes the urgent Pods and their EndpointSlices, and then the other Pods and theirs. A failure to write a Pod ends the attempt.
   * A failure to write an EndpointSlice waits until the end, because Kubernetes also derives the slices from the Pods.
   */
  async function reconcile(node: string, signal: AbortSignal): Promise<ReconcileResult> {
    const desired = desiredByNode.get(node)
    if (desired === undefined) return { kind: "done", hasWritten: false }

    const query = { fieldSelector: `spec.nodeName=${node}`, resourceVersion: 0 }
    const listed = await requestList(cluster, defineCollection("v1", "pods", "Pod"), { query, signal })
    if (!listed.ok) return toReconcileResult(listed.error)
    const known = [...getCachedServices().values()].map(({ service }) => service)
    const { urgent = [], others = [] } = Object.groupBy(listed.value.items, (pod) =>
      isBehindLoadBalancer(pod, known) ? "urgent" : "others",
    )

    const change = desired === "not-ready" ? markNotReady : restoreReady
    // Update the Pods behind LoadBalancer Services first, because kube-proxy applies only the first endpoint change at
    // once. It delays further changes by a second.
    const earlyPods = await writeAll(urgent, change, signal)
    if (earlyPods.kind !== "done") return earlyPods
    const isReady = desired === "restored"
    // Update the EndpointSlices of the node's Pods that are behind LoadBalancer Services.
    // Another controller replica may have just done so. Even if nothing is written here, kube-proxy may therefore
    // still need time to apply the change.
    const earlySlices = await writeEndpoints(urgent, isReady, signal)

    // Pause before marking the rest of the dead node's Pods as not ready.
    // The pause lets kube-proxy first stop sending traffic to the Pods that are behind LoadBalancer Services.
    if (desired === "not-ready" && urgent.length > 0) await sleep(time, headStartMs, signal)
    if (desiredByNode.get(node) !== desired) return earlyPods

    const latePods = await writeAll(others, change, signal)
    if (latePods.kind !== "done") return latePods
    const lateSlices = await writeEndpoints(others, isReady, signal)

    const sliceFailure = [earlySlices, lateSlices].find(({ kind }) => kind !== "done")
    // Only log a permanent error, such as a missing permission. Retrying would delay later updates of this node's Pods.
    if (sliceFailure?.kind === "failed" && sliceFailure.isPermanent)
      log.warn("cannot update EndpointSlices", { node, reason: sliceFailure.reason })
    else if (sliceFailure !== undefined) return sliceFailure
    if (isReady && desiredByNode.get(node) === desired) desiredByNode.delete(node)
    return { kind: "done", hasWritten: earlyPods.hasWritten || latePods.hasWritten }
  }

  function writeEndpoints(all: readonly Pod[], isReady: boolean, signal: AbortSignal): Promise<ReconcileResult> {
    const pods = isReady
      ? all.filter((pod) => (restoreReady(pod) ?? findCondition(pod, "Ready"))?.status === "True")
      : all
    const followsReadiness = (key: string) => getCachedServices().get(key)?.publishNotReadyAddresses === false
    return setEndpointReadiness(cluster, { pods, isReady, followsReadiness }, signal)
  }

  async function writeAll(pods: readonly Pod[], change: Change, signal: AbortSignal): Promise<ReconcileResult> {
    const changes = pods.flatMap((pod) => {
      const ready = change(pod)
      return ready === undefined ? [] : [{ pod, ready }]
    })
    for (let i = 0; i < changes.length; i += maxParallelWrites) {
      const written = await Promise.all(changes.slice(i, i + maxParallelWrites).map((update) => write(update, signal)))
      for (const response of written) {
        // Ignore 404, because a deleted Pod needs no update of its `Ready` condition.
        if (!response.ok && !isNotFound(response.error)) return toReconcileResult(response.error)
      }
    }
    return { kind: "done", hasWritten: changes.length > 0 }
  }

  function write({ pod, ready }: { readonly pod: Pod; readonly ready: Condition }, signal: AbortSignal) {
    const condition: Condition = { type: "Ready", lastTransitionTime: formatTimestamp(time.wallMs()), ...ready }
    return requestObject(cluster, podCollection(getNamespace(pod)), {
      verb: "patch",
      name: getName(pod),
      subresource: "status",
      contentType: "application/strategic-merge-patch+json",
      body: { status: { conditions: [condition] } },
      signal,
    })
  }

  return {
    reconciler,
    /**
     * Sets the desired state. `not-ready` marks the node's Pods as not ready, and `restored` reverts that. Each call reads the
     * Pods again, because their kubelet may have undone an earlier `not-ready`.
     */
    desire(node: string, desired: "not-ready" | "restored"): void {
      desiredByNode.set(node, desired)
      reconciler.enqueue(node)
    },
    forget(): void {
      desiredByNode.clear()
      reconciler.forget()
    },
  }
}

/** Returns true if a LoadBalancer Service selects the Pod. */
function isBehindLoadBalancer(pod: Pod, services: readonly ParsedService[]): boolean {
  const { namespace, labels } = pod.metadata ?? {}
  return services.some(
    (service) =>
      service.type === "LoadBalancer" &&
      service.namespace === namespace &&
      Object.keys(service.selector).length > 0 &&
      matchesSelector({ matchLabels: service.selector }, labels ?? {}),
  )
}

function markNotReady(pod: Pod): Condition | undefined {
  if (findCondition(pod, "Ready")?.status !== "True") return undefined
  return {
    status: "False",
    reason: deadNodeReason,
    message: "Troupe speakers on other nodes report that this Pod's node is down",
  }
}

/**
 * Returns a `Ready` condition with status True if Troupe earlier marked the Pod as not ready and the Pod's containers are ready.
 * Otherwise returns undefined.
 */
function restoreReady(pod: Pod): Condition | undefined {
  if (findCondition(pod, "Ready")?.reason !== deadNodeReason) return undefined
  if (findCondition(pod, "ContainersReady")?.status !== "True") return undefined
  return { status: "True", reason: null, message: null }
}
