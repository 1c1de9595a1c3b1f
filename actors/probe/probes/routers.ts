import type { ProbeResult, RouterObservation } from "../../../diagnosis/observations.ts"
import { formatMac } from "../../../protocols/ethernet/mac.ts"
import { getIpFamily, parseIp } from "../../../protocols/ip.ts"
import type { BgpSessionReport } from "../../session/messages.ts"
import { probePortsWithRetry } from "./ingress.ts"
import { toProbeFailure, type ProbeContext, toProbeSuccess, combineProbeResults } from "../context.ts"
import { resolveNextHopMac, findRouterPath, selectSourceAddress } from "../router-path.ts"

const maxRouters = 16

/**
 * Sends a test packet for each Service port to each BGP peer's MAC, to check that the peer routes it to the Service. An
 * established session alone does not prove that the peer accepts routes.
 */
export async function probeRouters(context: ProbeContext): Promise<ProbeResult<readonly RouterObservation[]>> {
  const sessions = context.subject.sessions.filter(({ state }) => state === "established")
  if (sessions.length === 0) return toProbeFailure("not-applicable", "this node has no established BGP session")
  return combineProbeResults(sessions.slice(0, maxRouters).map((session) => probeRouter(context, session)))
}

async function probeRouter(
  context: ProbeContext,
  session: BgpSessionReport,
): Promise<ProbeResult<readonly RouterObservation[]>> {
  const path = findRouterPath(session, context)
  if (!("observation" in path)) return path
  const found = await resolveNextHopMac(path.observation, context)
  if (!("observation" in found)) return found
  const { link, peer, gateway } = path.observation
  const mac = found.observation
  const running = context.subject.addresses
    .flatMap((text) => parseIp(text) ?? [])
    .map(async (address): Promise<ProbeResult<readonly RouterObservation[]>> => {
      const router = gateway ?? peer
      const source = selectSourceAddress(link, getIpFamily(address), router)
      const probed = await probePortsWithRetry(link, { source, destination: address, mac }, context)
      if (!("observation" in probed)) return probed
      return toProbeSuccess(
        probed.observation.map((attempt) => ({ ...attempt, peer: session.name, router, mac: formatMac(mac) })),
      )
    })
  return combineProbeResults(running)
}
