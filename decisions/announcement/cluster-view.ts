import type { DownLinks } from "../../cluster/node-meta.ts"
import type { ConfigSnapshot } from "../../config/snapshot.ts"
import type { Signs } from "./fitness.ts"
import type { ElectionMeta } from "./policies.ts"
import type { RingSupport } from "./ring-rules.ts"
import type { ApiInputs } from "../api-address/settings.ts"

/** An immutable snapshot of the cluster state from which this speaker decides which Services to announce. */
export interface ClusterView extends RingSupport, Signs {
  /** The configuration with the BGPAdvertisements of other nodes too. Only a node that is `departing` needs it. */
  readonly clusterWide?: ConfigSnapshot
  /** The nodes with a speaker, alive or not, according to gossip or the speaker Pods. If absent, any Node may have a speaker. */
  readonly speakerNodes?: ReadonlySet<string>
  /**
   * The network links that are down, by node name.
   * Absent if all links are up, or while a MetalLB speaker runs: MetalLB elects nodes regardless of their links.
   */
  readonly downLinks?: ReadonlyMap<string, DownLinks>
  /** Nodes that no BGPPeer selects. Absent if there are none, or if there is no BGPPeer. */
  readonly nodesWithoutPeer?: ReadonlySet<string>
  /** The interfaces that exist on this node and appear in an L2Advertisement. Absent until the layer 2 thread first reports. */
  readonly interfaces?: ReadonlySet<string>
  /** The bridge, bond or VRF of each enslaved interface that an L2Advertisement names. Absent if there is none. */
  readonly masters?: ReadonlyMap<string, string>
  /** The gateways of this node. It never announces their addresses. */
  readonly gateways?: readonly string[]
  readonly loadBalancerClass?: string
  /** Set to predict the decisions of MetalLB's speaker. */
  readonly hasMetallbRules?: true
  /** The nodes whose speaker does not support `troupe drain`, such as MetalLB's. Set only while a node is drained. */
  readonly withoutDrainSupport?: ReadonlySet<string>
  /** `NodeMeta.passGroup` of the nodes on which connection draining works. Absent if there are none. */
  readonly passGroups?: ReadonlyMap<string, number>
  /** True if fast failover is on. The speaker then works out in advance when it must take over each layer 2 address. */
  readonly hasFailoverRanks?: boolean
  /** Absent unless the API server has an address. */
  readonly api?: ApiInputs
  /** Inputs for layer 2 election policies. Absent if no L2Advertisement sets a policy, or if no gossip data is available. */
  readonly election?: ElectionMeta
}
