import type { Ip } from "../ip.ts"

/**
 * Looks up, for one interface, which Service addresses this node announces. `here` means that this interface answers ARP or NDP
 * requests for the address. `elsewhere` means that only other interfaces of this node do.
 */
export type AnnouncedServiceIpLookup = Pick<ReadonlyMap<Ip, "here" | "elsewhere">, "get">

/** Returns the reason for ignoring an ARP or NDP request for `target`, or undefined if it is to be answered. */
export function findReasonToIgnoreArpOrNdp(
  announcedAddresses: AnnouncedServiceIpLookup,
  target: Ip,
): "ip-not-announced" | "announced-on-other-interface" | undefined {
  const answer = announcedAddresses.get(target)
  if (answer === undefined) return "ip-not-announced"
  return answer === "here" ? undefined : "announced-on-other-interface"
}
