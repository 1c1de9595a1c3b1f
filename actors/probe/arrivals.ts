import type { HostThatSentArpNdpRequest, NodeDiagnosticProbeResults } from "../../diagnosis/observations.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { parseIp } from "../../protocols/ip.ts"
import type { ActorContext } from "../../supervision/actor.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { ServiceStateSeenBySpeaker, ServiceIpsPortsAndEndpoints } from "../announcer/service-details.ts"
import type { RecentArpNdpRequester } from "../layer2/requesters.ts"
import type { ArpNdpStatisticsReply, Layer2Command } from "../layer2/messages.ts"
import { buildFailedDiagnosticProbeResults, sleepOnRealOrSimulatedClock, toProbeSuccess } from "./context.ts"
import type { ArpNdpStatisticName } from "./messages.ts"

/** How long to wait for the layer 2 thread to count the latest ARP and NDP requests before reading its counters. */
const countedWithinMs = 300
const answerWithinMs = 500

/** Reads the ARP and NDP request counters and the recent clients from the layer 2 thread. */
export async function queryArpNdpRequestStatistics<Message>(
  layer2Thread: ActorRef<Layer2Command>,
  statisticNames: readonly ArpNdpStatisticName[],
  service: ServiceIpsPortsAndEndpoints,
  clusterNodes: Pick<ServiceStateSeenBySpeaker, "members" | "nodes">,
  context: ActorContext<Message>,
): Promise<NodeDiagnosticProbeResults["answers"]> {
  if (statisticNames.length === 0) return {}
  if (statisticNames.includes("receivedRequests"))
    await sleepOnRealOrSimulatedClock(context.environment, countedWithinMs)
  const addresses = service.addresses.flatMap((text) => parseIp(text) ?? [])
  const buildRequest = (to: ActorRef<ArpNdpStatisticsReply>): Layer2Command => ({
    kind: "get-request-counts",
    addresses,
    replyTo: to,
  })
  const response = await context.ask<Layer2Command, ArpNdpStatisticsReply>(layer2Thread, buildRequest, answerWithinMs)
  if (!response.ok)
    return buildFailedDiagnosticProbeResults(
      statisticNames,
      "the speaker's layer 2 thread did not return its ARP and NDP counters in time",
    )
  const { requests, requesters } = response.value
  return omitUndefined({
    receivedRequests: statisticNames.includes("receivedRequests") ? toProbeSuccess(requests) : undefined,
    clients: statisticNames.includes("clients")
      ? toProbeSuccess(listArpNdpRequestersOutsideCluster(requesters, clusterNodes.members, clusterNodes.nodes))
      : undefined,
  })
}

/** Returns the hosts outside the cluster that sent ARP or NDP requests for a Service address, the most recent first. */
export function listArpNdpRequestersOutsideCluster(
  requesters: readonly RecentArpNdpRequester[],
  members: ServiceStateSeenBySpeaker["members"],
  nodes: ServiceStateSeenBySpeaker["nodes"],
): readonly HostThatSentArpNdpRequest[] {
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
