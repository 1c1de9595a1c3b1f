import type { Attempt, Looked, SessionAttempts, SessionSeen, SessionsSeen } from "../../../diagnosis/observations.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { familyOf } from "../../../protocols/ip.ts"
import type { Environment } from "../../../supervision/environment.ts"
import type { SessionReport } from "../../session/messages.ts"
import { openHandshakes, type Target } from "../handshakes.ts"
import { hindered, type Link, type Looking, refused, seen } from "../looking.ts"
import { macOn, pathTo, type RouterPath, sourceOn } from "../router-path.ts"
import { asStranger, type Pair } from "../stranger.ts"

const mostSessions = 16
/** IANA has given it to a protocol that routers do not speak. */
const closedPort = 1790
/** What the kernel drops in silence because of a password, a key or TTL security. */
const droppedSegments = /^TCP(MD5|MinTTLDrop|AO(Required|Bad|KeyNotFound))/

/** Why there is no session to a BGP peer. */
export async function lookAtSessions(looking: Looking): Promise<Looked<SessionsSeen>> {
  const { sessions } = looking.subject
  if (sessions.length === 0) return hindered("not-applicable", "this node has no BGP peer")
  const shown = await Promise.all(sessions.slice(0, mostSessions).map((session) => lookAt(session, looking)))
  const dropped = [...looking.host.tcpCounters()].filter(([name]) => droppedSegments.test(name))
  return seen({ sessions: shown, dropped: Object.fromEntries(dropped) })
}

async function lookAt(session: SessionReport, looking: Looking): Promise<SessionSeen> {
  const { name, address, port, state, sinceMs, lostMs, passwordChangedMs, lastError, lastNotification, transport } =
    session
  const path = pathTo(session, looking)
  const way: SessionSeen["path"] =
    "seen" in path ? omitUndefined({ interface: path.seen.link.name, gateway: path.seen.gateway }) : undefined
  return omitUndefined({
    peer: name,
    address,
    port,
    state,
    sinceMs,
    lostMs,
    passwordChangedMs,
    authentication: transport.authentication,
    vrf: transport.vrf,
    lastError,
    lastNotification,
    path: way,
    ...(state === "established" ? {} : { attempts: await attempts(path, port, looking) }),
  })
}

async function attempts(path: Looked<RouterPath>, port: number, looking: Looking): Promise<SessionAttempts> {
  const none = (why: Looked<never>): SessionAttempts => ({ unsigned: why, fromOtherAddress: why, toClosedPort: why })
  if (!("seen" in path)) return none(path)
  const mac = await macOn(path.seen, looking)
  if (!("seen" in mac)) return none(mac)
  const { link, peer, gateway } = path.seen
  const source = sourceOn(link, familyOf(peer), gateway ?? peer)
  if (source === undefined)
    return none(hindered("not-known", `${link.name} has no address from which the peer could be asked`))
  const begin = (from: Pair, at: number) => attempt(link, { ...from, port: at, mac: mac.seen }, looking.environment)
  const [unsigned, toClosedPort, stranger] = await Promise.all([
    begin({ source, destination: peer }, port),
    begin({ source, destination: peer }, closedPort),
    asStranger(path.seen, { source, mac: mac.seen }, looking).then(async (pair) => {
      if (pair === undefined)
        return hindered("not-applicable", "this node and the peer have no other addresses on their segment")
      const looked = await begin(pair, port)
      return "seen" in looked ? seen({ ...looked.seen, from: pair.source }) : looked
    }),
  ])
  return {
    unsigned,
    toClosedPort: "seen" in toClosedPort ? seen({ ...toClosedPort.seen, port: closedPort }) : toClosedPort,
    fromOtherAddress: stranger,
  }
}

async function attempt(link: Link, target: Target, environment: Environment): Promise<Looked<Attempt>> {
  const handshakes = openHandshakes(link, familyOf(target.destination), environment)
  if (!handshakes.ok) return refused(handshakes.error)
  const { mac: _, outcome, ...rest } = await handshakes.value.begin(target)
  handshakes.value.close()
  return seen({ ...rest, outcome: outcome === "came-back" ? "silent" : outcome })
}
