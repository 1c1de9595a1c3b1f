import type { Ip } from "../../protocols/ip.ts"

/** A host that has sent an ARP request or Neighbor Solicitation for a service address. */
export interface Requester {
  readonly ip: Ip
  readonly mac: string
  readonly atMs: number
}

/** A requester as reported to `troupe diagnose`. */
export interface RecentRequester extends Omit<Requester, "atMs"> {
  /** The requested service address. */
  readonly address: Ip
  readonly lastAgoMs: number
}

/** The hosts that sent an ARP or NDP request, by Service address, newest last. */
export type RequestersByAddress = ReadonlyMap<Ip, readonly Requester[]>

/**
 * The maximum number of requesting hosts that are remembered for each address. One of them is the speaker that checks
 * reachability.
 */
export const maxRequesters = 8

/** Merges the newer requesters in `more` into `known`. */
export function addRequesters(known: Map<Ip, readonly Requester[]>, more: RequestersByAddress): void {
  for (const [address, newer] of more) {
    const older = (known.get(address) ?? []).filter(({ ip }) => !newer.some((one) => one.ip === ip))
    known.set(address, [...older, ...newer].slice(-maxRequesters))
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
