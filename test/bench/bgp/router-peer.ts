import type { DesiredBgpPeer } from "../../../actors/session/messages.ts"

/** The router of `test/support/frr/network.ts` as a speaker's peer, with these routes. */
export const routerPeer = (prefixes: readonly string[]): DesiredBgpPeer => ({
  name: "router",
  session: { myASN: 64512, peerASN: 64600, address: "192.0.2.254", port: 179, holdSeconds: 90, connectSeconds: 1 },
  routes: [{ localPref: 0, communities: [], prefixes }],
})
