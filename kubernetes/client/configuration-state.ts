import type { ConfigurationCondition, ConfigurationReport } from "../../config/cluster-api.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { ok, type Result } from "../../common/result.ts"
import type { ApiRequest, Cluster } from "./cluster.ts"
import { type Collection, metallbCollection } from "./collections.ts"
import type { ApiFailure } from "./failure.ts"
import { isObject, type JsonObject, asArray, getObjectAt, asStringMap, asString } from "./json.ts"
import type { ClientLog } from "./log.ts"
import { withOwnerReference, type OwnerReference, getUid, getResourceVersion } from "./metadata.ts"
import type { PodOwnerLookup } from "./own-pod.ts"
import { toReconcileResult, type ReconcileResult, startReconciler } from "./reconciler.ts"
import { type ClientClock, formatTimestamp } from "./time.ts"

/**
 * Condition types and field managers. They match MetalLB's, so either program can take over the object. Only `frr` is
 * ours.
 */
const reporters = {
  controller: { type: "poolReconcilerValid", fieldManager: "poolReconciler" },
  speaker: { type: "configReconcilerValid", fieldManager: "configReconciler" },
  frr: { type: "frrConfigurationValid", fieldManager: "troupe-frr" },
} as const
type Reporter = keyof typeof reporters

const messageLimit = 32_768

interface DesiredState {
  readonly labels: Readonly<Record<string, string>>
  /** The conditions by reporter. The object is maintained even if there are none. */
  readonly reports: ReadonlyMap<Reporter, { readonly condition: ConfigurationCondition; readonly reported: string }>
}

export interface ConfigurationStateOptions {
  readonly cluster: Cluster
  readonly namespace: string
  readonly ownPod: PodOwnerLookup
  /** Watches the object, and calls `changed` on each change. */
  readonly follow: (collection: Collection, changed: () => void) => void
  readonly log: ClientLog
  readonly time: ClientClock
}

/** Reconciles this daemon's ConfigurationState: existence, owner, conditions and overall result. */
export function createConfigurationStateWriter({
  cluster,
  namespace,
  ownPod,
  follow,
  log,
  time,
}: ConfigurationStateOptions) {
  const collection = metallbCollection(namespace, "configurationstates", "ConfigurationState")
  const { path, resource, apiVersion, kind } = collection
  const desiredByName = new Map<string, DesiredState>()
  const followed = new Set<string>()
  const reconciler = startReconciler({ description: "ConfigurationState", workers: 1, reconcile, log, time })

  async function reconcile(name: string, signal: AbortSignal): Promise<ReconcileResult> {
    const desired = desiredByName.get(name)
    if (desired === undefined) return { kind: "done", hasWritten: false }
    let hasWritten = false
    const send = async (request: Omit<ApiRequest, "signal">): Promise<Result<JsonObject, ApiFailure>> => {
      const response = await cluster.request({ ...request, signal })
      if (!response.ok) return response
      hasWritten ||= request.verb !== "get"
      return ok(getObjectAt(response.value))
    }
    const steps = [ensureExists, ensureMetadata, applyConditions, updateSummary]
    let object: JsonObject = {}
    for (const step of steps) {
      const next = await step({ name, desired, signal, send }, object)
      if (!next.ok) return toReconcileResult(next.error)
      object = next.value
    }
    return { kind: "done", hasWritten }
  }

  interface Round {
    readonly name: string
    readonly desired: DesiredState
    readonly signal: AbortSignal
    readonly send: (request: Omit<ApiRequest, "signal">) => Promise<Result<JsonObject, ApiFailure>>
  }

  async function ensureExists({ name, desired, signal, send }: Round): Promise<Result<JsonObject, ApiFailure>> {
    const fetched = await send({ verb: "get", path: `${path}/${name}`, resource })
    if (fetched.ok || fetched.error.kind !== "refused" || fetched.error.status !== 404) return fetched
    const owner = await ownPod(signal)
    if (!owner.ok) return owner
    const metadata: JsonObject = omitUndefined({
      name,
      namespace,
      labels: desired.labels,
      ownerReferences: withOwnerReference([], owner.value),
    })
    return send({ verb: "create", path, resource, body: { apiVersion, kind, metadata } })
  }

  async function ensureMetadata(
    { name, desired, signal, send }: Round,
    object: JsonObject,
  ): Promise<Result<JsonObject, ApiFailure>> {
    const owner = await ownPod(signal)
    if (!owner.ok) return owner
    const patch = metadataPatch(object, desired, owner.value)
    if (patch === undefined) return ok(object)
    const metadata = { ...patch, uid: getUid(object), resourceVersion: getResourceVersion(object) }
    return send({ verb: "patch", path: `${path}/${name}`, resource, contentType: mergePatch, body: { metadata } })
  }

  /** Writes the conditions by server-side apply, which leaves those of other reporters unchanged. */
  async function applyConditions(
    { name, desired, send }: Round,
    object: JsonObject,
  ): Promise<Result<JsonObject, ApiFailure>> {
    let latest = object
    for (const [reporter, report] of desired.reports) {
      const { type, fieldManager } = reporters[reporter]
      const message = report.condition.message.slice(0, messageLimit)
      const condition = { type, ...report.condition, message, lastTransitionTime: report.reported }
      const present = conditionsOf(latest).find((entry) => entry["type"] === type)
      if (Object.entries(condition).every(([field, value]) => present?.[field] === value)) continue
      const written = await send({
        verb: "patch",
        path: `${path}/${name}/status`,
        resource: `${resource}/status`,
        query: { fieldManager, force: true },
        contentType: "application/apply-patch+yaml",
        body: { apiVersion, kind, metadata: { name, namespace }, status: { conditions: [condition] } },
      })
      if (!written.ok) return written
      latest = written.value
    }
    return ok(latest)
  }

  async function updateSummary({ name, send }: Round, object: JsonObject): Promise<Result<JsonObject, ApiFailure>> {
    const { result, errorSummary } = summarizeConditions(conditionsOf(object))
    const status = getObjectAt(object, "status")
    if (status["result"] === result && asString(status["errorSummary"]) === errorSummary) return ok(object)
    return send({
      verb: "patch",
      path: `${path}/${name}/status`,
      resource: `${resource}/status`,
      contentType: mergePatch,
      body: {
        metadata: { uid: getUid(object), resourceVersion: getResourceVersion(object) },
        status: { result, errorSummary: errorSummary === "" ? null : errorSummary },
      },
    })
  }

  function keep(component: ConfigurationReport["component"], nodeName: string, reports: DesiredState["reports"]): void {
    const name = component === "controller" ? component : `speaker-${nodeName}`
    const node = component === "speaker" ? { "metallb.io/node-name": nodeName } : {}
    const labels = { "metallb.io/component-type": component, ...node }
    desiredByName.set(name, { labels, reports: new Map([...(desiredByName.get(name)?.reports ?? []), ...reports]) })
    reconciler.enqueue(name)
    if (followed.has(name)) return
    followed.add(name)
    follow({ ...collection, fieldSelector: `metadata.name=${name}` }, () => reconciler.add(name))
  }

  return {
    reconciler,
    report({ component, nodeName = "", condition, source }: ConfigurationReport): void {
      const reports = { condition, reported: formatTimestamp(time.wallMs()) }
      keep(component, nodeName, new Map([[source ?? component, reports]]))
    },
    /** Maintains the controller's object without adding a condition. */
    keepWithoutReport(): void {
      keep("controller", "", new Map())
    },
    forget(): void {
      desiredByName.clear()
      reconciler.forget()
    },
  }
}

const mergePatch = "application/merge-patch+json"

const conditionsOf = (object: JsonObject) => asArray(getObjectAt(object, "status")["conditions"]).filter(isObject)

function metadataPatch(
  object: JsonObject,
  { labels }: DesiredState,
  owner: OwnerReference | undefined,
): JsonObject | undefined {
  const metadata = getObjectAt(object, "metadata")
  const present = asStringMap(metadata["labels"])
  const labelled = Object.entries(labels).every(([name, value]) => present[name] === value)
  const ownerReferences = withOwnerReference(metadata["ownerReferences"], owner)
  if (labelled && ownerReferences === undefined) return undefined
  return omitUndefined({ labels, ownerReferences })
}

/** Computes the overall result. Only configuration errors make it Invalid, internal errors do not. */
export function summarizeConditions(conditions: readonly JsonObject[]): {
  readonly result: "Valid" | "Invalid" | "Unknown"
  readonly errorSummary: string
} {
  if (conditions.length === 0) return { result: "Unknown", errorSummary: "" }
  const wrong = conditions.filter(({ status, reason }) => status === "False" && reason === "ConfigurationError")
  if (wrong.length === 0) return { result: "Valid", errorSummary: "" }
  return { result: "Invalid", errorSummary: wrong.map(({ message }) => asString(message)).join("\n") }
}
