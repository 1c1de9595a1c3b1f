import { isDeepStrictEqual } from "node:util"
import { setOrDelete, takeSetValues } from "../../common/collections.ts"
import type { NetworkInterface } from "../../common/host-network.ts"
import type { AvoidedPort, Flow, NatTables, NatTablesOpener, PingRules, Sources } from "../../common/nat-tables.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { ClusterApi } from "../../config/cluster-api.ts"
import { getNextMultiple } from "../../decisions/draining/probes.ts"
import type { ServedAddress } from "../../decisions/nat/address.ts"
import { type AvoidancePlan, formatPort, planAvoidance } from "../../decisions/nat/avoidance.ts"
import { decidePing, planPing } from "../../decisions/nat/ping.ts"
import {
  describeAvoidance,
  describeNatProblem,
  findOtherProxy,
  type NatProblem,
  type NatStatus,
} from "../../decisions/nat/status.ts"
import { getIpFamily, type Ip, type IpFamily } from "../../protocols/ip.ts"
import type { Actor, ActorContext } from "../../supervision/actor.ts"
import { DesiredStateReplica } from "../../supervision/desired-state.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { HistoryCommand } from "../history/messages.ts"
import { healthTopic, type NodeHealth } from "../node-health/messages.ts"
import { deadNodesTopic, noVerdicts, type OwnVerdicts } from "../node-watch/messages.ts"
import { NatKeeper } from "./keeper.ts"
import { natTopic, type RemoveNatTables, type ServedHeader, type ServedUpdate, servedTopic } from "./messages.ts"

export interface NatConfig {
  readonly nodeName: string
  readonly api: Pick<ClusterApi, "recordNodeEvent">
  readonly history?: ActorRef<HistoryCommand> | undefined
  readonly openTables: NatTablesOpener
  readonly avoidance: "on" | "off" | "no-gossip"
  readonly ping: "on" | "off"
}

type Message = ServedUpdate | OwnVerdicts | NodeHealth | RemoveNatTables | { readonly kind: "round-due" | "change-due" }
type Context = ActorContext<Message>

interface FamilyTables {
  readonly family: IpFamily
  readonly forgetFlows: NatTables["forgetFlows"]
  readonly avoidance: NatKeeper<readonly AvoidedPort[]>
  readonly ping: NatKeeper<PingRules>
}

interface NatState {
  readonly config: NatConfig
  readonly tables: readonly FamilyTables[]
  readonly served: DesiredStateReplica<ServedHeader, Ip, ServedAddress>
  /** The addresses that answer ping, unless a node has them. */
  readonly pinged: Map<Ip, Sources>
  /** The addresses without source ranges that `pinged` has gained or lost since the last round. */
  readonly toggled: Set<Ip>
  /** What the rules for ping were last planned from. Undefined if source ranges have changed since. */
  pingInputs: unknown
  readonly pingPlans: Map<IpFamily, PingRules | undefined>
  verdicts: OwnVerdicts
  plan: AvoidancePlan
  /** The nodes whose answered UDP flows have moved. */
  moved: readonly string[]
  /** The nodes that the history has as avoided. The value is true if an Event says so too. */
  readonly recorded: Map<string, boolean>
  disconnectedMs: number | undefined
  isKubeProxyUp: boolean
  status: NatStatus | undefined
  isRemoved: boolean
}

/** A round only reads, unless something has changed. It divides the times at which draining writes. */
const roundMs = 2_000
/** A stream of changes shares its writes. */
const pauseMs = 400
/** After this long without the API server, a living Pod's address may belong to another Pod. */
const freshMs = 120_000
const noPlan: AvoidancePlan = { ports: [], pods: new Map(), nodes: new Map() }

/** Owns the nftables tables that avoid the Pods of dead nodes, and that answer ping. `io/nat-tables.ts` writes them. */
export const natActor: Actor<NatConfig, NatState, Message> = {
  kind: "nat",
  start(config, context) {
    context.subscribe(servedTopic)
    context.subscribe(deadNodesTopic, noVerdicts)
    context.subscribe(healthTopic)
    const tables = (["ipv4", "ipv6"] as const).map((family) => {
      const { avoidance, ping, forgetFlows } = config.openTables(family)
      return { family, forgetFlows, avoidance: new NatKeeper(avoidance), ping: new NatKeeper(ping) }
    })
    return {
      config,
      tables,
      served: new DesiredStateReplica(),
      pinged: new Map(),
      toggled: new Set(),
      pingInputs: undefined,
      pingPlans: new Map(),
      verdicts: noVerdicts,
      plan: noPlan,
      moved: [],
      recorded: new Map(),
      disconnectedMs: undefined,
      isKubeProxyUp: false,
      status: undefined,
      isRemoved: false,
    }
  },
  receive(state, message, context) {
    if (!state.isRemoved) handle(state, message, context)
    return state
  },
}

function handle(state: NatState, message: Message, context: Context): void {
  switch (message.kind) {
    case "served":
      return onServed(state, message, context)
    case "found-dead":
      state.verdicts = message
      return runRound(state, context)
    case "node-health":
      state.isKubeProxyUp ||= message.isKubeProxyUp === true
      return
    case "round-due":
      return runRound(state, context)
    case "change-due":
      if (context.timers.throttle("change", pauseMs, message)) runRound(state, context)
      return
    case "remove-nat-tables":
      state.isRemoved = true
      for (const tables of state.tables) {
        tables.avoidance.keep(undefined, getNowMs(context))
        keepPing(tables, undefined, context)
      }
      return context.send(message.replyTo, { kind: "done" })
  }
}

const getNowMs = ({ environment }: Context): number => environment.clock.monotonicMs()

function onServed(state: NatState, { update }: ServedUpdate, context: Context): void {
  const { served, pinged, config } = state
  for (const ip of served.apply(update).keys()) {
    const sources = config.ping === "on" ? decidePing(ip, served.entries.get(ip)) : undefined
    const before = pinged.get(ip)
    if (isDeepStrictEqual(sources, before)) continue
    if (Array.isArray(sources) || Array.isArray(before)) state.pingInputs = undefined
    else state.toggled.add(ip)
    setOrDelete(pinged, ip, sources)
  }
  state.disconnectedMs = served.header?.isConnected ? undefined : (state.disconnectedMs ?? getNowMs(context))
  const hasChanged = state.pingInputs === undefined || state.toggled.size > 0
  if (hasChanged || state.verdicts.nodes.length > 0) handle(state, { kind: "change-due" }, context)
}

function runRound(state: NatState, context: Context): void {
  // Until the Services are known, the previous speaker's tables are left alone.
  if (state.served.header === undefined) return
  const nowMs = getNowMs(context)
  context.timers.set("round", Math.ceil(getNextMultiple(nowMs, roundMs) - nowMs), { kind: "round-due" })
  const interfaces = context.environment.packets.interfaces("cached")
  if (!interfaces.ok) return

  const avoidance = avoidDeadPods(state, interfaces.value, context)
  const ping = answerPing(state, interfaces.value, context)
  logProblem("the Pods of dead nodes are not avoided", state.status?.avoidance.problem, avoidance.problem, context)
  logProblem("Service addresses do not answer ping", state.status?.ping.problem, ping.problem, context)
  state.status = { avoidance, ping }
  record(state, avoidance.nodes, context)
  context.publish(natTopic, { kind: "nat-report", status: state.status })
}

function avoidDeadPods(
  state: NatState,
  interfaces: readonly NetworkInterface[],
  context: Context,
): NatStatus["avoidance"] {
  const { config, served, verdicts, disconnectedMs, tables } = state
  const nowMs = getNowMs(context)
  const obstacle =
    config.avoidance === "on" ? findOtherProxy(interfaces, state.isKubeProxyUp) : { rule: config.avoidance }
  const plan = planAvoidance({
    addresses: served.entries,
    deadNodes: new Set(obstacle === undefined ? verdicts.nodes : []),
    isFresh: nowMs - (disconnectedMs ?? nowMs) < freshMs,
    before: state.plan.pods,
    nowMs,
  })
  state.plan = plan

  const findNode = (flow: Flow) => plan.pods.get(formatPort(flow))?.get(flow.target)?.node
  const givenUp = verdicts.givenUp.filter((node) => plan.nodes.has(node))
  const isMoveDue = givenUp.some((node) => !state.moved.includes(node))
  state.moved = givenUp
  for (const { family, avoidance, forgetFlows } of tables) {
    const ports = plan.ports.filter(({ address }) => getIpFamily(address as Ip) === family)
    const isWritten = avoidance.keep(ports.length === 0 ? undefined : ports, nowMs)
    if (avoidance.rules === undefined) continue
    if (isWritten) forgetFlows("unanswered", (flow) => findNode(flow) !== undefined)
    if (isMoveDue || (isWritten && givenUp.length > 0))
      forgetFlows("udp", (flow) => givenUp.includes(findNode(flow) ?? ""))
  }
  const isActive = tables.some(({ avoidance }) => avoidance.rules !== undefined)
  return omitUndefined({
    problem: obstacle ?? findFailure(tables.map(({ avoidance }) => avoidance)),
    nodes: isActive ? [...plan.nodes.keys()].sort() : [],
  })
}

function answerPing(state: NatState, interfaces: readonly NetworkInterface[], context: Context): NatStatus["ping"] {
  const { config, tables, pinged, pingPlans } = state
  const { nodeIps = [] } = state.served.header ?? {}
  const inputs = { interfaces, nodeIps }
  const isPlanned = isDeepStrictEqual(inputs, state.pingInputs)
  state.pingInputs = inputs
  const toggled = Map.groupBy(takeSetValues(state.toggled), getIpFamily)
  for (const one of tables) {
    const { family } = one
    const own = toggled.get(family) ?? []
    const plan = (wanted: NatState["pinged"]) => planPing(family, wanted, interfaces, nodeIps)
    const planOwn = () => plan(new Map(own.filter((ip) => pinged.has(ip)).map((ip) => [ip, "all"])))
    const isKept = isPlanned && (own.length === 0 || togglePing(one, own, planOwn(), context))
    if (!isKept) pingPlans.set(family, plan(pinged))
    keepPing(one, pingPlans.get(family), context)
  }
  return omitUndefined({
    problem: config.ping === "on" ? findFailure(tables.map(({ ping }) => ping)) : { rule: config.ping },
    addresses: tables.reduce((sum, { ping }) => sum + (ping.rules?.addresses.size ?? 0), 0),
  })
}

/** Changes the table in place. `part` is the plan for `ips` alone. Returns false if there is no table, or it may have to go. */
function togglePing(tables: FamilyTables, ips: readonly Ip[], part: PingRules | undefined, context: Context): boolean {
  const { addresses } = tables.ping.rules ?? {}
  const isWanted = (ip: Ip) => part?.addresses.has(ip) === true
  if (addresses === undefined) return false
  const changed = ips.filter((ip) => isWanted(ip) !== addresses.has(ip))
  const removed = new Set<string>(changed.filter((ip) => !isWanted(ip)))
  if (removed.size === addresses.size) return false

  for (const ip of changed) setOrDelete(addresses, ip, part?.addresses.get(ip))
  if (changed.length > 0) tables.ping.toggle(changed, getNowMs(context))
  if (removed.size > 0) tables.forgetFlows("ping", ({ address }) => removed.has(address))
  return true
}

/** A running ping meets the rules only once, so its conntrack entry must go when its address changes. */
function keepPing({ ping, forgetFlows }: FamilyTables, rules: PingRules | undefined, context: Context): void {
  const before = ping.rules?.addresses
  if (!ping.keep(rules, getNowMs(context)) || before === undefined) return
  const isStale = (ip: string) => before.has(ip) && !isDeepStrictEqual(before.get(ip), rules?.addresses.get(ip))
  if (before.keys().some(isStale)) forgetFlows("ping", ({ address }) => isStale(address))
}

function findFailure(keepers: readonly Pick<NatKeeper<unknown>, "failure">[]): NatProblem | undefined {
  const failure = keepers.find((keeper) => keeper.failure !== undefined)?.failure
  return failure && (failure.code === "EPERM" ? { rule: "no-net-admin" } : { rule: "failed", error: failure.message })
}

function logProblem(
  effect: string,
  before: NatProblem | undefined,
  problem: NatProblem | undefined,
  { log }: Context,
): void {
  if (problem?.rule === "failed" && before?.rule !== "failed")
    log.warn(`${effect} because ${describeNatProblem(problem)}`, { event: "nat" })
}

/** Only a node that announces an affected address writes an Event, so that a large cluster does not write one for each node. */
function record({ config, recorded, plan, verdicts }: NatState, avoided: readonly string[], context: Context): void {
  const { nodeName, api, history } = config
  const component = "metallb-speaker"
  function tell(type: "pods-avoided" | "avoidance-ended", node: string, message: string, reason?: string): void {
    context.log.info(message, { event: "avoidance", node })
    const entry = { atMs: context.environment.clock.wallMs(), type, node, ...(reason !== undefined && { reason }) }
    if (history !== undefined) context.send(history, { kind: "entry", entry })
  }

  for (const [node, hasEvent] of recorded) {
    if (avoided.includes(node)) continue
    recorded.delete(node)
    const reason = verdicts.nodes.includes(node)
      ? "no Service has Pods both there and elsewhere"
      : "the node no longer counts as dead"
    const message = `${nodeName} no longer avoids the Pods of ${node}: ${reason}`
    tell("avoidance-ended", node, message, reason)
    if (hasEvent) api.recordNodeEvent({ node, type: "Normal", reason: "AvoidanceEnded", message, component })
  }
  for (const node of avoided) {
    const message = describeAvoidance(nodeName, node)
    if (!recorded.has(node)) tell("pods-avoided", node, message)
    const isDue = plan.nodes.get(node) === true && recorded.get(node) !== true
    if (isDue) api.recordNodeEvent({ node, type: "Warning", reason: "PodsAvoided", message, component })
    recorded.set(node, isDue || recorded.get(node) === true)
  }
}
