import type { HoldDown } from "./hold-down.ts"

/** What this speaker has found out about its own node's ability to forward traffic. */
export interface NodeHealth {
  /** False until the first check has a result. Nothing is decided before, so that a healthy node never starts as last resort. */
  readonly isKnown: boolean
  /**
   * True until the Node is seen without NotReady. A later NotReady does not count: a node still forwards while its kubelet or
   * container runtime restarts, and moving its addresses would reset their connections.
   */
  readonly awaitsReady: boolean
  /** The rounds of probes left until the warm-up ends without an answer. 0 if the node is warm. */
  readonly roundsLeft: number
  /** The checks of kube-proxy since its last good answer. Absent if it has never answered, as on a node without kube-proxy. */
  readonly proxyMisses?: number
  readonly holdDown?: HoldDown | undefined
  /** True until `holdDown` is over. */
  readonly isHeldDown?: boolean
}

/** The timers and probe results of the health checks. */
export interface NodeHealthMessage {
  readonly kind: "health-check"
  readonly event: "round-over" | "pod-answered" | "proxy-due" | "proxy-answered" | "hold-down-over"
}
