import { omitUndefined } from "../../common/omit-undefined.ts"
import { hashName, type NodeMeta, type ReportedLastResort } from "../../cluster/node-meta.ts"
import type { ConfigSnapshot } from "../../config/snapshot.ts"
import type { ClusterView } from "../../decisions/announcement/cluster-view.ts"
import { type FaultReport, selectFaults } from "../../decisions/announcement/faults.ts"
import type { Member } from "../../cluster/messages.ts"
import type { Layer2Report } from "../layer2/messages.ts"
import type { NodeHealth } from "../node-health/messages.ts"
import type { Layer2TableState } from "./layer2-table.ts"
import { isLiveMember, type KnownMembers } from "./members.ts"
import type { OwnFaults } from "../node-health/faults.ts"
import { isReplaced } from "./replaced.ts"
import type { AnnouncerConfig } from "./wiring.ts"

interface LastResortInput {
  readonly config: AnnouncerConfig
  readonly members: KnownMembers
  readonly layer2: Layer2TableState
  readonly health: NodeHealth | undefined
  readonly isHeldDown: boolean
  readonly own: Pick<OwnFaults, "faults">
}

type LastResortView = Pick<ClusterView, "lastResort" | "lastResortTaints" | "missingInterfaces" | "faults">

/** Returns why this node reports itself as the last resort. */
export function findOwnLastResort({ health, isHeldDown }: LastResortInput): ReportedLastResort | undefined {
  if (health?.phase === "not-ready" || health?.phase === "warming-up") return health.phase
  return isHeldDown ? "hold-down" : undefined
}

/** Collects what the speakers report about their own nodes. A dead speaker's report stays, so that it ranks as it did. */
export function collectLastResort(state: LastResortInput, snapshot: ConfigSnapshot): LastResortView {
  const { config, members, layer2 } = state
  const others = [...members.byName.values()].filter(({ name }) => name !== config.nodeName)
  const own = omitUndefined<Partial<NodeMeta>>({
    lastResort: findOwnLastResort(state),
    missingInterfaces: layer2.report && listMissingInterfaces(config.nodeName, snapshot, layer2.report),
  })
  const collect = <Value>(read: (meta: Partial<NodeMeta>, node: string) => Value | undefined) => {
    const byNode = new Map<string, Value>()
    for (const { name, nodeMeta } of [...others, { name: config.nodeName, nodeMeta: own }]) {
      const value = nodeMeta && read(nodeMeta, name)
      if (value !== undefined) byNode.set(name, value)
    }
    return byNode.size === 0 ? undefined : byNode
  }
  return omitUndefined({
    lastResort: collect(
      (meta, node) =>
        meta.lastResort ?? (meta.isStarting && isReplaced(node, members.byName) ? "hold-down" : undefined),
    ),
    lastResortTaints: config.lastResortTaints,
    missingInterfaces: collect((meta) => meta.missingInterfaces),
    faults: collectFaults(state, others),
  })
}

function collectFaults({ config, health, own }: LastResortInput, others: readonly Member[]): ClusterView["faults"] {
  if (own.faults.length === 0 && !others.some(({ nodeMeta }) => nodeMeta?.faults?.length)) return undefined
  const reports = new Map<string, FaultReport>(
    others.map((member) => [member.name, { ...member.nodeMeta, isLive: isLiveMember(member) }]),
  )
  const isProxyUp = health?.isProxyAnswering || undefined
  return selectFaults(reports.set(config.nodeName, omitUndefined({ faults: own.faults, isProxyUp, isLive: true })))
}

const isAbsent = (name: string, { interfaces, masters, foreign }: Layer2Report): boolean =>
  !interfaces.includes(name) || masters?.has(name) === true || foreign?.includes(name) === true

/** Returns true if the interface is missing, down, or a port of another. */
export const isUnusable = (name: string, report: Layer2Report): boolean =>
  isAbsent(name, report) || report.down?.interfaces.includes(name) === true

/** As many interfaces as gossip carries. This node must not rank itself by more than the others know. */
const maxMissing = 16

/** Lists the interfaces of the L2Advertisements for which this node cannot answer. Links that are all down are `downLinks`. */
function listMissingInterfaces(node: string, { pools }: ConfigSnapshot, report: Layer2Report): number[] | undefined {
  const names = new Set(
    pools
      .values()
      .flatMap(({ l2Advertisements }) => l2Advertisements)
      .flatMap(({ nodes, interfaces }) =>
        interfaces !== "all" &&
        nodes.has(node) &&
        interfaces.every((name) => isUnusable(name, report)) &&
        interfaces.some((name) => isAbsent(name, report))
          ? interfaces
          : [],
      ),
  )
  return names.size === 0 ? undefined : [...names].sort().slice(0, maxMissing).map(hashName)
}
