import { selectsAny } from "../../config/selector.ts"
import type { Peer, PeerSession } from "../../config/snapshot.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { PeerList, SessionSettings } from "../session/messages.ts"
import type { BgpSettings } from "./messages.ts"
import { routerIdOf } from "./router-id.ts"

/**
 * Who reads the Secrets of passwords. `read-there`: whoever speaks BGP for us, by their names. `only-there`: likewise, and
 * they are not in our namespace.
 */
export type Secrets = "read-here" | "read-there" | "only-there"

/** Every peer that this node has a session with. */
export function desiredPeers(
  { peers, labels, drained }: Pick<BgpSettings, "peers" | "labels" | "drained">,
  nodeName: string,
  secrets: Secrets = "read-here",
): PeerList {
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
          ...(drained && { drained }),
          frr: peer.frr,
        }),
      )
  )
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
