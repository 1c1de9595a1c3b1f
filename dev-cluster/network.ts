import { connectHosts, setSysctls } from "../lab/network.ts"
import { runIpBatch } from "../lab/run.ts"
import { type ClusterLayout, listClusterHosts } from "./layout.ts"

/** Builds the lab's network, and adds routes to each node's Pod CIDRs as a CNI plugin would. */
export async function buildClusterNetwork(cluster: ClusterLayout): Promise<void> {
  await connectHosts(cluster, listClusterHosts(cluster))
  for (const host of [cluster.controlPlane, ...cluster.nodes]) {
    const others = cluster.nodes.filter((node) => node !== host)
    await runIpBatch(host.namespace, [
      // The kernel looks up a route before kube-proxy's DNAT applies, so ClusterIPs are unreachable without a default route.
      `route add default via ${cluster.router.address}`,
      `route add default via ${cluster.router.address6}`,
      ...others.flatMap(({ podCidrs, address, address6 }) => [
        `route add ${podCidrs.ipv4} via ${address}`,
        `route add ${podCidrs.ipv6} via ${address6}`,
      ]),
    ])
    await setSysctls(host, { "net.ipv4.ip_forward": 1, "net.ipv6.conf.all.forwarding": 1 })
  }
}
