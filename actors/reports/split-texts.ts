import type { WitnessConflict } from "../../cluster/witness/messages.ts"
import type { ServiceFinding } from "../../config/cluster-api.ts"

/** A split brain between this node and another. */
export interface SplitBrainRecord extends Pick<ServiceFinding, "reason" | "message"> {
  readonly ip: string
  /** The other node that announces the address. */
  readonly node: string
  /** The time of the last evidence of the split brain. */
  readonly lastSeenMs: number
}

interface ObservedClaim {
  readonly ip: string
  readonly node: string
  readonly mac: string
  /** The local interface that received the other node's ARP or NDP announcement. */
  readonly interface: string
  readonly ownMac: string
}

/** Builds the Event and condition message for a node that still announces an address although gossip considers it dead. */
export const describeGossipSplit = (ownNodeName: string, announcement: ObservedClaim): string => {
  const { ip, node, mac, interface: name, ownMac } = announcement
  return `split brain: node "${node}" announces ${ip} with MAC ${mac}. Node "${ownNodeName}" saw the announcement on its interface ${name} (${ownMac}). Both nodes announce the address, because gossip on "${ownNodeName}" considers "${node}" dead`
}

/** Builds the message that tells users that, according to Redis, two nodes announce the same address (a split brain). */
export const describeWitnessConflict = (
  ownNodeName: string,
  ownMacs: readonly string[],
  conflict: WitnessConflict,
): string => {
  const { ip, node, macs, epoch, ownEpoch } = conflict
  const own = `node "${ownNodeName}" (${ownMacs.join(", ")})`
  const other = `node "${node}" (${macs.join(", ")})`
  const summary = `split brain: Redis (--witness) shows that ${own} and ${other} both announce ${ip}, so traffic may reach either node`
  if (epoch === ownEpoch) return summary
  return `${summary}. Node "${epoch > ownEpoch ? node : ownNodeName}" started announcing the address more recently`
}
