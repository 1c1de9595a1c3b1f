import type { DiagnosticProbeResult, PortProbeResultThroughRouter } from "../../../diagnosis/observations.ts"
import { formatMac } from "../../../protocols/ethernet/mac.ts"
import { getIpFamily, parseIp } from "../../../protocols/ip.ts"
import type { BgpSessionReport } from "../../session/messages.ts"
import { probeServicePortsAtMacAddressWithRetry } from "./ingress.ts"
import {
  toProbeFailure,
  type DiagnosticProbeContext,
  toProbeSuccess,
  combineDiagnosticProbeResults,
} from "../context.ts"
import { resolveNextHopMac, findNextHopToBgpPeer, selectSourceAddress } from "../router-path.ts"

const maxRouters = 16

/**
 * Sends a test packet for each Service port to each BGP peer's MAC, to check that the peer routes it to the Service. An
 * established session alone does not prove that the peer accepts routes.
 */
export async function probeServicePortsViaBgpPeers(
  context: DiagnosticProbeContext,
): Promise<DiagnosticProbeResult<readonly PortProbeResultThroughRouter[]>> {
  const sessions = context.subject.sessions.filter(({ state }) => state === "established")
  if (sessions.length === 0) return toProbeFailure("not-applicable", "this node has no established BGP session")
  return combineDiagnosticProbeResults(sessions.slice(0, maxRouters).map((session) => probeRouter(context, session)))
}

async function probeRouter(
  context: DiagnosticProbeContext,
  session: BgpSessionReport,
): Promise<DiagnosticProbeResult<readonly PortProbeResultThroughRouter[]>> {
  const path = findNextHopToBgpPeer(session, context)
  if (!("observation" in path)) return path
  const found = await resolveNextHopMac(path.observation, context)
  if (!("observation" in found)) return found
  const { link, peer, gateway } = path.observation
  const mac = found.observation
  const running = context.subject.addresses
    .flatMap((text) => parseIp(text) ?? [])
    .map(async (address): Promise<DiagnosticProbeResult<readonly PortProbeResultThroughRouter[]>> => {
      const router = gateway ?? peer
      const source = selectSourceAddress(link, getIpFamily(address), router)
      const probed = await probeServicePortsAtMacAddressWithRetry(link, { source, destination: address, mac }, context)
      if (!("observation" in probed)) return probed
      return toProbeSuccess(
        probed.observation.map((attempt) => ({ ...attempt, peer: session.name, router, mac: formatMac(mac) })),
      )
    })
  return combineDiagnosticProbeResults(running)
}
