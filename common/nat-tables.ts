// The API of the nftables tables that avoid Pods, answer ping, end loops and lead to the API server.
// `io/nftables/nat-tables.ts` implements it.
// Addresses are canonical text of the table's family.
import type { NetworkResult } from "./host-network.ts"
import type { TableApi } from "./table-api.ts"

export const portProtocols = { TCP: 6, UDP: 17, SCTP: 132 } as const
export type PortProtocol = keyof typeof portProtocols

/** With this mark, kube-proxy masquerades a connection, and lets it through the chain FORWARD. */
export const masqueradeMark = 0x4000
/** How many new clients of one address are remembered each second. Forged ones then leave room for other addresses. */
export const clientsPerSecond = 1_000

export interface SourceRange {
  readonly address: string
  readonly length: number
}

/** The clients that a Service admits. */
export type Sources = "all" | readonly SourceRange[]

export interface Target {
  readonly address: string
  readonly port: number
}

/** A Service address that has Pods to avoid. */
export interface AvoidedAddress {
  /** A new connection that kube-proxy sends to one of them is dropped, and its client is detoured. */
  readonly dead: readonly string[]
  /** A client that kube-proxy sends to one of these is detoured too. Empty if its choice is not random. */
  readonly living: readonly string[]
  readonly ports: readonly {
    readonly protocol: PortProtocol
    readonly port: number
    /** True if each client is to stay with one Pod. */
    readonly isSticky: boolean
    /** Where a detoured client goes. Without any, its next attempt meets kube-proxy again. */
    readonly targets: readonly Target[]
  }[]
}

/** The packets that the rules of avoidance have seen. */
interface AvoidanceCounts {
  /** Those that kube-proxy had translated. */
  readonly seen: number
  /** Those whose client was not remembered, for lack of room. */
  readonly crowded: number
}

export interface PingHead {
  /** The interfaces that have an address with which the kernel can take a request. */
  readonly interfaces: readonly string[]
  /** An address of this node, which takes the requests from all other interfaces. */
  readonly fallback: string | undefined
}

/** What conntrack knows of a connection. */
export interface Flow {
  readonly protocol: PortProtocol | "ICMP"
  /** Where the client has sent it. The port of a ping is 0. */
  readonly address: string
  readonly port: number
  /** Where it goes. */
  readonly target: string
}

export interface NatTables {
  readonly avoidance: TableApi<null, AvoidedAddress>
  readonly ping: TableApi<PingHead, Sources>
  /** Its head lists the interfaces with a BGP session, and its entries are the addresses that this node advertises. */
  readonly loop: TableApi<readonly string[], true>
  /** Its head is the address of this node's API server, and its entry has the ports that lead there. */
  readonly apiServer: TableApi<string, readonly number[]>
  readonly readCounts: () => NetworkResult<AvoidanceCounts>
  /** Deletes the conntrack entries of this kind that `isStale` accepts, so that their next packet meets the rules again. Only
   * `untranslated` selects TCP flows without DNAT. */
  readonly forgetFlows: (
    kind: "unanswered" | "tcp" | "untranslated" | "udp" | "ping",
    isStale: (flow: Flow) => boolean,
  ) => NetworkResult<void>
}

export type NatTablesOpener = (family: "ipv4" | "ipv6") => NatTables

/** A SYN that has been sent as for a client. The handshake is never completed, so the application sees nothing. */
export interface SynProbe {
  isAccepted(): boolean
  close(): void
}
