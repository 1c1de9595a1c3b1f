import { selectorsAllow } from "../../config/selector.ts"
import type { ClusterView } from "../../decisions/announcement/cluster-view.ts"
import { listServingEndpoints } from "../../decisions/announcement/endpoints.ts"
import { findServicePool } from "../../decisions/announcement/service-pool.ts"
import { createBgpNodeCounter } from "./bgp-nodes.ts"
import type { AnnouncerCache } from "./cache.ts"
import { isLiveMember, type KnownMembers } from "./members.ts"
import type { SpeakerMetrics } from "./messages.ts"

// What a speaker knows about the other nodes. The alerts use it to tell an outage from a Pod that Prometheus does not scrape.

/** Lists the addresses for which no node qualifies, in layer 2 or by BGP. */
export function listUnannounced(
  { records, endpoints }: AnnouncerCache,
  view: ClusterView,
): NonNullable<SpeakerMetrics["unannounced"]> {
  const { speakers, nodeName, snapshot } = view
  if (speakers === "unknown") return []
  const countBgpNodes = createBgpNodeCounter(view)
  return [...records].flatMap(([key, { service, decided }]) => {
    if (service === undefined || decided === undefined) return []
    if (decided.announcement !== undefined || decided.leader !== undefined) return []
    const pool = findServicePool(decided.ips, snapshot, service)
    if (pool === undefined) return []
    // Only the nodes that an L2Advertisement selects hold the election, so the answer is left to them.
    const electors = pool.l2Advertisements
      .filter(({ serviceSelectors }) => selectorsAllow(serviceSelectors, service.labels))
      .flatMap(({ nodes }) => [...nodes])
    if (!electors.includes(nodeName) && electors.some((node) => speakers === "off" || speakers.has(node))) return []
    const own = endpoints.get(key)
    if (listServingEndpoints(own).length > 0 && countBgpNodes(service, own, pool.name) > 0) return []
    return decided.ips.map((ip) => ({ service: key, ip }))
  })
}

/** If every speaker reported every other, 500 nodes would have 250,000 series. */
const reportedNeighbors = 3

/** Lists each speaker that has a Pod but is not alive in gossip, and the live speakers that follow this node by name. */
export function sampleMembers(
  { byName, speakerAddresses }: KnownMembers,
  nodeName: string,
): NonNullable<SpeakerMetrics["members"]> {
  const pods = new Set(speakerAddresses)
  const others = [...byName.values()].filter(({ name }) => name !== nodeName)
  const live = others.filter(isLiveMember).map(({ name }) => name)
  const neighbors = [...live.filter((name) => name > nodeName), ...live.filter((name) => name < nodeName)]
  const down = others.filter((member) => !isLiveMember(member) && pods.has(member.address))
  return [
    ...neighbors.slice(0, reportedNeighbors).map((name) => ({ name, isUp: true })),
    ...down.map(({ name }) => ({ name, isUp: false })),
  ]
}
