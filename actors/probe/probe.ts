import type { Observations, ProbeTargets, ProbeName } from "../../diagnosis/observations.ts"
import type { Actor, ActorContext, ThreadEntry } from "../../supervision/actor.ts"
import { describeThrown } from "../../supervision/describe.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { ServiceDetails, ProbedService } from "../announcer/service-details.ts"
import type { AnnouncerCommand } from "../announcer/messages.ts"
import type { Layer2Command } from "../layer2/messages.ts"
import { type PeersReport, type PeersStatus, noPeersReport, peersReportTopic } from "../peers/messages.ts"
import { readArrivedRequests } from "./arrivals.ts"
import { failAllProbes } from "./context.ts"
import type { ArrivalProbeName, ObserverRequest, ObserverProbeName, ProbeCommand, ObserverReply } from "./messages.ts"
import { addNodeNamesToReplies } from "./names.ts"
import { buildProbeSubject } from "./subject.ts"

/** The settings of the actor that runs the probes of `troupe diagnose`, including the other actors that it queries. */
export interface ProbeConfig {
  readonly nodeName: string
  readonly announcer: ActorRef<AnnouncerCommand>
  readonly layer2: ActorRef<Layer2Command>
  /** The entry point of the thread that sends the probes of `troupe diagnose`. The thread is started on demand. */
  readonly observer: ThreadEntry<ObserverRequest>
}

type Message = ProbeCommand | PeersReport | { readonly kind: "unneeded" }

interface ProbeState {
  readonly config: ProbeConfig
  readonly bgp: PeersStatus
  readonly observer: ActorRef<ObserverRequest> | undefined
}

type KnownServiceDetails = Omit<ServiceDetails, "known"> & {
  readonly known: ProbedService
  readonly targets: ProbeTargets
}

/** The idle time after which the probe thread stops, to free its memory. */
const idleTimeoutMs = 60_000
/** The timeout for queries to other actors of the speaker. */
const queryTimeoutMs = 2_000
/** The timeout of a request to the probe thread. It is long because a probe may have to wait for the ARP rate limit. */
const probeTimeoutMs = 25_000

/** Serves the probe requests of `troupe diagnose`. */
export const probeActor: Actor<ProbeConfig, ProbeState, Message> = {
  kind: "probe",
  supervision: {
    strategy: "one_for_one",
    intensity: { restarts: Number.POSITIVE_INFINITY, withinMs: 5_000 },
    backoff: { minMs: 20, maxMs: 5_000, jitter: 0.2 },
  },
  start(config, context) {
    context.subscribe(peersReportTopic, noPeersReport)
    return { config, bgp: noPeersReport.status, observer: undefined }
  },
  receive(state, message, context) {
    if (message.kind === "peers-report") return { ...state, bgp: message.status }
    if (message.kind === "unneeded") {
      if (state.observer !== undefined) context.stop(state.observer)
      return { ...state, observer: undefined }
    }
    const needsObserver = !message.probeNames.every(isArrivalProbe)
    const { config } = state
    const observer =
      state.observer ?? (needsObserver ? context.spawnThread({ id: "observer", entry: config.observer }) : undefined)
    if (needsObserver) context.timers.set("unneeded", idleTimeoutMs, { kind: "unneeded" })
    // Do not await the result, so that this actor can probe several Services at the same time.
    handleRequest({ ...state, observer }, message, context).catch((error: unknown) => {
      // Log the error and do not rethrow it. An unhandled rejection would terminate the speaker.
      context.log.error("failed to probe a Service", { op: "probe", error: describeThrown(error) })
    })
    return { ...state, observer }
  },
}

async function handleRequest(
  state: ProbeState,
  { service, probeNames, targets = {}, replyTo }: ProbeCommand,
  context: ActorContext<Message>,
) {
  const { clock } = context.environment
  const { announcer, nodeName } = state.config
  const atMs = clock.wallMs()
  const fromMs = clock.monotonicMs()
  const buildRequest = (to: ActorRef<ServiceDetails>): AnnouncerCommand => ({
    kind: "get-service-details",
    key: service,
    replyTo: to,
  })
  const reply = await context.ask<AnnouncerCommand, ServiceDetails>(announcer, buildRequest, queryTimeoutMs)
  const known = reply.ok ? reply.value.known : undefined
  if (reply.ok && known === undefined) return context.send(replyTo, { kind: "unknown-service" })
  const answers =
    reply.ok && known !== undefined
      ? await runProbes(state, probeNames, { ...reply.value, known, targets }, context)
      : failAllProbes(probeNames, "the speaker did not return the Service's announcement state in time")
  const durationMs = Math.round(clock.monotonicMs() - fromMs)
  context.send(replyTo, { kind: "observed", observations: { service, node: nodeName, atMs, durationMs, answers } })
}

const isArrivalProbe = (name: ProbeName): name is ArrivalProbeName => name === "receivedRequests" || name === "clients"

async function runProbes(
  state: ProbeState,
  probeNames: readonly ProbeName[],
  details: KnownServiceDetails,
  context: ActorContext<Message>,
): Promise<Observations["answers"]> {
  const { config, observer } = state
  const others = probeNames.filter((name): name is ObserverProbeName => !isArrivalProbe(name))
  const [observed, arrived] = await Promise.all([
    observer && others.length > 0 ? observe(state, observer, others, details, context) : undefined,
    readArrivedRequests(config.layer2, probeNames.filter(isArrivalProbe), details.known, details, context),
  ])
  const answers = { ...observed, ...arrived }
  const nodes = new Map(
    [...details.members.values()].flatMap(({ name, nodeMeta }) => nodeMeta?.macs.map((mac) => [mac, name]) ?? []),
  )
  return addNodeNamesToReplies(answers, (mac) => nodes.get(mac))
}

async function observe(
  { config, bgp }: ProbeState,
  observer: ActorRef<ObserverRequest>,
  probeNames: readonly ObserverProbeName[],
  details: KnownServiceDetails,
  context: ActorContext<Message>,
): Promise<Observations["answers"]> {
  if (bgp.sessionsUnknown) return failAllProbes(probeNames, "the state of the BGP sessions is not available")
  const subject = buildProbeSubject(details.known, details, bgp.sessions, config.nodeName, details.targets)
  const buildRequest = (to: ActorRef<ObserverReply>): ObserverRequest => ({
    kind: "observe",
    probeNames,
    subject,
    replyTo: to,
  })
  const reply = await context.ask<ObserverRequest, ObserverReply>(observer, buildRequest, probeTimeoutMs)
  return reply.ok ? reply.value.answers : failAllProbes(probeNames, "the probe timed out")
}
