import { takeSetValues } from "../../common/collections.ts"
import type { NetworkError, NetworkInterface } from "../../common/host-network.ts"
import type { NatTables, NatTablesOpener, PingHead, Sources } from "../../common/nat-tables.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { ClusterApi } from "../../config/cluster-api.ts"
import { getNextMultiple } from "../../decisions/draining/probes.ts"
import type { ServedAddress } from "../../decisions/nat/address.ts"
import { decidePing, planPing } from "../../decisions/nat/ping.ts"
import {
  describeAvoidance,
  describeNatProblem,
  describeUnproven,
  findOtherProxy,
  maxLimited,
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
import { type PeersReport, peersReportTopic, type PeersStatus } from "../peers/messages.ts"
import { Avoider } from "./avoider.ts"
import { natTopic, type RemoveNatTables, type ServedHeader, type ServedUpdate, servedTopic } from "./messages.ts"
import { NatTable } from "./table.ts"

export interface NatConfig {
  readonly nodeName: string
  readonly api: Pick<ClusterApi, "recordNodeEvent">
  readonly history?: ActorRef<HistoryCommand> | undefined
  readonly openTables: NatTablesOpener
  readonly avoidance: "on" | "off" | "no-gossip"
  readonly ping: "on" | "off"
  /** True if the actor `api-address` keeps its table. Otherwise this one deletes it. */
  readonly hasApiAddress?: boolean
}

type Message =
  | ServedUpdate
  | OwnVerdicts
  | NodeHealth
  | PeersReport
  | RemoveNatTables
  | { readonly kind: "round-due" | "change-due" }
type Context = ActorContext<Message>

interface FamilyTables {
  readonly forgetFlows: NatTables["forgetFlows"]
  readonly removeApiTable: () => void
  readonly avoider: Avoider
  readonly ping: NatTable<PingHead, Sources>
  readonly loop: NatTable<readonly string[], true>
  /** The addresses whose running pings must meet the rules again. */
  readonly stalePings: Set<string>
}

interface NatState {
  readonly config: NatConfig
  readonly tables: Readonly<Record<IpFamily, FamilyTables>>
  readonly served: DesiredStateReplica<ServedHeader, Ip, ServedAddress>
  nodeIps: ReadonlySet<string>
  /** The addresses of all Nodes and of this one's interfaces. Their kernels answer ping themselves. */
  hostIps: ReadonlySet<string>
  verdicts: OwnVerdicts
  sessions: PeersStatus["sessions"]
  /** The nodes that the history has as avoided. The value is true if an Event says so too. */
  readonly recorded: Map<string, boolean>
  isKubeProxyUp: boolean
  status: NatStatus | undefined
  isRemoved: boolean
}

/** A round only reads, unless something has changed. It divides the times at which the keepers write. */
const roundMs = 2_000
/** A stream of changes shares its writes. */
const pauseMs = 400
const families = ["ipv4", "ipv6"] as const

/** Owns the nftables tables that avoid Pods, answer ping, and end the loop of a closed port. `io/nftables/` writes them. */
export const natActor: Actor<NatConfig, NatState, Message> = {
  kind: "nat",
  start(config, context) {
    context.subscribe(servedTopic)
    context.subscribe(deadNodesTopic, noVerdicts)
    context.subscribe(healthTopic)
    context.subscribe(peersReportTopic)
    function open(family: IpFamily): FamilyTables {
      const kernel = config.openTables(family)
      const [ping, loop] = [new NatTable(kernel.ping), new NatTable(kernel.loop)]
      // A write would disturb `iptables-save`, so a table that is not there is not deleted.
      const removeApiTable = () => void (kernel.apiServer.check().ok || kernel.apiServer.remove())
      if (config.hasApiAddress !== true) removeApiTable()
      return {
        forgetFlows: kernel.forgetFlows,
        removeApiTable,
        avoider: new Avoider(kernel),
        ping,
        loop,
        stalePings: new Set(),
      }
    }
    return {
      config,
      tables: { ipv4: open("ipv4"), ipv6: open("ipv6") },
      served: new DesiredStateReplica(),
      nodeIps: new Set(),
      hostIps: new Set(),
      verdicts: noVerdicts,
      sessions: [],
      recorded: new Map(),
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
    case "peers-report":
      state.sessions = message.status.sessions
      return
    case "round-due":
      return runRound(state, context)
    case "change-due":
      if (context.timers.throttle("change", pauseMs, message)) runRound(state, context)
      return
    case "remove-nat-tables":
      state.isRemoved = true
      for (const { avoider, ping, loop, forgetFlows, removeApiTable } of Object.values(state.tables)) {
        removeApiTable()
        for (const table of [avoider.table, ping, loop]) table.keep(undefined, getNowMs(context))
        if (ping.entries.size > 0) forgetFlows("ping", ({ address }) => ping.entries.has(address))
      }
      return context.send(message.replyTo, { kind: "done" })
  }
}

const getNowMs = ({ environment }: Context): number => environment.clock.monotonicMs()

function onServed(state: NatState, { update }: ServedUpdate, context: Context): void {
  for (const ip of state.served.apply(update).keys()) {
    state.tables[getIpFamily(ip)].avoider.setAddress(ip, state.served.entries.get(ip))
    planAddress(state, ip)
  }
  if (update.header !== undefined) state.nodeIps = new Set(update.header.nodeIps)
  const hasChanged = Object.values(state.tables).some(({ ping, loop }) => ping.isUrgent || loop.isUrgent)
  if (hasChanged || state.status === undefined || state.verdicts.groups.length > 0)
    handle(state, { kind: "change-due" }, context)
}

function planAddress({ config, tables, served, hostIps }: NatState, ip: Ip): void {
  const { ping, loop, stalePings } = tables[getIpFamily(ip)]
  const address = hostIps.has(ip) ? undefined : served.entries.get(ip)
  const wasPinged = ping.head !== undefined && ping.entries.has(ip)
  if (ping.set(ip, config.ping === "on" ? decidePing(ip, address) : undefined) && wasPinged) stalePings.add(ip)
  loop.set(ip, address?.isRouted || undefined)
}

function runRound(state: NatState, context: Context): void {
  // Until the Services are known, the previous speaker's tables are left alone.
  if (state.served.header === undefined) return
  const nowMs = getNowMs(context)
  context.timers.set("round", Math.ceil(getNextMultiple(nowMs, roundMs) - nowMs), { kind: "round-due" })
  const interfaces = context.environment.packets.interfaces("cached")
  if (!interfaces.ok) return

  const before = state.hostIps
  const own = interfaces.value.flatMap(({ addresses }) => addresses.map(({ address }) => address))
  state.hostIps = state.nodeIps.union(new Set(own))
  for (const ip of before.symmetricDifference(state.hostIps)) planAddress(state, ip as Ip)

  const avoidance = avoidDeadPods(state, interfaces.value, context)
  const ping = answerPing(state, interfaces.value, nowMs)
  const links = listRouterLinks(state, interfaces.value, context)
  const loops = families.map((family) => state.tables[family].loop)
  const loopProblem = findFailure(loops)
  for (const loop of loops) loop.keep(links.length > 0 ? links : undefined, nowMs)

  logProblem("the Pods of dead nodes are not avoided", state.status?.avoidance.problem, avoidance.problem, context)
  logProblem("a packet for a closed port can loop", loopProblem, findFailure(loops), context)
  logProblem("Service addresses do not answer ping", state.status?.ping.problem, ping.problem, context)
  for (const node of new Set(avoidance.unproven).difference(new Set(state.status?.avoidance.unproven)))
    context.log.info(describeUnproven([state.config.nodeName], node), { event: "avoidance", node })
  state.status = { avoidance, ping }
  record(state, avoidance.nodes, context)
  context.publish(natTopic, { kind: "nat-report", status: state.status })
}

function avoidDeadPods(
  state: NatState,
  interfaces: readonly NetworkInterface[],
  context: Context,
): NatStatus["avoidance"] {
  const { config, served, verdicts, nodeIps } = state
  const obstacle =
    config.avoidance === "on" ? findOtherProxy(interfaces, state.isKubeProxyUp) : { rule: config.avoidance }
  const deadGroups = new Set(obstacle === undefined ? verdicts.groups : [])
  const avoiders = families.map((family) => state.tables[family].avoider)
  for (const avoider of avoiders)
    avoider.keep({ deadGroups, nodeIps, zone: served.header?.zone, nowMs: getNowMs(context) }, verdicts.givenUp)

  const plans = avoiders.flatMap(({ table, plans: own }) => (table.head === undefined ? [] : [...own.values()]))
  const nodes = [...new Set(plans.values().flatMap(({ pods }) => pods.values().map(({ node }) => node)))].sort()
  const limited = [...new Set(plans.flatMap((plan) => plan.limited))].sort().slice(0, maxLimited)
  const isProven = avoiders.some((avoider) => avoider.isProven)
  return omitUndefined({
    problem: obstacle ?? findFailure(avoiders.map(({ table }) => table)),
    nodes: isProven ? nodes : [],
    unproven: isProven || nodes.length === 0 ? undefined : nodes,
    limited: limited.length > 0 ? limited : undefined,
    crowded: avoiders.some(({ isCrowded }) => isCrowded) || undefined,
  })
}

function answerPing(state: NatState, interfaces: readonly NetworkInterface[], nowMs: number): NatStatus["ping"] {
  const { config, tables, nodeIps } = state
  for (const family of families) {
    const { ping, stalePings, forgetFlows } = tables[family]
    ping.keep(ping.entries.size > 0 ? planPing(family, interfaces, nodeIps) : undefined, nowMs)
    // A running ping meets the rules only once, so its conntrack entry must go when its address changes.
    const stale = new Set(takeSetValues(stalePings))
    if (stale.size > 0 && ping.failure === undefined) forgetFlows("ping", ({ address }) => stale.has(address))
  }
  const pings = families.map((family) => tables[family].ping)
  const proxy = findOtherProxy(interfaces, true)
  return omitUndefined({
    problem: config.ping === "off" ? { rule: config.ping } : proxy?.rule === "ipvs" ? proxy : findFailure(pings),
    addresses: pings.reduce((sum, { head, entries }) => sum + (head === undefined ? 0 : entries.size), 0),
  })
}

/** Returns the interfaces through which this node reaches the routers of its sessions. */
function listRouterLinks(
  { sessions, tables }: NatState,
  interfaces: readonly NetworkInterface[],
  { environment: { host } }: Context,
): readonly string[] {
  if (Object.values(tables).every(({ loop }) => loop.entries.size === 0)) return []
  // A session that is down counts too: with graceful restart, its router keeps the routes.
  const names = sessions.flatMap(({ transport }) => {
    if (transport.interface !== undefined) return transport.interface
    const route = host?.reach(transport.remote.address, transport.vrf)
    const link = route?.ok ? interfaces.find(({ index }) => index === route.value.interfaceIndex) : undefined
    // A packet that arrives in a VRF has that device as its interface.
    return link === undefined ? [] : [link.name, transport.vrf ?? link.name]
  })
  return [...new Set(names)].sort()
}

function findFailure(tables: readonly { readonly failure: NetworkError | undefined }[]): NatProblem | undefined {
  const failure = tables.find((table) => table.failure !== undefined)?.failure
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
function record(state: NatState, avoided: readonly string[], context: Context): void {
  const { config, recorded, verdicts, tables, served } = state
  const { nodeName, api, history } = config
  const component = "metallb-speaker"
  function tell(type: "pods-avoided" | "avoidance-ended", node: string, message: string, reason?: string): void {
    context.log.info(message, { event: "avoidance", node })
    const entry = { atMs: context.environment.clock.wallMs(), type, node, ...(reason !== undefined && { reason }) }
    if (history !== undefined) context.send(history, { kind: "entry", entry })
  }
  const affectsOwn = (node: string) =>
    Object.values(tables).some(({ avoider }) =>
      avoider.plans
        .entries()
        .some(
          ([ip, { pods }]) =>
            served.entries.get(ip)?.announced === "here" && pods.values().some((pod) => pod.node === node),
        ),
    )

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
    const isDue = recorded.get(node) !== true && affectsOwn(node)
    if (isDue) api.recordNodeEvent({ node, type: "Warning", reason: "PodsAvoided", message, component })
    recorded.set(node, isDue || recorded.get(node) === true)
  }
}
