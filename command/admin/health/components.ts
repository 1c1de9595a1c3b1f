import { quoteMessage, shell } from "../../../common/plain-text.ts"
import type { ParsedSilentNodeReport } from "../../../config/cluster-api.ts"
import type { ParsedNode } from "../../../config/objects.ts"
import { describeUnfit, findIneligibleReason } from "../../../decisions/announcement/fitness.ts"
import type { Advice } from "../../../diagnosis/advice.ts"
import type { HealthFinding } from "../../../diagnosis/health-finding.ts"
import type { DiagnosisInput } from "../../../diagnosis/input.ts"
import { formatList, inflect, pluralize } from "../../../diagnosis/text.ts"
import { type JsonObject, asNumber, asString } from "../../../common/json.ts"
import { parseSilentNodeReport } from "../../../kubernetes/client/watch/parse/reports.ts"
import type { LeaderState } from "../history.ts"
import { type DaemonClocks, explainMissingPods, type PodHealth, selectWorkloads } from "./pods.ts"
import { type KindLister, findCondition } from "../../../kubernetes/objects.ts"
import { getName } from "../../../kubernetes/client/connection/metadata.ts"

/** What the API objects say about the installation. */
export interface Installation extends Pick<DiagnosisInput, "installNamespace" | "controller"> {
  readonly clocks: DaemonClocks
  readonly leader: LeaderState | undefined
  readonly listKind: KindLister
  readonly nodes: ReadonlyMap<string, ParsedNode>
  readonly pods: readonly PodHealth[]
  /** The nodes whose speakers are ready or respond. Undefined if unknown. */
  readonly running: ReadonlySet<string> | undefined
  /** The nodes whose speakers are unready because of the configuration, which has a finding of its own. */
  readonly restarted: readonly string[]
}

const because = (reason: string | undefined): string => (reason === undefined ? "" : ` because ${reason}`)

/** Returns the words to append to "is not ready": the first reason that one of the Pods has, or else an Event. */
function explainUnready(pods: readonly PodHealth[]): string {
  const reason = pods.find((pod) => pod.reason !== undefined)?.reason
  const event = pods.find((pod) => pod.lastEvent !== undefined)?.lastEvent
  return reason === undefined && event !== undefined ? ` (last Event: ${quoteMessage(event)})` : because(reason)
}

const suggestPodSecurity = (namespace: string, daemonSet: string): readonly Advice[] => [
  { text: "Speakers need the node's network. The label below allows privileged Pods in their whole namespace" },
  {
    run: shell`kubectl label --overwrite namespace ${namespace} pod-security.kubernetes.io/enforce=privileged`,
  },
  {
    text: "Then make Kubernetes create the Pods now, because its next attempt can be minutes away",
    run: shell`kubectl -n ${namespace} rollout restart daemonset ${daemonSet}`,
  },
]

function suggestCrashLog(pods: readonly PodHealth[], namespace: string): readonly Advice[] {
  const { name, crashedContainer } = pods.find(({ isCrashing }) => isCrashing) ?? {}
  if (name === undefined || crashedContainer === undefined) return []
  const run = shell`kubectl -n ${namespace} logs ${name} -c ${crashedContainer} --previous --tail=20`
  return [{ text: "Read the log of the run that crashed", run }]
}

const suggestSpeakerCheck = (pods: readonly PodHealth[], namespace: string): readonly Advice[] => [
  ...suggestCrashLog(pods, namespace),
  { text: "Check the speaker Pods", run: shell`kubectl -n ${namespace} describe daemonsets,pods` },
]

/** Reports each node with a speaker at most once, by its most basic fault. */
export function checkNodes(installation: Installation): readonly HealthFinding[] {
  const { pods, running, installNamespace } = installation
  const speakers = pods.filter(({ component }) => component === "speaker")
  const missing = findMissingSpeakers(installation)

  if (running?.size === 0) {
    const why = speakers.length === 0 ? because(missing.reason) : explainUnready(speakers)
    const fix = speakers.length === 0 ? missing.fix : suggestSpeakerCheck(speakers, installNamespace)
    return [{ kind: "no-speaker", result: "failed", message: `no speaker is ready${why}`, fix }]
  }

  const podsByNode = Map.groupBy(speakers, ({ node }) => node)
  const findings = groupByText(listNodeFaults(installation, podsByNode)).map((finding) => {
    if (finding.kind === "node-down") return finding
    const own = (finding.nodes ?? []).flatMap((node) => podsByNode.get(node) ?? [])
    return { ...finding, fix: suggestSpeakerCheck(own, installNamespace) }
  })

  const { count, reason, fix } = missing
  if (count > 0) {
    const message = `${pluralize(count, "speaker Pod")} ${count === 1 ? "is" : "are"} missing${because(reason)}`
    findings.push({ kind: "speaker-missing", result: "failed", message, fix })
  }
  return findings
}

/** Returns how many Pods the speakers' DaemonSet has not created, why, and what to do about it. */
function findMissingSpeakers({ listKind, installNamespace }: Installation) {
  const [daemonSet] = selectWorkloads(listKind("DaemonSet"), "speaker")
  const { desiredNumberScheduled: desired, currentNumberScheduled: current } = daemonSet?.status ?? {}
  const reason = daemonSet && explainMissingPods(daemonSet, listKind("Event"))

  // The API server gives this refusal no reason of its own, so only its text tells.
  const fix =
    daemonSet && reason?.includes("violates PodSecurity")
      ? suggestPodSecurity(installNamespace, getName(daemonSet))
      : suggestSpeakerCheck([], installNamespace)
  return { count: asNumber(desired) - asNumber(current), reason, fix }
}

/** Returns the reason of each Node that is not Ready. `ParsedNode.notReady` leaves out a Node whose kubelet is silent. */
const findUnreadyNodes = (listKind: KindLister): ReadonlyMap<string, string> =>
  new Map(
    listKind("Node").flatMap((node) => {
      const { status = "True", reason, message } = findCondition(node, "Ready") ?? {}
      const why = asString(message) || asString(reason)
      return status === "True" ? [] : [[getName(node), why] as const]
    }),
  )

function listNodeFaults(
  { listKind, nodes, pods, running, restarted, clocks }: Installation,
  podsByNode: ReadonlyMap<string, readonly PodHealth[]>,
) {
  const silent = findSilentNodes(listKind("SilentNodeReport"), pods, clocks)
  const notReady = findUnreadyNodes(listKind)

  function findFault(node: string): { kind: HealthFinding["kind"]; text: string } | undefined {
    const why = notReady.get(node)
    if (why !== undefined) return { kind: "node-down", text: `the Node is NotReady${why === "" ? "" : ` (${why})`}` }

    const ineligible = findIneligibleReason({ nodes, nodeName: "", ignoreExcludeLoadBalancer: true }, node)
    if (ineligible === "network-unavailable" || ineligible === "out-of-service")
      return { kind: "node-down", text: `nothing is announced because ${describeUnfit(ineligible)}` }

    const own = podsByNode.get(node) ?? []
    const crashing = own.find(({ isCrashing }) => isCrashing)
    if (crashing !== undefined)
      return { kind: "speaker-crashes", text: `the speaker is in a crash loop (${crashing.reason})` }
    if (own.length > 0 && !own.some(({ isReady }) => isReady) && !restarted.includes(node))
      return { kind: "speaker-down", text: `the speaker is not ready${explainUnready(own)}` }

    return silent.has(node) ? { kind: "speaker-down", text: "other nodes get no response from it" } : undefined
  }

  // A node without a speaker counts too if it is NotReady, because it may hold endpoints.
  return [...new Set([...podsByNode.keys(), ...(running ?? []), ...notReady.keys()])].toSorted().flatMap((node) => {
    const fault = findFault(node)
    return fault === undefined ? [] : { node: node || "a node", ...fault }
  })
}

/** Makes one finding of the faults that have the same text on several nodes. */
export const groupByText = (
  faults: readonly { readonly node: string; readonly kind: HealthFinding["kind"]; readonly text: string }[],
): readonly HealthFinding[] =>
  [...Map.groupBy(faults, ({ text }) => text)].flatMap(([text, all]) => {
    const nodes = all.map(({ node }) => node)
    return all
      .slice(0, 1)
      .map(({ kind }): HealthFinding => ({ kind, result: "failed", message: `${formatList(nodes)}: ${text}`, nodes }))
  })

/** Checks that a controller runs and leads, and that the other replicas are ready. */
export function checkController({
  listKind,
  pods,
  controller,
  installNamespace,
  leader,
}: Installation): readonly HealthFinding[] {
  const own = pods.filter(({ component }) => component === "controller")
  const bad = own.filter(({ isReady, isCrashing }) => !isReady || isCrashing)
  const fix = [
    ...suggestCrashLog(own, installNamespace),
    { text: "Check the controller Pods", run: shell`kubectl -n ${installNamespace} describe deployments,pods` },
  ]

  const [deployment] = selectWorkloads(listKind("Deployment"), "controller")
  const why =
    own.length === 0 ? because(deployment && explainMissingPods(deployment, listKind("Event"))) : explainUnready(bad)
  const fail = (kind: HealthFinding["kind"], message: string) => [{ kind, result: "failed", message, fix } as const]

  if (controller === "does-not-run")
    return fail("no-controller", `no controller is ${own.length === 0 ? "running" : "ready"}${why}`)
  if (leader === "none")
    return fail("no-controller", "no controller leads: each one waits for the Lease troupe-controller")
  if (bad.length > 0) {
    const names = formatList(bad.map(({ name }) => name))
    return fail(
      "controller-down",
      `the controller ${inflect(bad, `${names} is`, `Pods ${names} are`)} not healthy${why}`,
    )
  }

  if (leader === "unconfirmed")
    return [{ kind: "unchecked", result: "unknown", message: "only standby controllers responded", fix }]
  return controller === "not-known"
    ? [{ kind: "unchecked", result: "unknown", message: "no controller responded" }]
    : []
}

/** Explains a failed call of the webhook by a controller on a dead node. The API server calls that Pod until it is marked unready. */
export function explainLostController({
  listKind,
  pods,
  clocks,
}: Installation): Pick<HealthFinding, "message" | "fix"> | undefined {
  const dead = findSilentNodes(listKind("SilentNodeReport"), pods, clocks).union(findUnreadyNodes(listKind))
  const controllers = pods.filter(({ component }) => component === "controller")
  const lost = controllers.find(({ node }) => dead.has(node))
  if (lost === undefined) return undefined
  const hasOther = controllers.some(({ node, isReady }) => isReady && !dead.has(node))
  const effect = hasOther
    ? "a change to a pool, advertisement or peer can fail until Kubernetes marks that Pod as not ready"
    : "changes to pools, advertisements and peers fail until that Pod is back or replaced"
  return {
    message: `a call of the webhook failed, probably because the controller ${lost.name} is on ${lost.node}, which is down. So ${effect}`,
    fix: [
      { text: hasOther ? "Repeat a change that fails. Another controller serves the webhook" : `Repair ${lost.node}` },
    ],
  }
}

/** Older reports are ignored, because by then the Node's own status shows the failure. */
const freshMs = 60_000

/** Returns the nodes that working speakers report as unreachable. A powered-off Node stays Ready for another 40 s. */
export function findSilentNodes(
  reports: readonly JsonObject[],
  pods: readonly PodHealth[],
  clocks: DaemonClocks,
): ReadonlySet<string> {
  const writers = new Map(pods.flatMap((pod) => (pod.component === "speaker" && pod.isReady ? [[pod.node, pod]] : [])))
  const hasClocks = writers.keys().some((node) => clocks.has(node))

  function isFresh({ nodeName, renewed }: ParsedSilentNodeReport): boolean {
    const nowMs = clocks.get(nodeName)
    const writer = writers.get(nodeName)
    if (nowMs !== undefined) return nowMs - Date.parse(renewed) < freshMs
    // If no speaker could be asked, a report counts as long as the process that wrote it is ready.
    return !hasClocks && writer !== undefined && Date.parse(renewed) >= (writer.startedMs ?? 0)
  }

  const freshReports = reports.flatMap((report) => parseSilentNodeReport(report) ?? []).filter(isFresh)
  const listNamed = (some: readonly ParsedSilentNodeReport[]) =>
    new Set(some.flatMap(({ silentForMs }) => [...silentForMs.keys()]))
  const [silent, named] = [
    listNamed(freshReports.filter(({ answered }) => answered.length > 0)),
    listNamed(freshReports),
  ]
  // Ignore reports from speakers that are cut off themselves. One of two hears nobody either way, so only the other's report tells.
  const isConnected = ({ nodeName, answered }: ParsedSilentNodeReport) =>
    answered.length > 0 ? !silent.has(nodeName) : writers.size <= 2 && !named.has(nodeName)
  return listNamed(freshReports.filter(isConnected))
}
