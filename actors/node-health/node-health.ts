import type { Actor, ActorContext } from "../../supervision/actor.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import { probeNodeByTcp } from "../node-watch/tcp-probe.ts"
import { findGateways } from "./gateways.ts"
import {
  healthTopic,
  type NodeFacts,
  type NodeHealth,
  nodesTopic,
  type Targets,
  type TargetsRequest,
} from "./messages.ts"

interface NodeHealthConfig {
  readonly announcer: ActorRef<TargetsRequest>
  /** If set, kube-proxy is checked, and a node that has just booted warms up. */
  readonly checks: { readonly hasJustBooted: boolean } | undefined
}

type Message =
  | NodeFacts
  | Targets
  | { readonly kind: "round-over" | "pod-answered" | "proxy-due" | "proxy-answered" | "proxy-silent" | "gateways-due" }
  | { readonly kind: "proxy-late" | "proxy-stuck" }

interface HealthState {
  readonly config: NodeHealthConfig
  readonly health: NodeHealth
  readonly nodes?: NodeFacts
  /** The rounds of probes until the warm-up ends without an answer. Absent before it begins. */
  readonly roundsLeft?: number
  /** kube-proxy runs, but fails its check. */
  readonly isProxyStuck?: boolean
}
type Context = ActorContext<Message>

const roundMs = 1_000
/** A NetworkPolicy may drop every probe, so the warm-up ends after 90 s in any case. */
const maxRounds = 90
const probesPerRound = 3
const proxyIntervalMs = 5_000
const proxyLateMs = 3.5 * proxyIntervalMs
const proxySilenceMs = 60_000 + proxyIntervalMs
/** kube-proxy fails its check only once a change has waited for twice its default sync period. */
const proxyStuckMs = 60_000
const gatewayScanMs = 60_000

/** Checks whether this node is Ready, reaches Pods on other nodes and has a working kube-proxy, and finds its gateways. */
export const nodeHealthActor: Actor<NodeHealthConfig, HealthState, Message> = {
  kind: "node-health",
  start(config, context) {
    const { timers, environment } = context
    const health = context.read(healthTopic) ?? { kind: "node-health", phase: "unknown" }
    context.subscribe(nodesTopic)
    if (environment.host !== undefined) timers.every("gateways", gatewayScanMs, { kind: "gateways-due" })
    if (config.checks !== undefined) timers.every("proxy", proxyIntervalMs, { kind: "proxy-due" })
    if (health.isKubeProxyUp === true) timers.set("silence", proxySilenceMs, { kind: "proxy-silent" })
    if (config.checks !== undefined) timers.set("late", proxyLateMs, { kind: "proxy-late" })
    return { config, health }
  },
  receive(state, message, context) {
    const next = handle(state, message, context)
    if (next.nodes !== undefined) context.publish(healthTopic, next.health)
    return next
  },
}

function handle(state: HealthState, message: Message, context: Context): HealthState {
  switch (message.kind) {
    case "nodes": {
      const next = checkReadiness({ ...state, nodes: message }, message.isReady, context)
      return state.nodes === undefined ? scanGateways(next, context) : next
    }
    case "gateways-due":
      return scanGateways(state, context)
    case "round-over":
      return state.health.phase === "healthy" ? state : startRound(withHealth(state, { phase: "warming-up" }), context)
    case "targets":
      return probePods(state, message, context)
    case "pod-answered":
      return withHealth(state, { phase: "healthy" })
    case "proxy-due":
      probeProxy(context)
      return state
    case "proxy-answered":
      context.timers.set("silence", proxySilenceMs, { kind: "proxy-silent" })
      context.timers.set("late", proxyLateMs, { kind: "proxy-late" })
      return withHealth({ ...state, isProxyStuck: false }, { isKubeProxyUp: true, isProxyAnswering: true })
    case "proxy-stuck":
      return { ...state, isProxyStuck: true }
    case "proxy-late": {
      const proxyAnsweredMs =
        context.environment.clock.monotonicMs() - proxyLateMs - (state.isProxyStuck ? proxyStuckMs : 0)
      return withHealth(state, { isProxyAnswering: false, ...(state.health.isProxyAnswering && { proxyAnsweredMs }) })
    }
    case "proxy-silent":
      return withHealth(state, { isKubeProxyUp: false })
  }
}

const withHealth = (state: HealthState, change: Partial<NodeHealth>): HealthState => ({
  ...state,
  health: { ...state.health, ...change },
})

function scanGateways(state: HealthState, { environment }: Context): HealthState {
  if (state.nodes === undefined) return state
  const gateways = findGateways(environment.host, new Set(state.nodes.addresses))
  return gateways.length === 0 && state.health.gateways === undefined ? state : withHealth(state, { gateways })
}

/** Waits for the Node to become Ready, and then begins the warm-up. */
function checkReadiness(state: HealthState, isReady: boolean, context: Context): HealthState {
  const { phase } = state.health
  if (phase === "healthy" || state.roundsLeft !== undefined) return state
  if (!isReady) return withHealth(state, { phase: "not-ready" })
  if (state.config.checks?.hasJustBooted !== true) return withHealth(state, { phase: "healthy" })
  const next = phase === "unknown" ? state : withHealth(state, { phase: "warming-up" })
  return startRound({ ...next, roundsLeft: maxRounds }, context)
}

function startRound(state: HealthState, context: Context): HealthState {
  context.send(state.config.announcer, { kind: "list-targets", replyTo: context.self })
  context.timers.set("warm-up", roundMs, { kind: "round-over" })
  return state
}

function probePods(state: HealthState, { targets }: Targets, context: Context): HealthState {
  const { roundsLeft = 0, nodes } = state
  if (targets.length === 0 || roundsLeft === 0) return withHealth(state, { phase: "healthy" })
  // A Pod in the host's network answers before the CNI works.
  const hosts = new Set(nodes?.addresses)
  const pods = targets.filter(({ address }) => !hosts.has(address))
  const left = pods.length > 0 ? pods : [...targets]
  const { network, random } = context.environment
  for (let i = 0; i < probesPerRound; i++)
    for (const target of left.splice(random.u32() % left.length, 1))
      probeNodeByTcp(network, { ...target, timeoutMs: roundMs }, () =>
        context.send(context.self, { kind: "pod-answered" }),
      )
  return { ...state, roundsLeft: roundsLeft - 1 }
}

function probeProxy(context: Context): void {
  const { network, timers } = context.environment
  const connection = network.connectTcp(
    { address: "127.0.0.1", port: 10_256, timeoutMs: roundMs },
    {
      opened() {
        connection.send(new TextEncoder().encode("GET /livez HTTP/1.0\r\n\r\n"))
        timers.after(proxyIntervalMs, () => connection.destroy())
      },
      data(bytes) {
        const [, status] = /^HTTP\/1\.\d (\d+)/.exec(new TextDecoder().decode(bytes.subarray(0, 12))) ?? []
        if (status) context.send(context.self, { kind: status === "200" ? "proxy-answered" : "proxy-stuck" })
      },
      closed: () => undefined,
    },
  )
}
