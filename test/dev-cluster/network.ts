import { connectHosts, setSysctls } from "../../lab/network.ts"
import { runIpBatch } from "../../lab/run.ts"
import { type ClusterLayout, listAddresses, listClusterHosts, type NodeHost } from "./layout.ts"
import { runShellOnHost } from "./stacked.ts"

export const vxlanPort = 8472

/** Builds the lab's network, and connects the nodes' Pods as a CNI plugin would. */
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
    await runIpBatch(host.namespace, [
      ...(cluster.isIpv6Only ? [`address del ${host.address}/${cluster.subnets.lan.length} dev eth0`] : []),
      // The kernel looks up a route before kube-proxy's DNAT applies, so ClusterIPs are unreachable without a default route.
      ...listAddresses(cluster, cluster.router).map((router) => `route add default via ${router}`),
    ])
    await setSysctls(host, { "net.ipv4.ip_forward": 1, "net.ipv6.conf.all.forwarding": 1 })
  }
  // The control plane is no node, and reaches the webhooks by plain routes.
  await runIpBatch(
    cluster.controlPlane.namespace,
    cluster.nodes.flatMap((node) =>
      listAddresses(cluster, node).map((address, i) => `route add ${node.podCidrs[i]} via ${address}`),
    ),
  )
  for (const node of cluster.nodes) {
    await buildOverlay(cluster, node)
    await setPodRoutes(cluster, node, "add")
  }
}

/** A node's end of the tunnel has the network address of its Pod CIDR. */
const getTunnelAddress = (cidr: string): string => cidr.replace(/\/\d+$/, "")

/** Does what Flannel does: a VXLAN device with static neighbors, and masquerading for what leaves the Pods' network. */
async function buildOverlay(cluster: ClusterLayout, node: NodeHost): Promise<void> {
  const { nodes } = cluster
  const getMac = (host: NodeHost) => `02:00:00:00:84:${String(nodes.indexOf(host) + 1).padStart(2, "0")}`
  const listEnds = ({ podCidrs }: NodeHost) => podCidrs.map(getTunnelAddress)
  const connect = (other: NodeHost) => [
    `bridge fdb add ${getMac(other)} dev flannel.1 dst ${listAddresses(cluster, other)[0]}`,
    ...listEnds(other).map((end) => `ip neighbor add ${end} lladdr ${getMac(other)} dev flannel.1`),
  ]
  const commands = [
    `ip link add flannel.1 up address ${getMac(node)} type vxlan id 1 local ${listAddresses(cluster, node)[0]} dev eth0 dstport ${vxlanPort} nolearning`,
    ...listEnds(node).map((end) => `ip address add ${end} dev flannel.1`),
    ...nodes.filter((other) => other !== node).flatMap(connect),
    "nft 'table inet overlay { chain out { type nat hook postrouting priority 110; iifname cni0 oifname eth0 masquerade; }; }'",
  ]
  await runShellOnHost(node, commands.join(" && "))
}

/** Adds or deletes a node's routes to the Pods of the other nodes. */
export async function setPodRoutes({ nodes }: ClusterLayout, node: NodeHost, verb: "add" | "del"): Promise<void> {
  const cidrs = nodes.flatMap((other) => (other === node ? [] : other.podCidrs))
  await runIpBatch(
    node.namespace,
    cidrs.map((cidr) => `route ${verb} ${cidr} via ${getTunnelAddress(cidr)} dev flannel.1 onlink`),
  )
}
