import type { HealthFinding } from "../../../diagnosis/health-finding.ts"
import { compileUsable } from "../../../config/compile.ts"
import { checkSources, listSources } from "../address-sources.ts"
import { collectClocks } from "./clocks.ts"
import type { ClusterState } from "./cluster-state.ts"
import { areSourcesOff } from "../manifests/load-balancer-class.ts"
import type { ParsedCluster } from "../manifests/parse-objects.ts"
import { checkController, checkNodes, type Installation } from "./components.ts"
import {
  checkConfiguration,
  findPartialSpeakers,
  listReportedErrors,
  readCost,
  type RestartCost,
} from "./configuration.ts"
import { type PodHealth, readPodHealth, selectWorkloads } from "./pods.ts"
import { checkSessions, checkSpeakers, type SessionHealth } from "./speakers.ts"
import { suggestConfigCheck } from "../../../diagnosis/checks.ts"
import { findMetallb } from "../metallb/installation.ts"

/** Lists the findings about Troupe itself, its nodes and its sessions, causes before their effects. */
export function assessInstallation(
  state: ClusterState,
  cluster: ParsedCluster,
  listKind: Installation["listKind"],
  sessions: readonly SessionHealth[],
  configurationErrors: readonly string[],
): Pick<Installation, "running" | "controller"> & {
  readonly findings: readonly HealthFinding[]
  /** The errors that the daemons report, or else `configurationErrors`. */
  readonly errors: readonly string[]
} {
  const { nodes, configuration } = cluster
  const { installNamespace, statuses, hasAllPods = false, leader } = state
  const clocks = collectClocks(state)
  const pods = readPodHealth(listKind("Pod"), listKind("Event"), clocks)
  const speakers = pods.filter(({ component }) => component === "speaker")
  const answers = state.polled ?? state
  const asked = new Set([
    ...answers.statuses.map(({ node }) => node),
    ...(answers.isForbidden ? [] : answers.silent.keys()),
  ])
  const partial = findPartialSpeakers(listKind, configuration).difference(asked)
  const told = readCost(answers.statuses)
  const restarted = [...told.restarted, ...partial].sort()
  const ready = speakers.filter(({ isReady }) => isReady)
  const seen = new Set(
    [...ready, ...statuses].map(({ node }) => node).concat(told.omissions === "all" ? [] : restarted),
  )
  const running = hasAllPods || speakers.length + seen.size > 0 ? seen : undefined
  const controller = assessController(state, pods)
  const installation = { installNamespace, clocks, leader, listKind, nodes, pods, running, restarted, controller }
  const absence = checkPresence(state, installation)
  if (absence?.kind === "not-installed") return { findings: [absence], running, controller, errors: [] }
  const byNodes = absence === undefined ? checkNodes(installation) : [absence]
  const noSpeaker = running?.size === 0
  const down = new Set(noSpeaker ? nodes.keys() : byNodes.flatMap((finding) => finding.nodes ?? []))
  // The BGPSessionStates and ConfigurationStates of a speaker that is down are stale.
  const isCurrent = (node: string) =>
    statuses.some((status) => status.node === node) || (!down.has(node) && (running?.has(node) ?? true))
  const reported = listReportedErrors(listKind).flatMap(({ node, text }) =>
    node === "" || isCurrent(node) ? text : [],
  )
  // Only a speaker's own answer names the object and the field.
  const rejected = answers.statuses.flatMap((status) => status.configuration.errors)
  const errors = [rejected, reported].find((list) => list.length > 0) ?? configurationErrors
  // MetalLB may report no session at all.
  const isExpected = (running?.size ?? 0) > 0 && errors.length === 0 && !speakers.some((pod) => pod.isMetallb)
  const unreported = configuration.peers
    .filter(
      ({ name, spec }) => isExpected && !spec.nodeSelectors?.length && !sessions.some(({ peer }) => peer === name),
    )
    .map(
      ({ name: peer }): HealthFinding => ({
        kind: "unchecked",
        result: "unknown",
        message: `no speaker reports a BGP session to ${peer}`,
        peer,
      }),
    )
  // A speaker that says why it is not ready needs no second finding.
  const hasReason = (node: string) =>
    statuses.some((one) => one.node === node && (one.gossipError !== undefined || (one.lacksNetRaw && one.layer2Duty)))
  const isExplained = ({ kind, nodes: names = [] }: HealthFinding) => kind === "speaker-down" && names.every(hasReason)
  const metallb = findMetallb(listKind("Pod"), installNamespace)
  // Without a speaker's answer, the resources tell the cost. They do not show an error in a Secret.
  function estimateCost(): RestartCost | undefined {
    const omissions = metallb?.speakers.size ? "all" : compileUsable(configuration, {}).omissions
    const mayBeStale = listReportedErrors(listKind).some(({ node }) => node !== "" && !asked.has(node))
    return omissions !== undefined || mayBeStale ? { omissions, restarted, isKept: ready.length > 0 } : undefined
  }
  const cost = rejected.length > 0 || errors.length === 0 ? { ...told, restarted } : estimateCost()

  const findings = [
    ...checkController(installation),
    ...byNodes.filter((finding) => !isExplained(finding)),
    ...(state.findings ?? []).map((finding) =>
      finding.kind === "webhook-unreachable" && controller === "does-not-run"
        ? { ...finding, fix: [{ text: "The controller serves the webhook, so repair the controller first" }] }
        : finding,
    ),
    ...checkConfiguration(errors, cost).map((finding) =>
      // An old MetalLB has no ConfigurationStates to show.
      metallb !== undefined && reported.length === 0
        ? { ...finding, fix: [suggestConfigCheck({ installNamespace, metallb })] }
        : finding,
    ),
    ...checkSpeakers(answers, down),
    ...checkSessions(sessions.filter(({ node }) => isCurrent(node))),
    ...checkSources(
      listSources(listKind("AddressSource"), installNamespace),
      cluster,
      installNamespace,
      areSourcesOff(listKind("Pod"), installNamespace),
    ),
    ...unreported,
  ]
  return { findings, running, controller, errors }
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
