import type { Host } from "../../lab/layout.ts"
import type { ClusterLayout } from "./layout.ts"
import { vxlanPort } from "./network.ts"
import { apiPort, runShellOnHost } from "./stacked.ts"

/**
 * Gives each node a host firewall. It admits what Kubernetes needs, and the ports of docs/guides/networks.md.
 * `controlPlane` lists the hosts that run an API server.
 */
export async function installFirewalls(cluster: ClusterLayout, controlPlane: readonly Host[]): Promise<void> {
  if (cluster.firewall === "none") return
  const admit = (hosts: readonly Host[], match: string) => `
    ip saddr { ${hosts.map(({ address }) => address).join(", ")} } ${match} accept
    ip6 saddr { ${hosts.map(({ address6 }) => address6).join(", ")} } ${match} accept`
  const table = `table inet firewall {
    set denied { type inet_proto . inet_service; flags dynamic; size 1024; counter; }
    chain input {
      type filter hook input priority 10
      iif lo accept
      ct state established,related accept
      meta l4proto { icmp, ipv6-icmp } accept
      tcp dport { ${apiPort}, 9120 } accept
      ${admit(controlPlane, "tcp dport { 2379, 2380, 10250 }")}
      ${admit(cluster.nodes, "tcp dport 7946")}
      ${admit(cluster.nodes, `udp dport { 7946, ${vxlanPort} }`)}
      ${admit([cluster.router], "udp dport 3784")}
      # Broadcasts and the last segments of closed connections are no attempt to reach a port.
      meta pkttype != host drop
      tcp flags & (syn | ack) != syn drop
      update @denied { meta l4proto . th dport }
      ${cluster.firewall}
    }
  }`
  for (const node of cluster.nodes) await runShellOnHost(node, `echo '${table}' | nft --file -`)
}

/** Lists what the nodes' firewalls have denied so far, such as "node-1: 3 packets to tcp port 10250". */
export async function listDenied({ nodes }: ClusterLayout): Promise<readonly string[]> {
  const denied: string[] = []
  for (const node of nodes) {
    const set = await runShellOnHost(node, "nft list set inet firewall denied")
    for (const [, protocol, port, packets] of set.matchAll(/(\w+) \. (\d+) counter packets (\d+)/g))
      denied.push(`${node.name}: ${packets} packets to ${protocol} port ${port}`)
  }
  return denied
}
