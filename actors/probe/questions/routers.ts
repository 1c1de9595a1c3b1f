import type { Looked, RouterSeen } from "../../../diagnosis/observations.ts"
import { formatMac } from "../../../protocols/ethernet/mac.ts"
import { familyOf, parseIp } from "../../../protocols/ip.ts"
import type { SessionReport } from "../../session/messages.ts"
import { openHandshakes } from "../handshakes.ts"
import { hindered, type Looking, refused, seen, together } from "../looking.ts"
import { macOn, pathTo, sourceOn } from "../router-path.ts"

const mostRouters = 4

/**
 * Whether routers bring packets for the Service to a node that accepts them. No BGP message can tell: a router may take the
 * session and refuse the routes.
 */
export async function lookAtRouters(looking: Looking): Promise<Looked<readonly RouterSeen[]>> {
  const { sessions, tcpPorts } = looking.subject
  const [port] = tcpPorts
  if (port === undefined) return hindered("not-applicable", "the Service has no TCP port")
  if (sessions.length === 0) return hindered("not-applicable", "this node has no BGP peer")
  const looked = together(
    await Promise.all(sessions.slice(0, mostRouters).map((session) => ask(looking, session, port))),
  )
  return "seen" in looked ? seen(looked.seen.flat()) : looked
}

async function ask(looking: Looking, session: SessionReport, port: number): Promise<Looked<readonly RouterSeen[]>> {
  const path = pathTo(session, looking)
  if (!("seen" in path)) return path
  const found = await macOn(path.seen, looking)
  if (!("seen" in found)) return found
  const { link, peer, gateway } = path.seen
  const mac = found.seen
  const asked = looking.subject.addresses
    .flatMap((text) => parseIp(text) ?? [])
    .map(async (address): Promise<Looked<RouterSeen>> => {
      const family = familyOf(address)
      const source = sourceOn(link, family, gateway ?? peer)
      if (source === undefined)
        return hindered("not-known", `${link.name} has no address of the same family as ${address}`)
      const handshakes = openHandshakes(link, family, looking.environment)
      if (!handshakes.ok) return refused(handshakes.error)
      const knocked = await handshakes.value.begin({ source, destination: address, port, mac })
      handshakes.value.close()
      const { mac: answeredBy, ...attempt } = knocked
      const broughtTo = attempt.outcome === "came-back" ? formatMac(link.mac) : answeredBy
      return seen({
        ...attempt,
        address,
        port,
        interface: link.name,
        peer: session.name,
        router: gateway ?? peer,
        mac: formatMac(mac),
        // An answer that comes by the router does not say whose it is.
        ...(broughtTo === undefined || broughtTo === formatMac(mac) ? {} : { broughtTo }),
      })
    })
  return together(await Promise.all(asked))
}
