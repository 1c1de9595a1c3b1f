import { isNotFound } from "../connection/failure.ts"
import { toReconcileResult, type ReconcileResult, type Reconciler, startReconciler } from "./reconciler.ts"
import type { Collection } from "../connection/collections.ts"
import { sendHedged } from "../connection/hedge.ts"
import type { JsonObject } from "../../../common/json.ts"
import type { WriterContext } from "./writer.ts"
import { requestObject } from "../connection/requests.ts"

interface PerNodeWriter<Report> {
  readonly reconciler: Reconciler
  /** Queues a write of the report. It replaces any report that has not been written yet. */
  report(next: Report): void
  /** Aborts the pending writes of this node's ServiceReport or SilentNodeReport. Does not delete the object. */
  forget(): void
}

/** Creates a writer for a custom resource in which a speaker reports its state. The resource is named after the node. */
export function createPerNodeWriter<Report extends { readonly nodeName: string }>(
  collection: Collection,
  buildSpec: (report: Report, wallMs: number) => JsonObject,
  dependencies: WriterContext,
  { isUrgent = false } = {},
): PerNodeWriter<Report> {
  const { apiVersion, kind } = collection
  const { cluster, namespace, getOwnPod, log, time } = dependencies
  const reconciler = startReconciler({ description: kind, workers: 1, reconcile, log, time })
  let report: Report | undefined

  async function reconcile(name: string, signal: AbortSignal): Promise<ReconcileResult> {
    const first = report
    if (first === undefined) return { kind: "done", hasWritten: false }
    const owner = await getOwnPod(signal)
    if (!owner.ok) return toReconcileResult(owner.error)

    const send = (signal: AbortSignal) =>
      requestObject(cluster, collection, {
        verb: "patch",
        name,
        // This PATCH is a server-side apply, so it creates the object if the object does not exist.
        query: { fieldManager: "troupe-speaker", force: true },
        contentType: "application/apply-patch+yaml",
        body: {
          apiVersion,
          kind,
          metadata: { name, namespace, ownerReferences: owner.value && [owner.value] },
          spec: buildSpec(report ?? first, time.wallMs()),
        },
        signal,
      })
    // Repeat an urgent write without waiting for a slow response, because a write can hang while etcd elects a leader.
    const response = await (isUrgent ? sendHedged(send, time, signal) : send(signal))
    if (response.ok) return { kind: "done", hasWritten: true }

    const { error } = response
    if (isNotFound(error))
      return {
        kind: "failed",
        reason: `The cluster has no CRD for ${kind}. Apply the CRDs of this release.`,
        isPermanent: true,
      }
    return toReconcileResult(error)
  }

  return {
    reconciler,
    report(next: Report): void {
      report = next
      reconciler.enqueue(next.nodeName)
    },
    forget(): void {
      report = undefined
      reconciler.forget()
    },
  }
}
