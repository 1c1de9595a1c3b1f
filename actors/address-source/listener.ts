import type { SourceReport, SourceRequest } from "../../config/address-source/exchange.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { Actor } from "../../supervision/actor.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import { SourceSession, type SessionMessage } from "./session.ts"

/** All sources that this node asks for. A source that is left out is dropped without a RELEASE, because its pool stays. */
export interface ListenerCommand {
  readonly kind: "requests"
  readonly requests: readonly SourceRequest[]
  readonly nodeAddresses: readonly Ip[]
  readonly replyTo: ActorRef<ListenerReport>
}

export interface ListenerReport {
  readonly kind: "report"
  readonly name: string
  readonly report: Omit<SourceReport, "node">
}

/** Runs the DHCP client and the prefix tracker of each source. It needs a thread with packet sockets. */
export const listenerActor: Actor<unknown, Map<string, SourceSession>, ListenerCommand | SessionMessage> = {
  kind: "source-listener",
  start: () => new Map(),
  receive(sessions, message, context) {
    if (message.kind !== "requests") {
      sessions.get(message.name)?.handle(message)
      return sessions
    }
    for (const [name, session] of sessions) {
      if (message.requests.some((request) => request.name === name)) continue
      session.close()
      sessions.delete(name)
    }
    for (const request of message.requests) {
      const { name } = request
      const report = (found: ListenerReport["report"]) =>
        context.send(message.replyTo, { kind: "report", name, report: found })
      const session = sessions.get(name) ?? new SourceSession(request, report, context)
      sessions.set(name, session)
      session.configure(request, message.nodeAddresses)
    }
    return sessions
  },
  stop(sessions) {
    for (const session of sessions.values()) session.close()
  },
}
