import type { Observations, ProbeTargets, Question } from "../../diagnosis/observations.ts"
import type { Actor, Context, ThreadEntry } from "../../supervision/actor.ts"
import { describe } from "../../supervision/describe.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { ServiceDetails, ProbedService } from "../announcer/service-details.ts"
import type { AnnouncerCommand } from "../announcer/messages.ts"
import type { Layer2Command } from "../layer2/messages.ts"
import type { PeersCommand, PeersStatus } from "../peers/messages.ts"
import { lookAtArrivals } from "./arrivals.ts"
import { failed } from "./looking.ts"
import type { ArrivalQuestion, Look, ObserverQuestion, ProbeCommand, Seen } from "./messages.ts"
import { withNames } from "./names.ts"
import { subjectOf } from "./subject.ts"

export interface ProbeConfig {
  readonly nodeName: string
  readonly announcer: ActorRef<AnnouncerCommand>
  readonly peers: ActorRef<PeersCommand>
  readonly layer2: ActorRef<Layer2Command>
  /** Runs only while somebody asks. */
  readonly observer: ThreadEntry<Look>
}

type Message = ProbeCommand | { readonly kind: "unneeded" }

interface ProbeState {
  readonly config: ProbeConfig
  readonly observer: ActorRef<Look> | undefined
}

type About = Omit<ServiceDetails, "known"> & { readonly known: ProbedService; readonly targets: ProbeTargets }

/** A thread costs some 14 MB of memory. */
const unneededMs = 60_000
/** How long the other actors of the speaker may take to say what they know. */
const knownWithinMs = 2_000
/** A probe may have to wait for the ARP rate limit. */
const seenWithinMs = 25_000

/** Answers the questions of `troupe diagnose` about one Service: what this node sees of it. */
export const probeActor: Actor<ProbeConfig, ProbeState, Message> = {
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
    const needsObserver = !message.questions.every(isOfArrivals)
    const { config } = state
    const observer =
      state.observer ?? (needsObserver ? context.spawnThread({ id: "observer", entry: config.observer }) : undefined)
    if (needsObserver) context.timers.set("unneeded", unneededMs, { kind: "unneeded" })
    // Others may ask meanwhile.
    answer({ config, observer }, message, context).catch((error: unknown) => {
      // Outside of any message, it would end the whole speaker.
      context.log.error("a question about a Service could not be answered", { op: "probe", error: describe(error) })
    })
    return { config, observer }
  },
}

async function answer(
  state: ProbeState,
  { service, questions, targets = {}, replyTo }: ProbeCommand,
  context: Context<Message>,
) {
  const { clock } = context.environment
  const { announcer, nodeName } = state.config
  const [atMs, fromMs] = [clock.wallMs(), clock.monotonicMs()]
  const make = (to: ActorRef<ServiceDetails>): AnnouncerCommand => ({
    kind: "about-service",
    key: service,
    replyTo: to,
  })
  const asked = await context.ask<AnnouncerCommand, ServiceDetails>(announcer, make, knownWithinMs)
  const known = asked.ok ? asked.value.known : undefined
  if (asked.ok && known === undefined) return context.send(replyTo, { kind: "unknown-service" })
  const answers =
    asked.ok && known !== undefined
      ? await look(state, questions, { ...asked.value, known, targets }, context)
      : failed(questions, "the announcer of this speaker does not answer")
  const tookMs = Math.round(clock.monotonicMs() - fromMs)
  context.send(replyTo, { kind: "observed", observations: { service, node: nodeName, atMs, tookMs, answers } })
}

const isOfArrivals = (name: Question): name is ArrivalQuestion => name === "requestsHeard" || name === "clients"

async function look(
  { config, observer }: ProbeState,
  questions: readonly Question[],
  about: About,
  context: Context<Message>,
): Promise<Observations["answers"]> {
  const others = questions.filter((name): name is ObserverQuestion => !isOfArrivals(name))
  const [observed, arrived] = await Promise.all([
    observer && others.length > 0 ? observe(config, observer, others, about, context) : undefined,
    lookAtArrivals(config.layer2, questions.filter(isOfArrivals), about, context),
  ])
  const answers = { ...observed, ...arrived }
  const nodes = new Map(
    [...about.members.values()].flatMap(({ name, mark }) => mark?.macs.map((mac) => [mac, name]) ?? []),
  )
  return withNames(answers, (mac) => nodes.get(mac))
}

async function observe(
  { peers, nodeName }: ProbeConfig,
  observer: ActorRef<Look>,
  questions: readonly ObserverQuestion[],
  about: About,
  context: Context<Message>,
): Promise<Observations["answers"]> {
  const status = (to: ActorRef<PeersStatus>): PeersCommand => ({ kind: "status", replyTo: to })
  const told = await context.ask<PeersCommand, PeersStatus>(peers, status, knownWithinMs)
  if (!told.ok) return failed(questions, "the state of the BGP sessions is not available")
  const subject = subjectOf(about.known, about, told.value.sessions, nodeName, about.targets)
  const make = (to: ActorRef<Seen>): Look => ({ kind: "look", questions, subject, replyTo: to })
  const asked = await context.ask<Look, Seen>(observer, make, seenWithinMs)
  return asked.ok ? asked.value.answers : failed(questions, "the probe timed out")
}
