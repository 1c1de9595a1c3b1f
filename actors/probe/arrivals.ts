import type { ObservedClient, Observations } from "../../diagnosis/observations.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { parseIp } from "../../protocols/ip.ts"
import type { ActorContext } from "../../supervision/actor.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { ServiceDetails, ProbedService } from "../announcer/service-details.ts"
import type { RecentRequester } from "../layer2/requesters.ts"
import type { RequestCountsReply, Layer2Command } from "../layer2/messages.ts"
import { failAllProbes, sleepInProbe, toProbeSuccess } from "./context.ts"
import type { ArrivalProbeName } from "./messages.ts"

/** How long to wait for the layer 2 thread to count the latest ARP and NDP requests before reading its counters. */
const countedWithinMs = 300
const answerWithinMs = 500

/** Reads the ARP and NDP request counters and the recent clients from the layer 2 thread. */
export async function readArrivedRequests<Message>(
  layer2Thread: ActorRef<Layer2Command>,
  statisticNames: readonly ArrivalProbeName[],
  service: ProbedService,
  clusterNodes: Pick<ServiceDetails, "members" | "nodes">,
  context: ActorContext<Message>,
): Promise<Observations["answers"]> {
  if (statisticNames.length === 0) return {}
  if (statisticNames.includes("receivedRequests")) await sleepInProbe(context.environment, countedWithinMs)
  const addresses = service.addresses.flatMap((text) => parseIp(text) ?? [])
  const buildRequest = (to: ActorRef<RequestCountsReply>): Layer2Command => ({
    kind: "get-request-counts",
    addresses,
    replyTo: to,
  })
  const response = await context.ask<Layer2Command, RequestCountsReply>(layer2Thread, buildRequest, answerWithinMs)
  if (!response.ok)
    return failAllProbes(statisticNames, "the speaker's layer 2 thread did not return its ARP and NDP counters in time")
  const { requests, requesters } = response.value
  return omitUndefined({
    receivedRequests: statisticNames.includes("receivedRequests") ? toProbeSuccess(requests) : undefined,
    clients: statisticNames.includes("clients")
      ? toProbeSuccess(listExternalClients(requesters, clusterNodes.members, clusterNodes.nodes))
      : undefined,
  })
}

/** Returns the hosts outside the cluster that sent ARP or NDP requests for a Service address, the most recent first. */
export function listExternalClients(
  requesters: readonly RecentRequester[],
  members: ServiceDetails["members"],
  nodes: ServiceDetails["nodes"],
): readonly ObservedClient[] {
  const macs = new Set([...members.values()].flatMap(({ nodeMeta }) => nodeMeta?.macs ?? []))
  const addresses = new Set<string>([
    ...[...members.values()].map(({ address }) => address),
    ...[...nodes.values()].flatMap(({ internalIPs }) => internalIPs),
  ])
  return requesters
    .filter(({ ip, mac }) => !macs.has(mac) && !addresses.has(ip))
    .map(({ address, ip, lastAgoMs }) => ({ address, client: ip, lastAgoMs }))
    .sort((a, b) => a.lastAgoMs - b.lastAgoMs)
}
