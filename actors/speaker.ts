import type { GossipCommand, GossipCounters, Keyring } from "../cluster/messages.ts"
import type { ClusterApi } from "../config/cluster-api.ts"
import type { Snapshot } from "../config/snapshot.ts"
import { omitUndefined } from "../common/omit-undefined.ts"
import type { Actor, Context, ThreadEntry } from "../supervision/actor.ts"
import type { Ip } from "../protocols/ip.ts"
import { Replica } from "../supervision/desired-state.ts"
import type { ActorRef } from "../supervision/reference.ts"
import { refTo } from "../supervision/system.ts"
import type { WitnessStore } from "../cluster/witness/messages.ts"
import { witnessActor } from "../cluster/witness/witness.ts"
import { announcerActor } from "./announcer/announcer.ts"
import type { DrainStatus, Prepared } from "./announcer/drain-messages.ts"
import type { OnSplit } from "./announcer/yield-to-witness.ts"
import type { HandedOver, Layer2Address, Layer2Command, Layer2Header, Layer2Table } from "./layer2/messages.ts"
import type { AnnouncerCommand, SpeakerMetrics, SpeakerStatus, StatusQuery } from "./announcer/messages.ts"
import { apiActor } from "./api.ts"
import type { BfdCommand } from "./bfd/messages.ts"
import type { BgpThread, Needed, PeersCommand, PeersStatus } from "./peers/messages.ts"
import { peersActor } from "./peers/peers.ts"
import type { HistoryCommand } from "./history/messages.ts"
import { nodeWatchActor, type NodeWatchMessage, type NodeProbePorts } from "./node-watch/node-watch.ts"
import type { Look, ProbeCommand } from "./probe/messages.ts"
import { probeActor } from "./probe/probe.ts"
import type { Secrets } from "./peers/sessions.ts"
import type { ReportsCommand } from "./reports/messages.ts"
import { reportsActor } from "./reports/reports.ts"
import type { BgpCommand, PeerList, PeersUpdate, PrefixRoutes, RoutesReport } from "./session/messages.ts"

export interface SpeakerConfig {
  readonly nodeName: string
  readonly api: ClusterApi
  readonly threads: {
    /** Absent: no gossip; every node that the API server knows counts as alive. */
    readonly gossip?: ThreadEntry<GossipCommand>
    readonly layer2: ThreadEntry<Layer2Command>
    /** Runs only while this node has a BGPPeer, or always where `frr` is given. */
    readonly bgp: ThreadEntry<BgpCommand>
    /** Runs only while BFD watches the path to a peer. Absent: no path is watched. */
    readonly bfd?: ThreadEntry<BfdCommand>
    /** Runs only while somebody asks whether a Service works. Absent: nobody can. */
    readonly observer?: ThreadEntry<Look>
  }
  /** FRR speaks BGP. Absent: this speaker itself. */
  readonly frr?: { readonly mode: "frr" | "frr-k8s"; readonly secrets: Secrets }
  readonly loadBalancerClass?: string
  readonly ignoreExcludeLoadBalancer?: boolean
  /** What is done about others heard on the wire; only with gossip. Absent: nobody listens. */
  readonly wire?: { readonly liveness: boolean; readonly strangers: "defend" | "cease" }
  /** Sees out of the network's way who else announces what this node does. Absent: there is none. */
  readonly witness?: { readonly store: WitnessStore; readonly onSplit: OnSplit }
  /** Where the kernels of other nodes are asked whether they are there; only with gossip. Absent: they are not asked. */
  readonly nodeWatch?: NodeProbePorts
  /** Label selector of the speaker Pods, whose addresses gossip joins. */
  readonly memberlistLabels?: string
  /** How long gossip that has just begun may take to hear of the other speakers before elections count with it. */
  readonly settleMs?: number
  /** Writes down what happened. Absent: nobody does. */
  readonly history?: ActorRef<HistoryCommand>
  /** How long leaving may take, for gossip and the routers at the same time. A Pod has two seconds. */
  readonly leaveMs?: number
}

export type SpeakerMessage =
  | { readonly kind: "status"; readonly query?: StatusQuery; readonly replyTo: ActorRef<SpeakerStatus> }
  | { readonly kind: "metrics"; readonly replyTo: ActorRef<SpeakerMetrics> }
  /** What the BGP peer of that name has from this node. */
  | { readonly kind: "routes"; readonly name: string; readonly replyTo: ActorRef<RoutesReport> }
  /** What gossip has counted; no answer where there is no gossip. */
  | { readonly kind: "gossip-counters"; readonly replyTo: ActorRef<GossipCounters> }
  /** The gossip key is being rotated. */
  | { readonly kind: "keyring"; readonly keyring: Keyring }
  /** Hand over what this node announces, and take nothing until told otherwise; outlives every actor below. */
  | { readonly kind: "drain"; readonly drained: boolean }
  | { readonly kind: "drain-status"; readonly replyTo: ActorRef<DrainStatus> }
  /** What this node sees of a Service. */
  | ProbeCommand
  /** Orderly end: nothing new is announced, gossip, BGP and BFD say good-bye, then the answer. Then stop the system. */
  | { readonly kind: "shutdown"; readonly replyTo: ActorRef<{ readonly kind: "shut-down" }> }

type Message =
  | SpeakerMessage
  | { readonly kind: "thread-started"; readonly thread: "gossip" | "layer2" | "witness" }
  | { readonly kind: "bgp-thread-started"; readonly thread: BgpThread }
  | Needed
  /** Nobody has needed this thread for a while. */
  | { readonly kind: "unneeded"; readonly thread: BgpThread }
  | { readonly kind: "announcer-started" }
  | { readonly kind: "peers-started" }
  | { readonly kind: "reports-started" }
  | { readonly kind: "api-started" }
  | { readonly kind: "api-gone" }
  | { readonly kind: "accepted"; readonly snapshot: Snapshot }
  | Layer2Table
  | PeersUpdate

interface SpeakerState {
  readonly config: SpeakerConfig
  readonly gossip: ActorRef<GossipCommand> | undefined
  readonly layer2: ActorRef<Layer2Command>
  readonly bgp: ActorRef<BgpCommand>
  readonly bfd: ActorRef<BfdCommand>
  /** Which of the two threads of BGP exist, and whether they have started. */
  readonly bgpThreads: Readonly<Record<BgpThread, "absent" | "starting" | "running">>
  readonly peers: ActorRef<PeersCommand>
  readonly reports: ActorRef<ReportsCommand>
  readonly announcer: ActorRef<AnnouncerCommand>
  readonly probe: ActorRef<ProbeCommand> | undefined
  readonly nodeWatch: ActorRef<NodeWatchMessage> | undefined
  readonly api: ActorRef<never> | undefined
  /** The configuration last accepted: outlives the announcer. */
  readonly lastValid: Snapshot | undefined
  /** The table that the layer 2 thread got last. A new announcer needs it, too. */
  readonly lastTable: Replica<Layer2Header, Ip, Layer2Address>
  /** What the BGP thread was told last: outlives the actor of BGP peers. */
  readonly lastPeers: Replica<PeerList, string, PrefixRoutes>
  /** A restarted gossip thread starts with the first key, and is sent this keyring. Absent before the first rotation. */
  readonly keyring?: Keyring
  /** By command: likewise. */
  readonly drained: boolean
}

/**
 *     /speaker
 *      ├ cluster     thread: gossip, when there is one
 *      ├ layer2      thread: ARP and NDP
 *      ├ bgp         thread: BGP sessions, while this node has a BGPPeer
 *      ├ bfd         thread: BFD sessions, while BFD watches a peer
 *      ├ witness     claims in a store, when there is one
 *      ├ node-watch  which other nodes are silent, when there is gossip
 *      ├ reports     status objects: for people
 *      ├ peers       what BGP peers are told
 *      ├ announcer   who announces what
 *      │  └ <namespace>~<name>   one per Service
 *      ├ probe       looks whether a Service works; its thread runs while somebody asks
 *      └ api         watches
 *
 * No child takes another one with it. A new incarnation of a thread is told what it should do by its actor: layer 2 by the
 * announcer, BGP and BFD by `peers`. Only the API actor goes with the announcer, because it has to tell a new announcer
 * everything. It is replaced by hand below, since `rest_for_one` would hold for the threads as well.
 */
export const speakerActor: Actor<SpeakerConfig, SpeakerState, Message> = {
  kind: "speaker",
  supervision: {
    strategy: "one_for_one",
    // A thread that cannot start (a port in use, a capability missing) must not end what the other threads do.
    // One that has run for a few seconds is back at once the next time.
    intensity: { restarts: Number.POSITIVE_INFINITY, withinMs: 5_000 },
    backoff: { minMs: 20, maxMs: 5_000, jitter: 0.2 },
  },
  start(config, context) {
    const { threads, nodeName, api, loadBalancerClass, ignoreExcludeLoadBalancer } = config
    const started = (thread: "gossip" | "layer2" | "witness") => (): Message => ({ kind: "thread-started", thread })
    const gossip =
      threads.gossip && context.spawnThread({ id: "cluster", entry: threads.gossip, started: started("gossip") })
    const layer2 = context.spawnThread({ id: "layer2", entry: threads.layer2, started: started("layer2") })
    const bgp = refTo<BgpCommand>(`${context.self.path}/bgp`)
    const bfd = refTo<BfdCommand>(`${context.self.path}/bfd`)
    const witness =
      config.witness &&
      context.spawn({
        id: "witness",
        actor: witnessActor,
        config: { nodeName, store: config.witness.store },
        started: started("witness"),
      })
    const nodeWatch =
      gossip &&
      config.nodeWatch &&
      context.spawn({
        id: "node-watch",
        actor: nodeWatchActor,
        config: { nodeName, api, gossip, layer2, ports: config.nodeWatch },
      })
    const reports = context.spawn({
      id: "reports",
      actor: reportsActor,
      config: { nodeName, api },
      started: () => ({ kind: "reports-started" }),
    })
    const peers = context.spawn({
      id: "peers",
      actor: peersActor,
      config: omitUndefined({
        nodeName,
        api,
        bgp,
        bfd,
        reports,
        keeper: context.self,
        secrets: config.frr?.secrets,
        history: config.history,
      }),
      started: () => ({ kind: "peers-started" }),
    })
    const announcer = context.spawn({
      id: "announcer",
      actor: announcerActor,
      config: omitUndefined({
        nodeName,
        api,
        gossip,
        layer2,
        peers,
        reports,
        history: config.history,
        keeper: context.self,
        witness: witness && config.witness && { ref: witness, onSplit: config.witness.onSplit },
        mode: config.frr?.mode,
        loadBalancerClass,
        ignoreExcludeLoadBalancer,
        wire: config.wire,
        settleMs: config.settleMs ?? 2000,
      }),
      // A whole cluster is told at once; a fact that found no room would be missing until the next change.
      mailbox: { capacity: 1_000_000, overflow: "drop-newest" },
      started: () => ({ kind: "announcer-started" }),
    })
    const { observer } = threads
    const probe =
      observer &&
      context.spawn({ id: "probe", actor: probeActor, config: { nodeName, announcer, peers, layer2, observer } })
    return {
      config,
      gossip,
      layer2,
      bgp,
      bfd,
      bgpThreads: { bgp: "absent", bfd: "absent" },
      peers,
      reports,
      announcer,
      probe,
      nodeWatch,
      api: undefined,
      lastValid: undefined,
      lastTable: new Replica(),
      lastPeers: new Replica(),
      drained: false,
    }
  },
  receive(state, message, context) {
    switch (message.kind) {
      case "keyring":
        if (state.gossip !== undefined) context.send(state.gossip, message)
        return { ...state, keyring: message.keyring }
      case "thread-started":
        if (message.thread === "gossip" && state.gossip && state.keyring)
          context.send(state.gossip, { kind: "keyring", keyring: state.keyring })
        context.send(state.announcer, message)
        if (message.thread === "layer2" && state.nodeWatch !== undefined)
          context.send(state.nodeWatch, { kind: "layer2-started" })
        return state
      case "bgp-thread-started":
        context.send(state.peers, { kind: "thread-started", thread: message.thread })
        return withThread(state, message.thread, "running")
      case "bgp-needed":
        return bgpNeeded(state, message, context)
      case "unneeded":
        return endThread(state, message.thread, context)
      case "peers-started":
        return peersStarted(state, context)
      case "reports-started":
        context.send(state.announcer, message)
        context.send(state.peers, message)
        return state
      case "announcer-started":
        if (state.drained) context.send(state.announcer, { kind: "drain", drained: true })
        if (state.lastValid !== undefined) {
          context.send(state.announcer, { kind: "last-valid", snapshot: state.lastValid })
        }
        context.send(state.announcer, { kind: "last-told", saved: state.lastTable.save() })
        if (state.api !== undefined) context.stop(state.api)
        return { ...state, api: spawnApi(state, context) }
      case "api-started":
        if (state.api !== undefined) context.watch(state.api, () => ({ kind: "api-gone" }))
        return state
      case "api-gone":
        context.send(state.announcer, message)
        return state
      case "accepted":
        return { ...state, lastValid: message.snapshot }
      case "table":
        state.lastTable.apply(message.update, context)
        return state
      case "peers-update":
        state.lastPeers.apply(message.update, context)
        return state
      case "drain":
        context.send(state.announcer, message)
        return { ...state, drained: message.drained }
      case "drain-status":
      case "status":
      case "metrics":
        void answerWithPeers(state, message, context)
        return state
      case "routes":
        if (state.bgpThreads.bgp === "absent") context.send(message.replyTo, noRoutes)
        else context.send(state.bgp, message)
        return state
      case "gossip-counters":
        if (state.gossip !== undefined) context.send(state.gossip, { kind: "counters", replyTo: message.replyTo })
        return state
      case "ask":
        if (state.probe !== undefined) context.send(state.probe, message)
        return state
      case "shutdown":
        return shutDown(state, message.replyTo, context)
    }
  },
}

const noRoutes: RoutesReport = { kind: "routes-report", nextHops: {}, groups: [], refused: [] }
const nothingOfPeers: PeersStatus = { sessions: [], bfd: [] }
/** How long a question about this speaker waits for the actor of BGP peers. */
const peersAnswerMs = 500

/**
 * The announcer answers, and is given what BGP peers look like. They are asked beside the mailbox, so that nothing waits
 * here; when there is no answer, the announcer answers without them.
 */
async function answerWithPeers(
  { peers, announcer }: SpeakerState,
  question: Extract<SpeakerMessage, { readonly kind: "status" | "metrics" | "drain-status" }>,
  context: Context<Message>,
): Promise<void> {
  const asked = await context.ask<PeersCommand, PeersStatus>(
    peers,
    (replyTo) => ({ kind: "status", replyTo }),
    peersAnswerMs,
  )
  context.send(announcer, { ...question, bgp: asked.ok ? asked.value : nothingOfPeers })
}

const withThread = (
  state: SpeakerState,
  thread: BgpThread,
  is: SpeakerState["bgpThreads"][BgpThread],
): SpeakerState => ({ ...state, bgpThreads: { ...state.bgpThreads, [thread]: is } })

/** A thread that nobody needs ends after this time: until then its peers have heard its good-bye. */
const unneededMs = 60_000

/** A thread costs some 14 MB of memory, and most clusters announce by layer 2 alone. */
function bgpNeeded(state: SpeakerState, { hasPeers, bfd }: Needed, context: Context<Message>): SpeakerState {
  let next = state
  // Without a BGPPeer FRR is told so once: an earlier life may have left it some. It is no thread, and costs nothing.
  const needed = { bgp: hasPeers || state.config.frr !== undefined, bfd }
  for (const thread of ["bgp", "bfd"] as const) {
    const is = next.bgpThreads[thread]
    if (needed[thread] === true) {
      context.timers.cancel(`unneeded:${thread}`)
      if (is === "absent") next = startThread(next, thread, context)
    } else if (needed[thread] === false && is !== "absent") {
      context.timers.set(`unneeded:${thread}`, unneededMs, { kind: "unneeded", thread })
    }
  }
  return next
}

function startThread(state: SpeakerState, thread: BgpThread, context: Context<Message>): SpeakerState {
  const { bgp, bfd } = state.config.threads
  const started = (): Message => ({ kind: "bgp-thread-started", thread })
  if (thread === "bgp") context.spawnThread({ id: "bgp", entry: bgp, started })
  else if (bfd === undefined) return state
  else context.spawnThread({ id: "bfd", entry: bfd, started })
  return withThread(state, thread, "starting")
}

function endThread(state: SpeakerState, thread: BgpThread, context: Context<Message>): SpeakerState {
  context.stop(state[thread])
  context.send(state.peers, { kind: "thread-ended", thread })
  return withThread(state, thread, "absent")
}

function peersStarted(state: SpeakerState, context: Context<Message>): SpeakerState {
  const { peers, lastPeers, bgpThreads, announcer } = state
  const saved = lastPeers.save()
  if (saved !== undefined) context.send(peers, { kind: "last-told", saved })
  for (const thread of ["bgp", "bfd"] as const) {
    if (bgpThreads[thread] === "running") context.send(peers, { kind: "thread-started", thread })
  }
  context.send(announcer, { kind: "peers-started" })
  return state
}

function spawnApi({ config, announcer }: SpeakerState, context: Context<Message>): ActorRef<never> {
  const labelSelector = config.memberlistLabels
  return context.spawn({
    id: "api",
    actor: apiActor,
    config: {
      api: config.api,
      watched: {
        services: true,
        endpoints: true,
        configuration: true,
        passwordSecrets: config.frr?.secrets !== "only-there",
        nodes: true,
        ...(labelSelector === undefined ? {} : { speakerPods: { labelSelector } }),
      },
      subscriber: announcer,
    },
    started: () => ({ kind: "api-started" }),
  })
}

/** Without liveness on the wire we cannot hear the next leader take over: keep answering this long. */
const handOverMs = 250
/** How long the announcer may take to decide who comes next, for all Services. */
const prepareMs = 500

/**
 * Make before break. First the layer 2 thread learns what it hands over, then gossip and the routers that we leave; what
 * was ours is answered for until the next leader is heard. Whom nobody can follow is not waited for.
 */
async function shutDown(
  state: SpeakerState,
  replyTo: ActorRef<{ readonly kind: "shut-down" }>,
  context: Context<Message>,
): Promise<SpeakerState> {
  const { gossip, api, config } = state
  const leaveMs = config.leaveMs ?? 1200
  context.log.info("starting shutdown", { op: "shutdown" })
  if (api !== undefined) context.stop(api)
  const prepared = await prepare(state, context)
  await Promise.all([
    gossip && context.ask<GossipCommand, { kind: "left" }>(gossip, (replyTo) => ({ kind: "leave", replyTo }), leaveMs),
    sayGoodbyeToRouters(state, leaveMs, context),
    prepared && handOver(state, prepared, leaveMs, context),
  ])
  if (gossip !== undefined && prepared === undefined)
    await new Promise<void>((done) => void context.environment.timers.after(handOverMs, done))
  context.log.info("done", { op: "shutdown" })
  context.send(replyTo, { kind: "shut-down" })
  return state
}

/** Undefined: nobody listens on the wire, or the announcer is not there; what is answered for stays as it is to the end. */
async function prepare(
  { config, gossip, layer2, announcer }: SpeakerState,
  context: Context<Message>,
): Promise<Prepared | undefined> {
  if (config.wire !== undefined && gossip !== undefined) {
    const make = (replyTo: ActorRef<Prepared>): AnnouncerCommand => ({ kind: "leave", replyTo })
    const prepared = await context.ask<AnnouncerCommand, Prepared>(announcer, make, prepareMs)
    if (prepared.ok) return prepared.value
  }
  // So that nothing wakes BGP up again.
  context.stop(announcer)
  if (config.wire !== undefined) context.send(layer2, { kind: "leaving" })
  return undefined
}

async function handOver(
  { layer2 }: SpeakerState,
  { followed, alone }: Prepared,
  leaveMs: number,
  context: Context<Message>,
): Promise<void> {
  const where = { op: "shutdown", event: "handOver" }
  if (alone.length > 0) {
    const [service] = alone
    context.log.warn("no other node can announce these services", { ...where, services: alone.length, service })
  }
  if (followed === 0) return
  const { clock } = context.environment
  const fromMs = clock.monotonicMs()
  const done = await context.ask<Layer2Command, HandedOver>(
    layer2,
    (replyTo) => ({ kind: "tell-when-handed-over", replyTo }),
    leaveMs,
  )
  const tookMs = Math.round(clock.monotonicMs() - fromMs)
  if (done.ok) context.log.info("addresses are handed over", { ...where, services: followed, tookMs })
  else context.log.warn("not every address was heard to be taken over", { ...where, services: followed, tookMs })
}

/** BGP first: a router that hears BFD end before BGP may take the path for lost. */
async function sayGoodbyeToRouters(state: SpeakerState, leaveMs: number, context: Context<Message>) {
  const { bgp, bfd, bgpThreads, peers } = state
  // From now on nobody tells the BGP thread what to do.
  context.stop(peers)
  if (bgpThreads.bgp === "absent") return
  const { clock } = context.environment
  const untilMs = clock.monotonicMs() + leaveMs
  type Done = { readonly kind: "shut-down" }
  await context.ask<BgpCommand, Done>(bgp, (replyTo) => ({ kind: "shutdown", replyTo }), leaveMs)
  if (bgpThreads.bfd === "absent") return
  const leftMs = Math.max(leastForBfdMs, untilMs - clock.monotonicMs())
  await context.ask<BfdCommand, Done>(bfd, (replyTo) => ({ kind: "shutdown", replyTo }), leftMs)
}

/** Even if BGP took all the time: a few packets that say AdminDown. */
const leastForBfdMs = 100
