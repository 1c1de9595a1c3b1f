import type { DesiredBgpPeer } from "../../../actors/session/messages.ts"

/** A peer as `selectDesiredPeers` builds it for an FRR backend. */
export const exampleRouter: DesiredBgpPeer = {
  name: "router",
  session: { myASN: 64512, peerASN: 64600, address: "192.0.2.254", port: 179, holdSeconds: 90 },
  routes: [{ localPref: 300, communities: ["64512:10"], prefixes: ["198.51.100.7/32"] }],
  frr: { myASN: 64512, bfdProfiles: [], timers: { holdMs: 90_000, keepaliveMs: 30_000 } },
}

export const withSession = (peer: DesiredBgpPeer, session: Partial<DesiredBgpPeer["session"]>): DesiredBgpPeer => ({
  ...peer,
  session: { ...peer.session, ...session },
})
