import type { ActorRef } from "../supervision/reference.ts"
import type { ActorSystem } from "../supervision/system.ts"

/** The default timeout for an actor's reply. */
export const replyTimeoutMs = 2_000

/** Sends a request to an actor and returns its reply. Returns undefined after the timeout, or if the actor exits. */
export async function queryActor<Message, Reply>(
  system: ActorSystem,
  actor: ActorRef<Message>,
  createRequest: (replyTo: ActorRef<Reply>) => Message,
  timeoutMs = replyTimeoutMs,
): Promise<Reply | undefined> {
  const reply = await system.ask(actor, createRequest, timeoutMs)
  return reply.ok ? reply.value : undefined
}
