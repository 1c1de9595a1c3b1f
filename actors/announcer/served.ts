import { memoize, takeSetValues } from "../../common/collections.ts"
import { findRange } from "../../decisions/allocation/pool-index.ts"
import type { ClusterView } from "../../decisions/announcement/cluster-view.ts"
import { listAnnouncedAddresses } from "../../decisions/announcement/transition.ts"
import type { ServedAddress } from "../../decisions/nat/address.ts"
import { getIpFamily, type Ip } from "../../protocols/ip.ts"
import type { AnnouncerCache } from "./cache.ts"
import type { DecisionResult } from "./service.ts"
import type { Layer2TableState } from "./layer2-table.ts"
import type { PendingDecisions } from "./pending.ts"
import type { DesiredState } from "../../supervision/desired-state.ts"
import type { ServedHeader } from "../nat/messages.ts"

export interface ServedState {
  readonly state: DesiredState<ServedHeader, Ip, ServedAddress>
  /** The addresses to publish. */
  readonly changed: Set<Ip>
}

interface ServedInput {
  readonly served: ServedState | undefined
  readonly cache: AnnouncerCache
  readonly view: ClusterView | undefined
  readonly layer2: Pick<Layer2TableState, "table">
  readonly pending: Pick<PendingDecisions, "undecided">
}

/** Notes the addresses that a decision concerns. Call it before the decision is stored. */
export function markServed({ served, cache }: ServedInput, { key, outcomes }: DecisionResult): void {
  for (const { ips } of [...(cache.records.get(key)?.decided ?? []), ...outcomes])
    for (const ip of ips) served?.changed.add(ip)
}

/** Publishes the changed addresses for `actors/nat/`, once the layer 2 table is known. */
export function publishServed({ served, cache, view, layer2, pending }: ServedInput): void {
  // A speaker that stops withdraws everything, but its node may keep the addresses until the next one runs.
  if (
    served === undefined ||
    view === undefined ||
    view.leaving ||
    !layer2.table.isPublished ||
    pending.undecided.size > 0
  )
    return
  const { state, changed } = served
  if (!state.isPublished) for (const ip of state.entries.keys()) changed.add(ip)
  for (const ip of takeSetValues(changed)) state.set(ip, collectServed(ip, cache, view))
  const zone = view.nodes.get(view.nodeName)?.labels["topology.kubernetes.io/zone"]
  state.commit({ zone, nodeIps: listNodeIps(view.nodes) })
}

const listNodeIps = memoize((nodes: ClusterView["nodes"]): readonly Ip[] =>
  [...nodes.values()].flatMap(({ internalIPs, externalIPs = [] }) => [...internalIPs, ...externalIPs]),
)

function collectServed(ip: Ip, cache: AnnouncerCache, view: ClusterView): ServedAddress | undefined {
  const parts = cache.byAddress.get(ip).flatMap((key) => {
    const { service, decided } = cache.records.get(key) ?? {}
    const outcome = decided?.find(({ ips }) => ips.includes(ip))
    return service === undefined || outcome === undefined
      ? []
      : { service, endpoints: cache.endpoints.get(key), outcome }
  })
  if (parts.length === 0) return undefined

  const isRouted = parts.some(({ outcome }) => listAnnouncedAddresses(outcome.announcement, "bgp")?.includes(ip))
  const isAnswered = parts.some(
    ({ outcome: { announcement } }) =>
      announcement?.layer2?.interfacesMissing === false && listAnnouncedAddresses(announcement, "layer2")?.includes(ip),
  )
  const isElsewhere = parts.some(
    ({ outcome: { leader = view.nodeName, layer2Ips } }) => leader !== view.nodeName && layer2Ips.includes(ip),
  )
  return {
    services: parts.map(({ service, endpoints }) => ({ service, endpoints })),
    isRouted,
    announced: isRouted || isAnswered ? "here" : isElsewhere ? "elsewhere" : "no",
    isLeased: getIpFamily(ip) === "ipv4" && findRange(view.snapshot.pools, ip)?.hasSource === true,
  }
}
