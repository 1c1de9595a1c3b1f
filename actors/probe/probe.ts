import type {
  NodeDiagnosticProbeResults,
  DiagnosticProbeRequestOptions,
  DiagnosticProbeName,
} from "../../diagnosis/observations.ts"
import type { Actor, ActorContext, ThreadEntryPoint } from "../../supervision/actor.ts"
import { formatThrownError } from "../../supervision/describe.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { ServiceStateSeenBySpeaker, ServiceIpsPortsAndEndpoints } from "../announcer/service-details.ts"
import type { AnnouncerInputMessage } from "../announcer/messages.ts"
import type { Layer2Command } from "../layer2/messages.ts"
import type { BgpPeerManagerCommand, BgpPeeringStatus } from "../peers/messages.ts"
import { queryArpNdpRequestStatistics } from "./arrivals.ts"
import { buildFailedDiagnosticProbeResults } from "./context.ts"
import type {
  ArpNdpStatisticName,
  RunNetworkProbesRequest,
  ActiveNetworkProbeName,
  RunDiagnosticProbesCommand,
  NetworkProbeResultsReply,
} from "./messages.ts"
import { addNodeNamesToArpNdpReplies } from "./names.ts"
import { buildServiceProbeTargets } from "./subject.ts"

/** The settings of the actor that runs the probes of `troupe diagnose`, including the other actors that it queries. */
export interface DiagnosticProbeActorConfig {
  readonly nodeName: string
  readonly announcer: ActorRef<AnnouncerInputMessage>
  readonly peers: ActorRef<BgpPeerManagerCommand>
  readonly layer2: ActorRef<Layer2Command>
  /** The entry point of the thread that sends the probes of `troupe diagnose`. The thread is started on demand. */
  readonly observer: ThreadEntryPoint<RunNetworkProbesRequest>
}

type Message = RunDiagnosticProbesCommand | { readonly kind: "unneeded" }

interface ProbeState {
  readonly config: DiagnosticProbeActorConfig
  readonly observer: ActorRef<RunNetworkProbesRequest> | undefined
}

type KnownServiceDetails = Omit<ServiceStateSeenBySpeaker, "known"> & {
  readonly known: ServiceIpsPortsAndEndpoints
  readonly targets: DiagnosticProbeRequestOptions
}

/** The idle time after which the probe thread stops. The thread uses about 14 MB. */
const idleTimeoutMs = 60_000
/** The timeout for queries to other actors of the speaker. */
const queryTimeoutMs = 2_000
/** The timeout of a request to the probe thread. It is long because a probe may have to wait for the ARP rate limit. */
const probeTimeoutMs = 25_000

/** Serves the probe requests of `troupe diagnose`. */
export const diagnosticProbeActor: Actor<DiagnosticProbeActorConfig, ProbeState, Message> = {
  kind: "probe",
  supervision: {
    strategy: "one_for_one",
    intensity: { restarts: Number.POSITIVE_INFINITY, withinMs: 5_000 },
    backoff: { minMs: 20, maxMs: 5_000, jitter: 0.2 },
  },
  start: (config) => ({ config, observer: undefined }),
  receive(state, message, context) {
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
    handleRequest({ config, observer }, message, context).catch((error: unknown) => {
      // Log the error and do not rethrow it. An unhandled rejection would terminate the speaker.
      context.log.error("failed to probe a Service", { op: "probe", error: formatThrownError(error) })
    })
    return { config, observer }
  },
}

async function handleRequest(
  state: ProbeState,
  { service, probeNames, targets = {}, replyTo }: RunDiagnosticProbesCommand,
  context: ActorContext<Message>,
) {
  const { clock } = context.environment
  const { announcer, nodeName } = state.config
  const [atMs, fromMs] = [clock.wallMs(), clock.monotonicMs()]
  const buildRequest = (to: ActorRef<ServiceStateSeenBySpeaker>): AnnouncerInputMessage => ({
    kind: "get-service-details",
    key: service,
    replyTo: to,
  })
  const reply = await context.ask<AnnouncerInputMessage, ServiceStateSeenBySpeaker>(
    announcer,
    buildRequest,
    queryTimeoutMs,
  )
  const known = reply.ok ? reply.value.known : undefined
  if (reply.ok && known === undefined) return context.send(replyTo, { kind: "unknown-service" })
  const answers =
    reply.ok && known !== undefined
      ? await runProbes(state, probeNames, { ...reply.value, known, targets }, context)
      : buildFailedDiagnosticProbeResults(
          probeNames,
          "the speaker did not return the Service's announcement state in time",
        )
  const durationMs = Math.round(clock.monotonicMs() - fromMs)
  context.send(replyTo, { kind: "observed", observations: { service, node: nodeName, atMs, durationMs, answers } })
}

const isArrivalProbe = (name: DiagnosticProbeName): name is ArpNdpStatisticName =>
  name === "receivedRequests" || name === "clients"

async function runProbes(
  { config, observer }: ProbeState,
  probeNames: readonly DiagnosticProbeName[],
  details: KnownServiceDetails,
  context: ActorContext<Message>,
): Promise<NodeDiagnosticProbeResults["answers"]> {
  const others = probeNames.filter((name): name is ActiveNetworkProbeName => !isArrivalProbe(name))
  const [observed, arrived] = await Promise.all([
    observer && others.length > 0 ? observe(config, observer, others, details, context) : undefined,
    queryArpNdpRequestStatistics(config.layer2, probeNames.filter(isArrivalProbe), details.known, details, context),
  ])
  const answers = { ...observed, ...arrived }
  const nodes = new Map(
    [...details.members.values()].flatMap(({ name, nodeMeta }) => nodeMeta?.macs.map((mac) => [mac, name]) ?? []),
  )
  return addNodeNamesToArpNdpReplies(answers, (mac) => nodes.get(mac))
}

async function observe(
  { peers, nodeName }: DiagnosticProbeActorConfig,
  observer: ActorRef<RunNetworkProbesRequest>,
  probeNames: readonly ActiveNetworkProbeName[],
  details: KnownServiceDetails,
  context: ActorContext<Message>,
): Promise<NodeDiagnosticProbeResults["answers"]> {
  const buildStatusRequest = (to: ActorRef<BgpPeeringStatus>): BgpPeerManagerCommand => ({
    kind: "status",
    replyTo: to,
  })
  const peersReply = await context.ask<BgpPeerManagerCommand, BgpPeeringStatus>(
    peers,
    buildStatusRequest,
    queryTimeoutMs,
  )
  if (!peersReply.ok)
    return buildFailedDiagnosticProbeResults(probeNames, "the state of the BGP sessions is not available")
  const subject = buildServiceProbeTargets(details.known, details, peersReply.value.sessions, nodeName, details.targets)
  const buildRequest = (to: ActorRef<NetworkProbeResultsReply>): RunNetworkProbesRequest => ({
    kind: "observe",
    probeNames,
    subject,
    replyTo: to,
  })
  const reply = await context.ask<RunNetworkProbesRequest, NetworkProbeResultsReply>(
    observer,
    buildRequest,
    probeTimeoutMs,
  )
  return reply.ok ? reply.value.answers : buildFailedDiagnosticProbeResults(probeNames, "the probe timed out")
}
