import type { ActorContext } from "../../supervision/actor.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { HandoverReply } from "./messages.ts"

/** Tracks the progress of moving this node's Service addresses to other nodes. */
export interface PendingHandover {
  /** The actors to notify when all Service addresses have moved to other nodes. */
  readonly waiters: readonly ActorRef<HandoverReply>[]
  /** The names of the interfaces that still answer ARP or NDP for an address that is moving to another node. */
  readonly waitingFor: ReadonlySet<string>
}

const maxWaiters = 16

/** Registers `replyTo` for a notification when every given interface has finished moving its addresses to other nodes. */
export const addHandoverWaiter = (
  handover: PendingHandover | undefined,
  replyTo: ActorRef<HandoverReply>,
  interfaces: Iterable<string>,
): PendingHandover => ({
  waiters: [...(handover?.waiters ?? []), replyTo].slice(-maxWaiters),
  waitingFor: new Set(interfaces),
})

/** Records that one interface no longer answers ARP or NDP for the addresses that are moving to other nodes. */
export const finishHandover = (
  handover: PendingHandover | undefined,
  /**
   * The network interface that has no address handover in progress anymore.
   * Its addresses have moved to other nodes, or the interface was removed or restarted.
   */
  interfaceName: string,
): PendingHandover | undefined =>
  handover && { ...handover, waitingFor: new Set([...handover.waitingFor].filter((other) => other !== interfaceName)) }

/**
 * Notifies the subscribers if this node has finished moving its addresses to other nodes. Returns the progress, or
 * undefined when done.
 */
export function settleHandover(
  handover: PendingHandover | undefined,
  context: ActorContext<never>,
): PendingHandover | undefined {
  if (handover === undefined || handover.waitingFor.size > 0) return handover
  for (const waiter of handover.waiters) context.send(waiter, { kind: "handed-over" })
  return undefined
}
