import type { HostNetworkConfigReader, NetworkInterface } from "../../common/host-network.ts"

const maxLookups = 1_000

/**
 * Returns a test of whether connections from `source` count for the table of an interface. Share it among all tables, so that
 * each connection counts once. This node's own Pods and programs do not count, because their connections end with it anyway.
 */
export function createClientTest(
  host: Pick<HostNetworkConfigReader, "reach">,
  interfaces: readonly NetworkInterface[],
): (source: string, interfaceIndex: number) => boolean {
  // A link to the Pods may do without ARP too, as cilium_host does, but it has broadcast.
  const tunnels = new Set(interfaces.filter(({ noArp, broadcast }) => noArp && !broadcast).map(({ index }) => index))

  /** A routing rule may send the replies to a distant client through any interface, so it counts for the first table that asks. */
  function findLink(source: string, asking: number): number | "local" {
    const route = host.reach(source)
    if (!route.ok) return route.error.code === "EADDRINUSE" ? "local" : asking
    const { gateway, interfaceIndex } = route.value
    const isNeighbor = gateway === undefined && !tunnels.has(interfaceIndex)
    return isNeighbor ? interfaceIndex : asking
  }

  const links = new Map<string, number | "local">()
  return (source, interfaceIndex) => {
    if (!links.has(source) && links.size < maxLookups) links.set(source, findLink(source, interfaceIndex))
    return (links.get(source) ?? interfaceIndex) === interfaceIndex
  }
}
