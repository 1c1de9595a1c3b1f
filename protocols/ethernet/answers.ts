import type { Ip } from "../ip.ts"

/**
 * Looks up, for one interface, which Service addresses this node announces. `on-this-interface` means that this interface
 * answers ARP or NDP requests for the address. `on-other-interface` means that only other interfaces of this node do.
 */
export type ResponderTable = Pick<ReadonlyMap<Ip, "on-this-interface" | "on-other-interface">, "get"> & {
  /** Returns the MAC to answer with, if it is another node's. The frame's source stays the interface's own. */
  readonly getOwnerMac?: (ip: Ip) => Uint8Array | undefined
}

/** Returns the reason for ignoring an ARP or NDP request for `target`, or undefined if it is to be answered. */
export function findDropReason(
  announcedAddresses: ResponderTable,
  target: Ip,
): "ip-not-announced" | "announced-on-other-interface" | undefined {
  const answer = announcedAddresses.get(target)
  if (answer === undefined) return "ip-not-announced"
  return answer === "on-this-interface" ? undefined : "announced-on-other-interface"
}
