import { toLabelValue } from "../../../config/name-syntax.ts"
import type { DesiredServiceStatuses } from "../../../config/cluster-api.ts"
import type { ServiceKey } from "../../../config/objects.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { ok, type Result } from "../../../common/result.ts"
import { type Collection, metallbCollection } from "../connection/collections.ts"
import { type ApiFailure, isNotFound } from "../connection/failure.ts"
import type { Informer } from "../watch/informer.ts"
import { isVersionAtLeast, getName } from "../connection/metadata.ts"
import { toReconcileResult, type Reconciler, type ReconcileResult, startReconciler } from "./reconciler.ts"
import {
  buildStatusLabels,
  isEmptyPlan,
  type StatusPlan,
  planStatus,
  isSameList,
  buildStatusAnnotations,
  buildStatusFields,
  type ServiceStatusKind,
  statusLabels,
  type StatusObject,
  parseStatusObject,
  type DesiredStatusObject,
} from "./service-status-plan.ts"
import type { SendRequest, WriterContext } from "./writer.ts"
import type { ApiObject, OwnerReference } from "../../objects.ts"
import { mergePatch, requestObject } from "../connection/requests.ts"

const kinds = {
  layer2: { resource: "servicel2statuses", kind: "ServiceL2Status", generateName: "l2-" },
  bgp: { resource: "servicebgpstatuses", kind: "ServiceBGPStatus", generateName: "bgp-" },
} as const

// How long to wait for the watch to report a write by this speaker. Meanwhile, the write's response overrides the cache. After
// that, the object is fetched from the API server.
const watchLagMs = 10_000

/** A status object from a response of the API server. `readMs` is the monotonic time at which the response arrived. */
type WrittenStatusObject = StatusObject & { readonly readMs: number }

/**
 * Reconciles the ServiceL2Status or ServiceBGPStatus objects of the Services that this node announces. The informer's cache lags
 * behind writes, so the reconciler remembers each written object until the cache catches up. This prevents duplicate writes.
 */
export class ServiceStatusWriter {
  readonly reconciler: Reconciler
  readonly #kind: ServiceStatusKind
  readonly #context: WriterContext
  readonly #collection: Collection
  /** The status objects in the informer's cache, by Service and then by object name. */
  readonly #objectsByService = new Map<ServiceKey, Map<string, StatusObject>>()
  readonly #serviceByName = new Map<string, ServiceKey>()
  /** The status objects that this speaker has written, until the informer's cache shows the write. */
  readonly #written = new Map<ServiceKey, Map<string, WrittenStatusObject>>()
  /** The UIDs of status objects that this speaker has deleted, but that are still in the informer's cache. */
  readonly #deleted = new Set<string>()
  /** The interfaces (layer 2) or peers (BGP) through which this node announces each Service. */
  #desired: { readonly nodeName: string; readonly services: Map<ServiceKey, readonly string[]> } | undefined
  #informer: Informer<StatusObject> | undefined

  constructor(kind: ServiceStatusKind, context: WriterContext) {
    this.#kind = kind
    this.#context = context
    this.#collection = metallbCollection(context.namespace, kinds[kind].resource, kinds[kind].kind)
    this.reconciler = startReconciler({
      description: `${kinds[kind].kind} objects`,
      workers: 4,
      reconcile: (service, signal) => this.#reconcile(service, signal),
      log: context.log,
      time: context.time,
    })
  }

  /** Sets the Services that this node announces. The first complete list starts the watch of the status objects. */
  desire(next: DesiredServiceStatuses): void {
    const isFirst = this.#desired === undefined
    // Wait for the first complete list of announced Services.
    // Starting from a partial list would delete the status objects of all other Services.
    if (isFirst && next.removed !== undefined) return
    const services = this.#desired?.services ?? new Map<ServiceKey, readonly string[]>()
    this.#desired = { nodeName: next.nodeName, services }
    this.#informer ??= this.#startInformer(next.nodeName)
    for (const [service, unsorted] of next.services) {
      const old = services.get(service)
      const list = [...new Set(unsorted)].sort()
      services.set(service, list)
      if (!isFirst && (old === undefined || !isSameList(old, list))) this.reconciler.enqueue(service)
    }
    for (const service of next.removed ?? services.keys().filter((key) => !next.services.has(key))) {
      if (services.delete(service)) this.reconciler.enqueue(service)
    }
    if (isFirst) this.#enqueueAll()
  }

  /** Discards the desired state and stops writing. Existing status objects stay in the cluster. */
  forget(): void {
    this.#desired = undefined
    this.reconciler.forget()
  }

  async #reconcile(service: ServiceKey, signal: AbortSignal): Promise<ReconcileResult> {
    if (this.#desired === undefined || this.#informer?.isListed !== true) return { kind: "done", hasWritten: false }
    const list = this.#desired.services.get(service)
    const { nodeName } = this.#desired
    const isUnannounced = list === undefined || (this.#kind === "bgp" && list.length === 0)
    const wanted: DesiredStatusObject = {
      kind: this.#kind,
      nodeName,
      service,
      list: isUnannounced ? undefined : list,
    }
    const owner = isUnannounced ? ok(undefined) : await this.#context.getOwnPod(signal)
    if (!owner.ok) return toReconcileResult(owner.error)
    const checked = await this.#refreshWritten(service, signal)
    if (!checked.ok) return toReconcileResult(checked.error)
    const plan = planStatus(wanted, this.#getKnownObjects(service), owner.value)
    const hasWritten = !isEmptyPlan(plan)
    const performed = hasWritten ? await this.#perform(plan, wanted, owner.value, signal) : ok(undefined)
    if (!performed.ok) return toReconcileResult(performed.error)
    return omitUndefined({
      kind: "done",
      hasWritten,
      requeueAfterMs: this.#written.has(service) ? watchLagMs : undefined,
    })
  }

  /** Reads a Service's status objects from the API server if the watch is slow to deliver this speaker's own writes. */
  async #refreshWritten(service: ServiceKey, signal: AbortSignal): Promise<Result<void, ApiFailure>> {
    for (const { name, readMs } of this.#written.get(service)?.values() ?? []) {
      if (this.#context.time.monotonicMs() - readMs < watchLagMs) continue
      const fetched = await requestObject(this.#context.cluster, this.#collection, { verb: "get", name, signal })
      if (fetched.ok) this.#rememberWritten(service, fetched.value)
      else if (isNotFound(fetched.error)) this.#forgetWritten(service, name)
      else return fetched
    }
    return ok(undefined)
  }

  /**
   * Returns the ServiceL2Status or ServiceBGPStatus objects of a Service. It uses the informer's cache, plus the writes and
   * deletions by this speaker that the cache does not show yet.
   */
  #getKnownObjects(service: ServiceKey): readonly StatusObject[] {
    const objects = new Map([...(this.#objectsByService.get(service) ?? []), ...(this.#written.get(service) ?? [])])
    return [...objects.values()].filter(({ uid }) => !this.#deleted.has(uid))
  }

  async #perform(
    plan: StatusPlan,
    wanted: DesiredStatusObject,
    owner: OwnerReference | undefined,
    signal: AbortSignal,
  ): Promise<Result<void, ApiFailure>> {
    const { apiVersion, kind } = this.#collection
    const send: SendRequest = (request) =>
      requestObject(this.#context.cluster, this.#collection, { ...request, signal })

    for (const object of plan.delete) {
      const removed = await this.#remove(object, signal)
      if (!removed.ok) return removed
    }

    let object = plan.keep
    if (plan.shouldCreate) {
      const metadata: ApiObject["metadata"] = {
        generateName: kinds[this.#kind].generateName,
        namespace: this.#context.namespace,
        labels: buildStatusLabels(wanted),
        annotations: buildStatusAnnotations(wanted),
        ownerReferences: owner && [owner],
      }
      const created = await send({ verb: "create", body: { apiVersion, kind, metadata, spec: {} } })
      if (!created.ok) return created
      object = this.#rememberWritten(wanted.service, created.value)
    }

    if (object !== undefined && plan.ownerReferences !== undefined) {
      const { name, resourceVersion } = object
      const body: ApiObject = { metadata: { resourceVersion, ownerReferences: plan.ownerReferences } }
      const owned = await send({ verb: "patch", name, contentType: mergePatch, body })
      if (!owned.ok) return owned
      object = this.#rememberWritten(wanted.service, owned.value)
    }

    if (object === undefined || !(plan.shouldCreate || plan.shouldWriteStatus)) return ok(undefined)
    // The API server ignores `status` when it creates an object, so the status needs its own request.
    const patched = await send({
      verb: "patch",
      name: object.name,
      subresource: "status",
      contentType: mergePatch,
      body: { metadata: { resourceVersion: object.resourceVersion }, status: buildStatusFields(wanted) },
    })
    if (!patched.ok) return patched
    this.#rememberWritten(wanted.service, patched.value)
    return ok(undefined)
  }

  async #remove({ name, uid, service }: StatusObject, signal: AbortSignal): Promise<Result<void, ApiFailure>> {
    const { path, resource } = this.#collection
    const body = { apiVersion: "v1", kind: "DeleteOptions", preconditions: { uid } }
    const response = await this.#context.cluster.request({
      verb: "delete",
      path: `${path}/${name}`,
      resource,
      body,
      signal,
    })
    // The object is already deleted, or another object now has its name.
    const isDeleted = response.ok || (response.error.kind === "refused" && [404, 409].includes(response.error.status))
    if (!isDeleted) return response
    this.#forgetWritten(service, name)
    if (this.#objectsByService.get(service)?.get(name)?.uid === uid) this.#deleted.add(uid)
    return ok(undefined)
  }

  #rememberWritten(service: ServiceKey, response: ApiObject): StatusObject | undefined {
    const object = parseStatusObject(this.#kind, response)
    if (object === undefined) return undefined
    const current = this.#objectsByService.get(service)?.get(object.name)
    if (current?.uid === object.uid && isVersionAtLeast(current.resourceVersion, object.resourceVersion)) return object
    const own = this.#written.get(service) ?? new Map<string, WrittenStatusObject>()
    this.#written.set(service, own.set(object.name, { ...object, readMs: this.#context.time.monotonicMs() }))
    return object
  }

  #forgetWritten(service: ServiceKey, name: string): void {
    const own = this.#written.get(service)
    own?.delete(name)
    if (own?.size === 0) this.#written.delete(service)
  }

  #startInformer(nodeName: string): Informer<StatusObject> {
    // Watch the ServiceL2Status objects of all nodes, because the announcing node deletes those that other nodes left behind.
    const labelSelector = this.#kind === "bgp" ? `${statusLabels.node}=${toLabelValue(nodeName)}` : undefined
    const started = this.#context.startInformer(
      omitUndefined<Collection>({ ...this.#collection, labelSelector }),
      (object) => {
        if (object.metadata?.deletionTimestamp) return undefined
        const found = parseStatusObject(this.#kind, object)
        if (found === undefined)
          this.#context.log.error(
            `${this.#collection.kind} ${getName(object)} is ignored because it lacks a label that identifies its node or Service`,
            {
              labels: Object.values(statusLabels),
            },
          )
        return found
      },
    )
    started.listen({ changed: (key, object) => this.#onCacheChange(key, object), listed: () => this.#enqueueAll() })
    return started
  }

  #onCacheChange(key: string, object: StatusObject | undefined): void {
    const name = key.slice(key.indexOf("/") + 1)
    const before = this.#serviceByName.get(name)
    if (before !== undefined && before !== object?.service) {
      const rest = this.#objectsByService.get(before)
      this.#deleted.delete(rest?.get(name)?.uid ?? "")
      rest?.delete(name)
      if (rest?.size === 0) this.#objectsByService.delete(before)
      this.#serviceByName.delete(name)
      this.#forgetWritten(before, name)
      this.reconciler.add(before)
    }
    if (object === undefined) return
    const { service } = object
    this.#serviceByName.set(name, service)
    this.#objectsByService.set(
      service,
      (this.#objectsByService.get(service) ?? new Map<string, StatusObject>()).set(name, object),
    )
    const own = this.#written.get(service)?.get(name)
    // This speaker keeps a copy of each status object that it writes. Drop the copy once the watch has caught up with it.
    if (own && (own.uid !== object.uid || isVersionAtLeast(object.resourceVersion, own.resourceVersion)))
      this.#forgetWritten(service, name)
    this.reconciler.add(service)
  }

  #enqueueAll(): void {
    for (const service of new Set([...(this.#desired?.services.keys() ?? []), ...this.#objectsByService.keys()]))
      this.reconciler.add(service)
  }
}
