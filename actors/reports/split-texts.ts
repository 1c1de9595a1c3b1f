import type { WitnessConflict } from "../../cluster/witness/messages.ts"
import type { ServiceFinding } from "../../config/cluster-api.ts"

/** As this node sees it. */
export interface Split extends Pick<ServiceFinding, "reason" | "message"> {
  readonly ip: string
  /** The other one. */
  readonly node: string
  /** Its last sign. */
  readonly seenMs: number
}

interface OnWire {
  readonly ip: string
  readonly node: string
  readonly mac: string
  /** Ours, with its MAC. */
  readonly interface: string
  readonly ownMac: string
}

/** For the Event and for the condition. */
export const gossipSplit = (self: string, { ip, node, mac, interface: name, ownMac }: OnWire): string =>
  `split brain: gossip of node "${self}" (${ownMac}) calls "${node}" dead, which has ${ip} on ${name} with MAC ${mac}`

/** Likewise. */
export const bothAnnounce = (
  self: string,
  ownMacs: readonly string[],
  { ip, node, macs, epoch, ownEpoch }: WitnessConflict,
): string => {
  const [own, other] = [`node "${self}" (${ownMacs.join(", ")})`, `node "${node}" (${macs.join(", ")})`]
  return `split brain: ${own} and ${other} both announce ${ip}, by the witness; epochs ${ownEpoch} and ${epoch}`
}
