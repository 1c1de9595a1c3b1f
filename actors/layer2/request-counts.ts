import type { RequestCounters } from "../../diagnosis/observations.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { FrameCounts } from "./counts.ts"

/** Returns the numbers of ARP and NDP requests and replies for each address, including other speakers' diagnostic probes. */
export const countRequests = (
  { requestsReceived, responsesSent, inquiries }: FrameCounts,
  addresses: readonly Ip[],
  nowMs: number,
): readonly RequestCounters[] =>
  addresses.map((address) => ({
    address,
    requestsReceived: requestsReceived.get(address) ?? 0,
    repliesSent: responsesSent.get(address) ?? 0,
    probes: [...inquiries.values()].flatMap(({ ip, answered, atMs, ...probe }) =>
      ip === address ? [{ ...probe, repliesSent: answered, lastAgoMs: Math.round(nowMs - atMs) }] : [],
    ),
  }))
