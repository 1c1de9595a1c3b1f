import { setOrDelete } from "../../common/collections.ts"
import type { ClusterApi, ParsedSilentNodeReport } from "../../config/cluster-api.ts"
import type { ParsedNode } from "../../config/objects.ts"
import { isCordoned, hasNotReadyTaint } from "../../config/node-taints.ts"
import type { Actor, ActorContext } from "../../supervision/actor.ts"
import { type ApiMessage, apiActor } from "../api.ts"
import { probeNodeByTcp } from "../node-watch/tcp-probe.ts"
import type { DeadNodesCommand, DeadNodesStatus } from "./messages.ts"
import {
  decideDeadNode,
  type DeadNodeCandidate,
  type DeadNodeEvidence,
  type DeadNodeLimits,
  type DeadNodeVerdict,
  describeDeadNodeReason,
} from "../../decisions/dead-node.ts"

/** The settings of the actor that declares nodes dead. */
export interface DeadNodesConfig {
  readonly api: ClusterApi
  /** If true, the Pods of a dead node are marked not ready. Otherwise the node is only reported. */
  readonly shouldFence: boolean
  readonly limits: DeadNodeLimits
  /** The TCP ports at which a reported node is probed. An accepted or a refused connection proves that it is alive. */
  readonly probePorts: readonly number[]
  /** The node on which this controller runs, if known. */
  readonly nodeName: string | undefined
  /** Returns true if this controller is the leader. Only the leader records Events. */
  readonly isLeader: () => boolean
}

type Message =
  | ApiMessage
  | DeadNodesCommand
  | { readonly kind: "evaluate" }
  | { readonly kind: "lease"; readonly node: string; readonly renewed: string | undefined }
  | { readonly kind: "retry-probe"; readonly node: string }
  | { readonly kind: "probe-result"; readonly node: string; readonly answers: "yes" | "no" }

interface StoredReport {
  readonly report: ParsedSilentNodeReport
  readonly atMs: number
  /**
   * The nodes that this speaker reported as down too late (over a second after their last response).
   * Such a report may be outdated, so the controller counts it only after the speaker repeats it.
   * Each value is the time at which the late report arrived.
   */
  readonly late: ReadonlyMap<string, number>
}

interface DeadNodesState {
  readonly config: DeadNodesConfig
  readonly nodes: Map<string, ParsedNode>
  /**
   * The latest report of unresponsive nodes from each speaker, by the speaker's node. A report that existed before this actor
   * started is ignored until the speaker renews it.
   */
  readonly reports: Map<string, StoredReport>
  /** True once the API server has delivered the initial list of the speakers' reports of unresponsive nodes. */
  hasListedReports: boolean
  /** The nodes that are declared dead, each with the reasons. */
  readonly dead: Map<string, DeadNodeVerdict>
  /** The nodes that speakers report as unresponsive, but that this controller has not declared dead. The values say why not. */
  suspected: ReadonlyMap<string, DeadNodeVerdict>
  /** For each unresponsive node, the last logged reason why it is not declared dead. */
  readonly loggedRules: Map<string, string>
  /** The dead nodes for which a Kubernetes Event with the reason `NodeDead` has been recorded. */
  readonly nodesWithEvent: Set<string>
  /** Nodes whose Pods this controller has marked not ready. */
  readonly fenced: Set<string>
  /** Tracks whether the kubelet of each unresponsive node still renews its Lease. */
  readonly leases: Map<
    string,
    {
      /** When this controller last requested the node's Lease. */
      readonly readMs: number
      /**
       * The Lease's `renewTime` when this controller first read it.
       * A different value later shows that the kubelet is alive.
       */
      readonly first?: string
      /** True if the kubelet has renewed its Lease since this controller first read it. */
      readonly isRenewed: boolean
    }
  >
  /**
   * The last time at which any speaker stopped reporting a node as unresponsive.
   * A recovered node can mean that a network partition has ended, and that other nodes are reachable again too.
   * So the controller ignores the results of the TCP probes that it sent to nodes before this time.
   */
  lastRecoveryMs: number
  /** The time and result of this controller's last TCP probe of each unresponsive node. */
  readonly probes: Map<string, { readonly atMs: number; readonly answers: DeadNodeEvidence["answersController"] }>
  connectedSinceMs: number | undefined
  deaths: number
  returns: number
}

/**
 * The longest time that a node may have been silent when a speaker first reports it to the controller as down.
 * After a longer silence, the report was delayed and the node may have recovered.
 * The controller then waits for the speaker to repeat the report.
 */
const maxPromptSilenceMs = 1_000
/**
 * The minimum time between a speaker's late report that a node is down and the second report that confirms it.
 * The wait gives the speaker time to probe the node again, so that the second report has new evidence.
 */
const confirmAfterMs = 400
/** How long a speaker's report of unresponsive nodes stays valid unless the speaker renews it. */
const reportTtlMs = 3_000
const evaluateEveryMs = 500
const readLeaseEveryMs = 2_000
const probeEveryMs = 1_000
/** The timeout of the controller's own probe of a node. It covers two attempts, because a packet may be lost. */
const probeTimeoutMs = 100
const component = "metallb-controller"

/**
 * Decides from the speakers' reports which nodes are dead and, if configured, marks their Pods not ready.
 * Runs in every controller replica, because the leader may be on the dead node. All replicas write the same values.
 */
export const deadNodesActor: Actor<DeadNodesConfig, DeadNodesState, Message> = {
  kind: "dead-nodes",
  start(config, context) {
    const watched = { nodes: true, silentNodes: true }
    context.spawn({
      id: "api",
      actor: apiActor,
      config: { api: config.api, watched, subscriber: context.self },
    })
    return {
      config,
      nodes: new Map(),
      reports: new Map(),
      hasListedReports: false,
      dead: new Map(),
      suspected: new Map(),
      loggedRules: new Map(),
      nodesWithEvent: new Set(),
      fenced: new Set(),
      leases: new Map(),
      probes: new Map(),
      lastRecoveryMs: Number.NEGATIVE_INFINITY,
      connectedSinceMs: undefined,
      deaths: 0,
      returns: 0,
    }
  },
  receive(state, message, context) {
    const nowMs = context.environment.clock.monotonicMs()
    switch (message.kind) {
      case "node":
        onNodeChanged(state, message.name, message.node)
        break
      case "silent-nodes":
        storeReports(state, message.reports, nowMs)
        break
      case "synced":
        for (const name of state.nodes.keys()) if (!message.nodes.has(name)) state.nodes.delete(name)
        state.connectedSinceMs ??= nowMs
        break
      case "connection":
        state.connectedSinceMs = message.connected ? nowMs : undefined
        break
      case "lease":
        onLeaseRead(state, message.node, message.renewed)
        break
      case "retry-probe":
        probeNode(state, message.node, context)
        return state
      case "probe-result":
        storeProbeResult(state, message.node, message.answers)
        break
      case "status":
        context.send(message.replyTo, buildStatus(state, message.node, nowMs))
        return state
      case "evaluate":
        break
      case "service":
      case "endpoints":
      case "configuration":
      case "speaker-pods":
      case "service-reports":
        // Ignore these messages. The dead node detector does not subscribe to them.
        return state
    }

    evaluate(state, nowMs, context)
    return state
  },
}

function onNodeChanged(state: DeadNodesState, name: string, node: ParsedNode | undefined): void {
  const { nodes, reports, fenced, config } = state
  const before = nodes.get(name)
  setOrDelete(nodes, name, node)
  // The node was NotReady and has recovered.
  const isBack = before !== undefined && hasNotReadyTaint(before) && node !== undefined && !hasNotReadyTaint(node)
  if (!isBack) return
  if (fenced.delete(name)) config.api.setDesiredPodReadiness(name, "restored")
  // The node has recovered, so remove it from the speakers' earlier reports of unresponsive nodes.
  for (const [speaker, { report, ...stored }] of reports) {
    const silentForMs = new Map([...report.silentForMs].filter(([silent]) => silent !== name))
    reports.set(speaker, { ...stored, report: { ...report, silentForMs } })
  }
}

function storeReports(state: DeadNodesState, reports: readonly ParsedSilentNodeReport[], nowMs: number): void {
  for (const report of reports) {
    const before = state.reports.get(report.nodeName)
    if (before?.report.renewed === report.renewed) continue
    const late = new Map<string, number>()
    for (const [node, forMs] of report.silentForMs) {
      const isNewAndLate = !before?.report.silentForMs.has(node) && forMs > maxPromptSilenceMs
      const sinceMs = before?.late.get(node)
      // True if this speaker's previous report of unresponsive nodes expired before the current one arrived.
      // Such a gap suggests that the current report was delayed on its way to the controller.
      // A delayed report cannot confirm that a node is still down.
      const hasGap = before !== undefined && nowMs - before.atMs >= reportTtlMs
      if (isNewAndLate || (sinceMs !== undefined && hasGap)) late.set(node, nowMs)
      else if (sinceMs !== undefined && nowMs - sinceMs < confirmAfterMs) late.set(node, sinceMs)
    }
    const wasSilent = [...(before?.report.silentForMs.keys() ?? [])]
    if (wasSilent.some((node) => !report.silentForMs.has(node))) state.lastRecoveryMs = nowMs
    const atMs = state.hasListedReports ? nowMs : Number.NEGATIVE_INFINITY
    state.reports.set(report.nodeName, { report, atMs, late })
  }
  const reporters = new Set(reports.map(({ nodeName }) => nodeName))
  for (const speaker of state.reports.keys()) if (!reporters.has(speaker)) state.reports.delete(speaker)
  state.hasListedReports = true
}

function onLeaseRead({ leases }: DeadNodesState, node: string, renewed: string | undefined): void {
  const known = leases.get(node)
  if (known === undefined || renewed === undefined) return
  const { readMs, first = renewed } = known
  leases.set(node, { readMs, first, isRenewed: first !== renewed })
}

function evaluate(state: DeadNodesState, nowMs: number, context: ActorContext<Message>): void {
  const { dead, leases, probes, config } = state
  const silent = listFreshReports(state, nowMs).flatMap(([, { report }]) => [...report.silentForMs.keys()])
  const suspects = new Set([...dead.keys(), ...silent])
  for (const known of [leases, probes, state.loggedRules])
    for (const node of known.keys()) if (!suspects.has(node)) known.delete(node)
  const suspected = new Map<string, DeadNodeVerdict>()
  for (const node of suspects) {
    const verdict = decideNode(state, node, nowMs)
    const mayBeDead = dead.has(node) || verdict.reasons.at(-1)?.rule === "probe-pending"
    if (mayBeDead && getRecentProbeResult(state, node, nowMs) === undefined) startProbe(state, node, context)
    if (verdict.decision === "not-dead") suspected.set(node, verdict)
    if (verdict.decision === "dead" && !dead.has(node)) markDead(state, node, verdict, context)
    else if (verdict.decision === "not-dead" && dead.has(node)) markAlive(state, node, verdict, context)
    else if (verdict.decision === "not-dead") logSuspicion(state, node, verdict, context)
    if (config.shouldFence) readLease(state, node, nowMs, context)
  }
  state.suspected = suspected
  if (config.isLeader()) recordEvents(state)
  if (suspects.size > 0) context.timers.set("evaluate", evaluateEveryMs, { kind: "evaluate" })
}

/** Logs why an unresponsive node is not declared dead, unless the reason is the same as last time. */
function logSuspicion(
  { loggedRules }: DeadNodesState,
  node: string,
  verdict: DeadNodeVerdict,
  context: ActorContext<Message>,
): void {
  const rule = verdict.reasons.at(-1)?.rule
  if (rule === undefined || rule === "probe-pending" || rule === loggedRules.get(node)) return
  loggedRules.set(node, rule)
  context.log.info("a speaker reports a node as unresponsive, but the controller has not declared it dead", {
    event: "nodeSuspected",
    node,
    reason: describeVerdict(verdict),
  })
}

/** Returns whether a node answered this controller's TCP probe, or undefined if it was not probed recently. */
function getRecentProbeResult({ probes, lastRecoveryMs }: DeadNodesState, node: string, nowMs: number) {
  const known = probes.get(node)
  return known && known.atMs >= Math.max(lastRecoveryMs, nowMs - probeEveryMs) ? known.answers : undefined
}

function startProbe(state: DeadNodesState, node: string, context: ActorContext<Message>): void {
  const atMs = context.environment.clock.monotonicMs()
  state.probes.set(node, { atMs, answers: "not-known-yet" })
  probeNode(state, node, context)
  context.timers.set(`retry probe ${node}`, probeTimeoutMs / 2, { kind: "retry-probe", node })
  context.timers.set(`no answer ${node}`, probeTimeoutMs, { kind: "probe-result", node, answers: "no" })
}

function probeNode({ nodes, config }: DeadNodesState, node: string, context: ActorContext<Message>): void {
  const onReply = () => context.send(context.self, { kind: "probe-result", node, answers: "yes" })
  // A Pod's packets to its own node are not masqueraded, so a firewall that admits only nodes would drop them.
  if (node === config.nodeName) return onReply()
  for (const address of nodes.get(node)?.internalIPs ?? [])
    for (const port of config.probePorts)
      probeNodeByTcp(context.environment.network, { address, port, timeoutMs: probeTimeoutMs }, onReply)
}

/** Records whether a node answered a TCP probe. `yes` replaces `no`, because a reply can arrive after the probe timed out. */
function storeProbeResult({ probes }: DeadNodesState, node: string, answers: "yes" | "no"): void {
  const known = probes.get(node)
  if (known !== undefined && known.answers !== "yes") probes.set(node, { ...known, answers })
}

const listFreshReports = ({ reports }: DeadNodesState, nowMs: number): readonly (readonly [string, StoredReport])[] =>
  [...reports].filter(([, { atMs }]) => nowMs - atMs < reportTtlMs)

function decideNode(state: DeadNodesState, node: string, nowMs: number): DeadNodeVerdict {
  const { nodes, dead, leases, connectedSinceMs = nowMs, config } = state
  const fresh = listFreshReports(state, nowMs)
  return decideDeadNode({
    node,
    reports: new Map(fresh.map(([speaker, { report }]) => [speaker, report])),
    late: new Set(fresh.filter(([, { late }]) => late.has(node)).map(([speaker]) => speaker)),
    nodes: new Map([...nodes].map(([name, node]) => [name, toCandidate(node)])),
    dead: new Set(dead.keys()),
    answersController: getRecentProbeResult(state, node, nowMs) ?? "not-known-yet",
    isLeaseRenewed: leases.get(node)?.isRenewed === true,
    connectedForMs: nowMs - connectedSinceMs,
    limits: config.limits,
  })
}

const toCandidate = (node: ParsedNode): DeadNodeCandidate => ({
  isNotReady: hasNotReadyTaint(node),
  isCordoned: isCordoned(node),
})

/**
 * Reads a node's kubelet Lease. A renewal proves that the node is alive. A missing renewal proves nothing, because the kubelet
 * renews only every ten seconds.
 */
function readLease(
  { leases, config }: DeadNodesState,
  node: string,
  nowMs: number,
  context: ActorContext<Message>,
): void {
  const known = leases.get(node)
  if (known !== undefined && nowMs - known.readMs < readLeaseEveryMs) return
  leases.set(node, { isRenewed: false, ...known, readMs: nowMs })
  void config.api
    .readKubeletRenewTime(node)
    .then((renewed) => context.send(context.self, { kind: "lease", node, renewed }))
}

function markDead(state: DeadNodesState, node: string, verdict: DeadNodeVerdict, context: ActorContext<Message>): void {
  const { dead, fenced, config } = state
  dead.set(node, verdict)
  state.deaths++
  const reason = describeVerdict(verdict)
  context.log.warn("the controller has declared an unreachable node dead", {
    event: "nodeDead",
    node,
    reason,
    fence: config.shouldFence,
  })
  if (!config.shouldFence) return
  fenced.add(node)
  config.api.setDesiredPodReadiness(node, "not-ready")
}

const describeVerdict = ({ reasons }: DeadNodeVerdict): string => reasons.map(describeDeadNodeReason).join("; ")

/**
 * Records one NodeDead Event for each dead node. A newly elected controller records it again, because the previous leader may
 * have failed before it could.
 */
function recordEvents({ dead, nodesWithEvent, config }: DeadNodesState): void {
  const consequence = config.shouldFence
    ? "Troupe marks the node's Pods not ready, so that Services stop sending traffic to them."
    : "With --dead-node-endpoints=report, requests are still sent to the node's Pods until Kubernetes marks the node NotReady."
  for (const [node, verdict] of dead) {
    if (nodesWithEvent.has(node)) continue
    nodesWithEvent.add(node)
    const cause = verdict.reasons.length > 0 ? ` because ${describeVerdict(verdict)}` : ""
    const message = `Node ${node} is declared dead${cause}. ${consequence}`
    config.api.recordNodeEvent({ node, type: "Warning", reason: "NodeDead", message, component })
  }
}

function markAlive(
  state: DeadNodesState,
  node: string,
  verdict: DeadNodeVerdict,
  context: ActorContext<Message>,
): void {
  const { dead, nodesWithEvent, fenced, config } = state
  dead.delete(node)
  const hasEvent = nodesWithEvent.delete(node)
  const reason = describeVerdict(verdict)
  // The node has not recovered: Kubernetes has marked it NotReady and now handles the failure. Do not mark the node's
  // Pods ready again.
  if (verdict.reasons.some(({ rule }) => rule === "node-not-ready")) {
    context.log.info(
      "a node that this controller declared dead is now also NotReady in Kubernetes, which handles the failure from now on",
      { event: "nodeDead", node },
    )
    return
  }
  state.returns++
  context.log.warn("a node that was declared dead has recovered", { event: "nodeAlive", node, reason })
  if (fenced.delete(node)) config.api.setDesiredPodReadiness(node, "restored")
  if (!hasEvent) return
  const message = `Node ${node} no longer counts as dead because ${reason}. Its Pods receive requests again.`
  config.api.recordNodeEvent({ node, type: "Normal", reason: "NodeAlive", message, component })
}

function buildStatus(state: DeadNodesState, requested: string | undefined, nowMs: number): DeadNodesStatus {
  const { config, nodes, dead, suspected, deaths, returns } = state
  const names = new Set([...dead.keys(), ...suspected.keys()])
  if (requested !== undefined && nodes.has(requested)) names.add(requested)
  const statuses = [...names].map((node) => {
    const { decision, reasons } = decideNode(state, node, nowMs)
    return { node, dead: decision === "dead", reasons: reasons.map(describeDeadNodeReason) }
  })
  return { kind: "dead-nodes", fences: config.shouldFence, nodes: statuses, deaths, returns }
}
