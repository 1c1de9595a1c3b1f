import type { CancelFunction, HostNetworkConfigReader, NetworkResult, PacketSocket } from "../../common/host-network.ts"
import { getProbePort, probeAddresses } from "../../common/pass-table.ts"
import type { Announcers } from "../../decisions/draining/announcers.ts"
import { probeIntervalMs, probeTimeoutMs } from "../../decisions/draining/probes.ts"
import { type DrainingNode, findSegment } from "../../decisions/draining/segment.ts"
import { describeDrainingProblem, type FamilyStatus, findBypass } from "../../decisions/draining/status.ts"
import { getIpFamily, type Ip, type IpFamily, ipToBytes } from "../../protocols/ip.ts"
import { buildTcpFrame } from "../../protocols/tcp/packet.ts"
import type { Actor, ActorContext } from "../../supervision/actor.ts"
import { DesiredStateReplica } from "../../supervision/desired-state.ts"
import { healthTopic, type NodeHealth } from "../node-health/messages.ts"
import {
  announcersTopic,
  type AnnouncersUpdate,
  type ConnectionCount,
  type DrainingCommand,
  drainingTopic,
} from "./messages.ts"
import { TableKeeper } from "./table-keeper.ts"

export interface DrainingConfig {
  readonly nodeName: string
  readonly tableName: string
}

type Message =
  | DrainingCommand
  | AnnouncersUpdate
  | NodeHealth
  | { readonly kind: "probes-due" | "check-due" | "links-changed" | "proxy-overdue" }

interface DrainingState {
  readonly config: DrainingConfig
  readonly keepers: ReadonlyMap<IpFamily, TableKeeper>
  readonly announcers: DesiredStateReplica<readonly DrainingNode[], Ip, Announcers>
  /** Sends the probes. */
  readonly loopback: PacketSocket
  readonly unwatch: CancelFunction
  /** The names of the interfaces. Undefined if they or the nodes have changed since the last round. */
  interfaces: readonly string[] | undefined
  /** Undefined while kube-proxy may still pass its first health check. */
  isKubeProxyUp: boolean | undefined
  /** The last problem that was logged for each family. */
  readonly logged: Map<IpFamily, string>
  counted?: { readonly reply: ConnectionCount; readonly untilMs: number }
  isRemoved: boolean
}
type Context = ActorContext<Message>

const proxyWaitMs = 30_000

/** Owns the nftables tables of connection draining, and probes the nodes that packets are passed to. See README.md. */
export const drainingActor: Actor<DrainingConfig, DrainingState, Message> = {
  kind: "draining",
  start(config, context) {
    const { packets, passTables } = context.environment
    if (passTables === undefined) throw new Error("internal error: this thread was started without access to nftables")
    // No heartbeat arrives on the loopback interface, so this socket only sends.
    const loopback = unwrap(packets.open({ interfaceIndex: 1, frames: "heartbeat" }, { frame() {}, error() {} }))
    const unwatch = unwrap(packets.watchInterfaces(() => context.send(context.self, { kind: "links-changed" })))
    context.subscribe(announcersTopic)
    context.subscribe(healthTopic)
    context.timers.set("proxy", proxyWaitMs, { kind: "proxy-overdue" })
    const families = ["ipv4", "ipv6"] as const
    return {
      config,
      keepers: new Map(
        families.map((family) => [family, new TableKeeper(family, config.nodeName, passTables[family])]),
      ),
      announcers: new DesiredStateReplica(),
      loopback,
      unwatch,
      interfaces: undefined,
      isKubeProxyUp: undefined,
      logged: new Map(),
      isRemoved: false,
    }
  },
  receive(state, message, context) {
    if (!state.isRemoved) handle(state, message, context)
    return state
  },
  // The tables stay, so that a restart resets no connection.
  stop({ loopback, unwatch }) {
    loopback.close()
    unwatch()
  },
}

function unwrap<T>(result: NetworkResult<T>): T {
  if (!result.ok) throw new Error(result.error.message)
  return result.value
}

function handle(state: DrainingState, message: Message, context: Context): void {
  switch (message.kind) {
    case "announcers":
      return onAnnouncers(state, message, context)
    case "links-changed":
      state.interfaces = undefined
      return
    case "node-health":
      state.isKubeProxyUp ||= message.isKubeProxyUp ?? state.isKubeProxyUp
      return
    case "proxy-overdue":
      state.isKubeProxyUp ??= false
      return
    case "probes-due":
      return sendProbes(state, context)
    case "check-due":
      return checkProbes(state, context)
    case "remove-table":
      state.isRemoved = true
      for (const keeper of state.keepers.values()) keeper.remove()
      return context.send(message.replyTo, { kind: "done" })
    case "count-connections":
      return context.send(message.replyTo, countConnections(state, context))
  }
}

function onAnnouncers(state: DrainingState, { update }: AnnouncersUpdate, context: Context): void {
  const { announcers, keepers } = state
  // Until now, the previous speaker's tables were left alone.
  if (announcers.header === undefined) context.send(context.self, { kind: "probes-due" })
  for (const ip of announcers.apply(update).keys())
    keepers.get(getIpFamily(ip))?.setAnnouncers(ip, announcers.entries.get(ip))
  if (update.header !== undefined) state.interfaces = undefined
}

function updateSegments(state: DrainingState, { environment }: Context): void {
  const interfaces = environment.packets.interfaces("cached")
  if (!interfaces.ok) return
  state.interfaces = interfaces.value.map(({ name }) => name)
  for (const [family, keeper] of state.keepers)
    keeper.setSegment(findSegment(family, state.config.nodeName, state.announcers.header ?? [], interfaces.value))
}

const loopbackMac = new Uint8Array(6)

/** A probe is a TCP reset, because no host replies to one. */
function buildProbe(node: Ip, { tableName }: DrainingConfig): Uint8Array {
  const { source, destination } = probeAddresses[getIpFamily(node)]
  const ends = {
    source: source as Ip,
    destination: destination as Ip,
    sourcePort: getProbePort(tableName),
    destinationPort: 9,
  }
  const segment = { ...ends, sequence: 0, acknowledgement: 0, syn: false, ack: false, rst: true }
  return buildTcpFrame(loopbackMac, loopbackMac, segment, ipToBytes(node))
}

function sendProbes(state: DrainingState, context: Context): void {
  const { clock } = context.environment
  if (state.interfaces === undefined) updateSegments(state, context)
  for (const keeper of state.keepers.values()) {
    keeper.write(clock.monotonicMs())
    for (const address of keeper.startProbes(clock.monotonicMs()))
      state.loopback.send(buildProbe(address, state.config))
  }
  context.timers.set("round", probeTimeoutMs, { kind: "check-due" })
}

function checkProbes(state: DrainingState, context: Context): void {
  const { clock } = context.environment
  const keepers = [...state.keepers.values()]
  for (const keeper of keepers) keeper.checkProbes(clock.monotonicMs())
  for (const keeper of keepers) keeper.write(clock.monotonicMs())
  report(state, context)
  const delaysMs = keepers.map((keeper) => keeper.getDelayMs(clock.monotonicMs()))
  const delayMs = Math.ceil(Math.min(probeIntervalMs - probeTimeoutMs, ...delaysMs))
  context.timers.set("round", Math.max(0, delayMs), { kind: "probes-due" })
}

function report(state: DrainingState, context: Context): void {
  const bypass = findBypass(state.interfaces ?? [], state.isKubeProxyUp !== false)
  const families = [...state.keepers.values()].flatMap((keeper) => keeper.getStatus(bypass) ?? [])
  logProblems(state.logged, families, context)
  const isSettled = state.keepers.values().every((keeper) => keeper.isSettled())
  context.publish(drainingTopic, { kind: "draining-report", status: { families }, isSettled })
}

/** Logs each change once. Families with the same news share a line. */
function logProblems(logged: DrainingState["logged"], families: readonly FamilyStatus[], { log }: Context): void {
  const getRule = ({ problem }: FamilyStatus) => problem?.rule ?? "active"
  const changed = families.filter((status) => ![logged.get(status.family), "starting"].includes(getRule(status)))
  for (const [rule, group] of Map.groupBy(changed, getRule)) {
    for (const { family } of group) logged.set(family, rule)
    const fields = { event: "connectionDraining", families: group.map(({ family }) => family) }
    const problem = group[0]?.problem
    if (problem === undefined) log.info("connection draining is active", fields)
    else log.warn(`connection draining has no effect because ${describeDrainingProblem(problem)}`, fields)
  }
}

/** Anybody who may read the drain status can ask, so scans take at most a tenth of the time. */
function countConnections(state: DrainingState, { environment }: Context): ConnectionCount {
  const { clock, host } = environment
  const fromMs = clock.monotonicMs()
  if (state.counted !== undefined && fromMs < state.counted.untilMs) return state.counted.reply
  if (state.announcers.header === undefined || host === undefined) return { kind: "connections" }
  const counts = [...state.keepers.values()].map((keeper) => keeper.countConnections(createClientTest(host)))
  const count = counts.reduce((sum, one) => (sum === undefined || one === undefined ? undefined : sum + one), 0)
  const reply: ConnectionCount = { kind: "connections", ...(count !== undefined && { count }) }
  state.counted = { reply, untilMs: fromMs + 10 * (clock.monotonicMs() - fromMs) }
  return reply
}

const maxLookups = 1_000

/** This node's own Pods and programs do not count, because their connections end with it anyway. */
function createClientTest(host: HostNetworkConfigReader): (source: string, interfaceIndex: number) => boolean {
  const known = new Map<string, boolean>()
  return (source, interfaceIndex) => {
    if (!known.has(source) && known.size < maxLookups) {
      const route = host.reach(source)
      known.set(source, route.ok && route.value.interfaceIndex === interfaceIndex)
    }
    return known.get(source) ?? true
  }
}
