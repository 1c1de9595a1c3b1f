import type { Machine } from "./machines.ts"
import type { MonitoredPeer } from "./peer.ts"
import type { FailureCause } from "./state.ts"

const causes: Readonly<Record<FailureCause, string>> = {
  "process-dead": "the speaker that announced the address has died",
  "node-gone": "the node that announced the address is unreachable",
  "heartbeat-timeout":
    "the speaker that announced the address has stopped answering heartbeat pings on the local network",
  "not-on-segment": "the speaker that announced the address has never answered a heartbeat ping on the local network",
  released: "the speaker that announced the address no longer answers ARP or NDP for it",
  unplugged: "the node that announced the address has lost its link to the cluster's network",
}

/** Describes why a node lost an address, as a clause for Events and the history. */
export const describeCause = (cause: FailureCause): string => causes[cause]

export function findCause(peer: MonitoredPeer | undefined, machine: Machine | undefined): FailureCause {
  if (peer?.phase !== "failed") return "released"
  if (peer.mac === undefined) return "not-on-segment"
  if (machine?.state !== "up") return "node-gone"
  return machine.isRefused ? "process-dead" : "heartbeat-timeout"
}
