import type { Ip } from "../../protocols/ip.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { Topic } from "../../supervision/topics.ts"

export const nodesTopic: Topic<NodeFacts> = { name: "nodes" }
export const healthTopic: Topic<NodeHealth> = { name: "node-health", isDurable: true }

/** What the checks need of the Node objects. */
export interface NodeFacts {
  readonly kind: "nodes"
  /** The state of this speaker's Node. */
  readonly isReady: boolean
  /** The internal addresses of all Nodes. */
  readonly addresses: readonly string[]
}

/** What this speaker has found out about its own node's ability to forward traffic. */
export interface NodeHealth {
  readonly kind: "node-health"
  /**
   * Nothing is decided while it is `unknown`, so that a healthy node never starts as last resort. It only moves forward: a node
   * still forwards while its kubelet or container runtime restarts, and moving its addresses would reset their connections.
   */
  readonly phase: "unknown" | "not-ready" | "warming-up" | "healthy"
  /**
   * False once kube-proxy has failed its health check for a minute. Absent if it has never passed it.
   * Its rules outlive it, and a CNI may have replaced it.
   */
  readonly isKubeProxyUp?: boolean
  /** Whether it has passed one of the last three checks. When it is removed from all nodes, none then looks better. */
  readonly isProxyAnswering?: boolean
  /** Until when its rules followed each change. It is set once it has missed three checks. */
  readonly proxyAnsweredMs?: number
  /** Absent until the node has had a gateway. */
  readonly gateways?: readonly Ip[]
}

/** Asks for the ready endpoints of LoadBalancer Services on other nodes. There is no reply until they are known. */
export interface TargetsRequest {
  readonly kind: "list-targets"
  readonly replyTo: ActorRef<Targets>
}

export interface Targets {
  readonly kind: "targets"
  readonly targets: readonly { readonly address: string; readonly port: number }[]
}
