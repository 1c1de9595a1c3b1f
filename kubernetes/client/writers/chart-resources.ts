import { createHash } from "node:crypto"
import { isDeepStrictEqual } from "node:util"
import type { Log } from "../../../common/log.ts"
import { formatTimestamp } from "../../../common/timestamp.ts"
import { err, ok, type Result } from "../../../common/result.ts"
import { validateConfiguration } from "../../../config/compile.ts"
import { sourceLabel } from "../../../config/pools.ts"
import type { ConfigResources, ParsedService } from "../../../config/objects.ts"
import { generatedAnnotation, getValuesSecret, itemAnnotation } from "../../../config/values-marks.ts"
import type { ApiRequest, ApiClient } from "../connection/api-client.ts"
import {
  addressSourceCollection,
  type Collection,
  namespaceCollection,
  secretCollection,
  selectByName,
  serviceCollection,
  eventCollection,
} from "../connection/collections.ts"
import { parseNamespace } from "../watch/parse/cluster.ts"
import { configurationCollections } from "../watch/parse/configuration.ts"
import { parseResource } from "../watch/parse/resource.ts"
import { parseService } from "../watch/parse/service.ts"
import type { ApiFailure } from "../connection/failure.ts"
import { type Informer, startInformer } from "../watch/informer.ts"
import { type JsonObject, getObjectAt, parseJson } from "../../../common/json.ts"
import { getUid, getResourceVersion, getName } from "../connection/metadata.ts"
import { toReconcileResult, type ReconcileResult, type Reconciler, startReconciler } from "./reconciler.ts"
import { type Time, waitWithTimeout } from "../connection/time.ts"
import type { ApiObject, ObjectOf, Secret } from "../../objects.ts"
import { requestList, requestObject } from "../connection/requests.ts"

interface SyncerOptions {
  readonly cluster: ApiClient
  readonly namespace: string
  /**
   * The name of the Secret that holds the pools, advertisements and peers from the Helm values.
   * Its data key is `resources.json`.
   */
  readonly secretName: string
  /** True if the controller may write AddressSources. */
  readonly hasSources?: boolean
  /** Returns true while this controller is the leader. Only the leader writes resources. */
  readonly isLeader: () => boolean | Promise<boolean>
  /** Returns a function that says what a Service would lose by this change, if anything. */
  readonly createLossFinder: (
    before: ConfigResources,
    after: ConfigResources,
  ) => (service: ParsedService) => string | undefined
  /** Called after each check, with the reason why the values are not applied, or undefined. */
  readonly onChecked: (error: string | undefined) => void
  readonly log: Log
  readonly time: Time
}

interface Resource {
  readonly collection: Collection
  readonly name: string
  readonly object: ApiObject
}

/** Configuration resources, keyed by kind and name with a space between them, such as `IPAddressPool default`. */
type Resources = ReadonlyMap<string, Resource>

interface Problems {
  readonly errors: readonly string[]
  readonly warnings?: readonly string[]
}

const maxProblems = 10
const resyncMs = 20_000
const leaderPollMs = 1_000
/** A new pool waits for the webhook, and so for kube-proxy. */
const poolsWithinMs = 60_000
const servicesPerPage = 500

/**
 * Creates, updates and deletes the pools, advertisements and peers that the Helm values list, because Helm cannot create custom
 * resources in the release that installs their CRDs. It never changes other resources, and takes nothing that a Service needs.
 * The resources have no owner, so they outlive the Secret.
 */
export class ChartResourceWatcher {
  readonly #options: SyncerOptions
  readonly #collections: readonly Collection[]
  /** Watches the Secret in which the Helm chart stores the pools, advertisements and peers to create. */
  readonly #secret: Informer<Secret>
  readonly #reconciler: Reconciler
  /** Resolves once the pools of the values exist, or cannot be created. */
  readonly #pools = Promise.withResolvers<void>()
  #isCreatingPools = false
  #lastReport = ""

  constructor(options: SyncerOptions) {
    const { cluster, namespace, secretName, log, time } = options
    this.#options = options
    const sources = options.hasSources ? [addressSourceCollection(namespace)] : []
    this.#collections = [...Object.values(configurationCollections(namespace)), ...sources]
    const reconcile = (_key: string, signal: AbortSignal) => this.#reconcile(signal)
    this.#reconciler = startReconciler({
      description: "resources from the Helm values",
      workers: 1,
      reconcile,
      log,
      time,
    })
    const collection = selectByName(secretCollection(namespace), secretName)
    this.#secret = startInformer({ cluster, collection, keep: (secret) => secret, log, time })
    const enqueue = () => this.#reconciler.enqueue(secretName)
    this.#secret.listen({ changed: enqueue, listed: enqueue })
  }

  /** True while the first pools of the values are missing. The API server needs the webhook to create them. */
  get isCreatingPools(): boolean {
    return this.#isCreatingPools
  }

  /** Waits for the pools of the values. An allocator that began without them would clear the addresses that Services show. */
  async waitForPools(): Promise<void> {
    this.#reconciler.enqueue(this.#options.secretName)
    await waitWithTimeout(this.#options.time, poolsWithinMs, this.#pools.promise)
  }

  async stop(): Promise<void> {
    this.#pools.resolve()
    await this.#secret.stop()
    await this.#reconciler.stop()
  }

  async #reconcile(signal: AbortSignal): Promise<ReconcileResult> {
    const [secret] = this.#secret.values.values()
    const { isLeader, onChecked } = this.#options
    if (!this.#secret.isListed || !(await isLeader())) {
      onChecked(undefined)
      return { kind: "done", hasWritten: false, requeueAfterMs: leaderPollMs }
    }
    const existing = await this.#list(signal)
    if (!existing.ok) return toReconcileResult(existing.error)
    const problems = secret ? await this.#sync(secret, existing.value, signal) : ok(this.#checkOrphans(existing.value))
    if (!problems.ok) return toReconcileResult(problems.error)
    this.#pools.resolve()
    this.#isCreatingPools = false
    const { errors, warnings = [] } = problems.value
    onChecked(errors.length > 0 ? errors.slice(0, maxProblems).join("\n") : undefined)
    if (secret || warnings.length > 0) await this.#report(secret, [...warnings, ...errors], signal)
    return { kind: "done", hasWritten: false, requeueAfterMs: resyncMs }
  }

  /** An upgrade that forgets the values deletes the Secret, and so does an uninstall. */
  #checkOrphans(existing: Resources): Problems {
    const ids = [...existing].flatMap(([id, resource]) => (this.#isGenerated(resource) ? id : []))
    return { errors: [], warnings: ids.map((id) => `${id} stays, although the Helm values no longer list it.`) }
  }

  /**
   * Makes the cluster's custom resources match the list in `secret`.
   * Returns the problems that the user must fix, or an API error to retry.
   */
  async #sync(secret: Secret, existing: Resources, signal: AbortSignal): Promise<Result<Problems, ApiFailure>> {
    const listed = this.#parse(secret)
    if (listed === undefined)
      return ok({
        errors: [
          `The Helm chart's Secret ${this.#options.secretName} has no valid list of custom resources under the key resources.json. Nothing was changed.`,
        ],
      })
    this.#isCreatingPools = listed.entries().some(([id, resource]) => isPool(resource) && !existing.has(id))
    if (!this.#isCreatingPools) this.#pools.resolve()
    const { changed, dropped, conflicts } = this.#compare(listed, existing)
    const next = applyChanges(existing, changed, dropped)
    const errors = this.#validate(existing, changed, dropped)
    if (errors.length > 0)
      return ok({ errors: errors.with(0, `Nothing was changed, because the Helm values are invalid: ${errors[0]}`) })
    const loss = await this.#findLoss(existing, next, signal)
    if (!loss.ok) return loss
    if (loss.value !== undefined) return ok({ errors: [loss.value] })
    const rejections = await this.#apply(existing, changed, dropped, signal)
    if (!rejections.ok) return rejections
    return ok({
      warnings: conflicts.map((id) => `${id} already exists and was not created from Helm values. It stays unchanged.`),
      errors: [...rejections.value].map(([id, message]) => `${id} of the Helm values was rejected: ${message}`),
    })
  }

  /** A resource is written only when its item changes, so that edits stay, as with Helm's own objects. */
  #compare(listed: Resources, existing: Resources) {
    const isForeign = (id: string) => {
      const current = existing.get(id)
      if (current === undefined || this.#isGenerated(current)) return false
      // An AddressSource leaves its pool behind. It must not block the values' pool when `addresses` changes from `dhcp` to a list.
      const source = existing.get(`AddressSource ${current.name}`)
      return !(hasSource(current) && listed.has(id) && (source === undefined || this.#isGenerated(source)))
    }
    const getHash = (resource?: Resource) => resource?.object.metadata?.annotations?.[itemAnnotation]
    return {
      changed: new Map(
        [...listed].filter(([id, item]) => !isForeign(id) && getHash(item) !== getHash(existing.get(id))),
      ),
      dropped: new Map([...existing].filter(([id]) => !isForeign(id) && !listed.has(id))),
      conflicts: [...listed.keys()].filter(isForeign),
    }
  }

  /**
   * Writes before it deletes, so that renaming an advertisement does not interrupt announcements. A resource that conflicts with a
   * dropped one is rejected at first, and written again. Returns an error message for each resource that stays rejected.
   */
  async #apply(
    existing: Resources,
    changed: Resources,
    dropped: Resources,
    signal: AbortSignal,
  ): Promise<Result<ReadonlyMap<string, string>, ApiFailure>> {
    const rejections = await this.#write(changed, existing, signal)
    if (!rejections.ok) return rejections
    const { rejected = [], written = [] } = Object.groupBy(changed, ([id]) =>
      rejections.value.has(id) ? "rejected" : "written",
    )
    if (rejected.length > 0) {
      const loss = await this.#findLoss(existing, applyChanges(existing, new Map(written), dropped), signal)
      if (!loss.ok) return loss
      if (loss.value !== undefined) return rejections
    }
    for (const resource of dropped.values()) {
      const deleted = await this.#send("delete", resource, { preconditions: { uid: getUid(resource.object) } }, signal)
      if (!deleted.ok) return deleted
    }
    return this.#write(new Map(rejected), existing, signal)
  }

  /** Asks the Services themselves, because the status of a pool can lag. */
  async #findLoss(
    existing: Resources,
    next: Resources,
    signal: AbortSignal,
  ): Promise<Result<string | undefined, ApiFailure>> {
    if (existing.entries().every(([id, resource]) => isDeepStrictEqual(next.get(id), resource))) return ok(undefined)
    // Without its source, nothing renews the leases of a pool.
    const isLost = (id: string) => existing.has(id) && !next.has(id)
    const kept = [...next].filter(([, resource]) => !(hasSource(resource) && isLost(`AddressSource ${resource.name}`)))
    const listed = await requestList(this.#options.cluster, namespaceCollection, { signal })
    if (!listed.ok) return listed
    const namespaces = listed.value.items.map(parseNamespace)
    const findLoss = this.#options.createLossFinder(
      { ...this.#toConfig(existing), namespaces },
      { ...this.#toConfig(new Map(kept)), namespaces },
    )
    let token: string | undefined
    do {
      const query = { limit: servicesPerPage, continue: token }
      const page = await requestList(this.#options.cluster, serviceCollection, { query, signal })
      if (!page.ok) return page
      const loss = page.value.items.map((service) => findLoss(parseService(service))).find(Boolean)
      if (loss !== undefined) return ok(loss)
      token = page.value.next
    } while (token !== undefined)
    return ok(undefined)
  }

  #isGenerated({ name, object }: Resource): boolean {
    return getValuesSecret(name, object.metadata?.annotations ?? {}) === this.#options.secretName
  }

  #parse(secret: Secret): Resources | undefined {
    const { secretName } = this.#options
    const items = parseJson(Buffer.from(secret.data?.["resources.json"] ?? "", "base64").toString())
    if (!Array.isArray(items)) return undefined
    const resources = new Map<string, Resource>()
    for (const item of items) {
      const { kind, name, labels, annotations, spec } = getObjectAt(item)
      const collection = this.#collections.find((candidate) => candidate.kind === kind)
      if (collection === undefined || typeof name !== "string") return undefined
      const marks = {
        [generatedAnnotation]: `${secretName}/${name}`,
        [itemAnnotation]: createHash("sha256").update(JSON.stringify(item)).digest("hex"),
      }
      const metadata = { name, labels: getObjectAt(labels), annotations: { ...getObjectAt(annotations), ...marks } }
      const object: JsonObject = { apiVersion: collection.apiVersion, kind, metadata, spec: getObjectAt(spec) }
      resources.set(`${collection.kind} ${name}`, { collection, name, object })
    }
    return resources
  }

  async #list(signal: AbortSignal): Promise<Result<Resources, ApiFailure>> {
    const resources = new Map<string, Resource>()
    for (const collection of this.#collections) {
      const response = await requestList(this.#options.cluster, collection, { signal })
      if (!response.ok) return response
      for (const object of response.value.items) {
        const name = getName(object)
        resources.set(`${collection.kind} ${name}`, { collection, name, object })
      }
    }
    return ok(resources)
  }

  /**
   * Validates the configuration that would result from the Helm values. This happens before any write, so that a typo in the
   * values cannot delete a working IPAddressPool. A reference may precede its target, but must not outlive it.
   */
  #validate(existing: Resources, changed: Resources, dropped: Resources): readonly string[] {
    const errors: string[] = []
    const next = applyChanges(existing, changed, dropped)
    const undropped = validateConfiguration(this.#toConfig(applyChanges(existing, changed, new Map())), {})
    const config = this.#toConfig(next, (id, message) => changed.has(id) && errors.push(`${id}: ${message}`))
    for (const { object, other, text, isTransient } of validateConfiguration(config, {}))
      if (
        isTransient
          ? !undropped.some((error) => error.text === text)
          : [object.name, other].some((name) => changed.has(`${object.kind} ${name}`))
      )
        errors.push(`${object.kind} ${object.name}: ${text}`)
    return errors
  }

  #toConfig(resources: Resources, onError?: (id: string, message: string) => void): ConfigResources {
    const lists = Object.entries(configurationCollections(this.#options.namespace)).map(([list, { kind }]) => [
      list,
      [...resources].flatMap(([id, { collection, object }]) => {
        if (collection.kind !== kind) return []
        const parsed = parseResource(object, kind)
        for (const { message } of parsed.ok ? [] : parsed.error) onError?.(id, message)
        return parsed.ok ? [parsed.value] : []
      }),
    ])
    return { ...Object.fromEntries(lists), nodes: [], namespaces: [] } as ConfigResources
  }

  /** Creates or updates resources. Returns an error message for each one that is rejected. */
  async #write(
    changed: Resources,
    existing: Resources,
    signal: AbortSignal,
  ): Promise<Result<ReadonlyMap<string, string>, ApiFailure>> {
    const rejections = new Map<string, string>()
    for (const [id, resource] of changed) {
      const current = existing.get(id)?.object
      const { resourceVersion, finalizers } = current?.metadata ?? {}
      const metadata = { ...resource.object.metadata, resourceVersion, finalizers }
      const response = await this.#send(
        current ? "update" : "create",
        resource,
        { ...resource.object, metadata },
        signal,
      )
      if (response.ok) continue
      if (!isRejection(response.error)) return err(response.error)
      rejections.set(id, response.error.message)
    }
    return ok(rejections)
  }

  #send(verb: ApiRequest["verb"], { collection, name }: Resource, body: JsonObject, signal: AbortSignal) {
    const path = verb === "create" ? collection.path : `${collection.path}/${name}`
    return this.#options.cluster.request({ verb, path, resource: collection.resource, body, signal })
  }

  /** Logs the problems with the Helm values, and records them as an Event on the chart's Secret. */
  async #report(secret: Secret | undefined, problems: readonly string[], signal: AbortSignal): Promise<void> {
    const { cluster, namespace, secretName, log, time } = this.#options
    const isApplied = problems.length === 0
    const message = isApplied
      ? "All IPAddressPools, advertisements and other configuration resources in the Helm values are applied to the cluster."
      : problems.slice(0, maxProblems).join("\n")
    const report = `${getResourceVersion(secret)} ${message}`
    if (report === this.#lastReport) return
    if (isApplied) log.info("applied the custom resources defined in the Helm values")
    else if (secret === undefined) log.warn("the Helm values list no custom resources", { error: message })
    else log.error("failed to apply the custom resources defined in the Helm values", { error: message })
    const now = formatTimestamp(time.wallMs())
    const body: ObjectOf<"Event"> = {
      apiVersion: "v1",
      kind: "Event",
      metadata: { generateName: `${secretName}-` },
      involvedObject: { apiVersion: "v1", kind: "Secret", namespace, name: secretName, uid: getUid(secret) },
      type: isApplied ? "Normal" : "Warning",
      reason: isApplied ? "Applied" : secret ? "ApplyFailed" : "ValuesMissing",
      message,
      source: { component: "metallb-controller" },
      firstTimestamp: now,
      lastTimestamp: now,
    }
    const created = await requestObject(cluster, eventCollection(namespace), { verb: "create", body, signal })
    if (created.ok) this.#lastReport = report
  }
}

const applyChanges = (existing: Resources, changed: Resources, dropped: Resources): Resources =>
  new Map([...existing, ...changed].filter(([id]) => !dropped.has(id)))

const isPool = ({ collection }: Resource): boolean => collection.kind === "IPAddressPool"

/** Returns true for a pool that the AddressSource of its name has written. */
const hasSource = (resource: Resource): boolean =>
  isPool(resource) && resource.object.metadata?.labels?.[sourceLabel] === resource.name

const isRejection = (failure: ApiFailure): boolean =>
  failure.kind === "refused" && [400, 403, 422].includes(failure.status)
