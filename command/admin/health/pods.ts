import { compareText } from "../../../common/collections.ts"
import type { ParsedNode } from "../../../config/objects.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { toSingleLine } from "../../../common/plain-text.ts"
import { pluralize } from "../../../diagnosis/text.ts"
import { type JsonObject, asNumber, asString, asStringMap } from "../../../common/json.ts"
import { type DaemonPod, listContainerStatuses, selectDaemonPods } from "../connect/pods.ts"
import {
  type ApiObject,
  type ContainerStatus,
  type ObjectOf,
  type Pod,
  type Workload,
  findCondition,
  getPodTemplate,
} from "../../../kubernetes/objects.ts"
import { getName } from "../../../kubernetes/client/connection/metadata.ts"

/**
 * Each daemon's own time when it responded, in Unix milliseconds, by the name of the speaker's node or the controller's Pod.
 * A timestamp is compared only with the clock of the machine that wrote it.
 */
export type DaemonClocks = ReadonlyMap<string, number>

/** What Kubernetes says about a controller or speaker Pod. */
export interface PodHealth extends Pick<DaemonPod, "name" | "node" | "component" | "isMetallb"> {
  readonly isReady: boolean
  /** True if a container is in a crash loop, even if it runs at the moment. */
  readonly isCrashing: boolean
  readonly crashedContainer?: string
  /** When the daemon's container started, in Unix milliseconds on its node's clock. */
  readonly startedMs?: number
  /** Why the Pod crashes or is not ready, if Kubernetes says. */
  readonly reason?: string
  /** The newest Warning Event of a Pod that is not ready. It need not be the cause. */
  readonly lastEvent?: string
}

/** Reads the controller and speaker Pods among `objects`. Pods that are being deleted or have ended are left out. */
export function readPodHealth(
  objects: readonly JsonObject[],
  events: readonly ObjectOf<"Event">[] = [],
  clocks: DaemonClocks = new Map(),
): readonly PodHealth[] {
  return objects.flatMap((pod: Pod) => {
    const [daemon] = pod.kind === "Pod" ? selectDaemonPods([pod]) : []
    if (daemon === undefined) return []

    const ready = findCondition(pod, "Ready")
    const isReady = ready === undefined ? asString(pod.status?.podIP) !== "" : ready.status === "True"
    if (!isReady && pod.metadata?.deletionTimestamp !== undefined) return []

    const containers = listContainerStatuses(pod)
    const { name, node, component, isMetallb } = daemon
    const nowMs = clocks.get(name) ?? clocks.get(node)
    // Without the node's clock, only readiness tells whether the crashes are over.
    const isRecent = (endMs: number) => (nowMs === undefined ? !isReady : nowMs - endMs < 60_000)
    const crashed = containers.find((container) => describeCrashLoop(container, isRecent))
    const crash = crashed && describeCrashLoop(crashed, isRecent)
    const reason = crash ?? (isReady ? undefined : describeWait(pod))

    const main = containers.find((container) => [component, `metallb-${component}`].includes(asString(container.name)))
    const startedMs = Date.parse(asString(main?.state?.running?.startedAt)) || undefined
    return omitUndefined({
      name,
      node,
      component,
      isMetallb,
      // MetalLB's speaker still answers ARP and NDP while its FRR sidecar crashes.
      isReady: isReady || (isMetallb && crash !== undefined && main?.ready === true),
      isCrashing: crash !== undefined,
      crashedContainer: crashed && asString(crashed.name),
      startedMs,
      reason,
      lastEvent: isReady ? undefined : findWarning(events, pod),
    })
  })
}

/** Returns true for a speaker of Troupe whose container runs steadily, but is not ready. */
export const isUnreadySpeaker = ({ component, isMetallb, isReady, isCrashing, startedMs }: PodHealth): boolean =>
  component === "speaker" && !isMetallb && !isReady && !isCrashing && startedMs !== undefined

/** The kubelet shows CrashLoopBackOff only between two runs. During a run, the previous one tells. */
function describeCrashLoop(container: ContainerStatus, isRecent: (endMs: number) => boolean): string | undefined {
  const { startedAt, finishedAt, exitCode, reason } = container.lastState?.terminated ?? {}
  const startMs = Date.parse(asString(startedAt))
  const endMs = Date.parse(asString(finishedAt))
  const restarts = asNumber(container.restartCount)
  const wasShort = endMs - startMs < (exitCode === 0 ? 20_000 : 300_000)
  const isWaiting = container.state?.waiting?.reason === "CrashLoopBackOff"
  if (!isWaiting && !(restarts >= 3 && wasShort && isRecent(endMs))) return undefined
  const end = reason === "OOMKilled" ? "last for lack of memory" : `last with exit code ${asNumber(exitCode)}`
  return `container ${asString(container.name)} has ended ${pluralize(restarts, "time")}, ${end}`
}

function describeWait(pod: Pod): string | undefined {
  const scheduled = findCondition(pod, "PodScheduled")
  if (scheduled?.status === "False") return `no node accepts the Pod: ${shorten(scheduled.message)}`
  for (const container of listContainerStatuses(pod)) {
    const { reason, message } = container.state?.waiting ?? {}
    if (/Image/.test(asString(reason))) return `the image ${shorten(container.image)} cannot be pulled`
    if (asString(message) !== "") return shorten(message)
  }
  return undefined
}

/** Returns the message of the newest Warning Event about an object. */
function findWarning(events: readonly ObjectOf<"Event">[], object: ApiObject): string | undefined {
  const getTime = ({ lastTimestamp, eventTime }: ObjectOf<"Event">) => asString(lastTimestamp) || asString(eventTime)
  const own = events.filter(
    ({ metadata, involvedObject: about }) =>
      metadata?.namespace === object.metadata?.namespace &&
      about?.kind === object.kind &&
      about?.name === object.metadata?.name,
  )
  const newest = own.toSorted((a, b) => compareText(getTime(a), getTime(b))).at(-1)
  return newest && shorten(newest.message)
}

function shorten(value: unknown): string {
  const text = toSingleLine(asString(value)).replace(/\.$/, "")
  return text.length > 240 ? `${text.slice(0, 240)}…` : text
}

/** Selects the DaemonSets or Deployments whose Pods run `component`. */
export const selectWorkloads = (objects: readonly Workload[], component: DaemonPod["component"]): readonly Workload[] =>
  objects.filter((object) => selectDaemonPods([getPodTemplate(object)])[0]?.component === component)

/** Lists the nodes that should run a speaker. Empty if taints or affinity exclude some, because the DaemonSet does not say which. */
export function listDesiredSpeakerNodes(
  workloads: readonly Workload[],
  nodes: readonly ParsedNode[],
): readonly string[] {
  return selectWorkloads(workloads, "speaker").flatMap((daemonSet) => {
    const selector = readNodeSelector(daemonSet)
    const selected = nodes.filter(({ labels }) => selector.every(([key, value]) => labels[key] === value))
    const isExact = selected.length === daemonSet.status?.desiredNumberScheduled
    return isExact ? selected.map(({ name }) => name) : []
  })
}

const readNodeSelector = (workload: Workload) =>
  Object.entries(asStringMap(workload.spec?.template?.spec?.nodeSelector))

/** Explains why a DaemonSet or Deployment has created too few Pods. Returns undefined if nothing shows why. */
export function explainMissingPods(workload: Workload, events: readonly ObjectOf<"Event">[]): string | undefined {
  const name = `${workload.kind} ${getName(workload)}`
  if (workload.spec?.replicas === 0) return `${name} is scaled to 0`
  const failure = findCondition(workload, "ReplicaFailure")
  const refusal = failure?.status === "True" ? shorten(failure.message) : findWarning(events, workload)
  const isUnwanted = workload.status?.desiredNumberScheduled === 0
  // A DaemonSet whose Pods are refused may never have written its status.
  const isObserved = workload.status?.observedGeneration === workload.metadata?.generation
  if (refusal !== undefined && !(isUnwanted && isObserved))
    // Pod names differ on each attempt.
    return `${name} cannot create Pods: ${refusal.replace(/^Error creating: pods "[^"]*" is /, "")}`
  if (!isUnwanted) return undefined
  const selector = readNodeSelector(workload)
  const labels = selector.map(([key, value]) => `${key}=${value}`).join(",") || "none"
  return `no node matches the nodeSelector (${labels}), affinity and tolerations of ${name}`
}
