import { createHash } from "node:crypto"
import { isDeepStrictEqual } from "node:util"
import { apiGroup } from "../../common/api-group.ts"
import type { DesiredSessionStates, SessionState } from "../../config/cluster-api.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { ok, type Result } from "../../common/result.ts"
import type { ApiRequest, Cluster } from "./cluster.ts"
import { type Collection, sessionStateCollection } from "./collections.ts"
import { type ApiFailure, isNotFound } from "./failure.ts"
import type { Informer } from "./informer.ts"
import { type JsonObject, getObjectAt, asStringMap } from "./json.ts"
import type { ClientLog } from "./log.ts"
import { withOwnerReference, type OwnerReference, getUid, getResourceVersion } from "./metadata.ts"
import type { PodOwnerLookup } from "./own-pod.ts"
import { toReconcileResult, type ReconcileResult, startReconciler } from "./reconciler.ts"
import { type ClientClock, formatTimestamp } from "./time.ts"

export interface SessionStatesOptions {
  readonly cluster: Cluster
  readonly namespace: string
  readonly ownPod: PodOwnerLookup
  readonly informer: (collection: Collection, keep: (object: JsonObject) => JsonObject) => Informer<JsonObject>
  readonly log: ClientLog
  readonly time: ClientClock
}

const labelNames = { node: `${apiGroup}/node`, peer: `${apiGroup}/peer` } as const
const mergePatch = "application/merge-patch+json"
// Retry interval while the CRD is not installed.
const crdRetryMs = 90_000

/**
 * Reconciles one BGPSessionState for each session of this node, and deletes those of removed peers. Writes nothing
 * while the CRD is missing.
 */
export function createSessionStateWriter({ cluster, namespace, ownPod, informer, log, time }: SessionStatesOptions) {
  const collection = sessionStateCollection(namespace)
  const { path, resource, apiVersion, kind } = collection
  const reconciler = startReconciler({ description: "BGPSessionState objects", workers: 2, reconcile, log, time })
  let desired: DesiredSessionStates | undefined
  let following: Informer<JsonObject> | undefined

  interface Round {
    readonly name: string
    readonly wanted: Wanted
    readonly owner: OwnerReference | undefined
    readonly send: (request: Omit<ApiRequest, "signal">) => Promise<Result<JsonObject, ApiFailure>>
  }

  async function reconcile(name: string, signal: AbortSignal): Promise<ReconcileResult> {
    if (desired === undefined || following?.listed !== true) return { kind: "done", hasWritten: false }
    if (following.missing) return { kind: "done", hasWritten: false, requeueAfterMs: crdRetryMs }
    let hasWritten = false
    const send: Round["send"] = async (request) => {
      const response = await cluster.request({ ...request, signal })
      if (response.ok) hasWritten ||= request.verb !== "get"
      return response.ok ? ok(getObjectAt(response.value)) : response
    }
    const wanted = wantedFor(name, desired)
    if (wanted === undefined) {
      const removed = await remove(name, send)
      return removed.ok ? { kind: "done", hasWritten } : toReconcileResult(removed.error)
    }
    const owner = await ownPod(signal)
    if (!owner.ok) return toReconcileResult(owner.error)
    const round = { name, wanted, owner: owner.value, send }
    let object: JsonObject = {}
    for (const step of [ensureExists, ensureMetadata, ensureStatus]) {
      const next = await step(round, object)
      if (!next.ok) return toReconcileResult(next.error)
      object = next.value
    }
    return { kind: "done", hasWritten }
  }

  async function ensureExists({ name, wanted, owner, send }: Round): Promise<Result<JsonObject, ApiFailure>> {
    const fetched = await send({ verb: "get", path: `${path}/${name}`, resource })
    if (fetched.ok || !isNotFound(fetched.error)) return fetched
    const metadata: JsonObject = omitUndefined({
      name,
      namespace,
      labels: wanted.labels,
      ownerReferences: withOwnerReference([], owner),
    })
    return send({ verb: "create", path, resource, body: { apiVersion, kind, metadata, spec: {} } })
  }

  async function ensureMetadata(
    { name, wanted: { labels }, owner, send }: Round,
    object: JsonObject,
  ): Promise<Result<JsonObject, ApiFailure>> {
    const metadata = getObjectAt(object, "metadata")
    const present = asStringMap(metadata["labels"])
    const ownerReferences = withOwnerReference(metadata["ownerReferences"], owner)
    const right = Object.entries(labels).every(([label, value]) => present[label] === value)
    if (right && ownerReferences === undefined) return ok(object)
    const patch: JsonObject = omitUndefined({ resourceVersion: getResourceVersion(object), labels, ownerReferences })
    const body = { metadata: patch }
    return send({ verb: "patch", path: `${path}/${name}`, resource, contentType: mergePatch, body })
  }

  async function ensureStatus(
    { name, wanted: { status }, send }: Round,
    object: JsonObject,
  ): Promise<Result<JsonObject, ApiFailure>> {
    const present = getObjectAt(object, "status")
    if (isDeepStrictEqual({ ...present }, status)) return ok(object)
    const removed = Object.fromEntries(Object.keys(present).map((field) => [field, null]))
    return send({
      verb: "patch",
      path: `${path}/${name}/status`,
      resource: `${resource}/status`,
      contentType: mergePatch,
      body: { metadata: { resourceVersion: getResourceVersion(object) }, status: { ...removed, ...status } },
    })
  }

  async function remove(name: string, send: Round["send"]): Promise<Result<void, ApiFailure>> {
    const cached = following?.values.get(`${namespace}/${name}`)
    if (cached === undefined) return ok(undefined)
    const body = { apiVersion: "v1", kind: "DeleteOptions", preconditions: { uid: getUid(cached) } }
    const deleted = await send({ verb: "delete", path: `${path}/${name}`, resource, body })
    return deleted.ok || isNotFound(deleted.error) ? ok(undefined) : deleted
  }

  function start(nodeName: string): Informer<JsonObject> {
    const started = informer({ ...collection, labelSelector: `${labelNames.node}=${nodeName}` }, reconciledFields)
    started.listen({ changed: (key) => reconciler.add(nameIn(key)), listed: all })
    return started
  }

  function all(): void {
    for (const peer of desired?.sessions.keys() ?? []) reconciler.add(nameOf(desired?.nodeName ?? "", peer))
    for (const key of following?.values.keys() ?? []) reconciler.add(nameIn(key))
  }

  return {
    reconciler,
    desire(next: DesiredSessionStates): void {
      const before = desired?.sessions
      desired = next
      following ??= start(next.nodeName)
      if (before === undefined) return all()
      for (const peer of new Set([...before.keys(), ...next.sessions.keys()])) {
        if (isDeepStrictEqual(before.get(peer), next.sessions.get(peer))) continue
        reconciler.enqueue(nameOf(next.nodeName, peer))
      }
    },
    forget(): void {
      desired = undefined
      reconciler.forget()
    },
  }
}

const nameIn = (key: string): string => key.slice(key.indexOf("/") + 1)

/** Returns the fields that the reconciler repairs. */
function reconciledFields(object: JsonObject): JsonObject {
  const { labels, ownerReferences, uid } = getObjectAt(object, "metadata")
  return { metadata: { labels, ownerReferences, uid }, status: object["status"] }
}

interface Wanted {
  readonly labels: Readonly<Record<string, string>>
  readonly status: JsonObject
}

/** Returns the desired content of the BGPSessionState with this name, or undefined if its session no longer exists. */
function wantedFor(name: string, { nodeName, sessions }: DesiredSessionStates): Wanted | undefined {
  const found = [...sessions].find(([peer]) => nameOf(nodeName, peer) === name)
  if (found === undefined) return undefined
  const [peer, session] = found
  return {
    labels: { [labelNames.node]: nodeName, [labelNames.peer]: peer },
    status: statusFor(nodeName, peer, session),
  }
}

/** Returns `node.peer`. Adds a hash if that is too long or ambiguous. */
function nameOf(node: string, peer: string): string {
  const plain = `${node}.${peer}`
  if (plain.length <= 253 && !peer.includes(".")) return plain
  const digest = createHash("sha256").update(`${node}/${peer}`).digest("hex").slice(0, 10)
  return `${plain.slice(0, 240).replace(/[^a-z0-9]+$/, "")}-${digest}`
}

const maxErrorLength = 1024

function statusFor(node: string, peerName: string, session: SessionState): JsonObject {
  const { peer, vrf, bgpStatus, bfdStatus, establishedSinceMs, lastError } = session
  return omitUndefined({
    bgpStatus,
    bfdStatus,
    node,
    peer,
    vrf,
    peerName,
    establishedSince: establishedSinceMs === undefined ? undefined : formatTimestamp(establishedSinceMs),
    lastError: lastError?.slice(0, maxErrorLength),
  })
}
