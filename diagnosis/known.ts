import type { AllocationVerdict } from "../decisions/allocation/outcome.ts"
import type { ServiceVerdict } from "../decisions/announcement/service.ts"
import type { Endpoint, ServiceFacts } from "../config/facts.ts"
import type { Pool } from "../config/snapshot.ts"
import type { Ip } from "../protocols/ip.ts"
import type { Observations, SessionSeen } from "./observations.ts"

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
  /** Who wrote the Service's status, by the names of field managers. */
  readonly statusWriters: readonly string[]
  /** Nodes whose speaker should run, and said nothing; each with its sentence. */
  readonly silentSpeakers: ReadonlyMap<string, string>
  /** Announcements that began lately, the newest first, by Events. */
  readonly changes: readonly Change[]
  readonly network: Network
  /** Unix milliseconds when all this was so. */
  readonly nowMs: number
  /** A client's address, for the way back. */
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
export type KnownSession = { readonly node: string } & Pick<SessionSeen, "peer" | "address" | "state"> &
  Partial<SessionSeen>

export interface Change {
  readonly node: string
  /** How often, and how long ago the last time. */
  readonly times: number
  readonly lastAgoMs: number
}

export type Network =
  | { readonly kind: "asked"; readonly observations: readonly Observations[] }
  /** `because` ends the sentence "not looked at the network: …". */
  | { readonly kind: "not-asked"; readonly because: string }
