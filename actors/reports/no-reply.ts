import type { ServiceFinding } from "../../config/cluster-api.ts"
import type { ServiceKey } from "../../config/objects.ts"
import { toServiceKey } from "../../decisions/announcement/parts.ts"
import { formatSummaryLine, summarizeLostReplies } from "../../diagnosis/summary-line.ts"
import type { ReportedService } from "./messages.ts"

/** Returns a problem report for each Service whose announcing node does not reply to ARP or NDP probes. */
export const findSilentLeaders = (
  services: ReadonlyMap<ServiceKey, ReportedService>,
  silentLeaders: ReadonlyMap<string, string>,
): readonly ServiceFinding[] =>
  silentLeaders.size === 0
    ? []
    : [...services].flatMap(([key, { uid, ips }]) => {
        const service = toServiceKey(key)
        const ip = ips.find((address) => silentLeaders.has(address))
        const leader = ip === undefined ? undefined : silentLeaders.get(ip)
        if (ip === undefined || leader === undefined) return []
        const message = formatSummaryLine(summarizeLostReplies(service, ip, leader, false))
        return [{ service, uid, reason: "NoReply", message }]
      })
