import type { ProbeResult, RouterObservation } from "../../../diagnosis/observations.ts"
import { formatMac } from "../../../protocols/ethernet/mac.ts"
import { familyOf, parseIp } from "../../../protocols/ip.ts"
import type { SessionReport } from "../../session/messages.ts"
import { probePortsWithRetry } from "./ingress.ts"
import { probeError, type ProbeContext, succeed, combineResults } from "../context.ts"
import { macOn, pathTo, sourceOn } from "../router-path.ts"

const maxRouters = 16

/** Probes each port of the Service through each BGP peer. A router may keep a session up and still reject its routes. */
export async function probeRouters(context: ProbeContext): Promise<ProbeResult<readonly RouterObservation[]>> {
  const sessions = context.subject.sessions.filter(({ state }) => state === "established")
  if (sessions.length === 0) return probeError("not-applicable", "this node has no established BGP session")
  const result = combineResults(
    await Promise.all(sessions.slice(0, maxRouters).map((session) => probeRouter(context, session))),
  )
  return "observation" in result ? succeed(result.observation.flat()) : result
}

async function probeRouter(
  context: ProbeContext,
  session: SessionReport,
): Promise<ProbeResult<readonly RouterObservation[]>> {
  const path = pathTo(session, context)
  if (!("observation" in path)) return path
  const found = await macOn(path.observation, context)
  if (!("observation" in found)) return found
  const { link, peer, gateway } = path.observation
  const mac = found.observation
  const running = context.subject.addresses
    .flatMap((text) => parseIp(text) ?? [])
    .map(async (address): Promise<ProbeResult<readonly RouterObservation[]>> => {
      const router = gateway ?? peer
      const source = sourceOn(link, familyOf(address), router)
      const probed = await probePortsWithRetry(link, { source, destination: address, mac }, context)
      if (!("observation" in probed)) return probed
      return succeed(
        probed.observation.map((attempt) => ({ ...attempt, peer: session.name, router, mac: formatMac(mac) })),
      )
    })
  const all = combineResults(await Promise.all(running))
  return "observation" in all ? succeed(all.observation.flat()) : all
}
