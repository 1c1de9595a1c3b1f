import type { DownLinks } from "../../cluster/speaker-mark.ts"
import type { NodeFacts } from "../../config/facts.ts"
import type { Snapshot } from "../../config/snapshot.ts"
import type { ElectionFacts } from "./policies.ts"

/** All facts that this node's decisions use, besides the Service itself. A change makes a new view: no view is ever edited. */
export interface ClusterView {
  /** This node. */
  readonly nodeName: string
  readonly snapshot: Snapshot
  readonly nodes: ReadonlyMap<string, NodeFacts>
  /**
   * Nodes whose speaker is alive or suspect. `off`: no gossip here, every node of the cluster counts. `unknown`: gossip
   * has not said yet, so nobody may be elected.
   */
  readonly speakers: ReadonlySet<string> | "off" | "unknown"
  /** Nodes that have a speaker, alive or not, by gossip or by their speaker Pod. Absent: any Node may have one. */
  readonly speakerNodes?: ReadonlySet<string>
  /** A living member of the ring is a MetalLB speaker, so only MetalLB's rules may decide who announces. */
  readonly mixedRing?: boolean
  /** Links that live speakers report as down, by node. Absent if there are none, and in a mixed ring. */
  readonly downLinks?: ReadonlyMap<string, DownLinks>
  /** Nodes that no BGPPeer selects. Absent: none, or there is no BGPPeer. */
  readonly nodesWithoutPeer?: ReadonlySet<string>
  /** The interfaces of this node that an L2Advertisement names. Absent until the layer 2 thread has listed them. */
  readonly interfaces?: ReadonlySet<string>
  /** The master of each interface of this node that an L2Advertisement names and that is a port. Absent if there is none. */
  readonly masters?: ReadonlyMap<string, string>
  readonly loadBalancerClass?: string
  readonly ignoreExcludeLoadBalancer: boolean
  /**
   * Nodes on which `troupe drain` was run: they hand over their addresses and take none. Gossip tells of the others.
   * Absent: none.
   */
  readonly drained?: ReadonlySet<string>
  /** Living speakers that ignore drains, as MetalLB's do. Absent: there is none, or no node is drained. */
  readonly unaware?: ReadonlySet<string>
  /** This node's speaker is about to end. */
  readonly leaving?: boolean
  /**
   * Speakers take addresses over by what they hear on the wire. So each decision also says which nodes are ahead of
   * this one.
   */
  readonly standings?: boolean
  /** Absent: no advertisement asks for an election policy, or nothing is known of what they need. */
  readonly election?: ElectionFacts
}
