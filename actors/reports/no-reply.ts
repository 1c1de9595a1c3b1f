import type { DetectedServiceProblem } from "../../config/cluster-api.ts"
import type { ServiceKey } from "../../config/objects.ts"
import { formatServiceFailureSummary, describeLostArpNdpReplies } from "../../diagnosis/summary-line.ts"
import type { ServiceAnnouncementSummary } from "./messages.ts"

/** Returns a problem report for each Service whose announcing node does not reply to ARP or NDP probes. */
export const findServicesWithoutArpOrNdpReply = (
  services: ReadonlyMap<ServiceKey, ServiceAnnouncementSummary>,
  unresponsiveNodeByIp: ReadonlyMap<string, string>,
): readonly DetectedServiceProblem[] =>
  unresponsiveNodeByIp.size === 0
    ? []
    : [...services].flatMap(([service, { uid, ips }]) => {
        const ip = ips.find((address) => unresponsiveNodeByIp.has(address))
        const leader = ip === undefined ? undefined : unresponsiveNodeByIp.get(ip)
        if (ip === undefined || leader === undefined) return []
        const message = formatServiceFailureSummary(describeLostArpNdpReplies(service, ip, leader, false))
        return [{ service, uid, reason: "NoReply", message }]
      })
