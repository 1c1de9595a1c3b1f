import type { ClusterApi, HeardSilentNodes } from "../../config/cluster-api.ts"
import type { NodeFacts } from "../../config/facts.ts"
import { isCordoned, isNotReady } from "../../config/node-taints.ts"
import type { Actor, Context } from "../../supervision/actor.ts"
import { type ApiMessage, apiActor } from "../api.ts"
import { askKernel } from "../node-watch/ask-kernel.ts"
import type { DeadNodesCommand, DeadNodesStatus } from "./messages.ts"
import {
  judgeNode,
  type KnownNode,
  type NodeEvidence,
  type Limits,
  type NodeVerdict,
  reasonText,
} from "../../decisions/dead-node.ts"

export interface DeadNodesConfig {
  readonly api: ClusterApi
  /** Pods of a dead node are set not ready. Otherwise it is only said that the node is dead. */
  readonly fence: boolean
  readonly limits: Limits
  /** Of several controllers the leading one writes the Events. */
  readonly leading: () => boolean
}

type Message =
  | ApiMessage
  | DeadNodesCommand
  | { readonly kind: "look" }
  | { readonly kind: "lease"; readonly node: string; readonly renewed: string | undefined }
  | { readonly kind: "ask-again"; readonly node: string }
  | { readonly kind: "answered"; readonly node: string; readonly answers: "yes" | "no" }

interface Heard {
  readonly report: HeardSilentNodes
  readonly atMs: number
  /** Nodes whose silence was reported late and is not confirmed yet, with the arrival time of the first such report. */
  readonly late: ReadonlyMap<string, number>
}

interface DeadNodesState {
  readonly config: DeadNodesConfig
  readonly nodes: Map<string, NodeFacts>
  /** By the speaker's node. What stood there when we began may be old: it is `renewed` before it counts. */
  readonly reports: Map<string, Heard>
  /** Reports have been told once. */
  listed: boolean
  /** By the nodes that count as dead. */
  readonly dead: Map<string, NodeVerdict>
  /** Nodes that are in doubt, and why they do not count as dead. */
  doubted: ReadonlyMap<string, NodeVerdict>
  /** By suspected node, the last logged rule that keeps it from counting as dead. */
  readonly loggedRules: Map<string, string>
  /** Dead nodes that have an Event which says so. */
  readonly told: Set<string>
  /** Pods there are not ready by our word. */
  readonly fenced: Set<string>
  /** By node in doubt: when its kubelet's Lease was read last, the first renewal seen, and whether another followed. */
  readonly leases: Map<string, { readonly readMs: number; readonly first?: string; readonly renewed: boolean }>
  /** When a speaker last heard a node again that had been silent. Perhaps the network was cut until then: all nodes are asked again. */
  answeredAgainMs: number
  /** By node that may be dead: when this controller asked it last, and whether it answered. */
  readonly asked: Map<string, { readonly atMs: number; readonly answers: NodeEvidence["answersController"] }>
  connectedSinceMs: number | undefined
  deaths: number
  returns: number
}

/** A speaker says within this time that a node is silent, unless the API server is out of its reach. */
const promptMs = 1_000
/** A late report is confirmed by one that arrives this much later. That is longer than a round of probes takes. */
const confirmAfterMs = 400
/** A speaker repeats its report every second. */
const freshMs = 3_000
const lookEveryMs = 500
const readLeaseEveryMs = 2_000
const askEveryMs = 1_000
/** The controller asks a node twice within this time, because a packet may be lost. */
const answerWithinMs = 100
/** The ports of kubelet and speaker. A node's kernel also answers when it refuses a connection. */
const askedPorts = [10_250, 17_472]
const component = "metallb-controller"

/**
 * Decides whether a node is dead, from what the speakers of other nodes say. It runs in every controller, in those that stand
 * by as well: the leading one may be on the dead node. All of them come to the same verdict and write the same.
 */
export const deadNodesActor: Actor<DeadNodesConfig, DeadNodesState, Message> = {
  kind: "dead-nodes",
  start(config, context) {
    const watched = { nodes: true, silentNodes: true }
    context.spawn({ id: "api", actor: apiActor, config: { api: config.api, watched, subscriber: context.self } })
    return {
      config,
      nodes: new Map(),
      reports: new Map(),
      listed: false,
      dead: new Map(),
      doubted: new Map(),
      loggedRules: new Map(),
      told: new Set(),
      fenced: new Set(),
      leases: new Map(),
      asked: new Map(),
      answeredAgainMs: Number.NEGATIVE_INFINITY,
      connectedSinceMs: undefined,
      deaths: 0,
      returns: 0,
    }
  },
  receive(state, message, context) {
    const nowMs = context.environment.clock.monotonicMs()
    switch (message.kind) {
      case "node":
        nodeChanged(state, message.name, message.node)
        break
      case "silent-nodes":
        hear(state, message.reports, nowMs)
        break
      case "synced":
        state.connectedSinceMs ??= nowMs
        break
      case "connection":
        state.connectedSinceMs = message.connected ? nowMs : undefined
        break
      case "lease":
        leaseRead(state, message.node, message.renewed)
        break
      case "ask-again":
        askNode(state, message.node, context)
        return state
      case "answered":
        noteAnswer(state, message.node, message.answers)
        break
      case "status":
        context.send(message.replyTo, statusOf(state, message.node, nowMs))
        return state
      case "look":
        break
      case "service":
      case "endpoints":
      case "configuration":
      case "speaker-pods":
      case "service-reports":
        return state // not watched here
    }
    look(state, nowMs, context)
    return state
  },
}

function nodeChanged(state: DeadNodesState, name: string, node: NodeFacts | undefined): void {
  const { nodes, reports, fenced, config } = state
  const before = nodes.get(name)
  if (node === undefined) nodes.delete(name)
  else nodes.set(name, node)
  // Kubernetes has found out by itself in the meantime, and now the node is back.
  const isBack = before !== undefined && isNotReady(before) && node !== undefined && !isNotReady(node)
  if (!isBack) return
  if (fenced.delete(name)) config.api.desiredPodReadiness(name, "as-they-are")
  // What speakers said of it before is over.
  for (const [speaker, { report, ...heard }] of reports) {
    const silentForMs = new Map([...report.silentForMs].filter(([silent]) => silent !== name))
    reports.set(speaker, { ...heard, report: { ...report, silentForMs } })
  }
}

function hear(state: DeadNodesState, reports: readonly HeardSilentNodes[], nowMs: number): void {
  for (const report of reports) {
    const before = state.reports.get(report.nodeName)
    if (before?.report.renewed === report.renewed) continue
    const late = new Map<string, number>()
    for (const [node, forMs] of report.silentForMs) {
      const isNewAndLate = !before?.report.silentForMs.has(node) && forMs > promptMs
      const sinceMs = before?.late.get(node)
      // After a gap, this report may have been delayed as well.
      const hasGap = before !== undefined && nowMs - before.atMs >= freshMs
      if (isNewAndLate || (sinceMs !== undefined && hasGap)) late.set(node, nowMs)
      else if (sinceMs !== undefined && nowMs - sinceMs < confirmAfterMs) late.set(node, sinceMs)
    }
    const wasSilent = [...(before?.report.silentForMs.keys() ?? [])]
    if (wasSilent.some((node) => !report.silentForMs.has(node))) state.answeredAgainMs = nowMs
    const atMs = state.listed ? nowMs : Number.NEGATIVE_INFINITY
    state.reports.set(report.nodeName, { report, atMs, late })
  }
  const there = new Set(reports.map(({ nodeName }) => nodeName))
  for (const speaker of state.reports.keys()) if (!there.has(speaker)) state.reports.delete(speaker)
  state.listed = true
}

function leaseRead({ leases }: DeadNodesState, node: string, renewed: string | undefined): void {
  const known = leases.get(node)
  if (known === undefined || renewed === undefined) return
  const { readMs, first = renewed } = known
  leases.set(node, { readMs, first, renewed: first !== renewed })
}

function look(state: DeadNodesState, nowMs: number, context: Context<Message>): void {
  const { dead, leases, asked, config } = state
  const silent = freshReports(state, nowMs).flatMap(([, { report }]) => [...report.silentForMs.keys()])
  const inDoubt = new Set([...dead.keys(), ...silent])
  for (const known of [leases, asked, state.loggedRules])
    for (const node of known.keys()) if (!inDoubt.has(node)) known.delete(node)
  const doubted = new Map<string, NodeVerdict>()
  for (const node of inDoubt) {
    const verdict = verdictOn(state, node, nowMs)
    const mayBeDead = dead.has(node) || verdict.because.at(-1)?.rule === "being-asked"
    if (mayBeDead && ownAnswer(state, node, nowMs) === undefined) beginAsking(state, node, context)
    if (verdict.decision === "not-dead") doubted.set(node, verdict)
    if (verdict.decision === "dead" && !dead.has(node)) died(state, node, verdict, context)
    else if (verdict.decision === "not-dead" && dead.has(node)) returned(state, node, verdict, context)
    else if (verdict.decision === "not-dead") logSuspicion(state, node, verdict, context)
    if (config.fence) readLease(state, node, nowMs, context)
  }
  state.doubted = doubted
  if (config.leading()) tell(state)
  if (inDoubt.size > 0) context.timers.set("look", lookEveryMs, { kind: "look" })
}

/** Logs why a silent node does not count as dead, each time the deciding rule changes. */
function logSuspicion(
  { loggedRules }: DeadNodesState,
  node: string,
  verdict: NodeVerdict,
  context: Context<Message>,
): void {
  const rule = verdict.because.at(-1)?.rule
  if (rule === undefined || rule === "being-asked" || rule === loggedRules.get(node)) return
  loggedRules.set(node, rule)
  context.log.info("a silent node is not fenced", { event: "nodeSuspected", node, reason: textOf(verdict) })
}

/** Undefined: this controller has not asked the node lately. */
function ownAnswer({ asked, answeredAgainMs }: DeadNodesState, node: string, nowMs: number) {
  const known = asked.get(node)
  return known && known.atMs >= Math.max(answeredAgainMs, nowMs - askEveryMs) ? known.answers : undefined
}

function beginAsking(state: DeadNodesState, node: string, context: Context<Message>): void {
  const atMs = context.environment.clock.monotonicMs()
  state.asked.set(node, { atMs, answers: "not-known-yet" })
  askNode(state, node, context)
  context.timers.set(`ask again ${node}`, answerWithinMs / 2, { kind: "ask-again", node })
  context.timers.set(`no answer ${node}`, answerWithinMs, { kind: "answered", node, answers: "no" })
}

function askNode({ nodes }: DeadNodesState, node: string, context: Context<Message>): void {
  for (const address of nodes.get(node)?.internalIPs ?? [])
    for (const port of askedPorts)
      askKernel(context.environment.network, { address, port, timeoutMs: answerWithinMs }, () =>
        context.send(context.self, { kind: "answered", node, answers: "yes" }),
      )
}

/** A node that has answered once, at any port, counts as alive, also when the time for answers is over. */
function noteAnswer({ asked }: DeadNodesState, node: string, answers: "yes" | "no"): void {
  const known = asked.get(node)
  if (known !== undefined && known.answers !== "yes") asked.set(node, { ...known, answers })
}

const freshReports = ({ reports }: DeadNodesState, nowMs: number): readonly (readonly [string, Heard])[] =>
  [...reports].filter(([, { atMs }]) => nowMs - atMs < freshMs)

function verdictOn(state: DeadNodesState, node: string, nowMs: number): NodeVerdict {
  const { nodes, dead, leases, connectedSinceMs = nowMs, config } = state
  const fresh = freshReports(state, nowMs)
  return judgeNode({
    node,
    reports: new Map(fresh.map(([speaker, { report }]) => [speaker, report])),
    late: new Set(fresh.filter(([, { late }]) => late.has(node)).map(([speaker]) => speaker)),
    nodes: new Map([...nodes].map(([name, facts]) => [name, knownNode(facts)])),
    dead: new Set(dead.keys()),
    answersController: ownAnswer(state, node, nowMs) ?? "not-known-yet",
    leaseRenewed: leases.get(node)?.renewed === true,
    connectedForMs: nowMs - connectedSinceMs,
    limits: config.limits,
  })
}

const knownNode = (node: NodeFacts): KnownNode => ({ notReady: isNotReady(node), cordoned: isCordoned(node) })

/** A kubelet renews it every ten seconds: that can clear a node, and never convict one. */
function readLease({ leases, config }: DeadNodesState, node: string, nowMs: number, context: Context<Message>): void {
  const known = leases.get(node)
  if (known !== undefined && nowMs - known.readMs < readLeaseEveryMs) return
  leases.set(node, { renewed: false, ...known, readMs: nowMs })
  void config.api.kubeletRenewed(node).then((renewed) => context.send(context.self, { kind: "lease", node, renewed }))
}

function died(state: DeadNodesState, node: string, verdict: NodeVerdict, context: Context<Message>): void {
  const { dead, fenced, config } = state
  dead.set(node, verdict)
  state.deaths++
  const reason = textOf(verdict)
  context.log.warn("a node is dead", { event: "nodeDead", node, reason, fence: config.fence })
  if (!config.fence) return
  fenced.add(node)
  config.api.desiredPodReadiness(node, "not-ready")
}

const textOf = ({ because }: NodeVerdict): string => because.map(reasonText).join("; ")

/** A controller that begins to lead says what the one before may have taken to its grave. */
function tell({ dead, told, config }: DeadNodesState): void {
  const then = config.fence
    ? "its Pods get no more requests"
    : "its Pods get requests until Kubernetes finds out (--dead-node-endpoints=report)"
  for (const [node, verdict] of dead) {
    if (told.has(node)) continue
    told.add(node)
    const message = `${textOf(verdict)}: ${then}`
    config.api.recordNodeEvent({ node, type: "Warning", reason: "NodeDead", message, component })
  }
}

function returned(state: DeadNodesState, node: string, verdict: NodeVerdict, context: Context<Message>): void {
  const { dead, told, fenced, config } = state
  dead.delete(node)
  const wasTold = told.delete(node)
  const reason = textOf(verdict)
  // Its Pods stay as they are until it is back.
  if (verdict.because.some(({ rule }) => rule === "kubernetes-knows")) {
    context.log.info("Kubernetes has found the dead node itself", { event: "nodeDead", node })
    return
  }
  state.returns++
  context.log.warn("a node that was taken for dead is alive", { event: "nodeAlive", node, reason })
  if (fenced.delete(node)) config.api.desiredPodReadiness(node, "as-they-are")
  if (!wasTold) return
  const message = `${reason}: its Pods get requests again`
  config.api.recordNodeEvent({ node, type: "Normal", reason: "NodeAlive", message, component })
}

function statusOf(state: DeadNodesState, asked: string | undefined, nowMs: number): DeadNodesStatus {
  const { config, nodes, dead, doubted, deaths, returns } = state
  const names = new Set([
    ...dead.keys(),
    ...doubted.keys(),
    ...(asked !== undefined && nodes.has(asked) ? [asked] : []),
  ])
  const told = [...names].map((node) => {
    const { decision, because } = verdictOn(state, node, nowMs)
    return { node, dead: decision === "dead", because: because.map(reasonText) }
  })
  return { kind: "dead-nodes", fences: config.fence, nodes: told, deaths, returns }
}
