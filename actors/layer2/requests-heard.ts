import type { RequestCounters } from "../../diagnosis/observations.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { Counts } from "./counts.ts"

/** What came for these addresses, and which probes of other speakers are among it. */
export const requestsHeard = (
  { requestsReceived, responsesSent, inquiries }: Counts,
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
