import type { Looked, RouterSeen } from "../../../diagnosis/observations.ts"
import { formatMac } from "../../../protocols/ethernet/mac.ts"
import { familyOf, parseIp } from "../../../protocols/ip.ts"
import type { SessionReport } from "../../session/messages.ts"
import { probePorts } from "../handshakes.ts"
import { hindered, type Looking, seen, together } from "../looking.ts"
import { macOn, pathTo, sourceOn } from "../router-path.ts"

const maxRouters = 16

/**
 * Whether routers bring packets for the Service to a node that accepts them. No BGP message can tell: a router may take the
 * session and refuse the routes.
 */
export async function lookAtRouters(looking: Looking): Promise<Looked<readonly RouterSeen[]>> {
  const sessions = looking.subject.sessions.filter(({ state }) => state === "established")
  if (sessions.length === 0) return hindered("not-applicable", "this node has no established BGP session")
  const looked = together(await Promise.all(sessions.slice(0, maxRouters).map((session) => ask(looking, session))))
  return "seen" in looked ? seen(looked.seen.flat()) : looked
}

async function ask(looking: Looking, session: SessionReport): Promise<Looked<readonly RouterSeen[]>> {
  const path = pathTo(session, looking)
  if (!("seen" in path)) return path
  const found = await macOn(path.seen, looking)
  if (!("seen" in found)) return found
  const { link, peer, gateway } = path.seen
  const mac = found.seen
  const asked = looking.subject.addresses
    .flatMap((text) => parseIp(text) ?? [])
    .map(async (address): Promise<Looked<readonly RouterSeen[]>> => {
      const router = gateway ?? peer
      const source = sourceOn(link, familyOf(address), router)
      const probed = await probePorts(link, { source, destination: address, mac }, looking)
      if (!("seen" in probed)) return probed
      return seen(probed.seen.map((attempt) => ({ ...attempt, peer: session.name, router, mac: formatMac(mac) })))
    })
  const all = together(await Promise.all(asked))
  return "seen" in all ? seen(all.seen.flat()) : all
}
