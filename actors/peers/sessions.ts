import { selectorsAllow } from "../../config/selector.ts"
import type { Peer, PeerSession } from "../../config/snapshot.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { PeerList, BgpPeerSettings } from "../session/messages.ts"
import type { BgpSettings } from "./messages.ts"
import { deriveRouterId } from "./router-id.ts"

/** The component that reads the Secrets with BGP passwords: the speaker, frr-k8s or both. */
export type PasswordReader =
  | "speaker"
  /** The speaker validates the Secret and passes its name to frr-k8s, which reads the BGP password. */
  | "speaker-and-frr-k8s"
  /** The speaker passes the Secret's name to frr-k8s without reading the Secret (`--frrk8s-secret-passthrough`). */
  | "frr-k8s-only"

/** Returns the peers that select this node, with their session settings. */
export function selectDesiredPeers(
  { peers, labels, isDrained, hasOtherNodes }: Omit<BgpSettings, "configured">,
  nodeName: string,
  secrets: PasswordReader = "speaker",
): PeerList {
  return (
    peers
      .filter(({ nodeSelectors }) => selectorsAllow(nodeSelectors, labels))
      .map((peer) => (secrets === "speaker" ? dropSecretReference(peer) : dropPlainPassword(peer)))
      // Skip a peer whose password cannot be read, so that its session never starts unauthenticated.
      .filter(({ isPasswordUnread }) => isPasswordUnread !== true)
      .map((peer) =>
        omitUndefined({
          name: peer.name,
          session: buildSessionSettings(peer.session, nodeName),
          isDrained: isDrained || undefined,
          prefersShortHold: (hasOtherNodes && mayShortenHold(peer)) || undefined,
          hasBfd: peer.bfd && true,
          frr: peer.frr,
          from: peer.from,
          resolved: peer.resolved,
        }),
      )
  )
}

const mayShortenHold = ({ session, bfd, frr }: Peer): boolean =>
  session.hasDefaultTimers === true && bfd === undefined && frr === undefined

/** Returns the session settings with the password in plain text. */
function buildSessionSettings({ password, ...settings }: PeerSession, nodeName: string): BgpPeerSettings {
  return omitUndefined({
    ...settings,
    password: typeof password === "object" ? password.reveal() : password,
    fallbackRouterId: deriveRouterId(nodeName),
  })
}

/** Returns the peer without its reference to a password Secret. The password itself is kept. */
function dropSecretReference(peer: Peer): Peer {
  if (peer.frr?.passwordSecret === undefined) return peer
  const { passwordSecret: _, ...frr } = peer.frr
  return { ...peer, frr }
}

/** Removes the plain-text password from a BGP peer whose FRR settings refer to a password Secret. */
function dropPlainPassword(peer: Peer): Peer {
  if (peer.frr?.passwordSecret === undefined) return peer
  const { isPasswordUnread: _, session, ...rest } = peer
  const { password: __, ...unsigned } = session
  return { ...rest, session: unsigned }
}
