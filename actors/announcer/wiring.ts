import type { GossipCommand } from "../../cluster/messages.ts"
import type { ClusterApi } from "../../config/cluster-api.ts"
import type { ServiceKey } from "../../config/facts.ts"
import type { Snapshot } from "../../config/snapshot.ts"
import type { Resync } from "../../supervision/desired-state.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { HistoryCommand } from "../history/messages.ts"
import type { Layer2Command, Layer2Table } from "../layer2/messages.ts"
import type { PeersCommand } from "../peers/messages.ts"
import type { ReportsCommand } from "../reports/messages.ts"
import type { WitnessLink } from "./yield-to-witness.ts"
import type { AnnouncerCommand } from "./messages.ts"
import type { Decided } from "./service.ts"

/** What the announcer is given when it starts: its settings, and whom it talks to. */
export interface AnnouncerConfig {
  readonly nodeName: string
  readonly api: Pick<ClusterApi, "recordEvent" | "reportConfiguration">
  /** Absent: no gossip, every node of the cluster may lead. */
  readonly gossip?: ActorRef<GossipCommand>
  readonly layer2: ActorRef<Layer2Command>
  readonly peers: ActorRef<PeersCommand>
  readonly reports: ActorRef<ReportsCommand>
  /** Absent: nobody writes down what happened. */
  readonly history?: ActorRef<HistoryCommand>
  /** Keeps each accepted configuration and what the threads were told, and gives it to the next incarnation. */
  readonly keeper: ActorRef<{ readonly kind: "accepted"; readonly snapshot: Snapshot } | Layer2Table>
  /** Who speaks BGP. Absent: this speaker itself. */
  readonly mode?: "frr" | "frr-k8s"
  readonly loadBalancerClass?: string
  readonly ignoreExcludeLoadBalancer?: boolean
  /** Absent: there is none. */
  readonly witness?: WitnessLink
  /** Absent: nobody listens on the wire to what others claim. */
  readonly wire?: { readonly liveness: boolean; readonly strangers: "defend" | "cease" }
  /** How long gossip that has just begun may take to hear of the other speakers. */
  readonly settleMs: number
}

/** All that the announcer hears: from others, from the actors of its Services, and from itself. */
export type Message = AnnouncerCommand | Decided | Resync | Own
type Own =
  | { readonly kind: "service-started"; readonly key: ServiceKey }
  | { readonly kind: "evaluate-due" }
  /** Endpoints that did not count yet count now. */
  | { readonly kind: "endpoints-due"; readonly key: ServiceKey }
  | { readonly kind: "flush" }
  | { readonly kind: "check-versions" }
  | { readonly kind: "settle" }
  /** Time to say why this node is not in the ring yet. `said`: what the log has of it. */
  | { readonly kind: "joining-due"; readonly said?: string }
  | { readonly kind: "claims-due" }
  | { readonly kind: "witness-due" }
  | { readonly kind: "reports-due" }
