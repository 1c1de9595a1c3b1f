// The API of the nftables table for connection draining. `io/pass-table.ts` implements it.
import { crc32 } from "node:zlib"
import type { NetworkResult } from "./host-network.ts"

/** The most nodes that a packet visits. */
export const maxHops = 7

/** No host has these (RFC 6890, RFC 6666). A firewall that lets only the nodes' addresses out therefore drops probes too. */
export const probeAddresses = {
  ipv4: { source: "192.0.0.8", destination: "192.0.0.80" },
  ipv6: { source: "100::8", destination: "100::80" },
} as const

/** Returns the source port by which a table tells its probes from those of another installation. */
export const getProbePort = (tableName: string): number => 0xc000 | (crc32(tableName) & 0x3fff)

/** The contents of one family's table. All addresses are canonical text of that family. */
export interface PassTable {
  /** The only interface on which packets are passed. */
  readonly interfaceIndex: number
  /** The node address for each MAC of the other nodes. A packet that one of them has passed here goes back to it. */
  readonly peers: ReadonlyMap<string, string>
  /** For each Service address, the nodes that a packet of an unknown connection visits, in order. The list may be empty. */
  readonly hops: ReadonlyMap<string, readonly string[]>
}

export interface PassReadings {
  /** The time since a probe came back, by node address. */
  readonly answeredAgoMs: ReadonlyMap<string, number>
  /** The packets that this node has passed on since the table was created. */
  readonly passedPackets: number
}

/** One family's table. Each call needs CAP_NET_ADMIN. */
export interface PassTableApi {
  /** Returns the hops of a table that is still in effect, such as the previous speaker's. */
  readHops(): NetworkResult<PassTable["hops"]>
  /**
   * Writes the table in one transaction. It stays in effect for 90 s. With `before`, only the difference is written, which
   * fails if somebody else has changed or deleted the table.
   */
  write(table: PassTable, before?: PassTable): NetworkResult<void>
  /** Fails with ENOENT if the table is gone. */
  read(): NetworkResult<PassReadings>
  /** Deletes the table, if it exists. */
  remove(): NetworkResult<void>
  /** Calls `visit` for each established TCP connection that this node tracks. Fails if conntrack has over 500,000 entries. */
  scanConnections(visit: (source: string, destination: string) => void): NetworkResult<void>
}
