import { nodeMetaVersion, type NodeMeta } from "../../cluster/node-meta.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { ClusterView } from "../../decisions/announcement/cluster-view.ts"
import { selectDownLinks } from "../../decisions/announcement/down-links.ts"
import type { Layer2Report } from "../layer2/messages.ts"
import { buildKeeperMeta } from "./keepers.ts"
import type { KnownMembers } from "./members.ts"
import type { NodeHealth } from "../node-health/messages.ts"
import type { OwnFaults } from "../node-health/faults.ts"
import { listReplaced } from "./replaced.ts"
import type { AnnouncerConfig } from "./wiring.ts"
import type { SpeakerConfiguration } from "./configuration.ts"
import { isUnconfigured, toApiMeta } from "../api-address/inputs.ts"
import type { ApiOffer } from "../api-address/messages.ts"

interface MetaInput {
  readonly config: Pick<AnnouncerConfig, "nodeName" | "gossip" | "livenessConfig" | "hasDraining" | "apiAddress">
  readonly view: ClusterView | undefined
  readonly layer2: { readonly report: Layer2Report | undefined }
  readonly drain: { readonly isPublished: boolean }
  readonly members: Pick<KnownMembers, "membership" | "byName">
  readonly configuration: Pick<SpeakerConfiguration, "snapshot" | "omissions">
  readonly apiOffer?: ApiOffer | undefined
  readonly passGroup: number
  readonly provenPlanes?: number | undefined
  readonly own: Pick<OwnFaults, "faults" | "unanswered">
  readonly health: NodeHealth | undefined
}

/** Builds this node's gossip metadata. Returns undefined if it publishes none, or if the inputs are not known yet. */
export function buildOwnNodeMeta(state: MetaInput): NodeMeta | undefined {
  const { config, view: clusterState, drain, members, passGroup, configuration } = state
  const layer2Status = state.layer2.report
  if (config.gossip === undefined || config.livenessConfig === undefined) return undefined
  const lastResort = clusterState?.lastResort?.get(config.nodeName)
  const missingInterfaces = clusterState?.missingInterfaces?.get(config.nodeName)
  const apiServer = toApiMeta(config.apiAddress, state.apiOffer)
  // A last-resort node cannot wait, because it must say so when it joins.
  if (layer2Status?.macs === undefined && (lastResort ?? missingInterfaces ?? config.apiAddress) === undefined)
    return undefined
  return omitUndefined({
    version: nodeMetaVersion,
    macs: layer2Status?.macs ?? [],
    subnets: layer2Status?.subnets,
    addresses: config.hasDraining ? layer2Status?.addresses : undefined,
    lastResort,
    missingInterfaces,
    downLinks: clusterState && layer2Status?.down && selectDownLinks(layer2Status.down, clusterState),
    drained: drain.isPublished || isUnconfigured(state) || undefined,
    isUnconfigured: (!drain.isPublished && isUnconfigured(state)) || undefined,
    apiServer,
    isLivenessOff: !config.livenessConfig.liveness || undefined,
    passGroup,
    provenPlanes: state.provenPlanes,
    faults: state.own.faults,
    unanswered: state.own.unanswered,
    isProxyUp: state.health?.isProxyAnswering || undefined,
    isStarting: members.membership.speakers === "unknown" || undefined,
    replaced: listReplaced(layer2Status, config.nodeName, members.byName),
    ...buildKeeperMeta(configuration.snapshot, members.byName),
  })
}
