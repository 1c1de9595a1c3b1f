import { type Host, listLabHosts, type LabLayout, createLabLayout } from "../../command/lab/layout.ts"

export const proxyModes = ["iptables", "nftables"] as const
export const firewalls = ["drop", "reject", "none"] as const

export interface NodeSettings {
  /** The mode of kube-proxy. Default: iptables. */
  readonly proxyMode: (typeof proxyModes)[number]
  /** What a node does with a packet to a port that is not open. Default: drop. */
  readonly firewall: (typeof firewalls)[number]
}

/** The hosts and addresses of the development cluster. Adds a control plane host and Pod CIDRs to the virtual test network. */
export interface ClusterLayout extends LabLayout, NodeSettings {
  readonly controlPlane: Host
  readonly nodes: readonly NodeHost[]
}

export interface NodeHost extends Host {
  readonly podCidrs: { readonly ipv4: string; readonly ipv6: string }
}

export function createClusterLayout(
  name: string,
  nodes: number,
  { proxyMode = "iptables", firewall = "drop" }: Partial<NodeSettings>,
): ClusterLayout {
  const lab = createLabLayout(name, nodes)
  return {
    ...lab,
    proxyMode,
    firewall,
    controlPlane: {
      name: "control-plane",
      namespace: `troupe-${name}-control-plane`,
      address: "192.0.2.10",
      address6: "2001:db8:1::10",
    },
    nodes: lab.nodes.map((host, i) => ({
      ...host,
      podCidrs: { ipv4: `10.244.${i + 1}.0/24`, ipv6: `fd00:10:244:${i + 1}::/64` },
    })),
  }
}

export const listClusterHosts = (cluster: ClusterLayout): readonly Host[] => [
  ...listLabHosts(cluster),
  cluster.controlPlane,
]
