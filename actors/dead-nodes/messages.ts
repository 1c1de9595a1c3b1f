import type { ActorRef } from "../../supervision/reference.ts"

/** Requests a `DeadNodeDetectionStatus`. */
export interface DeadNodeDetectionStatusRequest {
  readonly kind: "status"
  /** A node to include in the `DeadNodeDetectionStatus` even if no speaker reports that node as unresponsive. */
  readonly node?: string
  readonly replyTo: ActorRef<DeadNodeDetectionStatus>
}

/** The controller's assessment of whether the nodes that speakers report as unresponsive are dead. */
export interface DeadNodeDetectionStatus {
  readonly kind: "dead-nodes"
  readonly fences: boolean
  readonly nodes: readonly {
    readonly node: string
    readonly dead: boolean
    /** Human-readable reasons why the node is or is not declared dead. */
    readonly reasons: readonly string[]
  }[]
  /** The number of nodes declared dead since the controller started. `returns` counts those that recovered. */
  readonly deaths: number
  readonly returns: number
}
