import type { SessionFaults } from "../config/cluster-api.ts"
import type { HostBitsCidr } from "../config/host-bits.ts"
import type { BgpMode } from "../config/modes.ts"
import type { AllocationVerdict } from "../decisions/allocation/outcome.ts"
import type { AllocationReason } from "../decisions/allocation/reasons.ts"
import type { ServiceVerdict } from "../decisions/announcement/service.ts"
import type { EndpointSliceEntry, ParsedNode, ParsedService } from "../config/objects.ts"
import type { Pool } from "../config/snapshot.ts"
import type { Ip } from "../protocols/ip.ts"
import type { HealthFinding } from "./health-finding.ts"
import type { ConnectionAttempt, Observations, ServicePort, ObservedBgpSession } from "./observations.ts"

/** The state and probe results from which one Service is diagnosed. */
export interface DiagnosisInput {
  readonly service: ParsedService
  readonly endpoints: readonly EndpointSliceEntry[]
  /** Pod names by endpoint address. */
  readonly pods: ReadonlyMap<string, string>
  readonly installNamespace: string
  readonly balancer: Balancer
  readonly allocation: AllocationState
  /** The Services that have an address and the same sharing key. */
  readonly sharers?: readonly ParsedService[]
  /** The controller's Event about a write of the Service's status that the API server refused. */
  readonly refusedWrite?: string
  /** The newest Event in which the controller says why it assigns no address, if `allocation` may not tell. */
  readonly failureEvent?: { readonly reason: string; readonly message: string }
  /** True if the ServiceLB of k3s is known to manage the Service too. It is looked up only where no history would show it. */
  readonly hasServiceLb?: boolean
  readonly announced: ServiceAnnouncers
  /** The aggregated routes to a Local Service that nodes without its endpoints advertise too. */
  readonly aggregates: readonly {
    readonly address: string
    readonly prefix: string
    readonly nodes: readonly string[]
  }[]
  /** The pool of the Service's addresses, if any. */
  readonly pool?: Pool
  /** The BGP sessions of the announcing nodes. Absent if their state is unknown. */
  readonly sessions?: readonly NodeSession[]
  /** The names of the BGPPeers whose address is each node's default gateway. */
  readonly gatewayPeers?: readonly string[]
  /** The name of the Secret that has the password, by BGPPeer. */
  readonly passwordSecrets?: ReadonlyMap<string, string>
  /** Validation errors of the current configuration. Empty if it is valid. */
  readonly configurationErrors: readonly string[]
  /** The finding that the last of those errors comes from, if only the metrics show a stale configuration. */
  readonly staleReport?: HealthFinding
  readonly controller: "runs" | "does-not-run" | "not-known"
  /** The number of speakers that are ready or respond. Absent if unknown. */
  readonly runningSpeakers?: number
  /** The findings about Troupe itself, its nodes and its sessions. */
  readonly findings: readonly HealthFinding[]
  /** True if a speaker or a status object confirms `announced`. Otherwise it is only computed. */
  readonly isConfirmed: boolean
  readonly nodes: ReadonlyMap<string, ParsedNode>
  readonly pools: readonly Pool[]
  /** The CIDRs with host bits in all pools. */
  readonly hostBits: readonly HostBitsCidr[]
  /** The Service's `spec.loadBalancerSourceRanges`. */
  readonly sourceRanges: readonly string[]
  /** The Service's `spec.externalIPs`. */
  readonly externalIPs: readonly string[]
  /** The Service ports that have at least one endpoint in an EndpointSlice, with the endpoints' ports. */
  readonly backedPorts: readonly (ServicePort & { readonly isIpv6: boolean; readonly targetPorts: readonly number[] })[]
  /** The names of all BGPPeers. */
  readonly peers: readonly string[]
  /** Resources that the daemons ignore because they are in another namespace. */
  readonly misplaced: readonly { readonly kind: string; readonly namespace: string; readonly name: string }[]
  /** The nodes that have a speaker, whether it responded or not. */
  readonly speakers: readonly string[]
  /** For each node, the other speakers that it does not consider alive in gossip. */
  readonly lostMembers: ReadonlyMap<string, readonly string[]>
  /** Pairs of nodes whose speakers are both running, although one no longer sees the other in gossip. */
  readonly gossipPartitions: readonly (readonly [string, string])[]
  /** The error of each speaker that did not respond, by node. */
  readonly silentSpeakers: ReadonlyMap<string, string>
  readonly disruptions: readonly Disruption[]
  /** The running daemons whose history could not be read. */
  readonly missingHistories: readonly string[]
  readonly network: NetworkEvidence
  /** The time of the snapshot, in Unix milliseconds. */
  readonly nowMs: number
  /** A client's address, as given by `--from`. */
  readonly client?: Ip
  /** True with `--from nodes`: the command does not connect. */
  readonly isFromNodes?: boolean
  readonly machine?: ClientMachine
  /** Absent if none of MetalLB's daemons runs. `speakers` never has its nodes. */
  readonly metallb?: MetallbState
}

/** What a message or a fix must know about the installed load balancer. */
export interface Balancer {
  /** "Troupe" as soon as one of its speakers runs. */
  readonly name: "Troupe" | "MetalLB"
  /** The prefix of the Service annotations that the controller reads. */
  readonly annotationPrefix: string
  /** The arguments with which `kubectl logs` finds the controller. */
  readonly controller: readonly string[]
  /** True if the controller understands a request for a host part. */
  readonly hasHostParts: boolean
  /** The `--mode` of `troupe config check` that has its rules. Absent for the default. */
  readonly mode?: BgpMode
}

/** MetalLB's daemons. They answer no request of the command. */
export interface MetallbDaemons {
  /** The name of each speaker's Pod, by node. */
  readonly speakers: ReadonlyMap<string, string>
  /** The controller as an argument of kubectl, such as `pod/controller-x`. Absent if it is not MetalLB's. */
  readonly controller?: string
  /** True if other nodes run Troupe's speakers. */
  readonly isMixed: boolean
  /** The image's tag. */
  readonly version: string
  readonly backend: "native" | "frr" | "frr-k8s"
  /** The Pod in which FRR runs, by node. */
  readonly frrPods: ReadonlyMap<string, { readonly namespace: string; readonly name: string }>
}

/** MetalLB's daemons, and what they report about one Service. Older versions report less. */
export interface MetallbState extends MetallbDaemons {
  /** The Service's requests with another prefix. `DiagnosisInput.service` lacks them. */
  readonly ignoredAnnotations: ParsedService["annotations"]
  /** True if the speakers may have rejected the configuration, although no object says so. */
  readonly mayBeStale: boolean
  /** The cordoned nodes, if this version announces nothing from them. */
  readonly cordoned: readonly string[]
  /** True if this version's metrics would tell more, and could not be read. */
  readonly lacksMetrics: boolean
  /** True if the speakers' logs would show a session that fails. Only the native backend logs each attempt. */
  readonly hasSessionLogs: boolean
  /** The ServiceL2Statuses. No interfaces means all. */
  readonly layer2: readonly { readonly node: string; readonly interfaces: readonly string[] }[]
  /** The nodes that compete for the layer 2 announcement. Empty if one node has it to itself. */
  readonly rivals: readonly string[]
  /** The Warning Events, the newest first. */
  readonly events: readonly { readonly reason: string; readonly message: string }[]
}

/** An entry of the ARP or NDP cache of the command's machine. */
export interface Neighbor {
  readonly address: string
  /** Empty if nobody has answered. */
  readonly mac: string
  readonly device: string
  /** True if the entry had a MAC before the command connected. */
  readonly wasCached?: boolean
}

/** The machine from which the command can connect to Services. */
export interface ClientMachine {
  /** `pod` is a Pod of this cluster, and `lab` the client of a local test cluster. */
  readonly kind: "host" | "pod" | "lab"
  /** Its addresses with their prefix lengths, such as `192.0.2.100/24`. */
  readonly addresses: readonly string[]
}

/** An address of the Service, and one of its TCP or UDP ports. */
export interface ClientTarget extends ServicePort {
  readonly address: string
}

/** The result of the command's own connection. A datagram is `accepted` if it gets any reply. */
export interface ClientConnection extends ClientTarget, Pick<ConnectionAttempt, "outcome"> {
  /** What followed the client's FIN on a TCP connection: the server's data or FIN, a RST, or nothing. */
  readonly ending?: "answered" | "reset" | "silent"
  /** Why the port got fewer connections than planned: the server speaks first, or the later ones ran into a limit. */
  readonly stoppedBy?: "greeting" | "limit"
  /** The system's error code, such as `EHOSTUNREACH`. */
  readonly error?: string
  /** Absent if the machine could not send, for example without a route. */
  readonly source?: { readonly address: string; readonly port: number }
  /** The machine's ARP entry for the address. Empty if it is unresolved, and absent if none can be read. */
  readonly mac?: string
  /** True if that entry existed before, so that the connection needed no ARP request. */
  readonly wasCached?: boolean
}

/** Another Service, which has the requested address only because its own request is refused. */
export interface Slip {
  readonly service: ParsedService
  readonly reason: AllocationReason
}

/** The addresses that the controller would allocate to a Service, or the reason why it would not process the Service. */
export type AllocationState =
  /** The allocation decision that the controller would make for the Service now. */
  | { readonly kind: "decided"; readonly verdict: AllocationVerdict; readonly slip?: Slip }
  | { readonly kind: "other-class"; readonly serviceClass: string }
  /** The pool configuration is invalid. Each error message names its object. */
  | { readonly kind: "no-valid-pools"; readonly errors: readonly string[] }

/** The nodes that announce one Service, and the reasons why each node does or does not announce it. */
export interface ServiceAnnouncers {
  /** The node that answers ARP and NDP. */
  readonly layer2?: { readonly node: string; readonly interfaces: "all" | readonly string[] }
  /** True if `layer2.node` answers with the MAC of a node whose speaker is gone, so that the traffic goes there. */
  readonly isStandIn?: true
  /** The advertised routes, sorted by node. Their readers rely on that order. */
  readonly bgp: readonly { readonly node: string; readonly prefix: string; readonly peers: readonly string[] }[]
  /** By node name, whether and why the node announces the Service. Nodes without a speaker or a configuration are omitted. */
  readonly verdicts: ReadonlyMap<string, ServiceVerdict>
}

/**
 * What the command knows of a BGP session on a node: from the speaker's status, a BGPSessionState or MetalLB's reports.
 * Only the speaker knows all fields.
 */
export type NodeSession = {
  readonly node: string
  /** The node's time, in Unix milliseconds, if its speaker responded. */
  readonly nowMs?: number
  /** The state of BFD, such as `up`. Absent if the session has no BFD. */
  readonly bfd?: string
  /** True if BFD is down because another program has its port. */
  readonly bfdPortTaken?: true
  /** True if BFD runs without the router's Echo packets, because they did not return to it. */
  readonly refusesEcho?: true
  /** The state in MetalLB's words, such as `Active`. Absent for Troupe's sessions. */
  readonly metallbState?: string
} & SessionFaults &
  Pick<ObservedBgpSession, "peer" | "address" | "state"> &
  Partial<ObservedBgpSession>

/** A recent event from the daemons' history that affected clients of the Service. */
export interface Disruption {
  readonly kind: "overwritten" | "withdrawn" | "moved" | "session-lost"
  /**
   * The name of the node that stopped announcing the Service's address or lost a BGP session.
   * For an `overwritten` event, it is instead the field manager that overwrote the Service's status.
   * Empty if unknown.
   */
  readonly by: string
  readonly reason: string
  readonly agoMs: number
}

/** The results of the probes, or the reason why none were run. */
export type NetworkEvidence =
  | {
      readonly kind: "probed"
      readonly observations: readonly Observations[]
      readonly connections?: readonly ClientConnection[]
      /** The entries of the Service's addresses and of the nodes'. They are read only beside MetalLB. */
      readonly neighbors?: readonly Neighbor[]
    }
  /** Nothing was probed, and `reason` says why. */
  | { readonly kind: "skipped"; readonly reason: string }
