import type { AllocationVerdict } from "../decisions/allocation/outcome.ts"
import type { ServiceVerdict } from "../decisions/announcement/service.ts"
import type { Endpoint, NodeFacts, ServiceFacts } from "../config/facts.ts"
import type { Pool } from "../config/snapshot.ts"
import type { Family, Ip } from "../protocols/ip.ts"
import type { Observations, ServicePort, SessionSeen } from "./observations.ts"

/** Everything that is known of one Service when it is judged. */
export interface Known {
  readonly service: ServiceFacts
  readonly endpoints: readonly Endpoint[]
  /** Names of Pods by their address. What is not in it is called by its address. */
  readonly pods: ReadonlyMap<string, string>
  /** Where our resources are: for commands in `fix`. */
  readonly home: string
  readonly allocation: Allocation
  readonly announced: Announced
  /** Of the Service's addresses. Absent: it has none, or no pool has them. */
  readonly pool?: Pool
  /** Of the nodes that announce by BGP. Absent: nobody knows how they stand. */
  readonly sessions?: readonly KnownSession[]
  /** The newest configuration is not in force; each says why, with its object. Empty: it is. */
  readonly configurationFaults: readonly string[]
  readonly controller: "runs" | "does-not-run" | "not-known"
  readonly nodes: ReadonlyMap<string, NodeFacts>
  readonly pools: readonly Pool[]
  /** `spec.loadBalancerSourceRanges`. */
  readonly sourceRanges: readonly string[]
  /** The ports of the Service for which an EndpointSlice has endpoints. */
  readonly backedPorts: readonly (ServicePort & { readonly isIpv6: boolean })[]
  /** The names of all BGPPeers. */
  readonly peers: readonly string[]
  /** Resources that the daemons ignore because they are in another namespace. */
  readonly misplaced: readonly { readonly kind: string; readonly namespace: string; readonly name: string }[]
  /** The nodes that have a speaker, whether it responded or not. */
  readonly speakers: readonly string[]
  /** By node, the other speakers that are not alive in its gossip view. */
  readonly lostMembers: ReadonlyMap<string, readonly string[]>
  /** Pairs of nodes whose speakers both respond, although one has lost the other in gossip. */
  readonly gossipCuts: readonly (readonly [string, string])[]
  /** Nodes whose speaker should run, and said nothing; each with its sentence. */
  readonly silentSpeakers: ReadonlyMap<string, string>
  readonly disruptions: readonly Disruption[]
  /** The running daemons whose history could not be read. */
  readonly missingHistories: readonly string[]
  readonly network: Network
  /** Unix milliseconds when all this was so. */
  readonly nowMs: number
  /** A client's address, as given by `--from`. */
  readonly client?: Ip
}

export type Allocation =
  /** What the controller would decide now. */
  | { readonly kind: "decided"; readonly verdict: AllocationVerdict }
  | { readonly kind: "other-class"; readonly theirs: string }
  /** No pool is valid; each text names its object. */
  | { readonly kind: "no-valid-pools"; readonly faults: readonly string[] }

/** Who announces one Service, and by which rules. */
export interface Announced {
  /** The node that answers ARP and NDP. */
  readonly layer2?: { readonly node: string; readonly interfaces: "all" | readonly string[] }
  /** In node order. */
  readonly bgp: readonly { readonly node: string; readonly prefix: string; readonly peers: readonly string[] }[]
  /** By node, for those that have a speaker and a configuration. */
  readonly verdicts: ReadonlyMap<string, ServiceVerdict>
}

/** As much of it as was told: an object of the cluster says less than a speaker. */
export type KnownSession = { readonly node: string; readonly families?: readonly Family[] } & Pick<
  SessionSeen,
  "peer" | "address" | "state"
> &
  Partial<SessionSeen>

/** A recent event from the daemons' history that affected clients of the Service. */
export interface Disruption {
  readonly kind: "overwritten" | "withdrawn" | "moved" | "session-lost"
  /** The node. For `overwritten` it is the field manager, or empty if that is not known. */
  readonly by: string
  readonly reason: string
  readonly agoMs: number
}

export type Network =
  | { readonly kind: "asked"; readonly observations: readonly Observations[] }
  /** Nothing was probed, for the reason in `because`. */
  | { readonly kind: "not-asked"; readonly because: string }
