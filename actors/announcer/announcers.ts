import { type DrainingAddress, describeAddress } from "../../decisions/draining/announcers.ts"
import type { ClusterView } from "../../decisions/announcement/cluster-view.ts"
import { allowsHandover, findIneligibleReason } from "../../decisions/announcement/fitness.ts"
import type { DrainingNode } from "../../decisions/draining/segment.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { AnnouncerCache } from "./cache.ts"
import { isLiveMember, type KnownMembers } from "./members.ts"
import { selectView } from "../../decisions/api-address/service.ts"
import { apiKey } from "../../decisions/api-address/settings.ts"

/** Describes an address for connection draining. Undefined if no Service in a pool has it. */
export function collectAddress(ip: Ip, cache: AnnouncerCache, view: ClusterView): DrainingAddress | undefined {
  const services = cache.byAddress.get(ip).flatMap((key) => {
    const { service, decided: all } = cache.records.get(key) ?? {}
    const decided = all?.find(({ ips }) => ips.includes(ip))
    if (service === undefined || decided === undefined) return []
    return {
      service,
      ips: decided.ips,
      endpoints: cache.stabilizing.get(key)?.all ?? cache.endpoints.get(key),
      announcement: decided.announcement,
      leader: decided.leader,
      standby: decided.standby,
    }
  })
  return services.length === 0
    ? undefined
    : describeAddress(ip, services, selectView(ip === view.api?.ip ? apiKey : "", view))
}

export const listDrainingNodes = ({ byName }: KnownMembers, view: ClusterView): readonly DrainingNode[] =>
  [...byName.values()].map((member) => {
    const { name, nodeMeta } = member
    const isUp = isLiveMember(member) || nodeMeta?.isRestarting === true
    const reason = findIneligibleReason(view, name)
    const isBroken = reason !== undefined && !allowsHandover(reason)
    const state = isBroken ? "down" : isUp ? "up" : member.state === "left" ? "leaving" : "down"
    const { addresses: linkIps = [], macs = [], provenPlanes } = nodeMeta ?? {}
    return {
      name,
      internalIps: view.nodes.get(name)?.internalIPs ?? [],
      linkIps,
      macs,
      state,
      ...(provenPlanes !== undefined && { provenPlanes }),
    }
  })
