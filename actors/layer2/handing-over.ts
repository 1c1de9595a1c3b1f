import type { ActorContext } from "../../supervision/actor.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { IpHandOverCompletedMessage } from "./messages.ts"

/**
 * Tracks an ongoing hand-over of this node's addresses to other nodes. `waitingFor` names the interfaces that are still handing
 * over addresses. `waiters` are the actors to notify at the end.
 */
export interface IpHandOverProgress {
  readonly waiters: readonly ActorRef<IpHandOverCompletedMessage>[]
  readonly waitingFor: ReadonlySet<string>
}

const maxWaiters = 16

/** Registers `replyTo` for a notification when every given interface has finished moving its addresses to other nodes. */
export const subscribeToIpHandOverCompletion = (
  handOver: IpHandOverProgress | undefined,
  replyTo: ActorRef<IpHandOverCompletedMessage>,
  pendingInterfaceNames: Iterable<string>,
): IpHandOverProgress => ({
  waiters: [...(handOver?.waiters ?? []), replyTo].slice(-maxWaiters),
  waitingFor: new Set(pendingInterfaceNames),
})

/**
 * Records that the hand-over of this node's addresses to other nodes is complete on one interface. It also counts as complete if
 * the interface was removed or its actor restarted.
 */
export const markAddressHandOverDoneOnInterface = (
  handOver: IpHandOverProgress | undefined,
  interfaceName: string,
): IpHandOverProgress | undefined =>
  handOver && { ...handOver, waitingFor: new Set([...handOver.waitingFor].filter((other) => other !== interfaceName)) }

/**
 * Notifies the waiting actors once other nodes have taken over this node's Service addresses on every interface.
 * Returns undefined in that case. Otherwise, returns `handOver` unchanged.
 */
export function notifySubscribersIfIpHandOverDone(
  handOver: IpHandOverProgress | undefined,
  context: ActorContext<never>,
): IpHandOverProgress | undefined {
  if (handOver === undefined || handOver.waitingFor.size > 0) return handOver
  for (const waiter of handOver.waiters) context.send(waiter, { kind: "handed-over" })
  return undefined
}
