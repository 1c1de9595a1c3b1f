import { memoize } from "../../../common/collections.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import type { ParsedNode } from "../../../config/objects.ts"
import { selectorsAllow } from "../../../config/selector.ts"
import type { ConfigSnapshot } from "../../../config/snapshot.ts"
import type { ClusterView } from "../../../decisions/announcement/cluster-view.ts"
import { dependsOnPeers } from "../../../decisions/announcement/conflicts.ts"
import { findIneligibleReason, judgeNode } from "../../../decisions/announcement/fitness.ts"
import type { ParsedCluster } from "../manifests/parse-objects.ts"
import type { LiveSpeakerState } from "./live-state.ts"

/** The cluster state that is needed to predict which nodes announce a Service. */
export interface SpeakerContext {
  readonly nodes: ReadonlyMap<string, ParsedNode>
  readonly speakers: ReadonlySet<string> | "off"
  readonly loadBalancerClass: string
  /** The state that running speakers reported. Absent if none was queried. */
  readonly live?: LiveSpeakerState
}

interface SpeakerSettings
  extends Pick<ParsedCluster, "ignoresExcludeLabel" | "lastResortTaints" | "hasMetallbRules">,
    Pick<ClusterView, "passGroups" | "clusterWide"> {
  readonly snapshots: ReadonlyMap<string, ConfigSnapshot>
}

/** A node that has a speaker and a configuration. */
export interface RosterEntry {
  readonly node: string
  readonly view: ClusterView
  /** The names of the node's BGPPeers. */
  readonly peers: readonly string[]
  /** Nodes of one class give the same verdict on a Service, except its layer 2 leader and the nodes of its local endpoints. */
  readonly classId: number
  readonly isLastResort: boolean
}

/** Returns the speakers, sorted by node. Without a known speaker Pod, each node counts. */
export const getRoster = memoize((active: SpeakerSettings) =>
  memoize((context: SpeakerContext): readonly RosterEntry[] => {
    const { snapshots, clusterWide, ignoresExcludeLabel, lastResortTaints, hasMetallbRules, passGroups } = active
    const { nodes, loadBalancerClass, live } = context
    const speakers = live?.speakers ?? context.speakers
    const classify = createClassifier()

    return [...(speakers === "off" ? nodes.keys() : speakers)].sort().flatMap((node) => {
      const snapshot = snapshots.get(node)
      if (snapshot === undefined) return []
      const view = omitUndefined<ClusterView>({
        nodeName: node,
        snapshot,
        clusterWide,
        nodes,
        speakers,
        loadBalancerClass: loadBalancerClass || undefined,
        ignoreExcludeLoadBalancer: ignoresExcludeLabel,
        lastResortTaints,
        hasMetallbRules,
        passGroups,
      })
      const labels = nodes.get(node)?.labels ?? {}
      const peers =
        live?.getPeers(node) ??
        snapshot.peers.filter(({ nodeSelectors }) => selectorsAllow(nodeSelectors, labels)).map(({ name }) => name)
      return { node, view, peers, classId: classify(view), isLastResort: judgeNode(view, node).length > 0 }
    })
  }),
)

/** Numbers the classes from 0. A class is made of all that `decideService` reads about the speaker's own node. */
function createClassifier(): (view: ClusterView) => number {
  const classes = new Map<string, number>()
  const describePools = memoize((pools: ConfigSnapshot["pools"]) => {
    const all = [...pools.values()]
    const advertisements = all.flatMap((pool) => [...pool.l2Advertisements, ...pool.bgpAdvertisements])
    return {
      // The next class is always the first of these pools.
      id: classes.size,
      scopes: [...new Set(advertisements.map(({ nodes }) => nodes))],
      namesPeers: all.some(dependsOnPeers),
    }
  })

  return (view) => {
    const { nodeName, snapshot } = view
    const { id, scopes, namesPeers } = describePools(snapshot.pools)
    const key = JSON.stringify([
      id,
      scopes.map((nodes) => Number(nodes.has(nodeName))).join(""),
      findIneligibleReason(view, nodeName),
      judgeNode(view, nodeName),
      namesPeers && snapshot.peers.map(({ name }) => name),
    ])
    if (!classes.has(key)) classes.set(key, classes.size)
    return classes.get(key) ?? 0
  }
}
