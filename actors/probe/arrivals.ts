import type { ClientSeen, Observations } from "../../diagnosis/observations.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { parseIp } from "../../protocols/ip.ts"
import type { Context } from "../../supervision/actor.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { ServiceDetails, ProbedService } from "../announcer/service-details.ts"
import type { HeardAsker } from "../layer2/askers.ts"
import type { HeardRequests, Layer2Command } from "../layer2/messages.ts"
import { failed, pause, seen } from "./looking.ts"
import type { ArrivalQuestion } from "./messages.ts"

/** After this time the layer 2 thread has summed up its counts. */
const countedWithinMs = 300
const answerWithinMs = 500

/** Asks the layer 2 thread which requests have arrived at this node. */
export async function lookAtArrivals<Message>(
  layer2: ActorRef<Layer2Command>,
  questions: readonly ArrivalQuestion[],
  { known, members, nodes }: Pick<ServiceDetails, "members" | "nodes"> & { readonly known: ProbedService },
  context: Context<Message>,
): Promise<Observations["answers"]> {
  if (questions.length === 0) return {}
  if (questions.includes("requestsHeard")) await pause(context.environment, countedWithinMs)
  const addresses = known.addresses.flatMap((text) => parseIp(text) ?? [])
  const make = (to: ActorRef<HeardRequests>): Layer2Command => ({ kind: "requests-heard", addresses, replyTo: to })
  const asked = await context.ask<Layer2Command, HeardRequests>(layer2, make, answerWithinMs)
  if (!asked.ok) return failed(questions, "the layer 2 thread did not answer in time")
  const { requests, askers } = asked.value
  return omitUndefined({
    requestsHeard: questions.includes("requestsHeard") ? seen(requests) : undefined,
    clients: questions.includes("clients") ? seen(clientsAmong(askers, members, nodes)) : undefined,
  })
}

/** Leaves out other nodes: their speakers ask all the time, to hear whether this node answers. */
export function clientsAmong(
  askers: readonly HeardAsker[],
  members: ServiceDetails["members"],
  nodes: ServiceDetails["nodes"],
): readonly ClientSeen[] {
  const macs = new Set([...members.values()].flatMap(({ mark }) => mark?.macs ?? []))
  const addresses = new Set<string>([
    ...[...members.values()].map(({ address }) => address),
    ...[...nodes.values()].flatMap(({ internalIPs }) => internalIPs),
  ])
  return askers
    .filter(({ ip, mac }) => !macs.has(mac) && !addresses.has(ip))
    .map(({ address, ip, lastAgoMs }) => ({ address, client: ip, lastAgoMs }))
    .sort((a, b) => a.lastAgoMs - b.lastAgoMs)
}
