// The API of the nftables tables that avoid the Pods of dead nodes and answer ping. `io/nat-tables.ts` implements it.
// Addresses are canonical text of the table's family.
import type { NetworkResult } from "./host-network.ts"

export const portProtocols = { TCP: 6, UDP: 17, SCTP: 132 } as const
export type PortProtocol = keyof typeof portProtocols

export interface SourceRange {
  readonly address: string
  readonly length: number
}

/** The clients that a Service admits. */
export type Sources = "all" | readonly SourceRange[]

/** A port of a Service address that has Pods on dead nodes. */
export interface AvoidedPort {
  readonly address: string
  readonly protocol: PortProtocol
  readonly port: number
  /** A new connection that kube-proxy sends to one of them is dropped. */
  readonly dead: readonly string[]
  /** Where new connections go before kube-proxy chooses. Absent if that could differ from kube-proxy's own choice. */
  readonly detour?: {
    readonly sources: Sources
    readonly pods: readonly { readonly address: string; readonly port: number }[]
  }
}

export interface PingRules {
  readonly addresses: Map<string, Sources>
  /** The interfaces that have an address with which the kernel can take a request. */
  readonly interfaces: readonly string[]
  /** An address of this node, which takes the requests from all other interfaces. */
  readonly fallback: string | undefined
}

/** One table. Each call needs CAP_NET_ADMIN. A write is one transaction, and its rules act for 90 s. */
export interface NatTableApi<Rules> {
  /**
   * Gives the table these rules. Undefined deletes it. For ping, `toggled` promises that since the last write only these
   * addresses have come or gone, and that they have no source ranges.
   */
  write(rules: Rules | undefined, toggled?: readonly string[]): NetworkResult<void>
  renew(): NetworkResult<void>
  /** Fails with ESTALE if the kernel has not what was last written, or has a table although none was. */
  check(): NetworkResult<void>
}

/** What conntrack knows of a translated connection. */
export interface Flow {
  readonly protocol: PortProtocol | "ICMP"
  /** Where the client has sent it. The port of a ping is 0. */
  readonly address: string
  readonly port: number
  /** Where it goes. */
  readonly target: string
}

export interface NatTables {
  readonly avoidance: NatTableApi<readonly AvoidedPort[]>
  readonly ping: NatTableApi<PingRules>
  /** Deletes the conntrack entries of this kind that `isStale` accepts, so that their next packet meets the rules again. */
  readonly forgetFlows: (kind: "unanswered" | "udp" | "ping", isStale: (flow: Flow) => boolean) => NetworkResult<void>
}

export type NatTablesOpener = (family: "ipv4" | "ipv6") => NatTables
