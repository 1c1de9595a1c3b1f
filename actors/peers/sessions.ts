import { selectsAny } from "../../config/selector.ts"
import type { Peer, PeerSession } from "../../config/snapshot.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { DesiredPeer, RouteGroup, SessionSettings } from "../session/messages.ts"
import type { Advertise } from "./messages.ts"
import { routerIdOf } from "./router-id.ts"
import { routesOfSession } from "./routes.ts"

/**
 * Who reads the Secrets of passwords. `read-there`: whoever speaks BGP for us, by their names. `only-there`: likewise, and
 * they are not in our namespace.
 */
export type Secrets = "read-here" | "read-there" | "only-there"

/** Every peer that this node has a session with, each with all its routes. */
export function desiredPeers(
  { peers, labels, routes, drained }: Pick<Advertise, "peers" | "labels" | "routes" | "drained">,
  nodeName: string,
  secrets: Secrets = "read-here",
): readonly DesiredPeer[] {
  return (
    peers
      .filter(({ nodeSelectors }) => selectsAny(nodeSelectors, labels))
      .map((peer) => (secrets === "read-here" ? withText(peer) : withReference(peer)))
      // A session whose password cannot be read stays closed: it must not begin without one.
      .filter(({ passwordUnread }) => passwordUnread !== true)
      .map((peer) =>
        omitUndefined({
          name: peer.name,
          session: sessionOf(peer.session, nodeName),
          routes: withDefaultLocalPref(peer, routesOfSession(peer.name, routes)),
          ...(drained && { drained }),
          frr: peer.frr,
        }),
      )
  )
}

const defaultLocalPref = 100

/** Gives iBGP routes without a `localPref` FRR's default. In the FRR modes FRR applies it. */
function withDefaultLocalPref({ session, frr }: Peer, groups: readonly RouteGroup[]): readonly RouteGroup[] {
  const isInternal = session.peerASN === "internal" || session.peerASN === session.myASN
  if (!isInternal || frr !== undefined) return groups
  return groups.map((group) => ({ ...group, localPref: group.localPref || defaultLocalPref }))
}

/** The settings as the session needs them: with the text of its secrets. */
function sessionOf({ password, authentication, ...settings }: PeerSession, nodeName: string): SessionSettings {
  return omitUndefined({
    ...settings,
    password: typeof password === "object" ? password.reveal() : password,
    authentication: authentication && { ...authentication, key: authentication.key.reveal() },
    fallbackRouterId: routerIdOf(nodeName),
  })
}

/** The password as a text, and no longer by name. */
function withText(peer: Peer): Peer {
  if (peer.frr?.passwordSecret === undefined) return peer
  const { passwordSecret: _, ...frr } = peer.frr
  return { ...peer, frr }
}

/** The password by name alone, where there is a Secret. */
function withReference(peer: Peer): Peer {
  if (peer.frr?.passwordSecret === undefined) return peer
  const { passwordUnread: _, session, ...rest } = peer
  const { password: __, ...unsigned } = session
  return { ...rest, session: unsigned }
}
