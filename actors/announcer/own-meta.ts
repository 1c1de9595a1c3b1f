import { nodeMetaVersion, type NodeMeta } from "../../cluster/node-meta.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { ClusterView } from "../../decisions/announcement/cluster-view.ts"
import { selectDownLinks } from "../../decisions/announcement/down-links.ts"
import type { Layer2Report } from "../layer2/messages.ts"
import type { AnnouncerConfig } from "./wiring.ts"

/** Builds this node's gossip metadata. Returns undefined if it publishes none, or if the inputs are not known yet. */
export function buildOwnNodeMeta(
  config: Pick<AnnouncerConfig, "nodeName" | "gossip" | "livenessConfig" | "hasDraining">,
  layer2Status: Layer2Report | undefined,
  isNodeDrained: boolean,
  clusterState: ClusterView | undefined,
): NodeMeta | undefined {
  if (config.gossip === undefined || config.livenessConfig === undefined) return undefined
  const lastResort = clusterState?.lastResort?.get(config.nodeName)
  const missingInterfaces = clusterState?.missingInterfaces?.get(config.nodeName)
  // A last-resort node cannot wait, because it must say so when it joins.
  if (layer2Status?.macs === undefined && (lastResort ?? missingInterfaces) === undefined) return undefined
  return omitUndefined({
    version: nodeMetaVersion,
    macs: layer2Status?.macs ?? [],
    subnets: layer2Status?.subnets,
    addresses: config.hasDraining ? layer2Status?.addresses : undefined,
    lastResort,
    missingInterfaces,
    downLinks: clusterState && layer2Status?.down && selectDownLinks(layer2Status.down, clusterState),
    drained: isNodeDrained || undefined,
    isLivenessOff: !config.livenessConfig.liveness || undefined,
  })
}
