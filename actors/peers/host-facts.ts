import type { HostNetworkConfigReader } from "../../common/host-network.ts"
import { listSources } from "../../config/peer-sources.ts"
import { getPeerFamily, type HostFacts } from "../../config/resolve-peers.ts"
import type { Peer } from "../../config/snapshot.ts"

/** How often routes and addresses are read while a BGPPeer depends on them. */
export const hostScanMs = 3_000

/** Reads only the routes and addresses that the peers need. */
export function readHostFacts(peers: readonly Peer[], host: HostNetworkConfigReader | undefined): HostFacts {
  const needsAddresses = peers.some(({ from }) =>
    listSources(from).some(([, { kind }]) => kind === "subnet" || kind === "interface"),
  )
  const routes = peers.flatMap((peer) =>
    host !== undefined && peer.from?.peerAddress?.kind === "default-gateway"
      ? [[peer.name, host.defaultRoutes(getPeerFamily(peer), peer.session.vrf)] as const]
      : [],
  )
  return { routes: new Map(routes), addresses: needsAddresses ? (host?.addresses() ?? []) : [] }
}
