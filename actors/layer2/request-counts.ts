import type { ArpNdpCountersForAddress } from "../../diagnosis/observations.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { ArpNdpFrameCounts } from "./counts.ts"

/** Returns the numbers of ARP and NDP requests and replies for each address, including other speakers' diagnostic probes. */
export const listArpNdpCountersByAddress = (
  { requestsReceived, responsesSent, inquiries }: ArpNdpFrameCounts,
  addresses: readonly Ip[],
  nowMs: number,
): readonly ArpNdpCountersForAddress[] =>
  addresses.map((address) => ({
    address,
    requestsReceived: requestsReceived.get(address) ?? 0,
    repliesSent: responsesSent.get(address) ?? 0,
    probes: [...inquiries.values()].flatMap(({ ip, answered, atMs, ...probe }) =>
      ip === address ? [{ ...probe, repliesSent: answered, lastAgoMs: Math.round(nowMs - atMs) }] : [],
    ),
  }))
