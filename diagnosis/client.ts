import { formatElapsedTime } from "../common/elapsed.ts"
import type { ServiceDiagnosisInput } from "./input.ts"
import type { HostThatSentArpNdpRequest } from "./observations.ts"
import { getDataCollectedByDiagnosticProbe } from "./checks.ts"

/** The client whose return path is checked. */
export interface ClientIpWithDescription {
  readonly address: string
  /** The address as shown in messages. Unless the client was given with `--from`, the text also says why it was chosen. */
  readonly description: string
}

/** A host counts as a recent client of a Service for this long after its last ARP or NDP request. */
const maxAgeMs = 10 * 60_000

/** Lists the hosts outside the cluster that recently sent ARP or NDP requests for the Service, the latest first. */
export const listRecentArpNdpRequestSenders = (input: ServiceDiagnosisInput): readonly HostThatSentArpNdpRequest[] =>
  (getDataCollectedByDiagnosticProbe(input, input.announced.layer2?.node ?? "", "clients") ?? []).filter(
    ({ lastAgoMs }) => lastAgoMs < maxAgeMs,
  )

/**
 * Selects the client whose return path is checked: the address given with `--from`, or else the host that most recently sent an
 * ARP request for the Service and is not a router.
 */
export function selectClientIpToDiagnose(input: ServiceDiagnosisInput): ClientIpWithDescription | undefined {
  if (input.client !== undefined) return { address: input.client, description: input.client }
  const arriving =
    getDataCollectedByDiagnosticProbe(input, input.announced.layer2?.node ?? "", "returnPath")?.arriving ?? []
  const routers = new Set(arriving.flatMap(({ sources }) => sources.map(({ gateway }) => gateway)))
  const last = listRecentArpNdpRequestSenders(input).find(({ client }) => !client.includes(":") && !routers.has(client))
  if (last === undefined) return undefined
  const description = `${last.client} (this client sent an ARP request ${formatElapsedTime(last.lastAgoMs)} ago)`
  return { address: last.client, description }
}
