import type { HealthFinding } from "../../../diagnosis/health-finding.ts"
import type { NodeSession } from "../../../diagnosis/input.ts"
import { compileUsable } from "../../../config/compile.ts"
import { deduplicate } from "../../../diagnosis/text.ts"
import { checkSources, listSources } from "../address-sources.ts"
import type { BalancerView } from "./balancer-view.ts"
import { collectClocks } from "./clocks.ts"
import type { ClusterState } from "./cluster-state.ts"
import { areSourcesOff } from "../manifests/load-balancer-class.ts"
import type { ParsedCluster } from "../manifests/parse-objects.ts"
import { checkController, checkNodes, explainLostController, type Installation } from "./components.ts"
import {
  checkConfiguration,
  findPartialSpeakers,
  listReportedErrors,
  readCost,
  type RestartCost,
} from "./configuration.ts"
import { type PodHealth, readPodHealth, selectWorkloads } from "./pods.ts"
import { checkRivals } from "./rivals.ts"
import { checkSessions, checkSpeakers, type SpeakerAnswers } from "./speakers.ts"

export interface InstallationHealth extends Pick<Installation, "running" | "controller"> {
  readonly findings: readonly HealthFinding[]
  /** The errors of the configuration, for the diagnosis of a Service. */
  readonly errors: readonly string[]
}

/** Lists the findings about Troupe itself, its nodes and its sessions, causes before their effects. */
export function assessInstallation(
  state: ClusterState,
  view: BalancerView,
  listKind: Installation["listKind"],
  sessions: readonly NodeSession[],
): InstallationHealth {
  const cluster = view.forSpeakers
  const installation = readInstallation(state, cluster, listKind)
  const { installNamespace, nodes, running, controller } = installation
  const computed = listComputedErrors(state, view)
  const exact = view.hasExactErrors ? computed : []

  const absence = checkPresence(state, installation)
  if (absence?.kind === "not-installed") return { findings: [absence], running, controller, errors: exact }

  const byNodes = absence === undefined ? checkNodes(installation) : [absence]
  const noSpeaker = running?.size === 0
  const down = new Set(noSpeaker ? nodes.keys() : byNodes.flatMap((finding) => finding.nodes ?? []))
  const answers = state.polled ?? state
  // The BGPSessionStates and ConfigurationStates of a speaker that is down are stale.
  const isCurrent = (node: string) =>
    answers.statuses.some((status) => status.node === node) || (!down.has(node) && (running?.has(node) ?? true))

  const invalid = assessConfiguration(installation, answers, view, computed, isCurrent)
  const findings = [
    ...checkController(installation),
    ...byNodes.filter((finding) => !isExplained(finding, state)),
    ...listRequestFindings(state, installation),
    ...(state.loadBalancerClass === "" ? checkRivals([...(state.rivalSigns ?? []), ...listKind("Node")]) : []),
    ...invalid.findings,
    ...checkSpeakers(answers, down),
    ...checkSessions(sessions.filter(({ node }) => isCurrent(node))),
    ...checkSources(
      listSources(listKind("AddressSource"), installNamespace),
      cluster,
      installNamespace,
      areSourcesOff(listKind("Pod"), installNamespace),
    ),
    ...(invalid.errors.length === 0 ? checkUnreportedPeers(installation, cluster, sessions) : []),
  ]
  return { findings, running, controller, errors: exact.length > 0 ? exact : deduplicate(invalid.errors) }
}

/** Finds out which daemons run, from their Pods and their answers. */
function readInstallation(
  state: ClusterState,
  { nodes, configuration }: ParsedCluster,
  listKind: Installation["listKind"],
): Installation {
  const { installNamespace, statuses, hasAllPods = false, leader } = state
  const clocks = collectClocks(state)
  const pods = readPodHealth(listKind("Pod"), listKind("Event"), clocks)

  const answers = state.polled ?? state
  const partial = findPartialSpeakers(listKind, configuration).difference(listAskedNodes(answers))
  const told = readCost(answers.statuses)
  const restarted = [...told.restarted, ...partial].sort()

  const speakers = pods.filter(({ component }) => component === "speaker")
  const ready = speakers.filter(({ isReady }) => isReady)
  const seen = new Set(
    [...ready, ...statuses].map(({ node }) => node).concat(told.omissions === "all" ? [] : restarted),
  )
  const running = hasAllPods || speakers.length + seen.size > 0 ? seen : undefined

  const controller = assessController(state, pods)
  return { installNamespace, clocks, leader, listKind, nodes, pods, running, restarted, controller }
}

const listAskedNodes = ({ statuses, silent, isForbidden }: SpeakerAnswers): ReadonlySet<string> =>
  new Set([...statuses.map(({ node }) => node), ...(isForbidden ? [] : silent.keys())])

/** Lists the errors that the speakers have just named, or else those that they should find. */
function listComputedErrors({ statuses }: ClusterState, { errors }: BalancerView): readonly string[] {
  const rejected = deduplicate(statuses.flatMap(({ configuration }) => configuration.errors))
  return rejected.length > 0 ? rejected : errors.map(({ object, text }) => `${object.kind} ${object.name}: ${text}`)
}

/** Returns the errors that the daemons report, or else the `computed` ones, and the finding that says what they cost. */
function assessConfiguration(
  { listKind, pods, restarted }: Installation,
  answers: SpeakerAnswers,
  { forSpeakers, rejectsAll, errorAdvice }: BalancerView,
  computed: readonly string[],
  isCurrent: (node: string) => boolean,
): Pick<InstallationHealth, "errors" | "findings"> {
  const reported = listReportedErrors(listKind).flatMap(({ node, text }) =>
    node === "" || isCurrent(node) ? text : [],
  )
  // Only a speaker's own answer names the object and the field.
  const rejected = answers.statuses.flatMap((status) => status.configuration.errors)
  const errors = [rejected, reported].find((list) => list.length > 0) ?? computed
  if (errors.length === 0) return { errors, findings: [] }

  // Without a speaker's answer, the resources tell the cost. They do not show an error in a Secret.
  function estimateCost(): RestartCost | undefined {
    const omissions = rejectsAll ? "all" : compileUsable(forSpeakers.configuration, {}).omissions
    const asked = listAskedNodes(answers)
    const mayBeStale = listReportedErrors(listKind).some(({ node }) => node !== "" && !asked.has(node))
    const isKept = pods.some(({ component, isReady }) => component === "speaker" && isReady)
    return omissions !== undefined || mayBeStale ? { omissions, restarted, isKept } : undefined
  }

  const cost = rejected.length > 0 ? { ...readCost(answers.statuses), restarted } : estimateCost()
  const findings = checkConfiguration(errors, cost)
  if (errorAdvice === undefined || reported.length > 0) return { errors, findings }
  return { errors, findings: findings.map((finding) => ({ ...finding, fix: [errorAdvice] })) }
}

/** A speaker that says why it is not ready needs no second finding. */
function isExplained({ kind, nodes = [] }: HealthFinding, { statuses }: ClusterState): boolean {
  const hasReason = (node: string) =>
    statuses.some((one) => one.node === node && (one.gossipError !== undefined || (one.lacksNetRaw && one.layer2Duty)))
  return kind === "speaker-down" && nodes.every(hasReason)
}

/** Lists the findings that needed a request of their own. The webhook is no fault of its own if a controller's fault explains it. */
function listRequestFindings({ findings = [] }: ClusterState, installation: Installation): readonly HealthFinding[] {
  return findings.map((finding) => {
    if (finding.kind !== "webhook-unreachable") return finding
    if (installation.controller === "does-not-run")
      return { ...finding, fix: [{ text: "The controller serves the webhook, so repair the controller first" }] }
    return { ...finding, ...explainLostController(installation) }
  })
}

/** Reports each BGPPeer that selects all nodes, and yet has no session. */
function checkUnreportedPeers(
  { pods, running }: Installation,
  { configuration }: ParsedCluster,
  sessions: readonly NodeSession[],
): readonly HealthFinding[] {
  // MetalLB may report no session at all.
  if (!running?.size || pods.some(({ component, isMetallb }) => component === "speaker" && isMetallb)) return []

  return configuration.peers
    .filter(({ name, spec }) => !spec.nodeSelectors?.length && !sessions.some(({ peer }) => peer === name))
    .map(({ name: peer }) => ({
      kind: "unchecked",
      result: "unknown",
      message: `no speaker reports a BGP session to ${peer}`,
      peer,
    }))
}

/** Without any speaker, another program may announce the addresses. That is no failure, and nothing more can be said. */
function checkPresence(
  state: ClusterState,
  { listKind, pods, running, installNamespace }: Installation,
): HealthFinding | undefined {
  const has = (component: PodHealth["component"], kind: "DaemonSet" | "Deployment") =>
    pods.some((pod) => pod.component === component) || selectWorkloads(listKind(kind), component).length > 0
  if (state.workloads === undefined || running?.size !== 0 || state.silent.size > 0 || has("speaker", "DaemonSet"))
    return undefined

  return state.hasController === true || has("controller", "Deployment")
    ? {
        kind: "controller-only",
        result: "unknown",
        message: `a controller was found in namespace ${installNamespace}, but no speaker`,
        fix: [{ text: "Install the speakers, unless another program, such as your CNI, announces the addresses" }],
      }
    : {
        kind: "not-installed",
        result: "unknown",
        message: `the command found neither Troupe nor MetalLB in namespace ${installNamespace}`,
        fix: [{ text: "Check the context of your kubeconfig, or name another namespace with --troupe-namespace" }],
      }
}

function assessController(
  { hasController, hasAllPods }: ClusterState,
  pods: readonly PodHealth[],
): Installation["controller"] {
  const own = pods.filter(({ component }) => component === "controller")
  const isReady = own.some((pod) => pod.isReady)
  // A lab's controller has no Pod.
  if (hasController === true && own.length === 0) return "runs"
  if (isReady) return hasController === false && !own.some((pod) => pod.isMetallb) ? "not-known" : "runs"
  return hasAllPods === true || hasController === false ? "does-not-run" : "not-known"
}
