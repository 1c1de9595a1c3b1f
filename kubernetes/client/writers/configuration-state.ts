import { toLabelValue } from "../../../config/name-syntax.ts"
import { formatTimestamp } from "../../../common/timestamp.ts"
import type { ConfigurationCondition, ConfigurationReport } from "../../../config/cluster-api.ts"
import { ok } from "../../../common/result.ts"
import { configStateCollection, selectByName } from "../connection/collections.ts"
import { type JsonObject, getObjectAt, asString, asObjectArray } from "../../../common/json.ts"
import { getUid, getResourceVersion } from "../connection/metadata.ts"
import { maxOtherHosts, type OtherHosts } from "../../../config/objects.ts"
import { gatewayConditionType, otherHostsConditionType } from "../watch/parse/cluster.ts"
import { type Reconciler, type ReconcileResult, startReconciler } from "./reconciler.ts"
import { pickReconciledFields, reconcileOwnedObject, type SendRequest, type WriterContext } from "./writer.ts"
import type { ApiObject } from "../../objects.ts"
import { type ObjectResult, mergePatch } from "../connection/requests.ts"

/** The condition type and field manager that each component uses to report whether its configuration is valid. */
const reporters = {
  // The controller and the speaker use MetalLB's names, so that MetalLB and Troupe can update the same conditions.
  controller: { type: "poolReconcilerValid", fieldManager: "poolReconciler" },
  speaker: { type: "configReconcilerValid", fieldManager: "configReconciler" },
  // MetalLB has no condition for a valid FRR configuration. So this type and field manager are Troupe's own.
  frr: { type: "frrConfigurationValid", fieldManager: "troupe-frr" },
  // Not an annotation, because MetalLB's test suite compares the metadata.
  gateways: { type: gatewayConditionType, fieldManager: "troupe-gateways" },
  hosts: { type: otherHostsConditionType, fieldManager: "troupe-other-hosts" },
} as const
type Reporter = keyof typeof reporters

const messageLimit = 32_768

interface DesiredState {
  readonly labels: Readonly<Record<string, string>>
  /** The status conditions that say whether the controller, the speaker or FRR accepted the configuration. */
  readonly reports: ReadonlyMap<Reporter, { readonly condition: ConfigurationCondition; readonly reported: string }>
}

interface ConfigStateWriter {
  readonly reconciler: Reconciler
  report(report: ConfigurationReport): void
  reportOtherHosts(hosts: OtherHosts, nodeName: string | undefined): void
  /** Ensures that the controller's ConfigurationState object exists, without writing a validation result to it. */
  keepWithoutReport(): void
  reportValuesError(error: string | undefined): void
  forget(): void
}

/** Reconciles this daemon's ConfigurationState: existence, owner, conditions and overall result. */
export function createConfigStateWriter(dependencies: WriterContext): ConfigStateWriter {
  const { namespace, startInformer, log, time } = dependencies
  const collection = configStateCollection(namespace)
  const { apiVersion, kind } = collection
  const desiredByName = new Map<string, DesiredState>()
  let valuesError: string | undefined
  const watchedNames = new Set<string>()
  const reconciler = startReconciler({ description: "ConfigurationState", workers: 1, reconcile, log, time })

  async function reconcile(name: string, signal: AbortSignal): Promise<ReconcileResult> {
    const desired = desiredByName.get(name)
    if (desired === undefined) return { kind: "done", hasWritten: false }
    const writeStatus = async (object: ApiObject, send: SendRequest) => {
      const applied = await applyConditions(name, desired, object, send)
      return applied.ok ? updateSummary(name, applied.value, send) : applied
    }
    return reconcileOwnedObject(dependencies, { collection, name, labels: desired.labels, writeStatus }, signal)
  }

  /** Writes the conditions by server-side apply, which leaves the conditions of other field managers unchanged. */
  async function applyConditions(
    name: string,
    desired: DesiredState,
    object: ApiObject,
    send: SendRequest,
  ): Promise<ObjectResult> {
    let latest = object
    for (const [reporter, report] of desired.reports) {
      const { type, fieldManager } = reporters[reporter]
      const merged = reporter === "hosts" ? report.condition : addValuesError(report.condition, valuesError)
      const message = merged.message.slice(0, messageLimit)
      const condition = { type, ...merged, message, lastTransitionTime: report.reported }
      const present = getConditions(latest).find((entry) => entry["type"] === type)
      // An empty list of hosts only clears an earlier one.
      if (reporter === "hosts" && message === "" && asString(present?.["message"]) === "") continue
      if (Object.entries(condition).every(([field, value]) => present?.[field] === value)) continue
      const written = await send({
        verb: "patch",
        name,
        subresource: "status",
        query: { fieldManager, force: true },
        contentType: "application/apply-patch+yaml",
        body: { apiVersion, kind, metadata: { name, namespace }, status: { conditions: [condition] } },
      })
      if (!written.ok) return written
      latest = written.value
    }
    return ok(latest)
  }

  async function updateSummary(name: string, object: ApiObject, send: SendRequest): Promise<ObjectResult> {
    const { result, errorSummary } = summarizeConditions(getConditions(object))
    const status = getObjectAt(object, "status")
    if (status["result"] === result && asString(status["errorSummary"]) === errorSummary) return ok(object)
    return send({
      verb: "patch",
      name,
      subresource: "status",
      contentType: mergePatch,
      body: {
        metadata: { uid: getUid(object), resourceVersion: getResourceVersion(object) },
        status: { result, errorSummary: errorSummary === "" ? null : errorSummary },
      },
    })
  }

  function setDesired(
    component: ConfigurationReport["component"],
    nodeName: string,
    reports: DesiredState["reports"],
  ): void {
    const name = component === "controller" ? component : `speaker-${nodeName}`
    const node = component === "speaker" ? { "metallb.io/node-name": toLabelValue(nodeName) } : {}
    const labels = { "metallb.io/component-type": component, ...node }
    desiredByName.set(name, { labels, reports: new Map([...(desiredByName.get(name)?.reports ?? []), ...reports]) })
    reconciler.enqueue(name)
    if (watchedNames.has(name)) return
    watchedNames.add(name)
    startInformer(selectByName(collection, name), pickReconciledFields).listen({
      changed: () => reconciler.add(name),
    })
  }

  return {
    reconciler,
    report({ component, nodeName = "", condition, source, gateways }: ConfigurationReport): void {
      const reported = formatTimestamp(time.wallMs())
      setDesired(component, nodeName, new Map([[source ?? component, { condition, reported }]]))
      const message = gateways?.join()
      const listed = desiredByName.get(`speaker-${nodeName}`)?.reports.get("gateways")?.condition.message
      if (message === undefined || message === listed) return
      const found = { status: "True", reason: "Reconciled", message } as const
      setDesired(component, nodeName, new Map([["gateways", { condition: found, reported }]]))
    },
    reportOtherHosts(hosts, nodeName): void {
      const entries = [...hosts].slice(0, maxOtherHosts).map(([address, user]) => `${address}=${user}`)
      const condition = { status: "True", reason: "Reconciled", message: entries.sort().join() } as const
      const report = { condition, reported: formatTimestamp(time.wallMs()) }
      setDesired(nodeName === undefined ? "controller" : "speaker", nodeName ?? "", new Map([["hosts", report]]))
    },
    keepWithoutReport(): void {
      setDesired("controller", "", new Map())
    },
    reportValuesError(error): void {
      if (error === valuesError) return
      valuesError = error
      const report = desiredByName.get("controller")?.reports.get("controller")
      if (report === undefined) return
      setDesired("controller", "", new Map([["controller", { ...report, reported: formatTimestamp(time.wallMs()) }]]))
    },
    forget(): void {
      desiredByName.clear()
      reconciler.forget()
    },
  }
}

/** The error has no condition of its own, because a controller that runs without `initialAddresses` would never clear it. */
function addValuesError(condition: ConfigurationCondition, error: string | undefined): ConfigurationCondition {
  if (error === undefined) return condition
  const message = condition.status === "False" ? `${condition.message}\n${error}` : `configuration error: ${error}`
  return { status: "False", reason: "ConfigurationError", message }
}

const getConditions = (object: ApiObject) => asObjectArray(getObjectAt(object, "status")["conditions"])

/** Computes a ConfigurationState's overall result. Configuration errors make it Invalid, but internal errors do not. */
export function summarizeConditions(conditions: readonly JsonObject[]): {
  readonly result: "Valid" | "Invalid" | "Unknown"
  readonly errorSummary: string
} {
  if (conditions.length === 0) return { result: "Unknown", errorSummary: "" }
  const wrong = conditions.filter(({ status, reason }) => status === "False" && reason === "ConfigurationError")
  if (wrong.length === 0) return { result: "Valid", errorSummary: "" }
  return { result: "Invalid", errorSummary: wrong.map(({ message }) => asString(message)).join("\n") }
}
