import type { GossipCommand, Verified } from "../../cluster/messages.ts"
import {
  type Answers,
  answerWithinMs,
  hear,
  hearWire,
  nextQuestions,
  type NodeWatch,
  nobodyKnown,
  type Questions,
  withNodes,
} from "../../cluster/node-watch/watch.ts"
import type { NodesHeard } from "../../cluster/liveness/state.ts"
import type { ClusterApi } from "../../config/cluster-api.ts"
import type { NodeFacts } from "../../config/facts.ts"
import { isNotReady } from "../../config/node-taints.ts"
import type { Actor, Context } from "../../supervision/actor.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import { type ApiMessage, apiActor } from "../api.ts"
import type { Layer2Command, Layer2NodesHeard } from "../layer2/messages.ts"
import { askKernel } from "./ask-kernel.ts"

export interface NodeWatchConfig {
  readonly nodeName: string
  readonly api: ClusterApi
  readonly gossip: ActorRef<GossipCommand>
  readonly layer2: ActorRef<Layer2Command>
  readonly ports: Ports
}

/** Where a node's kernel is asked. A refused connection is an answer. */
export interface Ports {
  /** Asked all the time. Nothing should listen there from afar, so that no program is disturbed. */
  readonly quiet: number
  /** Asked besides, in doubt: speaker and kubelet. */
  readonly others: readonly number[]
}

export type NodeWatchMessage =
  /** The layer 2 thread is there, for the first time or again. */
  { readonly kind: "layer2-started" }

type Message =
  | ApiMessage
  | NodeWatchMessage
  | Layer2NodesHeard
  | { readonly kind: "ask" }
  | { readonly kind: "ask-again"; readonly round: number }
  | { readonly kind: "answered"; readonly round: number; readonly node: string; readonly port?: number }
  | { readonly kind: "over"; readonly round: number }
  | Verified

interface NodeWatchState {
  readonly config: NodeWatchConfig
  readonly nodes: Map<string, NodeFacts>
  watch: NodeWatch
  /** Those to be asked next, and when. Absent: some are under way, or the nodes are not known yet. */
  planned: { readonly questions: Questions; readonly atMs: number } | undefined
  /** Those under way. */
  questions: Questions | undefined
  /** Counts the rounds of questions, so that a late answer counts for none of the next. */
  round: number
  askedMs: number
  answered: Set<string>
  /** By node, the port that answers where the quiet one does not: a firewall may drop what goes there. */
  readonly portOf: Map<string, number>
}

/** Who has not answered by then is asked once more: a packet may be lost. */
const askAgainMs = 110

/**
 * Asks other nodes whether they are there, and reports those that are not. It asks kernels, not speakers: a speaker that has
 * crashed makes no dead node. What follows is for the controller to decide (`actors/dead-nodes/`).
 */
export const nodeWatchActor: Actor<NodeWatchConfig, NodeWatchState, Message> = {
  kind: "node-watch",
  start(config, context) {
    const { api, layer2 } = config
    context.send(layer2, { kind: "tell-nodes-heard", to: context.self })
    context.spawn({ id: "api", actor: apiActor, config: { api, watched: { nodes: true }, subscriber: context.self } })
    return {
      config,
      nodes: new Map(),
      watch: nobodyKnown,
      planned: undefined,
      questions: undefined,
      round: 0,
      askedMs: 0,
      answered: new Set(),
      portOf: new Map(),
    }
  },
  receive(state, message, context) {
    switch (message.kind) {
      case "node":
        if (message.node === undefined) state.nodes.delete(message.name)
        else state.nodes.set(message.name, message.node)
        state.watch = withNodes(
          state.watch,
          state.config.nodeName,
          worthAsking(state.nodes),
          new Set(state.nodes.keys()),
        )
        planEarlier(state, nextQuestions(state.watch, nowMs(context)), context)
        return state
      case "synced":
        plan(state, nextQuestions(state.watch, nowMs(context)), context)
        return state
      case "layer2-started":
        context.send(state.config.layer2, { kind: "tell-nodes-heard", to: context.self })
        return heardOnWire(state, { heard: [], silent: [] }, context)
      case "nodes-heard":
        return heardOnWire(state, message, context)
      case "ask":
        ask(state, context)
        return state
      case "ask-again":
        if (message.round === state.round) askSilent(state, context)
        return state
      case "answered":
        if (message.port !== undefined) state.portOf.set(message.node, message.port)
        answeredBy(state, message.round, message.node, context)
        return state
      case "verified":
        if (message.outcome === "alive") answeredBy(state, state.round, message.name, context)
        return state
      case "over":
        if (message.round === state.round) over(state, context)
        return state
      case "connection":
      case "service":
      case "endpoints":
      case "configuration":
      case "speaker-pods":
      case "service-reports":
      case "silent-nodes":
        return state // not watched here
    }
  },
}

/** Kubernetes has taken the others out of all Services already. */
const worthAsking = (nodes: ReadonlyMap<string, NodeFacts>): readonly string[] =>
  [...nodes.values()].filter((node) => !isNotReady(node) && node.internalIPs.length > 0).map(({ name }) => name)

const nowMs = (context: Context<Message>): number => context.environment.clock.monotonicMs()

function heardOnWire(state: NodeWatchState, nodes: NodesHeard, context: Context<Message>): NodeWatchState {
  const { watch, next } = hearWire(state.watch, nodes, nowMs(context))
  state.watch = watch
  planEarlier(state, next, context)
  return state
}

function plan(state: NodeWatchState, questions: Questions, context: Context<Message>): void {
  state.planned = { questions, atMs: nowMs(context) + questions.inMs }
  context.timers.set("ask", questions.inMs, { kind: "ask" })
}

/** Questions under way are finished first, except that thorough ones take their place. */
function planEarlier(state: NodeWatchState, next: Questions, context: Context<Message>): void {
  const { questions, planned } = state
  const isEarlier =
    questions === undefined
      ? planned !== undefined && nowMs(context) + next.inMs < planned.atMs
      : next.thorough && !questions.thorough
  if (!isEarlier) return
  state.questions = undefined
  plan(state, next, context)
}

function ask(state: NodeWatchState, context: Context<Message>): void {
  // The timer may have fired just before it was set anew.
  if (state.planned === undefined) return
  state.questions = state.planned.questions
  state.planned = undefined
  state.round++
  state.answered = new Set()
  state.askedMs = nowMs(context)
  askSilent(state, context)
  const { round } = state
  if (state.questions.thorough) {
    state.config.api.checkConnection()
    context.timers.set("ask-again", askAgainMs, { kind: "ask-again", round })
  }
  context.timers.set("over", answerWithinMs, { kind: "over", round })
}

function askSilent({ config, nodes, questions, answered, portOf, round }: NodeWatchState, context: Context<Message>) {
  if (questions === undefined) return
  const { quiet, others } = config.ports
  for (const name of questions.nodes) {
    const node = nodes.get(name)
    if (node === undefined || answered.has(name)) continue
    const known = portOf.get(name) ?? quiet
    const ports = questions.thorough ? [known, ...[quiet, ...others].filter((port) => port !== known)] : [known]
    for (const address of node.internalIPs)
      for (const port of ports)
        askKernel(context.environment.network, { address, port, timeoutMs: answerWithinMs }, () =>
          context.send(context.self, { kind: "answered", round, node: name, port }),
        )
    if (!questions.thorough) continue
    // Gossip asks the speaker itself, and other speakers whether they reach it.
    const verify = { kind: "verify", name, timeoutMs: answerWithinMs - askAgainMs } as const
    context.send(config.gossip, { ...verify, replyTo: context.self })
  }
}

function answeredBy(state: NodeWatchState, round: number, node: string, context: Context<Message>): void {
  if (round !== state.round || state.questions === undefined) return
  state.answered.add(node)
  if (state.questions.nodes.every((name) => state.answered.has(name))) over(state, context)
}

function over(state: NodeWatchState, context: Context<Message>): void {
  const { questions, answered, askedMs, config } = state
  if (questions === undefined) return
  context.timers.cancel("over")
  context.timers.cancel("ask-again")
  // Later answers count for nothing.
  state.questions = undefined
  const answers: Answers = { questions, answered, askedMs, nowMs: nowMs(context) }
  const { watch, next, silence } = hear(state.watch, answers)
  state.watch = watch
  const wallMs = context.environment.clock.wallMs()
  if (silence !== undefined) config.api.reportSilentNodes({ nodeName: config.nodeName, ...silence, wallMs })
  plan(state, next, context)
}
