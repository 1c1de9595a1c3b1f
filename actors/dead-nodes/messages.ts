import type { ActorRef } from "../../supervision/reference.ts"

/** Requests a `DeadNodesStatus`. */
export interface DeadNodesCommand {
  readonly kind: "status"
  /** A node whose status to return even if it is healthy. By default, only dead and unresponsive nodes are returned. */
  readonly node?: string
  readonly replyTo: ActorRef<DeadNodesStatus>
}

/** The controller's assessment of whether the nodes that speakers report as unresponsive are dead. */
export interface DeadNodesStatus {
  readonly kind: "dead-nodes"
  readonly fences: boolean
  readonly nodes: readonly {
    readonly node: string
    readonly dead: boolean
    /** Human-readable reasons why the node is or is not declared dead. */
    readonly reasons: readonly string[]
  }[]
  /** The number of nodes declared dead since the controller started. */
  readonly deaths: number
  /** The number of dead nodes that have recovered. */
  readonly returns: number
}
