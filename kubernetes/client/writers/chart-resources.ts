import type { Log } from "../../../common/log.ts"
import { formatTimestamp } from "../../../common/timestamp.ts"
import { apiGroup } from "../../../common/api-group.ts"
import { err, ok, type Result } from "../../../common/result.ts"
import { compileConfiguration } from "../../../config/compile.ts"
import { sourceLabel } from "../../../config/pools.ts"
import type { ConfigResources } from "../../../config/objects.ts"
import type { ApiRequest, ApiClient } from "../connection/api-client.ts"
import {
  addressSourceCollection,
  type Collection,
  secretCollection,
  selectByName,
  eventCollection,
} from "../connection/collections.ts"
import { configurationCollections } from "../watch/parse/configuration.ts"
import { parseResource } from "../watch/parse/resource.ts"
import type { ApiFailure } from "../connection/failure.ts"
import { type Informer, startInformer } from "../watch/informer.ts"
import { type JsonObject, getObjectAt, parseJson } from "../../../common/json.ts"
import { getUid, getResourceVersion, getName } from "../connection/metadata.ts"
import { toReconcileResult, type ReconcileResult, type Reconciler, startReconciler } from "./reconciler.ts"
import { type Time } from "../connection/time.ts"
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
  /** Called after each check, with the reason why the values are not applied, or undefined. */
  readonly onChecked: (error: string | undefined) => void
  readonly log: Log
  readonly time: Time
}

interface Resource {
  readonly collection: Collection
  readonly name: string
  readonly object: ApiObject
  /** If true, the values give only the first spec, and edits stay. */
  readonly isEditable?: boolean
}

/** Configuration resources, keyed by kind and name with a space between them, such as `IPAddressPool default`. */
type Resources = ReadonlyMap<string, Resource>

interface Problems {
  readonly errors: readonly string[]
  readonly warnings?: readonly string[]
}

/** The annotation that marks a custom resource as generated from the Helm values. */
const generatedAnnotation = `chart.${apiGroup}/generated-as`
const maxProblems = 10
const resyncMs = 20_000
const leaderPollMs = 1_000

/**
 * Creates, updates and deletes the pools, advertisements and peers that the Helm values list.
 * It never changes other resources. Helm cannot create custom resources in the release that installs their CRDs.
 */
export class ChartResourceWatcher {
  readonly #options: SyncerOptions
  readonly #collections: readonly Collection[]
  /** Watches the Secret in which the Helm chart stores the pools, advertisements and peers to create. */
  readonly #secret: Informer<Secret>
  readonly #reconciler: Reconciler
  /**
   * Stores two resourceVersions for each custom resource that was written from the Helm values: its own, and that of
   * the Secret that holds those values. While both stay the same, the resource is not written again.
   */
  readonly #writtenVersions = new Map<string, string>()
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
    this.#secret.listen({ changed: () => this.#reconciler.enqueue(secretName) })
  }

  async stop(): Promise<void> {
    await this.#secret.stop()
    await this.#reconciler.stop()
  }

  async #reconcile(signal: AbortSignal): Promise<ReconcileResult> {
    const [secret] = this.#secret.values.values()
    const { isLeader, onChecked } = this.#options
    if (secret === undefined || !(await isLeader())) {
      onChecked(undefined)
      return { kind: "done", hasWritten: false, ...(secret && { requeueAfterMs: leaderPollMs }) }
    }
    const problems = await this.#sync(secret, signal)
    if (!problems.ok) return toReconcileResult(problems.error)
    const { errors, warnings = [] } = problems.value
    onChecked(errors.length > 0 ? errors.slice(0, maxProblems).join("\n") : undefined)
    await this.#report(secret, [...warnings, ...errors], signal)
    return { kind: "done", hasWritten: false, requeueAfterMs: resyncMs }
  }

  /**
   * Makes the cluster's custom resources match the list in `secret`.
   * Returns the problems that the user must fix, or an API error to retry.
   */
  async #sync(secret: Secret, signal: AbortSignal): Promise<Result<Problems, ApiFailure>> {
    const listed = this.#parse(secret)
    if (listed === undefined)
      return ok({
        errors: [
          `The Helm chart's Secret ${this.#options.secretName} has no valid list of custom resources under the key resources.json. Nothing was changed.`,
        ],
      })
    const existing = await this.#list(signal)
    if (!existing.ok) return existing
    const foreign = new Map([...existing.value].filter(([, resource]) => !this.#isGenerated(resource)))
    // An AddressSource leaves its pool behind. It must not block the values' pool when `addresses` changes from `dhcp` to a list.
    for (const [id, { collection, name, object }] of foreign) {
      const isLeftOver = collection.kind === "IPAddressPool" && object.metadata?.labels?.[sourceLabel] === name
      if (isLeftOver && listed.has(id) && !foreign.has(`AddressSource ${name}`)) foreign.delete(id)
    }
    const desired = new Map([...listed].filter(([id]) => !foreign.has(id)))
    const errors = this.#validate(desired, foreign)
    if (errors.length > 0)
      return ok({ errors: errors.with(0, `Nothing was changed, because the Helm values are invalid: ${errors[0]}`) })

    // Write the new resources before deleting the old ones, so that renaming an advertisement does not interrupt announcements. A
    // renamed IPAddressPool is rejected at first, because it overlaps the old pool until that pool is deleted.
    let rejections = await this.#write(secret, desired, existing.value, signal)
    if (!rejections.ok) return rejections
    for (const [id, resource] of existing.value) {
      if (desired.has(id) || foreign.has(id)) continue
      const deleted = await this.#send("delete", resource, { preconditions: { uid: getUid(resource.object) } }, signal)
      if (!deleted.ok) return deleted
      this.#writtenVersions.delete(id)
    }
    const rejected = rejections.value
    const retried = new Map([...desired].filter(([id]) => rejected.has(id)))
    rejections = await this.#write(secret, retried, existing.value, signal)
    if (!rejections.ok) return rejections
    const conflicts = [...listed.keys()].filter((id) => foreign.has(id))
    return ok({
      warnings: conflicts.map((id) => `${id} already exists and was not created from Helm values. It stays unchanged.`),
      errors: [...rejections.value].map(([id, message]) => `${id} of the Helm values was rejected: ${message}`),
    })
  }

  #isGenerated({ name, object }: Resource): boolean {
    // Check the annotation that marks a custom resource as created from the Helm values.
    // Its value must include the resource's own name. Otherwise, a user's copy of such a resource would also match,
    // and the controller would delete the copy.
    return object.metadata?.annotations?.[generatedAnnotation] === `${this.#options.secretName}/${name}`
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
      const metadata = {
        name,
        labels: getObjectAt(labels),
        annotations: { ...getObjectAt(annotations), [generatedAnnotation]: `${secretName}/${name}` },
        ownerReferences: [{ apiVersion: "v1", kind: "Secret", name: secretName, uid: getUid(secret) }],
      }
      const object: JsonObject = { apiVersion: collection.apiVersion, kind, metadata, spec: getObjectAt(spec) }
      // `addresses=dhcp` stands for a source and its advertisement. No value sets their fields.
      const isEditable =
        kind === "AddressSource" || (kind === "L2Advertisement" && resources.has(`AddressSource ${name}`))
      resources.set(`${collection.kind} ${name}`, { collection, name, object, isEditable })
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
   * values cannot delete a working IPAddressPool.
   */
  #validate(desired: Resources, foreign: Resources): readonly string[] {
    const errors: string[] = []
    const lists = Object.entries(configurationCollections(this.#options.namespace)).map(([list, { kind }]) => [
      list,
      [...foreign, ...desired].flatMap(([id, { collection, object }]) => {
        if (collection.kind !== kind) return []
        const parsed = parseResource(object, kind)
        if (!parsed.ok && desired.has(id)) errors.push(...parsed.error.map(({ message }) => `${id}: ${message}`))
        return parsed.ok ? [parsed.value] : []
      }),
    ])
    const compiled = compileConfiguration({
      ...Object.fromEntries(lists),
      nodes: [],
      namespaces: [],
    } as ConfigResources)
    for (const { object, other, text, isTransient } of compiled.ok ? [] : compiled.error)
      if (isTransient !== true && [object.name, other].some((name) => desired.has(`${object.kind} ${name}`)))
        errors.push(`${object.kind} ${object.name}: ${text}`)
    return errors
  }

  /**
   * Creates or updates the `desired` custom resources in the API server.
   * Returns an error message for each rejected resource.
   */
  async #write(
    secret: Secret,
    desired: Resources,
    existing: Resources,
    signal: AbortSignal,
  ): Promise<Result<ReadonlyMap<string, string>, ApiFailure>> {
    const rejections = new Map<string, string>()
    const formatVersions = (object?: ApiObject) => `${getResourceVersion(secret)} ${getResourceVersion(object)}`
    for (const [id, resource] of desired) {
      const current = existing.get(id)?.object
      if (this.#writtenVersions.get(id) === formatVersions(current)) continue
      const { resourceVersion, finalizers } = current?.metadata ?? {}
      const metadata = { ...resource.object.metadata, resourceVersion, finalizers }
      const { spec } = (resource.isEditable && current) || resource.object
      const verb = current ? "update" : "create"
      const response = await this.#send(verb, resource, { ...resource.object, metadata, spec }, signal)
      if (response.ok) this.#writtenVersions.set(id, formatVersions(getObjectAt(response.value)))
      else if (isRejection(response.error)) rejections.set(id, response.error.message)
      else return err(response.error)
    }
    return ok(rejections)
  }

  #send(verb: ApiRequest["verb"], { collection, name }: Resource, body: JsonObject, signal: AbortSignal) {
    const path = verb === "create" ? collection.path : `${collection.path}/${name}`
    return this.#options.cluster.request({ verb, path, resource: collection.resource, body, signal })
  }

  /** Logs the problems with the Helm values, and records them as an Event on the chart's Secret. */
  async #report(secret: Secret, problems: readonly string[], signal: AbortSignal): Promise<void> {
    const { cluster, namespace, secretName, log, time } = this.#options
    const isApplied = problems.length === 0
    const message = isApplied
      ? "All IPAddressPools, advertisements and other configuration resources in the Helm values are applied to the cluster."
      : problems.slice(0, maxProblems).join("\n")
    const report = `${getResourceVersion(secret)} ${message}`
    if (report === this.#lastReport) return
    if (isApplied) log.info("applied the custom resources defined in the Helm values")
    else log.error("failed to apply the custom resources defined in the Helm values", { error: message })
    const now = formatTimestamp(time.wallMs())
    const body: ObjectOf<"Event"> = {
      apiVersion: "v1",
      kind: "Event",
      metadata: { generateName: `${secretName}-` },
      involvedObject: { apiVersion: "v1", kind: "Secret", namespace, name: secretName, uid: getUid(secret) },
      type: isApplied ? "Normal" : "Warning",
      reason: isApplied ? "Applied" : "ApplyFailed",
      message,
      source: { component: "metallb-controller" },
      firstTimestamp: now,
      lastTimestamp: now,
    }
    const created = await requestObject(cluster, eventCollection(namespace), { verb: "create", body, signal })
    if (created.ok) this.#lastReport = report
  }
}

const isRejection = (failure: ApiFailure): boolean =>
  failure.kind === "refused" && [400, 403, 422].includes(failure.status)
