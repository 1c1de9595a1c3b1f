import type { Observations, ProbeTargets, Question, ServicePort } from "../../diagnosis/observations.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { SessionReport } from "../session/messages.ts"

/*
 *   /debug/probe ── ask ──►┌───────┐── about-service ──► announcer
 *                          │ probe │── status ─────────► peers
 *                          └───────┘── look ───────────► observer, a thread of its own that ends when nobody asks
 */

/** What the probe hears. */
export interface ProbeCommand {
  readonly kind: "ask"
  /** `namespace/name` */
  readonly service: string
  readonly questions: readonly Question[]
  readonly targets?: ProbeTargets
  readonly replyTo: ActorRef<Probed>
}

export type Probed =
  | { readonly kind: "observed"; readonly observations: Observations }
  /** This speaker does not announce a Service of that name, whoever leads. */
  | { readonly kind: "unknown-service" }

/** The observer answers all questions but those about what has arrived at this node: only the layer 2 thread knows that. */
export type ObserverQuestion = Exclude<Question, ArrivalQuestion>
export type ArrivalQuestion = "requestsHeard" | "clients"

/** What the observer hears: all that it may look at. It knows no other address. */
export interface Look {
  readonly kind: "look"
  readonly questions: readonly ObserverQuestion[]
  readonly subject: Subject
  readonly replyTo: ActorRef<Seen>
}

export interface Seen {
  readonly kind: "seen"
  readonly answers: Observations["answers"]
}

export interface Subject {
  readonly addresses: readonly string[]
  /** TCP and UDP ports. */
  readonly ports: readonly ServicePort[]
  readonly endpoints: readonly AskedEndpoint[]
  readonly endpointsLeftOut: number
  /** Who should answer ARP and NDP. Absent: nobody, or not known. */
  readonly leader?: Leader
  /** The addresses of the node for the `nextHop` probe. */
  readonly nextHopAddresses: readonly string[]
  /** The BGP sessions of this node. */
  readonly sessions: readonly SessionReport[]
}

export interface AskedEndpoint {
  readonly address: string
  readonly port: number
  readonly node?: string
  readonly ready: boolean
}

export interface Leader {
  readonly node: string
  readonly isThisNode: boolean
  /** Of the node itself. Empty: not known. */
  readonly addresses: readonly string[]
  /** As its speaker tells the others. Empty: not known. */
  readonly macs: readonly string[]
  /** Where it announces the Service. Absent: on all, or not known. */
  readonly interfaces?: readonly string[]
}
