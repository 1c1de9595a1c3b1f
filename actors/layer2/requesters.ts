import type { Ip } from "../../protocols/ip.ts"

/** A host that has sent an ARP request or Neighbor Solicitation for a service address. */
export interface Requester {
  readonly ip: Ip
  readonly mac: string
  readonly atMs: number
}

/** A host that recently sent an ARP or NDP request for a Service address, as reported to `troupe diagnose`. */
export interface RecentRequester extends Omit<Requester, "atMs"> {
  /** The requested service address. */
  readonly address: Ip
  readonly lastAgoMs: number
}

/** The hosts that sent an ARP or NDP request, by Service address, newest last. */
export type RequestersByAddress = ReadonlyMap<Ip, readonly Requester[]>

/**
 * The maximum number of hosts that are remembered as senders of ARP or NDP requests for one address. The limit includes
 * other speakers, which send test requests.
 */
export const maxRequesters = 8

/** Adds the senders of ARP and NDP requests in `newRequesters` to `requesters`, and keeps the newest senders for each address. */
export function addRequesters(requesters: Map<Ip, readonly Requester[]>, newRequesters: RequestersByAddress): void {
  for (const [address, newer] of newRequesters) {
    const older = (requesters.get(address) ?? []).filter(({ ip }) => !newer.some((one) => one.ip === ip))
    requesters.set(address, [...older, ...newer].slice(-maxRequesters))
  }
}

/** Returns the hosts that recently sent an ARP or NDP request for one of `addresses`. */
export const listRequesters = (
  requesters: RequestersByAddress,
  addresses: readonly Ip[],
  nowMs: number,
): readonly RecentRequester[] =>
  addresses.flatMap((address) =>
    (requesters.get(address) ?? []).map(({ ip, mac, atMs }) => ({
      address,
      ip,
      mac,
      lastAgoMs: Math.round(nowMs - atMs),
    })),
  )
