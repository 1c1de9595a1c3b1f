import type { SpeakerStatus } from "../../../actors/announcer/messages.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { apiKey } from "../../../decisions/api-address/settings.ts"
import type { LiveRecords } from "./live-records.ts"
import type { ServiceModel } from "./view-model.ts"

/** No object tells of the API server's address, so it comes from the speakers. Their records are fresher than their statuses. */
export function buildApiModel(
  statuses: readonly SpeakerStatus[],
  records: LiveRecords | undefined,
): ServiceModel | undefined {
  const { ip, ports, advertisement } = statuses.find(({ apiAddress }) => apiAddress)?.apiAddress ?? {}
  if (ip === undefined || ports === undefined) return undefined
  const unrecorded = statuses.flatMap(({ node, apiAddress }) =>
    apiAddress?.announced && !records?.covers(node) ? node : [],
  )
  const recorded = records?.findAnnouncer(ip)?.node
  const senders = records?.listSenders(ip).filter(({ node }) => records.covers(node)) ?? []
  const layer2 = advertisement !== undefined ? [] : recorded === undefined ? unrecorded : [recorded]
  const bgp =
    advertisement === undefined ? [] : [...new Set([...senders.map(({ node }) => node), ...unrecorded])].sort()
  return omitUndefined<ServiceModel>({
    key: apiKey,
    addresses: [ip],
    ports: ports.map((port) => `${port}/TCP`),
    layer2,
    bgp,
    routers: senders.length > 0 ? [...new Set(senders.map(({ peer }) => peer))].sort() : undefined,
    problem: layer2.length + bgp.length === 0 ? "not announced by any node" : undefined,
  })
}
