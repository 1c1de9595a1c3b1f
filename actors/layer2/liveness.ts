import { isDeepStrictEqual } from "node:util"
import type { CancelFunction, NetworkInterface } from "../../common/host-network.ts"
import type { ReachabilityResult } from "../../cluster/liveness/reachability.ts"
import { type HeartbeatStatus, SegmentLiveness } from "../../cluster/liveness/segment.ts"
import type {
  ElectionOverrides,
  GossipLink,
  AddressClaim,
  AnnounceMode,
  SegmentConfig,
  LivenessEvent,
  LivenessCounts,
  SegmentMember,
  MonitoredNodes,
  PortProbeResult,
  SegmentEnvironment,
} from "../../cluster/liveness/state.ts"
import { decodeHeartbeats, encodeHeartbeats } from "../../protocols/heartbeat/frame.ts"
import type { Heartbeat } from "../../protocols/heartbeat/message.ts"
import { type Ip, type IpFamily, isIpv6LinkLocal, parseIp } from "../../protocols/ip.ts"
import type { Actor, ActorContext } from "../../supervision/actor.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import { listReturnedAddresses } from "./held-bursts.ts"
import { logLivenessEvent } from "./log-event.ts"
import type { Layer2Event } from "./messages.ts"
import type { LinkActivity } from "./link-activity.ts"
import type { SharedLayer2Resources } from "./node-resources.ts"
import { LivenessSockets } from "./liveness-sockets.ts"

export interface LivenessActorConfig {
  readonly parent: ActorRef<LivenessOutput>
  readonly reporter: ActorRef<LivenessActorReport>
  readonly activity: LinkActivity
  readonly resources: SharedLayer2Resources
  /** Returns true for the MAC of any interface of this node. */
  readonly isOwnMac: (mac: string) => boolean
  /** The addresses whose burst the parent holds back. The parent updates this set in place. */
  readonly held: ReadonlySet<Ip>
}

/** Messages from a failure detection actor to the root actor of the layer 2 thread. */
export type LivenessActorReport = Layer2Event | LivenessCountsReport | InterfaceNodesReport

/** Messages from a failure detection actor to its parent, the actor that answers ARP and NDP on the same interface. */
export type LivenessOutput =
  /** Lists the addresses that failover has moved to or from this node. */
  | { readonly kind: "overrides"; readonly observedGeneration: number; readonly state: ElectionOverrides }
  | { readonly kind: "announce"; readonly ips: readonly Ip[]; readonly mode: AnnounceMode }

/** The counters and the state of failure detection on one interface. */
export interface LivenessCountsReport {
  readonly kind: "liveness-counted"
  readonly name: string
  /** The numbers of address takeovers, conflicts, heartbeat pings and similar events since the previous report. */
  readonly counts: LivenessCounts
  readonly overrides: ElectionOverrides
  readonly reachability: ReachabilityResult
  readonly heartbeats: HeartbeatStatus
  /** The number of invalid frames since the previous report, by reason. */
  readonly dropped: ReadonlyMap<string, number>
}

/** Lists the nodes that this node monitors with heartbeats on one interface. Each report replaces the previous one. */
export interface InterfaceNodesReport {
  readonly kind: "interface-nodes"
  readonly name: string
  readonly nodes: MonitoredNodes
}

/** A message that carries the desired settings for detecting failed nodes on one network interface. */
interface LivenessDesiredState {
  readonly kind: "desired"
  /** The sequence number of this message. The receiver acknowledges the message by repeating the number in its reply. */
  readonly generation: number
  readonly link: NetworkInterface
  readonly arp: boolean
  readonly ndp: boolean
  readonly desired: SegmentConfig
  /** The addresses to remove. Present only in an incremental update, where `desired.addresses` lists only changed addresses. */
  readonly removed?: readonly Ip[]
  /** The address takeovers and hand-overs that are already in progress. A restarted failure detector resumes them. */
  readonly adopt: ElectionOverrides
}

export type LivenessMessage =
  | LivenessDesiredState
  /** Makes the failure detector send its counters and status to the root actor of the layer 2 thread. */
  | { readonly kind: "report-counters" }
  /** Makes the failure detector report its pending address takeovers and hand-overs, and write its queued log entries. */
  | { readonly kind: "flush" }
  | { readonly kind: "failed"; readonly error: Error }

/** Timeout of a connection to a peer's gossip port. */
export const portProbeTimeoutMs = 900
/** The default route comes first in the kernel's list. */
const maxRoutes = 64
const urgentReportMs = 200
const routineReportMs = 10_000
/** The maximum number of address ownership events to log in one batch, so that logging does not delay announcements. */
const eventBatchSize = 64

/** Detects failed nodes on one network interface. It gives the detection logic access to the sockets and the clock. */
class LivenessState implements SegmentEnvironment {
  readonly #config: LivenessActorConfig
  readonly #context: ActorContext<LivenessMessage>
  readonly #segment: SegmentLiveness
  #current: LivenessDesiredState | undefined
  #sockets: LivenessSockets | undefined
  #timer: { readonly dueMs: number; readonly cancel: CancelFunction } | undefined
  /** The number of pending TCP probes of other speakers' gossip ports. The Node.js event loop must run while any is pending. */
  #connections = 0
  readonly #events: LivenessEvent[] = []
  readonly #announcements = { burst: [] as Ip[], once: [] as Ip[], later: [] as Ip[] }
  #dropped = new Map<string, number>()
  #nodes: MonitoredNodes = { responsive: [], silent: [] }
  #countDueMs = Infinity
  #hasAnsweringChanged = false
  #isFlushQueued = false
  #isStopped = false
  readonly #onHandedOver = (ip: Ip) => this.#runSupervised(() => this.#segment.onHandedOver(ip))

  constructor(config: LivenessActorConfig, context: ActorContext<LivenessMessage>) {
    this.#config = config
    this.#context = context
    const { clock, random } = context.environment
    this.#segment = new SegmentLiveness(this, {
      session: random.u32(),
      clockOffsetMs: clock.wallMs() - clock.monotonicMs(),
    })
    config.resources.handoverListeners.add(this.#onHandedOver)
    config.activity.onReply = (ip, mac) =>
      this.#runSupervised(() => {
        if (this.#segment.onRequest(ip, mac)) this.#schedule()
      })
  }

  update(next: LivenessDesiredState): void {
    const toSocketKey = (state?: LivenessDesiredState) =>
      [state?.link.index, state?.desired.mac, state?.arp, state?.ndp].join()
    const before = this.#current
    this.#current = next
    if (this.#sockets?.isOpen === true && toSocketKey(before) === toSocketKey(next)) this.#sockets.link = next.link
    else this.#openSockets(next)
    this.#segment.update(next.desired, next.removed, next.adopt)
    this.#publishAnswering()
    this.#schedule()
  }

  /**
   * Sends the queued output in order of urgency:
   * 1. changes to the set of addresses that this node answers for;
   * 2. gratuitous ARP and NDP announcements;
   * 3. log lines and Kubernetes Events.
   */
  flush(): void {
    this.#isFlushQueued = false
    const hasNews = this.#hasAnsweringChanged || this.#events.length + this.#announcements.burst.length > 0
    this.#countWithin(hasNews ? urgentReportMs : routineReportMs)
    if (this.#hasAnsweringChanged) this.#publishAnswering()
    for (const mode of ["later", "burst", "once"] as const) {
      const ips = this.#announcements[mode].splice(0)
      if (ips.length > 0) this.#context.send(this.#config.parent, { kind: "announce", ips, mode })
    }
    for (const event of this.#events.splice(0, eventBatchSize)) this.#log(event)
    if (this.#events.length > 0) this.#scheduleFlush()
  }

  count(): void {
    this.#countDueMs = Infinity
    const name = this.#current?.link.name
    if (name === undefined) return
    const { answering: overrides, reachability, heartbeats } = this.#segment
    const counts = this.#segment.takeCounts()
    const dropped = this.#dropped
    this.#dropped = new Map()
    this.#context.send(this.#config.reporter, {
      kind: "liveness-counted",
      name,
      counts,
      overrides,
      reachability,
      heartbeats,
      dropped,
    })
    if (counts.probesSent + counts.conflicts + counts.contests > 0) this.#countWithin(routineReportMs)
  }

  stop(): void {
    this.#isStopped = true
    this.#config.resources.handoverListeners.delete(this.#onHandedOver)
    this.#config.activity.onReply = undefined
    this.#timer?.cancel()
    this.#sockets?.close()
    for (const event of this.#events.splice(0)) this.#log(event)
    this.onNodesChange({ responsive: [], silent: [] })
    this.count()
  }

  nowMs(): number {
    return this.#context.environment.clock.monotonicMs()
  }

  wallMs(): number {
    return this.#context.environment.clock.wallMs()
  }

  send(messages: readonly Heartbeat[], mac: string | undefined): void {
    const { keys } = this.#config.resources
    if (keys.length > 0) this.#sockets?.sendHeartbeat(encodeHeartbeats(messages, mac, keys))
  }

  probePort(member: SegmentMember, local: Ip | undefined): void {
    const { name, address, port } = member
    const link = this.#current?.link.name ?? ""
    const { resources } = this.#config
    if (resources.flapping.has(link)) return

    // The peer has said that `local` is on this segment. Its subnet may be on another card, if this one is a spare.
    const isDirect = local !== undefined && (isIpv6LinkLocal(local) || resources.findLinks(local).length > 0)
    const isOnSegment = resources.findLinks(address).includes(link) || (isDirect && local === address)
    const report = (result: PortProbeResult) => {
      this.#runSupervised(() => this.#segment.onPortProbe(name, result))
      this.#schedule()
    }
    this.#connect({ address, port }, (isRefused) => report({ isOnSegment, port: "gossip", isRefused }))
    if (isOnSegment || !isDirect) return

    const scoped = isIpv6LinkLocal(local) ? `${local}%${link}` : local
    this.#connect({ address: scoped, port }, (isRefused) => report({ isOnSegment: true, port: "nothing", isRefused }))
  }

  /** `onEnd` is not called after a timeout. */
  #connect(to: { address: string; port: number }, onEnd: (isRefused: boolean) => void): void {
    const onResult = (isRefused: boolean) => void (this.#isStopped || onEnd(isRefused))
    this.#connections++
    const connection = this.#context.environment.network.connectTcp(
      { ...to, timeoutMs: portProbeTimeoutMs },
      {
        opened: () => {
          connection.destroy()
          onResult(false)
        },
        data: () => undefined,
        closed: (error) => {
          this.#connections--
          if (error?.code === "ECONNREFUSED") onResult(true)
        },
      },
    )
  }

  resolve(ip: Ip, mac: string | undefined): ReturnType<SegmentEnvironment["resolve"]> {
    if (!this.#config.resources.trySend("request", this.#current?.desired.mac ?? "")) return "limited"
    return this.#sockets?.resolve(ip, mac) === true ? "sent" : "failed"
  }

  testLink(peer: Ip | undefined): boolean {
    // The other speakers are silent, so their nodes are the least likely to answer.
    const isSpeaker = (mac: string) => this.#current?.desired.members.some(({ macs }) => macs.includes(mac))
    const hosts = this.#config.activity.neighbors.flatMap(({ ip, mac }) => (isSpeaker(mac) ? [] : [ip]))
    const others = [this.#findGateway(), ...hosts.slice(0, 2)].filter((ip) => ip !== undefined)
    for (const ip of new Set([...others, peer])) if (ip !== undefined) this.resolve(ip, undefined)
    // A node can be the gateway of the others.
    return others.some((ip) => this.#current?.desired.members.every(({ address }) => address !== ip))
  }

  /** Returns the next hop of this interface's shortest IPv4 route, or that of its IPv6 default route. */
  #findGateway(): Ip | undefined {
    const { host } = this.#context.environment
    const routes = host?.listRoutes(maxRoutes)
    const ipv6 = host?.reach("2000::")
    const getLength = ({ prefix }: { prefix: string }) => Number(prefix.split("/")[1])
    const hops = [
      ...(routes?.ok === true ? routes.value.toSorted((a, b) => getLength(a) - getLength(b)) : []),
      ...(ipv6?.ok === true ? [ipv6.value] : []),
    ]
    const hop = hops.find(({ interfaceIndex, gateway }) => gateway && interfaceIndex === this.#current?.link.index)
    return parseIp(hop?.gateway ?? "")
  }

  receivedMs(): number {
    return this.#config.activity.receivedMs
  }

  askedMs(family: IpFamily): number {
    return this.#config.activity.askedMs[family]
  }

  broadcastMs(mac: string): number {
    return this.#config.activity.getBroadcastMs(mac)
  }

  reserveCheckMs(): number {
    return this.#config.resources.reserveCheckMs()
  }

  isOnLink(ip: Ip, interfaceName = this.#current?.link.name ?? ""): boolean {
    return this.#config.resources.isOnLink(ip, interfaceName)
  }

  getGossipLink(): GossipLink | undefined {
    return this.#config.resources.gossipLink
  }

  announce(ip: Ip, mode: AnnounceMode): void {
    this.#announcements[mode].push(ip)
    this.#scheduleFlush()
  }

  onAnsweringChange(): void {
    this.#hasAnsweringChanged = true
    this.#scheduleFlush()
  }

  onNodesChange(nodes: MonitoredNodes): void {
    const name = this.#current?.link.name
    if (name === undefined || isDeepStrictEqual(nodes, this.#nodes)) return
    this.#nodes = nodes
    this.#context.send(this.#config.reporter, { kind: "interface-nodes", name, nodes })
    this.#countWithin(urgentReportMs)
  }

  report(event: LivenessEvent): void {
    if (event.kind === "handed-over" && event.mac !== undefined)
      for (const listener of this.#config.resources.handoverListeners) listener(event.ip)
    this.#events.push(event)
    this.#scheduleFlush()
  }

  countDrop(reason: string): void {
    this.#dropped.set(reason, (this.#dropped.get(reason) ?? 0) + 1)
    // Schedule a report of the dropped-frame counters, normally after a short delay.
    // Use the long delay if the dropped frame is a heartbeat that failed authentication.
    // Another cluster on the same network may send those constantly, which would cause constant reports.
    this.#countWithin(reason === "unauthenticated-heartbeat" ? routineReportMs : urgentReportMs)
  }

  #openSockets({ link, arp, ndp, desired: { bypassesTc } }: LivenessDesiredState): void {
    const { environment, log } = this.#context
    this.#sockets?.close()
    this.#sockets = new LivenessSockets({ link, arp, ndp, bypassesTc }, environment.packets, log, {
      // Handle received ARP and NDP announcements (claims) and heartbeats directly, bypassing the actor's message queue.
      onClaim: (claim) => this.#runSupervised(() => this.#onClaim(claim)),
      onHeartbeat: (frame) => this.#runSupervised(() => this.#onHeartbeat(frame)),
      onBatchEnd: () => this.#schedule(),
      onDrop: (reason) => this.countDrop(reason),
    })
  }

  #onClaim(claim: AddressClaim): void {
    this.#config.activity.receivedMs = this.nowMs()
    const isSearchAnswer = !claim.gratuitous && this.#config.resources.isSearchAnswer(claim.ip, claim.mac)
    if (isSearchAnswer && !this.#segment.isSpeaker(claim.mac)) return
    if (!this.#config.isOwnMac(claim.mac)) this.#segment.onClaim(claim)
  }

  #onHeartbeat(frame: Uint8Array): void {
    const { keys } = this.#config.resources
    const decoded = decodeHeartbeats(frame, keys)
    if (decoded.ok) for (const message of decoded.value) this.#onMessage(message, frame[0] === 0xff)
    else if (decoded.error !== "other-protocol" && keys.length > 0) this.countDrop(`${decoded.error}-heartbeat`)
  }

  #onMessage(message: Heartbeat, isBroadcast: boolean): void {
    this.#segment.onHeartbeat(message, isBroadcast)
    // The segment does not know that the first burst was held back, and counts on it to fetch these clients.
    for (const ip of listReturnedAddresses(message, this.#current?.desired.self))
      if (this.#config.held.has(ip)) this.announce(ip, "burst")
  }

  #schedule(): void {
    const { dueMs } = this.#segment
    if (dueMs === this.#timer?.dueMs || this.#isStopped) return
    this.#timer?.cancel()
    this.#timer = undefined
    if (dueMs === Infinity) return
    // Add a microsecond, so that rounding cannot make the timer fire too early.
    const cancel = this.#context.environment.timers.after(Math.max(0, dueMs - this.nowMs()) + 0.001, () => {
      this.#timer = undefined
      this.#runSupervised(() => {
        this.#segment.tick()
        this.#schedule()
      })
      return this.#connections === 0 ? "settled" : undefined
    })
    this.#timer = { dueMs, cancel }
  }

  /** Runs a socket or timer callback. If it throws, the actor crashes, so that its supervisor restarts it. */
  #runSupervised(work: () => void): void {
    try {
      work()
    } catch (error) {
      const { self } = this.#context
      this.#context.send(self, { kind: "failed", error: error instanceof Error ? error : new Error(String(error)) })
    }
  }

  #scheduleFlush(): void {
    if (this.#isFlushQueued) return
    this.#isFlushQueued = true
    this.#context.send(this.#context.self, { kind: "flush" })
  }

  #countWithin(delayMs: number): void {
    if (this.#isStopped || this.nowMs() + delayMs >= this.#countDueMs) return
    this.#countDueMs = this.nowMs() + delayMs
    this.#context.timers.set("count", delayMs, { kind: "report-counters" })
  }

  #publishAnswering(): void {
    this.#hasAnsweringChanged = false
    const observedGeneration = this.#current?.generation ?? 0
    this.#context.send(this.#config.parent, {
      kind: "overrides",
      observedGeneration,
      state: this.#segment.answering,
    })
  }

  #log(event: LivenessEvent): void {
    if (this.#current === undefined) return
    const { name } = this.#current.link
    const { mac } = this.#current.desired
    logLivenessEvent(event, { interface: name, ownMAC: mac }, this.#context.log)
    if (event.kind === "paused") return
    const atMs = this.wallMs()
    this.#context.send(this.#config.reporter, { kind: "layer2-event", atMs, interface: name, mac, event })
  }
}

/** The actor that detects failed nodes on one interface. It runs the logic in `cluster/liveness`. */
export const livenessActor: Actor<LivenessActorConfig, LivenessState, LivenessMessage> = {
  kind: "watch",
  start: (config, context) => new LivenessState(config, context),
  receive(watch, message) {
    if (message.kind === "failed") throw message.error
    if (message.kind === "desired") watch.update(message)
    else if (message.kind === "report-counters") watch.count()
    else watch.flush()
    return watch
  },
  stop: (watch) => watch.stop(),
}
