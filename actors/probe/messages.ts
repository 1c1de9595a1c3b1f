import type { Observations, ProbeTargets, ProbeName, ServicePort } from "../../diagnosis/observations.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { BgpSessionReport } from "../session/messages.ts"

/** A request from the /debug/probe endpoint to run diagnostic network probes for one Service. */
export interface ProbeCommand {
  readonly kind: "run-probes"
  /** The Service, as `namespace/name`. */
  readonly service: string
  readonly probeNames: readonly ProbeName[]
  readonly targets?: ProbeTargets
  readonly replyTo: ActorRef<ProbeReply>
}

/** The reply to a `ProbeCommand`. */
export type ProbeReply =
  | { readonly kind: "observed"; readonly observations: Observations }
  /** This speaker manages no Service of that name. */
  | { readonly kind: "unknown-service" }

/** The names of the `troupe diagnose` probes that run in a worker thread. Reading ARP and NDP statistics needs no such thread. */
export type ObserverProbeName = Exclude<ProbeName, ArrivalProbeName>
export type ArrivalProbeName = "receivedRequests" | "clients"

/** A request to the probe thread to run probes. The thread sends packets only to the addresses in `subject`. */
export interface ObserverRequest {
  readonly kind: "observe"
  readonly probeNames: readonly ObserverProbeName[]
  readonly subject: ProbeSubject
  readonly replyTo: ActorRef<ObserverReply>
}

export interface ObserverReply {
  readonly kind: "observations"
  readonly answers: Observations["answers"]
}

/** Everything that the probes of one Service may send packets to. */
export interface ProbeSubject {
  readonly addresses: readonly string[]
  /** The Service's TCP and UDP ports. */
  readonly ports: readonly ServicePort[]
  readonly endpoints: readonly EndpointTarget[]
  /** The number of endpoint ports that are not probed, because there are more than the limit. */
  readonly omittedEndpoints: number
  /** The node that should answer ARP and NDP, if one is known. */
  readonly leader?: AnnouncingNode
  /** The IP addresses of one node that announces the Service by BGP. Used to test that node directly, bypassing routers. */
  readonly nextHopAddresses: readonly string[]
  /** The ID of the watch that the probe `handshakes` ends. */
  readonly watch?: string
  readonly sessions: readonly BgpSessionReport[]
}

/** One TCP port of an endpoint. */
export interface EndpointTarget {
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
