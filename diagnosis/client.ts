import { formatElapsed } from "../common/elapsed.ts"
import type { DiagnosisInput } from "./input.ts"
import type { ObservedClient } from "./observations.ts"
import { getObservation } from "./checks.ts"
import { findSighting, listConnections } from "./connections.ts"

/** A client of a Service. `troupe diagnose` checks that the nodes can route replies back to this client. */
export interface DiagnosedClient {
  readonly address: string
  /** The client's IP address for use in messages, such as "192.0.2.7 (this client sent an ARP request 5s ago)". */
  readonly description: string
}

/** A host counts as a recent client of a Service for this long after its last ARP or NDP request. */
const maxAgeMs = 10 * 60_000

/** Lists the hosts outside the cluster that recently sent ARP or NDP requests for the Service, the latest first. */
export const listRecentClients = (input: DiagnosisInput): readonly ObservedClient[] =>
  (getObservation(input, input.announced.layer2?.node ?? "", "clients") ?? []).filter(
    ({ lastAgoMs }) => lastAgoMs < maxAgeMs,
  )

/**
 * Selects the client for which `troupe diagnose` checks the route back from the nodes.
 * An address given with `--from` takes precedence, and then that of the command's own connection.
 */
export function selectClient(input: DiagnosisInput): DiagnosedClient | undefined {
  if (input.client !== undefined) return { address: input.client, description: input.client }
  const own = listConnections(input)
    .flatMap((connection) => findSighting(input, connection)?.source ?? [])
    .find((source) => !source.includes(":"))
  if (own !== undefined) return { address: own, description: own }
  const arriving = getObservation(input, input.announced.layer2?.node ?? "", "returnPath")?.arriving ?? []
  const routers = new Set(arriving.flatMap(({ sources }) => sources.map(({ gateway }) => gateway)))
  // Assume that the client is the last host, other than a router, that sent an ARP request for the Service.
  const last = listRecentClients(input).find(({ client }) => !client.includes(":") && !routers.has(client))
  if (last === undefined) return undefined
  const description = `${last.client} (this client sent an ARP request ${formatElapsed(last.lastAgoMs)} ago)`
  return { address: last.client, description }
}
