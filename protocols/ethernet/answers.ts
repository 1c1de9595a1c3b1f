import type { Ip } from "../ip.ts"

/**
 * The addresses that this node announces, from the view of one interface. `here` means that this interface answers ARP or NDP
 * requests for the address. `elsewhere` means that only other interfaces do.
 */
export type AnnouncedAddressLookup = Pick<ReadonlyMap<Ip, "here" | "elsewhere">, "get">

/** Returns the reason for ignoring an ARP or NDP request for `target`, or undefined if it is to be answered. */
export function findArpNdpDropReason(
  answers: AnnouncedAddressLookup,
  target: Ip,
): "announce-ip" | "not-match-interface" | undefined {
  const answer = answers.get(target)
  if (answer === undefined) return "announce-ip"
  return answer === "here" ? undefined : "not-match-interface"
}
