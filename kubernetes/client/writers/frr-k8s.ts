import { toLabelValue } from "../../../config/name-syntax.ts"
import { isDeepStrictEqual } from "node:util"
import { type FrrHost, type FrrStatus, type FrrSession, parseFrrSessionState } from "../../../config/frr-host.ts"
import { formatNeighborId } from "../../../protocols/frr/configuration.ts"
import { toFrrConfigurationSpec, type FrrConfigurationSpec } from "../../../protocols/frr/object.ts"
import { listNetworks } from "../../../protocols/frr/text.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { parseIp } from "../../../protocols/ip.ts"
import { frrK8sCollections, selectByName } from "../connection/collections.ts"
import type { Informer } from "../watch/informer.ts"
import { type ApiFailure, isNotFound } from "../connection/failure.ts"
import { findFrrConflicts } from "./frr-k8s-conflicts.ts"
import { isObject, type JsonObject, getObjectAt, asString } from "../../../common/json.ts"
import { getUid, getResourceVersion } from "../connection/metadata.ts"
import { toReconcileResult, type ReconcileResult, type Reconciler, startReconciler } from "./reconciler.ts"
import type { WriterContext } from "./writer.ts"
import type { ApiObject } from "../../objects.ts"
import { requestList, requestObject } from "../connection/requests.ts"

/**
 * How long to wait for more changes before writing the FRRConfiguration. The wait is longer right after a write, because more
 * changes are likely then.
 */
const quietMs = { first: 50, afterWrite: 500 }
/** The longest time by which further changes can postpone a write of the FRRConfiguration. frr-k8s uses the same value. */
const maxDebounceMs = 3_000
/** Retry interval while frr-k8s is not installed. */
const crdRetryMs = 90_000

/**
 * Reconciles this node's FRRConfiguration. Once that object exists, also watches and reports the node and session states that
 * frr-k8s publishes. `context.namespace` is the namespace from which frr-k8s reads FRRConfigurations.
 */
export function createFrrK8sBackend(
  nodeName: string,
  context: Omit<WriterContext, "getOwnPod">,
): FrrHost & { readonly reconciler: Reconciler } {
  const { cluster, namespace, startInformer, log, time } = context
  const name = `metallb-${nodeName}`
  const collection = frrK8sCollections.configurations(namespace)
  const { path, resource, apiVersion, kind } = collection
  const reconciler = startReconciler({ description: "FRRConfiguration", workers: 1, reconcile, log, time })
  const listeners = new Set<(status: FrrStatus) => void>()
  /** The FRRConfiguration spec that the speaker requested last. It is written only after a debounce delay. */
  let wanted: { readonly spec: FrrConfigurationSpec | undefined } | undefined
  /** The FRRConfiguration spec to write to the API server, now that its debounce delay has passed. */
  let desired: typeof wanted
  /** The debounce timer for the current burst of changes to the FRRConfiguration. Undefined if no change is being delayed. */
  let burst: { readonly sinceMs: number; readonly debounceMs: number; readonly cancel: () => void } | undefined
  let writtenAtMs = Number.NEGATIVE_INFINITY
  let watching: { readonly sessions: Informer<SessionState>; readonly nodes: Informer<NodeState> } | undefined
  /** The API server's reason for rejecting this node's FRRConfiguration. */
  let refusal: string | undefined
  /** The latest frr-k8s error, and the FRRConfigurations that conflicted with this node's FRRConfiguration at that time. */
  let conflicts: { readonly problem: string; readonly names: readonly string[] } | undefined
  let lastPublished: FrrStatus | undefined

  async function reconcile(_key: string, signal: AbortSignal): Promise<ReconcileResult> {
    if (desired === undefined) return { kind: "done", hasWritten: false }
    const { spec } = desired
    const fetched = await requestObject(cluster, collection, { verb: "get", name, signal })
    if (!fetched.ok && !isNotFound(fetched.error)) return reportFailure(fetched.error)
    const present = fetched.ok ? fetched.value : undefined
    if (spec === undefined) return present === undefined ? reportSuccess(false) : remove(present, signal)
    if (present !== undefined) startWatches()
    if (present !== undefined && isSameSpec(present.spec, spec)) return reportSuccess(false)
    writtenAtMs = time.monotonicMs()
    const created = { apiVersion, kind, metadata: { name, namespace }, spec }
    const written =
      present === undefined
        ? await requestObject(cluster, collection, { verb: "create", body: created, signal })
        : await requestObject(cluster, collection, { verb: "update", name, body: { ...present, spec }, signal })
    if (written.ok) {
      startWatches()
      return reportSuccess(true, needsPrepend(spec) && !hasPrepend(written.value) ? prependDropped : undefined)
    }
    if (present !== undefined || !isNotFound(written.error)) return reportFailure(written.error)
    const missing = `The ${kind} CRD (${apiVersion}) or the namespace ${namespace} does not exist. Install frr-k8s, or use the native BGP backend (METALLB_BGP_TYPE=native).`
    if (refusal !== missing) {
      refusal = missing
      publish()
    }
    return { kind: "done", hasWritten: false, requeueAfterMs: crdRetryMs }
  }

  function reportSuccess(hasWritten: boolean, problem?: string): ReconcileResult {
    refusal = problem
    publish()
    return { kind: "done", hasWritten }
  }

  function reportFailure(error: ApiFailure): ReconcileResult {
    if (error.kind === "refused" && error.status !== 409) {
      refusal = `the API server rejected ${kind} ${namespace}/${name}: ${error.message}`
      publish()
    }
    return toReconcileResult(error)
  }

  async function remove(present: ApiObject, signal: AbortSignal): Promise<ReconcileResult> {
    const preconditions = { uid: getUid(present), resourceVersion: getResourceVersion(present) }
    const body = { apiVersion: "v1", kind: "DeleteOptions", preconditions }
    const deleted = await cluster.request({ verb: "delete", path: `${path}/${name}`, resource, body, signal })
    return deleted.ok || isNotFound(deleted.error) ? reportSuccess(true) : reportFailure(deleted.error)
  }

  function startWatches(): void {
    if (watching !== undefined) return
    const own = startInformer(selectByName(collection, name), getResourceVersion)
    own.listen({ changed: () => reconciler.add(name) })
    const labelSelector = `frrk8s.metallb.io/node=${toLabelValue(nodeName)}`
    const sessions = startInformer({ ...frrK8sCollections.sessionStates(namespace), labelSelector }, parseSessionState)
    const nodes = startInformer(selectByName(frrK8sCollections.nodeStates, nodeName), parseNodeState)
    watching = { sessions, nodes }
    sessions.listen({ changed: publish, listed: publish })
    nodes.listen({ changed: publish, listed: publish })
  }

  function publish(): void {
    const node = watching?.nodes.values.get(nodeName)
    const problem = refusal ?? node?.problem
    // Delay reporting a new frr-k8s error until the conflicting FRRConfigurations are known.
    // Users then get one complete Event instead of two.
    if (refusal === undefined && problem !== undefined && conflicts?.problem !== problem)
      return void findConflicts(problem)
    const others = refusal === undefined ? (conflicts?.names ?? []) : []
    const conflict = `The speaker's FRRConfiguration conflicts with FRRConfiguration ${others.join(", ")}`
    const isRejected = (refusal !== undefined && refusal !== prependDropped) || node?.problem !== undefined
    // A node has no FRRNodeState if frr-k8s has never run on it. Its running configuration is empty if the reloader cannot
    // write to /tmp, so a session also counts as a sign of a router.
    const hasRouter = node?.hasRouter === true || (watching?.sessions.values.size ?? 0) > 0
    const lacksRouter = watching?.nodes.isListed === true && !hasRouter
    const status: FrrStatus = omitUndefined({
      sessions: new Map(watching?.sessions.values.values().map(({ id, session }) => [id, session])),
      announced: node?.announced ?? new Set(),
      problem: problem !== undefined && others.length > 0 ? `${problem}. ${conflict}` : problem,
      // frr-k8s reports a failed reload up to 30 s late. Until then, only the missing router shows it.
      isUnloaded: isRejected || lacksRouter ? true : undefined,
    })
    if (isDeepStrictEqual(status, lastPublished)) return
    lastPublished = status
    for (const listener of listeners) listener(status)
  }

  /** Finds the FRRConfigurations that conflict with this speaker's. frr-k8s reports a conflict without naming them. */
  async function findConflicts(problem: string): Promise<void> {
    conflicts = { problem, names: [] }
    const listed = await requestList(cluster, collection)
    const spec = desired?.spec
    const others = listed.ok ? listed.value.items : []
    if (spec !== undefined) conflicts = { problem, names: findFrrConflicts(spec, name, others) }
    publish()
  }

  function scheduleWrite(): void {
    const nowMs = time.monotonicMs()
    const wasJustWritten = nowMs - writtenAtMs < quietMs.afterWrite
    const { sinceMs = nowMs, debounceMs = wasJustWritten ? quietMs.afterWrite : quietMs.first } = burst ?? {}
    burst?.cancel()
    const waitMs = Math.max(0, Math.min(debounceMs, sinceMs + maxDebounceMs - nowMs))
    const cancel = time.after(waitMs, () => {
      burst = undefined
      desired = wanted
      reconciler.enqueue(name)
    })
    burst = { sinceMs, debounceMs, cancel }
  }

  return {
    reconciler,
    desire(configuration) {
      const spec = configuration && toFrrConfigurationSpec(configuration, nodeName)
      if (wanted !== undefined && isDeepStrictEqual(wanted.spec, spec)) return
      wanted = { spec }
      scheduleWrite()
    },
    follow(changed) {
      listeners.add(changed)
      if (lastPublished !== undefined) changed(lastPublished)
      return { stop: () => void listeners.delete(changed) }
    },
  }
}

const prependDropped =
  "The routes are advertised without AS path prepends, because this frr-k8s has no field for them. Upgrade it to 0.0.27 or later."

const hasPrepend = (object: unknown): boolean => JSON.stringify(object).includes('"withAsPathPrepend":')

/** Returns true if the spec has prepends that a user asked for. Those that come with GRACEFUL_SHUTDOWN are optional. */
const needsPrepend = ({ bgp }: FrrConfigurationSpec): boolean =>
  (bgp.routers ?? [])
    .flatMap(({ neighbors }) => neighbors)
    .some(
      ({ toAdvertise }) =>
        toAdvertise?.withAsPathPrepend && !toAdvertise.withCommunity?.some(({ community }) => community === "65535:0"),
    )

interface NodeState {
  readonly announced: ReadonlySet<string>
  readonly hasRouter: boolean
  readonly problem?: string
}

const maxProblemLength = 1000

function parseNodeState(object: JsonObject): NodeState {
  const { runningConfig, lastConversionResult, lastReloadResult } = getObjectAt(object, "status")
  const readError = (result: unknown): string | undefined => {
    const text = asString(result).trim()
    return text === "" || text === "success" ? undefined : text.slice(0, maxProblemLength)
  }
  const conversion = readError(lastConversionResult)
  const reload = readError(lastReloadResult)
  const problem =
    conversion !== undefined
      ? `frr-k8s rejected the FRRConfigurations of this node, so FRR keeps its last valid configuration: ${conversion}`
      : reload !== undefined
        ? `FRR rejected its configuration: ${reload}`
        : undefined
  return omitUndefined({
    announced: listNetworks(asString(runningConfig)),
    hasRouter: /^router bgp /m.test(asString(runningConfig)),
    problem,
  })
}

interface SessionState {
  readonly id: string
  readonly session: FrrSession
}

/** Parses a BGPSessionState of frr-k8s. frr-k8s writes an IPv6 peer address in its expanded form, with `-` in place of `:`. */
function parseSessionState(object: JsonObject): SessionState | undefined {
  const { peer, vrf, bgpStatus, bfdStatus } = getObjectAt(object, "status")
  const name = asString(peer)
  // The status is still empty, because frr-k8s writes it shortly after it creates the object.
  if (name === "") return undefined
  const neighbor = /^([0-9a-f]{4}-){7}[0-9a-f]{4}$/.test(name) ? (parseIp(name.replaceAll("-", ":")) ?? name) : name
  return {
    id: formatNeighborId(neighbor, asString(vrf) || undefined),
    session: parseFrrSessionState(asString(bgpStatus), asString(bfdStatus)),
  }
}

/** Returns true if two FRRConfiguration specs are equal, ignoring the default values that the API server adds. */
const isSameSpec = (actualSpec: unknown, desiredSpec: FrrConfigurationSpec): boolean =>
  isDeepStrictEqual(withoutDefaults(actualSpec), withoutDefaults(desiredSpec))

function withoutDefaults(value: unknown): unknown {
  if (Array.isArray(value)) return value.length === 0 ? undefined : value.map(withoutDefaults)
  if (!isObject(value)) return value === false || value === "" ? undefined : value
  const entries = Object.entries(value).flatMap(([name, field]) => {
    const kept = name === "mode" && field === "filtered" ? undefined : withoutDefaults(field)
    return kept === undefined ? [] : [[name, kept] as const]
  })
  return entries.length === 0 ? undefined : Object.fromEntries(entries)
}
