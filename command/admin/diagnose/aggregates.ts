import { getPartKey, listParts } from "../../../decisions/announcement/parts.ts"
import type { ParsedService, ServiceKey } from "../../../config/objects.ts"
import type { DiagnosisInput, ServiceAnnouncers } from "../../../diagnosis/input.ts"
import { findSubnet } from "../../../diagnosis/subnets.ts"
import { listServiceAddresses } from "../../../diagnosis/text.ts"
import { getAddressBits } from "../../../protocols/prefix.ts"
import type { ReportedStatus } from "../manifests/reported-status.ts"

/** Finds the nodes that attract a Local Service's traffic only because they advertise its aggregate for another Service. */
export function listAggregates(
  service: ParsedService,
  { bgp }: ServiceAnnouncers,
  services: ReadonlyMap<ServiceKey, ParsedService>,
  announced: ReportedStatus["announced"],
): DiagnosisInput["aggregates"] {
  if (service.externalTrafficPolicy !== "Local") return []
  return listServiceAddresses({ service }).flatMap((address) => {
    const [longest] = bgp
      .flatMap(({ prefix }) => findSubnet(address, [prefix]) ?? [])
      .toSorted((a, b) => b.length - a.length)
    if (longest === undefined || longest.length === getAddressBits(longest.family)) return []

    const nodes = new Set(
      services
        .values()
        .flatMap(listParts)
        .filter((other) => listServiceAddresses({ service: other }).some((ip) => findSubnet(ip, [longest.text])))
        .flatMap((part) => announced.get(getPartKey(part))?.bgp.map(({ node }) => node) ?? []),
    ).difference(new Set(bgp.map(({ node }) => node)))
    return nodes.size === 0 ? [] : [{ address, prefix: longest.text, nodes: [...nodes].toSorted() }]
  })
}
