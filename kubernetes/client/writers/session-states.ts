import { toLabelValue } from "../../../config/name-syntax.ts"
import { formatTimestamp } from "../../../common/timestamp.ts"
import { createHash } from "node:crypto"
import { isDeepStrictEqual } from "node:util"
import { apiGroup } from "../../../common/api-group.ts"
import type { DesiredSessionStates, SessionState } from "../../../config/cluster-api.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { ok } from "../../../common/result.ts"
import { sessionStateCollection } from "../connection/collections.ts"
import { isNotFound } from "../connection/failure.ts"
import type { Informer } from "../watch/informer.ts"
import { type JsonObject, getObjectAt } from "../../../common/json.ts"
import { getUid, getResourceVersion } from "../connection/metadata.ts"
import { toReconcileResult, type ReconcileResult, startReconciler } from "./reconciler.ts"
import { pickReconciledFields, reconcileOwnedObject, type SendRequest, type WriterContext } from "./writer.ts"
import type { ApiObject } from "../../objects.ts"
import { mergePatch } from "../connection/requests.ts"

const labelNames = { node: `${apiGroup}/node`, peer: `${apiGroup}/peer` } as const
// Retry interval while the CRD is not installed.
const crdRetryMs = 90_000

/** Reconciles one BGPSessionState for each session of this node, and deletes stale ones. Writes nothing without the CRD. */
export function createSessionStateWriter(context: WriterContext) {
  const { cluster, namespace, startInformer, log, time } = context
  const collection = sessionStateCollection(namespace)
  const { path, resource } = collection
  const reconciler = startReconciler({ description: "BGPSessionState objects", workers: 2, reconcile, log, time })
  let desired: DesiredSessionStates | undefined
  let informer: Informer<ApiObject> | undefined

  async function reconcile(name: string, signal: AbortSignal): Promise<ReconcileResult> {
    if (desired === undefined || informer?.isListed !== true) return { kind: "done", hasWritten: false }
    if (informer.isCrdMissing) return { kind: "done", hasWritten: false, requeueAfterMs: crdRetryMs }
    const { nodeName, sessions } = desired
    const found = [...sessions].find(([peer]) => buildObjectName(nodeName, peer) === name)
    if (found === undefined) return remove(name, signal)
    const [peer, session] = found
    const labels = { [labelNames.node]: toLabelValue(nodeName), [labelNames.peer]: toLabelValue(peer) }
    const writeStatus = (object: ApiObject, send: SendRequest) =>
      replaceStatus(name, buildStatus(nodeName, peer, session), object, send)
    return reconcileOwnedObject(context, { collection, name, labels, spec: {}, writeStatus }, signal)
  }

  async function replaceStatus(name: string, status: JsonObject, object: ApiObject, send: SendRequest) {
    const present = getObjectAt(object, "status")
    if (isDeepStrictEqual({ ...present }, status)) return ok(object)
    const removed = Object.fromEntries(Object.keys(present).map((field) => [field, null]))
    // A merge patch would keep nested fields that the new status lacks.
    const stale = Object.fromEntries(Object.keys(getObjectAt(present, "resolved")).map((field) => [field, null]))
    const nested = "resolved" in status ? { resolved: { ...stale, ...getObjectAt(status, "resolved") } } : {}
    return send({
      verb: "patch",
      name,
      subresource: "status",
      contentType: mergePatch,
      body: { metadata: { resourceVersion: getResourceVersion(object) }, status: { ...removed, ...status, ...nested } },
    })
  }

  async function remove(name: string, signal: AbortSignal): Promise<ReconcileResult> {
    const cached = informer?.values.get(`${namespace}/${name}`)
    if (cached === undefined) return { kind: "done", hasWritten: false }
    const body = { apiVersion: "v1", kind: "DeleteOptions", preconditions: { uid: getUid(cached) } }
    const deleted = await cluster.request({ verb: "delete", path: `${path}/${name}`, resource, body, signal })
    if (!deleted.ok && !isNotFound(deleted.error)) return toReconcileResult(deleted.error)
    return { kind: "done", hasWritten: deleted.ok }
  }

  function start(nodeName: string): Informer<ApiObject> {
    const started = startInformer(
      { ...collection, labelSelector: `${labelNames.node}=${toLabelValue(nodeName)}` },
      pickReconciledFields,
    )
    started.listen({ changed: (key) => reconciler.add(getNameFromKey(key)), listed: enqueueAll })
    return started
  }

  function enqueueAll(): void {
    for (const peer of desired?.sessions.keys() ?? []) reconciler.add(buildObjectName(desired?.nodeName ?? "", peer))
    for (const key of informer?.values.keys() ?? []) reconciler.add(getNameFromKey(key))
  }

  return {
    reconciler,
    desire(next: DesiredSessionStates): void {
      const before = desired?.sessions
      desired = next
      informer ??= start(next.nodeName)
      if (before === undefined) return enqueueAll()
      for (const peer of new Set([...before.keys(), ...next.sessions.keys()])) {
        if (isDeepStrictEqual(before.get(peer), next.sessions.get(peer))) continue
        reconciler.enqueue(buildObjectName(next.nodeName, peer))
      }
    },
    forget(): void {
      desired = undefined
      reconciler.forget()
    },
  }
}

const getNameFromKey = (key: string): string => key.slice(key.indexOf("/") + 1)

/** Returns the object name `<node>.<peer>`. Appends a hash if the name is too long or the peer name contains a dot. */
function buildObjectName(node: string, peer: string): string {
  const plain = `${node}.${peer}`
  if (plain.length <= 253 && !peer.includes(".")) return plain
  const digest = createHash("sha256").update(`${node}/${peer}`).digest("hex").slice(0, 10)
  return `${plain.slice(0, 240).replace(/[^a-z0-9]+$/, "")}-${digest}`
}

const maxErrorLength = 1024

function buildStatus(node: string, peerName: string, session: SessionState): JsonObject {
  const { peer, vrf, bgpStatus, bfdStatus, establishedSinceMs, lastError, failure, blockedFamilies } = session
  const { atMs, ...notification } = failure?.notification ?? {}
  return omitUndefined({
    bgpStatus,
    bfdStatus,
    node,
    peer,
    vrf,
    peerName,
    resolved: session.resolved,
    restartRisk: session.restartRisk?.slice(0, maxErrorLength),
    establishedSince: establishedSinceMs === undefined ? undefined : formatTimestamp(establishedSinceMs),
    lastError: lastError?.slice(0, maxErrorLength),
    failure: failure?.kind,
    notification: failure?.notification && notification,
    notificationTime: atMs === undefined ? undefined : formatTimestamp(atMs),
    blockedFamilies,
  })
}
