import { getPingIntervalMs } from "../cluster/liveness/settings.ts"
import type { GossipCommand } from "../cluster/messages.ts"
import type { ActorContext } from "../supervision/actor.ts"
import type { ActorRef } from "../supervision/reference.ts"
import type { ShutdownPlan } from "./announcer/drain-messages.ts"
import { type AnnouncerCommand, leaveTopic } from "./announcer/messages.ts"
import type { BfdCommand } from "./bfd/messages.ts"
import { type CoverReply, type HandoverReply, type Layer2Command, tableTopic } from "./layer2/messages.ts"
import type { BgpCommand } from "./session/messages.ts"

/** The children of `/speaker` that take part in a shutdown. A thread that does not run is undefined. */
export interface SpeakerChildren {
  readonly gossip: ActorRef<GossipCommand> | undefined
  readonly layer2: ActorRef<Layer2Command>
  readonly bgp?: ActorRef<BgpCommand> | undefined
  readonly bfd?: ActorRef<BfdCommand> | undefined
  readonly peers: ActorRef<never>
  readonly announcer: ActorRef<AnnouncerCommand>
}

interface ShutdownOptions {
  /** True if a new speaker will follow, false if the node is going down, and undefined if that is not known. */
  readonly isRestart: boolean | undefined
  /** False if the speaker has no settings for heartbeats and address conflicts, without which it cannot hand over. */
  readonly hasLiveness: boolean
}
type Context = Pick<ActorContext<never>, "ask" | "send" | "stop" | "publish" | "read" | "log" | "environment">

/**
 * How long a stopping speaker keeps answering ARP and NDP after leaving gossip, so that other nodes can take over. Used
 * only if the speaker could not determine which nodes will take over its addresses.
 */
const handoverMs = 250
/** The time limit for leaving gossip and closing BGP sessions. The Pod's grace period is two seconds. */
const leaveMs = 1_200
/** The time limit for electing the nodes that take over this node's Services at shutdown. */
const planTimeoutMs = 500

/** Shuts the speaker down without interrupting traffic. */
export async function shutDown(children: SpeakerChildren, options: ShutdownOptions, context: Context): Promise<void> {
  const { liveness, restartMs = 0, detectionMs = 0 } = context.read(tableTopic)?.update.header?.livenessConfig ?? {}
  context.log.info("starting shutdown", { op: "shutdown" })
  await (options.isRestart === true && liveness === true && restartMs > 0 && (await hasCover(children, context))
    ? stepAside(children, detectionMs, context)
    : leave(children, options, context))
  context.log.info("done", { op: "shutdown" })
}

async function hasCover({ layer2 }: SpeakerChildren, context: Context): Promise<boolean> {
  const ask = (replyTo: ActorRef<CoverReply>): Layer2Command => ({ kind: "get-cover", replyTo })
  const reply = await context.ask(layer2, ask, planTimeoutMs)
  return reply.ok && reply.value.isCovered
}

/** The time from the first unanswered ping until another node stands in. */
const standInMs = 450

/** Stops the heartbeats, and answers ARP and NDP until another node stands in. It does not leave gossip. */
async function stepAside(children: SpeakerChildren, detectionMs: number, context: Context): Promise<void> {
  context.log.info("this speaker is being replaced, so its node keeps its layer 2 clients", {
    op: "shutdown",
    event: "restart",
  })
  context.stop(children.announcer)
  if (children.gossip !== undefined) context.send(children.gossip, { kind: "restarting" })
  context.send(children.layer2, { kind: "leaving" })
  await Promise.all([
    closeSessions(children, false, context),
    sleep(getPingIntervalMs(detectionMs) + standInMs, context),
  ])
}

const sleep = (ms: number, { environment }: Context) =>
  new Promise<void>((done) => void environment.timers.after(ms, done))

/** Leaves gossip, and answers ARP and NDP until other nodes have taken over. */
async function leave(children: SpeakerChildren, options: ShutdownOptions, context: Context): Promise<void> {
  const { gossip } = children
  const plan = await requestShutdownPlan(children, options, context)
  await Promise.all([
    gossip && context.ask<GossipCommand, { kind: "left" }>(gossip, (replyTo) => ({ kind: "leave", replyTo }), leaveMs),
    closeSessions(children, options.isRestart === false, context),
    plan && handOver(children, plan, context),
  ])
  if (gossip !== undefined && plan === undefined) await sleep(handoverMs, context)
}

/**
 * Starts moving this node's Service addresses to other nodes before a shutdown.
 * @returns A summary of the move, or undefined if heartbeats are disabled or the request times out.
 */
async function requestShutdownPlan(
  { gossip, layer2, announcer }: SpeakerChildren,
  { hasLiveness }: ShutdownOptions,
  context: Context,
): Promise<ShutdownPlan | undefined> {
  if (hasLiveness && gossip !== undefined) {
    const createRequest = (replyTo: ActorRef<ShutdownPlan>): AnnouncerCommand => ({
      kind: "leave",
      replyTo,
    })
    const plan = await context.ask<AnnouncerCommand, ShutdownPlan>(announcer, createRequest, planTimeoutMs)
    // An announcer that restarts from now on must not take the addresses back.
    context.publish(leaveTopic, { kind: "leave" })
    if (plan.ok) return plan.value
  }
  // Stop the announcer, so that it cannot send an update that reopens BGP sessions.
  context.stop(announcer)
  if (hasLiveness) context.send(layer2, { kind: "leaving" })
  return undefined
}

async function handOver(
  { layer2 }: SpeakerChildren,
  { handoverCount, withoutSuccessor }: ShutdownPlan,
  context: Context,
): Promise<void> {
  const logFields = { op: "shutdown", event: "handOver" }
  if (withoutSuccessor.length > 0) {
    const [service] = withoutSuccessor
    context.log.warn("this speaker is stopping, but some of its layer 2 Services have no other node to announce them", {
      ...logFields,
      services: withoutSuccessor.length,
      service,
    })
  }
  if (handoverCount === 0) return

  const { clock } = context.environment
  const fromMs = clock.monotonicMs()
  const done = await context.ask<Layer2Command, HandoverReply>(
    layer2,
    (replyTo) => ({ kind: "await-hand-over", replyTo }),
    leaveMs,
  )
  const durationMs = Math.round(clock.monotonicMs() - fromMs)

  const fields = { ...logFields, services: handoverCount, durationMs }
  if (done.ok) context.log.info("other nodes have taken over this node's addresses", fields)
  else context.log.warn("timed out waiting for other nodes to take over this node's addresses", fields)
}

/** Closes BGP before BFD, because a router may treat the end of BFD as a path failure. */
async function closeSessions({ bgp, bfd, peers }: SpeakerChildren, isFinal: boolean, context: Context) {
  // Stop the `peers` actor, so that it sends no more updates to the BGP thread.
  context.stop(peers)
  if (bgp === undefined) return
  const { clock } = context.environment
  const untilMs = clock.monotonicMs() + leaveMs
  type Done = { readonly kind: "shut-down" }
  await context.ask<BgpCommand, Done>(bgp, (replyTo) => ({ kind: "shutdown", isFinal, replyTo }), leaveMs)
  if (bfd === undefined) return
  const leftMs = Math.max(minBfdShutdownMs, untilMs - clock.monotonicMs())
  await context.ask<BfdCommand, Done>(bfd, (replyTo) => ({ kind: "shutdown", replyTo }), leftMs)
}

/** The minimum time allowed for sending BFD AdminDown at shutdown, even if closing the BGP sessions ran out of time. */
const minBfdShutdownMs = 100
