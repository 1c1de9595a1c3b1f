import type { DesiredServiceStatusObjects } from "../../config/cluster-api.ts"
import type { ServiceKey } from "../../config/objects.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { ok, type Result } from "../../common/result.ts"
import type { KubernetesApiRequest } from "./cluster.ts"
import { metallbCollection } from "./collections.ts"
import { type ApiFailure, isNotFound } from "./failure.ts"
import type { Informer } from "./informer.ts"
import { type JsonObject, getObjectAt, asString } from "./json.ts"
import { isResourceVersionAtLeast, type OwnerReference, getObjectName } from "./metadata.ts"
import { toReconcileResult, type ReconcileResult, startReconciler } from "./reconciler.ts"
import {
  buildAnnouncementStatusLabels,
  isAnnouncementStatusUpToDate,
  type StatusObjectsToCreateUpdateAndDelete,
  planAnnouncementStatusWrites,
  areStringListsEqual,
  buildAnnouncementStatusFields,
  type L2OrBgpStatusKind,
  announcementStatusLabelKeys,
  type ServiceAnnouncementStatusObject,
  parseServiceAnnouncementStatus,
  type DesiredServiceL2OrBgpStatus,
} from "./service-status-plan.ts"
import { mergePatchContentType, type KubernetesObjectWriterDependencies } from "./writer.ts"

const kinds = {
  layer2: { resource: "servicel2statuses", kind: "ServiceL2Status", generateName: "l2-" },
  bgp: { resource: "servicebgpstatuses", kind: "ServiceBGPStatus", generateName: "bgp-" },
} as const

// How long to wait for the watch to report a write by this speaker. After that, the object is fetched from the API server.
const watchLagMs = 10_000

/**
 * Reconciles the ServiceL2Status or ServiceBGPStatus objects of the Services that this node announces. The informer's cache lags
 * behind writes, so the reconciler remembers each written object until the cache catches up. This prevents duplicate writes.
 */
export function createAnnouncementStatusWriter(kind: L2OrBgpStatusKind, context: KubernetesObjectWriterDependencies) {
  const { cluster, namespace, getOwnPod, startInformer, log, time } = context
  const names = kinds[kind]
  const collection = metallbCollection(namespace, names.resource, names.kind)
  const { path, resource, apiVersion } = collection
  const reconciler = startReconciler({ description: `${names.kind} objects`, workers: 4, reconcile, log, time })
  let desired: { readonly nodeName: string; readonly services: Map<ServiceKey, readonly string[]> } | undefined
  let informer: Informer<ServiceAnnouncementStatusObject> | undefined
  const objectsByService = new Map<ServiceKey, Map<string, ServiceAnnouncementStatusObject>>()
  const serviceByName = new Map<string, ServiceKey>()
  const written = new Map<ServiceKey, Map<string, ServiceAnnouncementStatusObject & { readonly readMs: number }>>()

  // The UIDs of status objects that this speaker has deleted, but that are still in the informer's cache.
  const deleted = new Set<string>()

  async function reconcile(service: ServiceKey, signal: AbortSignal): Promise<ReconcileResult> {
    if (desired === undefined || informer?.isListed !== true) return { kind: "done", hasWritten: false }
    const list = desired.services.get(service)
    const { nodeName } = desired
    const isUnannounced = list === undefined || (kind === "bgp" && list.length === 0)
    const wanted: DesiredServiceL2OrBgpStatus = { kind, nodeName, service, list: isUnannounced ? undefined : list }
    const owner = isUnannounced ? ok(undefined) : await getOwnPod(signal)
    if (!owner.ok) return toReconcileResult(owner.error)
    const checked = await refreshWritten(service, signal)
    if (!checked.ok) return toReconcileResult(checked.error)
    const plan = planAnnouncementStatusWrites(wanted, getKnownObjects(service), owner.value)
    const hasWritten = !isAnnouncementStatusUpToDate(plan)
    const performed = hasWritten ? await perform(plan, wanted, owner.value, signal) : ok(undefined)
    if (!performed.ok) return toReconcileResult(performed.error)
    return omitUndefined({ kind: "done", hasWritten, requeueAfterMs: written.has(service) ? watchLagMs : undefined })
  }

  /** Reads a Service's status objects from the API server if the watch is slow to deliver this speaker's own writes. */
  async function refreshWritten(service: ServiceKey, signal: AbortSignal): Promise<Result<void, ApiFailure>> {
    for (const { name, readMs } of written.get(service)?.values() ?? []) {
      if (time.monotonicMs() - readMs < watchLagMs) continue
      const fetched = await cluster.request({ verb: "get", path: `${path}/${name}`, resource, signal })
      if (fetched.ok) rememberWritten(service, fetched.value)
      else if (isNotFound(fetched.error)) forgetWritten(service, name)
      else return fetched
    }
    return ok(undefined)
  }

  /**
   * Returns the ServiceL2Status or ServiceBGPStatus objects of a Service. It uses the informer's cache, plus the writes and
   * deletions by this speaker that the cache does not show yet.
   */
  function getKnownObjects(service: ServiceKey): readonly ServiceAnnouncementStatusObject[] {
    const objects = new Map([...(objectsByService.get(service) ?? []), ...(written.get(service) ?? [])])
    return [...objects.values()].filter(({ uid }) => !deleted.has(uid))
  }

  async function perform(
    plan: StatusObjectsToCreateUpdateAndDelete,
    wanted: DesiredServiceL2OrBgpStatus,
    owner: OwnerReference | undefined,
    signal: AbortSignal,
  ): Promise<Result<void, ApiFailure>> {
    const send = (request: Omit<KubernetesApiRequest, "signal">) => cluster.request({ ...request, signal })
    for (const object of plan.delete) {
      const removed = await remove(object, send)
      if (!removed.ok) return removed
    }
    let object = plan.keep
    if (plan.shouldCreate) {
      const metadata: JsonObject = omitUndefined({
        generateName: names.generateName,
        namespace,
        labels: buildAnnouncementStatusLabels(wanted),
        ownerReferences: owner && [owner],
      })
      const created = await send({
        verb: "create",
        path,
        resource,
        body: { apiVersion, kind: names.kind, metadata, spec: {} },
      })
      if (!created.ok) return created
      object = rememberWritten(wanted.service, created.value)
    }
    if (object !== undefined && plan.ownerReferences !== undefined) {
      const { resourceVersion } = object
      const body = { metadata: { resourceVersion, ownerReferences: plan.ownerReferences } }
      const objectPath = `${path}/${object.name}`
      const owned = await send({ verb: "patch", path: objectPath, resource, contentType: mergePatchContentType, body })
      if (!owned.ok) return owned
      object = rememberWritten(wanted.service, owned.value)
    }
    if (object === undefined || !(plan.shouldCreate || plan.shouldWriteStatus)) return ok(undefined)
    // The API server ignores `status` when it creates an object, so the status needs its own request.
    const patched = await send({
      verb: "patch",
      path: `${path}/${object.name}/status`,
      resource: `${resource}/status`,
      contentType: mergePatchContentType,
      body: { metadata: { resourceVersion: object.resourceVersion }, status: buildAnnouncementStatusFields(wanted) },
    })
    if (!patched.ok) return patched
    rememberWritten(wanted.service, patched.value)
    return ok(undefined)
  }

  async function remove(
    { name, uid, service }: ServiceAnnouncementStatusObject,
    send: (request: Omit<KubernetesApiRequest, "signal">) => Promise<Result<unknown, ApiFailure>>,
  ): Promise<Result<void, ApiFailure>> {
    const body = { apiVersion: "v1", kind: "DeleteOptions", preconditions: { uid } }
    const response = await send({ verb: "delete", path: `${path}/${name}`, resource, body })
    // The object is already deleted, or another object now has its name.
    const isDeleted = response.ok || (response.error.kind === "refused" && [404, 409].includes(response.error.status))
    if (!isDeleted) return response
    forgetWritten(service, name)
    if (objectsByService.get(service)?.get(name)?.uid === uid) deleted.add(uid)
    return ok(undefined)
  }

  function rememberWritten(service: ServiceKey, response: unknown): ServiceAnnouncementStatusObject | undefined {
    const object = parseServiceAnnouncementStatus(kind, getObjectAt(response))
    if (object === undefined) return undefined
    const current = objectsByService.get(service)?.get(object.name)
    if (current?.uid === object.uid && isResourceVersionAtLeast(current.resourceVersion, object.resourceVersion))
      return object
    const own = written.get(service) ?? new Map<string, ServiceAnnouncementStatusObject & { readonly readMs: number }>()
    written.set(service, own.set(object.name, { ...object, readMs: time.monotonicMs() }))
    return object
  }

  function forgetWritten(service: ServiceKey, name: string): void {
    const own = written.get(service)
    own?.delete(name)
    if (own?.size === 0) written.delete(service)
  }

  function start(nodeName: string): Informer<ServiceAnnouncementStatusObject> {
    // Watch the ServiceL2Status objects of all nodes, because the announcing node deletes those that other nodes left behind.
    const labelSelector = kind === "bgp" ? `${announcementStatusLabelKeys.node}=${nodeName}` : undefined
    const started = startInformer(omitUndefined({ ...collection, labelSelector }), (object) => {
      if (asString(getObjectAt(object, "metadata")["deletionTimestamp"]) !== "") return undefined
      const found = parseServiceAnnouncementStatus(kind, object)
      if (found === undefined)
        log.error(
          `${names.kind} ${getObjectName(object)} is ignored because it lacks a label that identifies its node or Service`,
          {
            labels: Object.values(announcementStatusLabelKeys),
          },
        )
      return found
    })
    started.listen({ changed: onCacheChange, listed: enqueueAll })
    return started
  }

  function onCacheChange(key: string, object: ServiceAnnouncementStatusObject | undefined): void {
    const name = key.slice(key.indexOf("/") + 1)
    const before = serviceByName.get(name)
    if (before !== undefined && before !== object?.service) {
      const rest = objectsByService.get(before)
      deleted.delete(rest?.get(name)?.uid ?? "")
      rest?.delete(name)
      if (rest?.size === 0) objectsByService.delete(before)
      serviceByName.delete(name)
      forgetWritten(before, name)
      reconciler.add(before)
    }
    if (object === undefined) return
    const { service } = object
    serviceByName.set(name, service)
    objectsByService.set(
      service,
      (objectsByService.get(service) ?? new Map<string, ServiceAnnouncementStatusObject>()).set(name, object),
    )
    const own = written.get(service)?.get(name)
    // This speaker keeps a copy of each status object that it writes. Drop the copy once the watch has caught up with it.
    if (own && (own.uid !== object.uid || isResourceVersionAtLeast(object.resourceVersion, own.resourceVersion)))
      forgetWritten(service, name)
    reconciler.add(service)
  }

  function enqueueAll(): void {
    for (const service of new Set([...(desired?.services.keys() ?? []), ...objectsByService.keys()]))
      reconciler.add(service)
  }

  return {
    reconciler,
    desire(next: DesiredServiceStatusObjects): void {
      const isFirst = desired === undefined
      // Ignore incremental updates until the first complete list of Services has arrived. Otherwise the status objects of all
      // Services that the update does not mention would be deleted.
      if (isFirst && next.removed !== undefined) return
      const services = desired?.services ?? new Map<ServiceKey, readonly string[]>()
      desired = { nodeName: next.nodeName, services }
      informer ??= start(next.nodeName)
      for (const [service, unsorted] of next.services) {
        const [old, list] = [services.get(service), [...new Set(unsorted)].sort()]
        services.set(service, list)
        if (!isFirst && (old === undefined || !areStringListsEqual(old, list))) reconciler.enqueue(service)
      }
      for (const service of next.removed ?? services.keys().filter((key) => !next.services.has(key))) {
        if (services.delete(service)) reconciler.enqueue(service)
      }
      if (isFirst) enqueueAll()
    },
    forget(): void {
      desired = undefined
      reconciler.forget()
    },
  }
}
