// The API of the nftables table for connection draining. `io/nftables/pass-table.ts` implements it.
// After an address has moved, a node gets packets of connections that only another node knows, and would reset them. So it
// "passes" such a packet to other nodes in turn, its "hops", and sends "probes" to learn which nodes return a packet that they do not take.
import { crc32 } from "node:zlib"
import type { NetworkResult } from "./host-network.ts"
import type { TableApi } from "./table-api.ts"

/** The most nodes that a packet visits. */
export const maxHops = 7

/** No host has these (RFC 6890, RFC 6666). A trial has a Service's address as its destination instead. */
export const probeAddresses = {
  ipv4: { source: "192.0.0.8", destination: "192.0.0.80" },
  ipv6: { source: "100::8", destination: "100::80" },
} as const

/** Returns the source port by which a table tells its probes from those of another installation. Trials acknowledge it. */
export const getProbePort = (installation: string): number => 0xc000 | (crc32(installation) & 0x3fff)

/** The interface on which a table passes packets, and the other nodes on it. Addresses are canonical text of one family. */
export interface PassLink {
  /** Also the sequence number of the table's probes. */
  readonly interfaceIndex: number
  readonly interfaceName: string
  /** The nodes' addresses. A probe to port N, and a trial from port N, goes to the Nth, counted from 1. */
  readonly nodes: readonly string[]
  /** The node address for each MAC of those nodes. A packet that one of them has passed here goes back to it. */
  readonly peers: ReadonlyMap<string, string>
  /** This node's own addresses. */
  readonly own: readonly string[]
}

/** What a table knows of one Service address. */
export interface PassEntry {
  /** The nodes that a packet of an unknown connection visits, in order. The list may be empty. */
  readonly hops: readonly string[]
  /** The TCP ports whose packets are passed. */
  readonly ports: readonly number[]
  /** The addresses of the Pods. This node takes no passed packet of a connection to another Pod. */
  readonly endpoints: readonly string[]
}

export interface PassCounts {
  /** The packets that this node has passed on since the table was created. */
  readonly passed: number
  /** Those that it has not passed on, because their address was flooded. */
  readonly limited: number
}

export interface PassReadings {
  /** The time since a probe came back, by the MAC that returned it. */
  readonly answeredAgoMs: ReadonlyMap<string, number>
  readonly packets: PassCounts
}

export type TrackedState = "established" | "closing" | "closed"

/** The table of one interface and family. */
export interface PassTableApi extends Omit<TableApi<PassLink, PassEntry>, "check"> {
  /** Returns the hops of a table that is still in effect, such as the previous speaker's, by Service address. */
  readHops(): NetworkResult<ReadonlyMap<string, readonly string[]>>
  /** Fails if the table is gone, or if somebody has loaded a saved copy. */
  read(): NetworkResult<PassReadings>
  /**
   * Calls `visit` for each TCP connection that this node has seen in both directions, and forgets those for which it returns true.
   * Fails if conntrack has over 500,000 entries.
   */
  scanConnections(
    visit: (source: string, destination: string, state: TrackedState, isTranslated: boolean) => boolean,
  ): NetworkResult<void>
}

/** Returns access to a table. That of the interface with the node's InternalIP has no `interfaceName`. */
export type PassTableOpener = (family: "ipv4" | "ipv6", interfaceName?: string) => PassTableApi
