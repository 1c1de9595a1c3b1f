import { connectHosts, setSysctls } from "../lab/network.ts"
import { runIpBatch } from "../lab/run.ts"
import { type ClusterLayout, listClusterHosts } from "./layout.ts"

/** Builds the lab's network, and adds routes to each node's Pod CIDRs as a CNI plugin would. */
export async function buildClusterNetwork(cluster: ClusterLayout): Promise<void> {
  await connectHosts(cluster, listClusterHosts(cluster))
  // Hash addresses, protocol and ports, as a real router does. With policy 1, the kernel takes the hash of the client's socket,
  // which crosses a veth link and changes with each retransmission.
  for (const family of ["ipv4", "ipv6"])
    await setSysctls(cluster.router, {
      [`net.${family}.fib_multipath_hash_fields`]: 0x37,
      [`net.${family}.fib_multipath_hash_policy`]: 3,
    })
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
