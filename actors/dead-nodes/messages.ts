import type { ActorRef } from "../../supervision/reference.ts"

/** Requests a `DeadNodesStatus`. */
export interface DeadNodesStatusRequest {
  readonly kind: "status"
  /** A node to include in the reply even if no speaker reports it as unresponsive. */
  readonly node?: string
  readonly replyTo: ActorRef<DeadNodesStatus>
}

/** A controller's verdicts on the nodes that speakers report as unresponsive. */
export interface DeadNodesStatus {
  readonly kind: "dead-nodes"
  readonly fences: boolean
  readonly nodes: readonly {
    readonly node: string
    readonly dead: boolean
    /** Human-readable reasons for the verdict. */
    readonly reasons: readonly string[]
  }[]
  /** The number of nodes declared dead since the controller started. `returns` counts those that recovered. */
  readonly deaths: number
  readonly returns: number
}
