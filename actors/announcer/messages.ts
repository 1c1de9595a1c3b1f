import type { Member, Members } from "../../cluster/messages.ts"
import type { WitnessReport } from "../../cluster/witness/messages.ts"
import type { Snapshot } from "../../config/snapshot.ts"
import type { WorkCounts } from "../../common/work-meter.ts"
import type { ServiceKey } from "../../config/facts.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { SavedState } from "../../supervision/desired-state.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { ApiMessage } from "../api.ts"
import type { PeersStatus } from "../peers/messages.ts"
import type { AboutService } from "./about-service.ts"
import type { DrainStatus, Prepared } from "./drain-messages.ts"
import type { Layer2Address, Layer2Happened, Layer2Header, Layer2Report, Layer2WireReport } from "../layer2/messages.ts"
import type { OnSplit } from "./yield-to-witness.ts"
import type { ServiceVerdict } from "../../decisions/announcement/service.ts"
import type { NodeFault } from "../../decisions/announcement/node-eligibility.ts"
import type { Protocol } from "../../decisions/announcement/transition.ts"
import type { Withdrawal } from "../../decisions/announcement/withdrawal.ts"

/** What the announcer hears from others. */
export type AnnouncerCommand =
  | ApiMessage
  /** The API actor is no more; the next one tells everything again. */
  | { readonly kind: "api-gone" }
  | Members
  | Layer2Report
  | Layer2Happened
  | WitnessReport
  /** A new incarnation, which knows nothing. */
  | { readonly kind: "thread-started"; readonly thread: "gossip" | "layer2" | "witness" }
  /** These two have begun anew, and know nothing. */
  | { readonly kind: "peers-started" }
  | { readonly kind: "reports-started" }
  /** The last valid configuration before the announcer crashed. It is in force if the present one is not valid. */
  | { readonly kind: "last-valid"; readonly snapshot: Snapshot }
  /** The last table before the announcer crashed. A thread that starts before the first decisions gets this table. */
  | { readonly kind: "last-told"; readonly saved: SavedState<Layer2Header, Ip, Layer2Address> | undefined }
  /** What `troupe drain` has asked for; told again to each new announcer. */
  | { readonly kind: "drain"; readonly drained: boolean }
  /** `bgp`: how BGP peers stand, for the same answer. */
  | { readonly kind: "drain-status"; readonly replyTo: ActorRef<DrainStatus>; readonly bgp: PeersStatus }
  /** The speaker is about to end: hand everything over. BGP is not told; its thread says good-bye itself. */
  | { readonly kind: "leave"; readonly replyTo: ActorRef<Prepared> }
  | { readonly kind: "about-service"; readonly key: ServiceKey; readonly replyTo: ActorRef<AboutService> }
  | {
      readonly kind: "status"
      readonly query?: StatusQuery
      readonly replyTo: ActorRef<SpeakerStatus>
      readonly bgp: PeersStatus
    }
  | { readonly kind: "metrics"; readonly replyTo: ActorRef<SpeakerMetrics>; readonly bgp: PeersStatus }

/** Selects the Services of a status. The default is the first page of all Services. */
export interface StatusQuery {
  /** One Service. Its reasons name every node; on a page of a large cluster they name only the best-ranked ones. */
  readonly service?: ServiceKey
  /** `announced` selects the Services that this node announces. */
  readonly services?: "none" | "announced" | "all"
  /** The `continue` of the previous page. */
  readonly continue?: string
}

/** What this speaker does and why, for people. Plain data; no secrets. */
export interface SpeakerStatus extends PeersStatus {
  readonly node: string
  /** Everything that the API server had was told once. */
  readonly synced: boolean
  /** Why this node may not announce, as that it is drained. Absent: it may. */
  readonly fault?: NodeFault
  /** The last word on the connection to the API server. */
  readonly connection?: { readonly connected: boolean; readonly reason: string }
  readonly configuration: ConfigurationStatus
  readonly gossip: "off" | "unknown" | GossipStatus
  /** What this node waits for before it has joined all other speakers. Absent: it has joined them. */
  readonly missingToJoin?: string
  /** Of this node, as the layer 2 thread sees them. */
  readonly interfaces: readonly string[]
  /** Members that hear each other on the wire take over from one another before gossip knows. Absent: not looked at. */
  readonly liveness?: LivenessStatus
  /** Absent: no L2Advertisement asks for an election policy. */
  readonly policies?: PoliciesStatus
  /** Absent: there is none. */
  readonly witness?: WitnessStatus
  /** How many Services this speaker knows, and how many it announces by each protocol. */
  readonly counts: Readonly<Record<"services" | Protocol, number>>
  /** One page of the Services that the query selects, in key order. */
  readonly services: readonly ServiceStatus[]
  /** Requests the next page. Absent on the last page. */
  readonly continue?: string
}

export interface PoliciesStatus {
  readonly state: "on" | "off"
  /** Why they are off. */
  readonly reason?: string
  /** What this node claims by the policy `sticky`, whether it finds room in gossip or not. */
  readonly claims: number
}

export interface WitnessStatus extends Omit<WitnessReport, "kind"> {
  readonly onSplit: OnSplit
  /** Not answered for, because of a newer claim. */
  readonly left: readonly string[]
}

export interface LivenessStatus {
  readonly state: "on" | "off"
  /** Why it is off. */
  readonly reason?: string
  readonly wire?: Layer2WireReport
}

interface ConfigurationStatus {
  readonly loaded: boolean
  /** The newest resources are not in force; `faults` says why. */
  readonly stale: boolean
  readonly faults: readonly string[]
}

interface GossipStatus {
  /** In a large ring only some members, those that are not alive first. */
  readonly members: readonly Member[]
  /** How many members are left out, and how many of those are alive. Absent if all are listed. */
  readonly omitted?: { readonly members: number; readonly alive: number }
  /** Names of those that elections count with. */
  readonly speakers: readonly string[]
  readonly settled: boolean
}

export interface ServiceStatus {
  readonly key: ServiceKey
  readonly ips: readonly string[]
  readonly pool?: string
  /** The rules that come before the protocols, in words. */
  readonly reasons: readonly string[]
  readonly bgp: ProtocolStatus
  readonly layer2: ProtocolStatus & {
    readonly interfaces?: "all" | readonly string[]
    readonly leader?: string
  }
  /** All of it as data. */
  readonly verdict: ServiceVerdict
}

interface ProtocolStatus {
  readonly announced: boolean
  readonly withheld?: Withdrawal
  readonly reasons: readonly string[]
}

/** The numbers behind the metrics; names and labels are given where they are exported. */
export interface SpeakerMetrics extends PeersStatus {
  readonly node: string
  readonly announced: readonly { readonly service: ServiceKey; readonly protocol: Protocol; readonly ip: string }[]
  /** Why this node may not announce; absent: it may. */
  readonly fault?: NodeFault
  /** Addresses that another node leads now: `heard` to have taken them, or nobody was in time. */
  readonly handOvers: { readonly heard: number; readonly unheard: number }
  readonly layer2: Pick<Layer2Report, "requestsReceived" | "responsesSent" | "gratuitousSent" | "dropped" | "wire">
  readonly policies?: PoliciesStatus
  readonly witness?: WitnessStatus
  /** Facts handled, one for each change of a Service, a node or the configuration. */
  readonly updates: number
  readonly updateErrors: number
  readonly configurationLoaded: boolean
  readonly configurationStale: boolean
  readonly deciding?: WorkCounts
  readonly configuring?: WorkCounts
}
