import type {
  NodeDiagnosticProbeResults,
  DiagnosticProbeRequestOptions,
  DiagnosticProbeName,
  ServicePort,
} from "../../diagnosis/observations.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { BgpSessionReport } from "../session/messages.ts"

/** A request from the /debug/probe endpoint to run diagnostic network probes for one Service. */
export interface RunDiagnosticProbesCommand {
  readonly kind: "run-probes"
  /** The Service, as `namespace/name`. */
  readonly service: string
  readonly probeNames: readonly DiagnosticProbeName[]
  readonly targets?: DiagnosticProbeRequestOptions
  readonly replyTo: ActorRef<RunDiagnosticProbesReply>
}

/** The reply to a `RunDiagnosticProbesCommand`. */
export type RunDiagnosticProbesReply =
  | { readonly kind: "observed"; readonly observations: NodeDiagnosticProbeResults }
  /** This speaker manages no Service of that name. */
  | { readonly kind: "unknown-service" }

/** The names of the `troupe diagnose` probes that run in a worker thread. Reading ARP and NDP statistics needs no such thread. */
export type ActiveNetworkProbeName = Exclude<DiagnosticProbeName, ArpNdpStatisticName>
export type ArpNdpStatisticName = "receivedRequests" | "clients"

/** A request to the probe thread to run probes. The thread sends packets only to the addresses in `subject`. */
export interface RunNetworkProbesRequest {
  readonly kind: "observe"
  readonly probeNames: readonly ActiveNetworkProbeName[]
  readonly subject: ServiceDiagnosticProbeTargets
  readonly replyTo: ActorRef<NetworkProbeResultsReply>
}

export interface NetworkProbeResultsReply {
  readonly kind: "observations"
  readonly answers: NodeDiagnosticProbeResults["answers"]
}

/** Everything that the probes of one Service may send packets to. */
export interface ServiceDiagnosticProbeTargets {
  readonly addresses: readonly string[]
  /** The Service's TCP and UDP ports. */
  readonly ports: readonly ServicePort[]
  readonly endpoints: readonly ServiceEndpointToProbe[]
  /** The number of endpoint ports that are not probed, because there are more than the limit. */
  readonly omittedEndpoints: number
  /** The node that should answer ARP and NDP, if one is known. */
  readonly leader?: AnnouncingNode
  /** The IP addresses of one node that announces the Service by BGP. Used to test that node directly, bypassing routers. */
  readonly nextHopAddresses: readonly string[]
  readonly sessions: readonly BgpSessionReport[]
}

/** One TCP port of an endpoint. */
export interface ServiceEndpointToProbe {
  readonly address: string
  readonly port: number
  readonly node?: string
  readonly ready: boolean
}

/** The node that answers ARP and NDP for the Service. */
export interface AnnouncingNode {
  readonly node: string
  readonly isThisNode: boolean
  /** The announcing node's own addresses. Empty if unknown. */
  readonly addresses: readonly string[]
  /** The MACs from the node's gossip metadata. Empty if unknown. */
  readonly macs: readonly string[]
  /** The interfaces on which the node announces the Service. Absent means all. */
  readonly interfaces?: readonly string[]
}
