import { isDeepStrictEqual } from "node:util"
import { heartbeatsTopic, type NodeHeartbeatReport } from "../../cluster/messages.ts"
import type { NetworkInterface, NetworkResult, PacketSocket } from "../../common/host-network.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { getProbePort, probeAddresses } from "../../common/pass-table.ts"
import type { DrainingAddress } from "../../decisions/draining/announcers.ts"
import { initialPassGroup, type PassGroup, updatePassGroup } from "../../decisions/draining/pass-group.ts"
import { probeIntervalMs, probeTimeoutMs, roundMs } from "../../decisions/draining/probes.ts"
import type { DrainingNode } from "../../decisions/draining/segment.ts"
import { describeDrainingProblem, type LinkStatus } from "../../decisions/draining/status.ts"
import type { Ip, IpFamily } from "../../protocols/ip.ts"
import { buildTcpFrame } from "../../protocols/tcp/packet.ts"
import type { Actor, ActorContext } from "../../supervision/actor.ts"
import { DesiredStateReplica } from "../../supervision/desired-state.ts"
import { healthTopic, type NodeHealth } from "../node-health/messages.ts"
import { createClientTest } from "./clients.ts"
import {
  announcersTopic,
  type AnnouncersUpdate,
  type ConnectionCount,
  type DrainingCommand,
  drainingTopic,
} from "./messages.ts"
import type { Probe } from "./table-keeper.ts"
import { Tables } from "./tables.ts"

export interface DrainingConfig {
  readonly nodeName: string
  readonly tableName: string
  /** True if nobody has asked for connection draining, so that it is no fault if it does not work. */
  readonly isAuto?: boolean
}

type Message =
  | DrainingCommand
  | AnnouncersUpdate
  | NodeHealth
  | NodeHeartbeatReport
  | { readonly kind: "probes-due" | "check-due" | "proxy-overdue" }

interface DrainingState {
  readonly config: DrainingConfig
  readonly tables: Tables
  readonly announcers: DesiredStateReplica<readonly DrainingNode[], Ip, DrainingAddress>
  /** Sends the probes. */
  readonly loopback: NetworkResult<PacketSocket>
  /** The interfaces that the tables know. Undefined if the nodes have changed since the last round. */
  interfaces: readonly NetworkInterface[] | undefined
  passGroup: PassGroup
  /** Undefined while kube-proxy may still pass its first health check. */
  isKubeProxyUp: boolean | undefined
  /** The last problem that was logged, by family and interface. */
  readonly logged: Map<string, string>
  counted?: { readonly reply: ConnectionCount; readonly untilMs: number }
  /** While the next round is far away, the time from which a change may start it. */
  wakeMs: number | undefined
  isRemoved: boolean
}
type Context = ActorContext<Message>

const proxyWaitMs = 30_000
/** Changes start no round sooner after the last one, so that a stream of them shares its writes. */
const pauseMs = probeIntervalMs - probeTimeoutMs

/** Owns the nftables tables of connection draining, and probes the nodes that packets are passed to. See README.md. */
export const drainingActor: Actor<DrainingConfig, DrainingState, Message> = {
  kind: "draining",
  start(config, context) {
    const { packets, openPassTable } = context.environment
    if (openPassTable === undefined)
      throw new Error("internal error: this speaker was started without access to nftables")
    // No heartbeat arrives on the loopback interface, so this socket only sends.
    const loopback = packets.open({ interfaceIndex: 1, frames: "heartbeat" }, { frame() {}, error() {} })
    context.subscribe(announcersTopic)
    context.subscribe(healthTopic)
    context.subscribe(heartbeatsTopic)
    context.timers.set("proxy", proxyWaitMs, { kind: "proxy-overdue" })
    const announcers: DrainingState["announcers"] = new DesiredStateReplica()
    return {
      config,
      tables: new Tables(config.nodeName, openPassTable, announcers.entries),
      announcers,
      loopback,
      interfaces: undefined,
      passGroup: initialPassGroup,
      isKubeProxyUp: undefined,
      logged: new Map(),
      wakeMs: undefined,
      isRemoved: false,
    }
  },
  receive(state, message, context) {
    if (!state.isRemoved) handle(state, message, context)
    return state
  },
  // The tables stay, so that a restart resets no connection.
  stop({ loopback }) {
    if (loopback.ok) loopback.value.close()
  },
}

function handle(state: DrainingState, message: Message, context: Context): void {
  switch (message.kind) {
    case "announcers":
      return onAnnouncers(state, message, context)
    case "node-health":
      state.isKubeProxyUp ||= message.isKubeProxyUp ?? state.isKubeProxyUp
      return
    case "monitored-nodes":
      if (message.silent.length === 0) return
      for (const [, keeper] of state.tables.listKeepers()) keeper.stir()
      return wake(state, context)
    case "proxy-overdue":
      state.isKubeProxyUp ??= false
      return
    case "probes-due":
      return sendProbes(state, context)
    case "check-due":
      return checkProbes(state, context)
    case "remove-table":
      state.isRemoved = true
      state.tables.remove()
      return context.send(message.replyTo, { kind: "done" })
    case "count-connections":
      return context.send(message.replyTo, countConnections(state, context))
  }
}

function onAnnouncers(state: DrainingState, { update }: AnnouncersUpdate, context: Context): void {
  const { announcers, tables } = state
  // Until now, the previous speaker's tables were left alone.
  if (announcers.header === undefined) context.send(context.self, { kind: "probes-due" })
  for (const ip of announcers.apply(update).keys()) tables.onAddress(ip)
  for (const [, keeper] of tables.listKeepers())
    if (keeper.isOverdue) keeper.write(context.environment.clock.monotonicMs())
  if (update.header !== undefined) state.interfaces = undefined
  wake(state, context)
}

/** Brings the next round forward, which writes what has changed. */
function wake(state: DrainingState, { environment, timers }: Context): void {
  if (state.wakeMs === undefined) return
  timers.set("round", Math.max(0, Math.ceil(state.wakeMs - environment.clock.monotonicMs())), { kind: "probes-due" })
  state.wakeMs = undefined
}

function updateNetwork(state: DrainingState, { environment }: Context): void {
  const interfaces = environment.packets.interfaces("cached")
  if (!interfaces.ok || isDeepStrictEqual(interfaces.value, state.interfaces)) return
  state.interfaces = interfaces.value
  state.tables.setNetwork(state.announcers.header ?? [], interfaces.value)
}

const loopbackMac = new Uint8Array(6)

/** A probe is a TCP reset, because no host replies to one. */
function buildProbe(
  family: IpFamily,
  { interfaceIndex, node, trial }: Probe,
  { tableName }: DrainingConfig,
): Uint8Array {
  const { source, destination } = probeAddresses[family]
  const own = getProbePort(tableName)
  const ends = trial
    ? { destination: trial.address, destinationPort: trial.port, sourcePort: node, acknowledgement: own }
    : { destination: destination as Ip, destinationPort: node, sourcePort: own, acknowledgement: 0 }
  const segment = { ...ends, source: source as Ip, sequence: interfaceIndex, syn: false, ack: false, rst: true }
  return buildTcpFrame(loopbackMac, loopbackMac, segment)
}

function sendProbes(state: DrainingState, context: Context): void {
  const { clock } = context.environment
  state.wakeMs = undefined
  updateNetwork(state, context)
  for (const [family, keeper] of state.tables.listKeepers()) {
    keeper.write(clock.monotonicMs())
    for (const probe of keeper.startProbes(clock.monotonicMs()))
      if (state.loopback.ok) state.loopback.value.send(buildProbe(family, probe, state.config))
  }
  context.timers.set("round", probeTimeoutMs, { kind: "check-due" })
}

function checkProbes(state: DrainingState, context: Context): void {
  const { clock } = context.environment
  const keepers = state.tables.listKeepers().map(([, keeper]) => keeper)
  for (const keeper of keepers) keeper.checkProbes(() => clock.monotonicMs())
  for (const keeper of keepers) keeper.write(clock.monotonicMs())
  const { host } = context.environment
  if (host)
    state.tables.sweep(
      () => createClientTest(host, state.interfaces ?? []),
      () => clock.monotonicMs(),
    )
  const links = listLinks(state)
  logProblems(state, links, context)
  const { isAuto } = state.config
  const isSettled = !state.loopback.ok || keepers.every((keeper) => keeper.isSettled())
  state.passGroup = updatePassGroup(state.passGroup, links, state.tables.subnet, clock.monotonicMs())
  const status = { links, ...(isAuto && { auto: isAuto }) }
  const [passGroup, { provenPlanes }] = [state.passGroup.id, state.tables]
  context.publish(drainingTopic, { kind: "draining-report", status, isSettled, passGroup, provenPlanes })
  const delaysMs = keepers.map((keeper) => keeper.getDelayMs(clock.monotonicMs()))
  const delayMs = Math.ceil(Math.min(roundMs, ...delaysMs))
  if (delayMs > pauseMs) state.wakeMs = clock.monotonicMs() + pauseMs
  context.timers.set("round", Math.max(0, delayMs), { kind: "probes-due" })
  // The nodes may have changed during this round.
  if (state.interfaces === undefined) wake(state, context)
}

function listLinks({ tables, loopback, isKubeProxyUp }: DrainingState): readonly LinkStatus[] {
  const links = tables.listStatuses(isKubeProxyUp !== false)
  return loopback.ok
    ? links
    : links.map((link) => ({ ...link, problem: { rule: "failed", error: loopback.error.message } }))
}

/** Logs each change once. The families of an interface share a line if they have the same news. */
function logProblems({ logged, config }: DrainingState, links: readonly LinkStatus[], { log }: Context): void {
  const getRule = ({ problem }: LinkStatus) => problem?.rule ?? "active"
  const getKey = (link: LinkStatus) => `${link.family} ${link.interface}`
  const changed = links.filter((link) => ![logged.get(getKey(link)), "starting"].includes(getRule(link)))
  for (const group of Map.groupBy(changed, (link) => `${getRule(link)} ${link.interface}`).values()) {
    for (const link of group) logged.set(getKey(link), getRule(link))
    const [{ problem, interface: name }] = group as [LinkStatus]
    const fields = { event: "connectionDraining", interface: name, families: group.map(({ family }) => family) }
    if (problem === undefined) log.info("connection draining is active", fields)
    else
      log[config.isAuto ? "info" : "warn"](
        `connection draining has no effect because ${describeDrainingProblem(problem)}`,
        fields,
      )
  }
}

/** Anybody who may read the drain status can ask, so scans take at most a tenth of the time. */
function countConnections(state: DrainingState, { environment }: Context): ConnectionCount {
  const { clock, host } = environment
  const fromMs = clock.monotonicMs()
  if (state.counted !== undefined && fromMs < state.counted.untilMs) return state.counted.reply
  const interfaces = environment.packets.interfaces("cached")
  if (state.announcers.header === undefined || host === undefined || !interfaces.ok) return { kind: "connections" }

  const isClient = createClientTest(host, interfaces.value)
  const counts = state.tables.listKeepers().map(([, keeper]) => keeper.countConnections(isClient))
  const count = counts.reduce((sum, one) => (sum === undefined || one === undefined ? undefined : sum + one), 0)
  // Without another node on a link, no address of that link moves.
  const { problem } =
    listLinks(state).find((link) => link.problem && !["starting", "no-peers"].includes(link.problem.rule)) ?? {}
  const reply = omitUndefined<ConnectionCount>({ kind: "connections", count, problem })
  state.counted = { reply, untilMs: fromMs + 10 * (clock.monotonicMs() - fromMs) }
  return reply
}
