import { connectHosts, sysctl } from "../lab/network.ts"
import { ipBatch } from "../lab/run.ts"
import { type ClusterLayout, clusterHosts } from "./layout.ts"

/** The lab's segment, client and router; and routes to the Pods of each node, as a CNI plugin would make them. */
export async function buildClusterNetwork(cluster: ClusterLayout): Promise<void> {
  await connectHosts(cluster, clusterHosts(cluster))
  for (const host of [cluster.controlPlane, ...cluster.nodes]) {
    const others = cluster.nodes.filter((node) => node !== host)
    await ipBatch(host.namespace, [
      // kube-proxy rewrites a Service's address after the route was looked up: without a default route there is none.
      `route add default via ${cluster.router.address}`,
      `route add default via ${cluster.router.address6}`,
      ...others.flatMap(({ podCidrs, address, address6 }) => [
        `route add ${podCidrs.ipv4} via ${address}`,
        `route add ${podCidrs.ipv6} via ${address6}`,
      ]),
    ])
    await sysctl(host, { "net.ipv4.ip_forward": 1, "net.ipv6.conf.all.forwarding": 1 })
  }
}
