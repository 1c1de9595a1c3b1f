import type { BgpPeerSettings, DesiredBgpPeer, RouteGroup } from "../../../actors/session/messages.ts"
import type { FakePeer } from "./fake-peer.ts"

export const route = (prefix: string, localPref = 0): RouteGroup => ({
  localPref,
  communities: [],
  prefixes: [prefix],
})
export const hosts = (count: number): RouteGroup[] =>
  Array.from({ length: count }, (_, i) => route(`10.${i >> 16}.${(i >> 8) & 255}.${i & 255}/32`))

export function peer(
  name: string,
  fake: FakePeer,
  routes: RouteGroup[],
  settings: Partial<BgpPeerSettings> = {},
): DesiredBgpPeer {
  const { port } = fake
  return {
    name,
    session: { myASN: 64512, peerASN: 64513, address: "127.0.0.1", port, holdSeconds: 90, ...settings },
    routes,
  }
}
