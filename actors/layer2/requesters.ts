import type { Ip } from "../../protocols/ip.ts"

/** A host that has sent an ARP request or Neighbor Solicitation for a service address. */
export interface ArpNdpRequester {
  readonly ip: Ip
  readonly mac: string
  readonly atMs: number
}

/** A host that recently sent an ARP or NDP request for a Service address, as reported to `troupe diagnose`. */
export interface RecentArpNdpRequester extends Omit<ArpNdpRequester, "atMs"> {
  /** The requested service address. */
  readonly address: Ip
  readonly lastAgoMs: number
}

/** The hosts that sent an ARP or NDP request, by Service address, newest last. */
export type ArpNdpRequestersByAddress = ReadonlyMap<Ip, readonly ArpNdpRequester[]>

/**
 * The maximum number of hosts that are remembered as senders of ARP or NDP requests for one address. The limit includes
 * other speakers, which send test requests.
 */
export const maxRememberedArpNdpRequestersPerIp = 8

/** Adds the senders of ARP and NDP requests in `newRequesters` to `requesters`, and keeps the newest senders for each address. */
export function addArpNdpRequesters(
  requesters: Map<Ip, readonly ArpNdpRequester[]>,
  newRequesters: ArpNdpRequestersByAddress,
): void {
  for (const [address, newer] of newRequesters) {
    const older = (requesters.get(address) ?? []).filter(({ ip }) => !newer.some((one) => one.ip === ip))
    requesters.set(address, [...older, ...newer].slice(-maxRememberedArpNdpRequestersPerIp))
  }
}

/** Returns the hosts that recently sent an ARP or NDP request for one of `addresses`. */
export const listArpNdpRequesters = (
  requesters: ArpNdpRequestersByAddress,
  addresses: readonly Ip[],
  nowMs: number,
): readonly RecentArpNdpRequester[] =>
  addresses.flatMap((address) =>
    (requesters.get(address) ?? []).map(({ ip, mac, atMs }) => ({
      address,
      ip,
      mac,
      lastAgoMs: Math.round(nowMs - atMs),
    })),
  )
