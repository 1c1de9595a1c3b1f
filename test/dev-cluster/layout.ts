import { type Host, listLabHosts, type LabLayout, createLabLayout } from "../../lab/layout.ts"

export const proxyModes = ["iptables", "nftables"] as const
export const firewalls = ["drop", "reject", "none"] as const

export interface NodeSettings {
  /** The mode of kube-proxy. Default: iptables. */
  readonly proxyMode: (typeof proxyModes)[number]
  /** What a node does with a packet to a port that is not open. Default: drop. */
  readonly firewall: (typeof firewalls)[number]
  /** If true, nodes, Pods, Services and the API server have only IPv6 addresses. Not with `stacked`. Default: dual-stack. */
  readonly isIpv6Only: boolean
  /**
   * With `stacked`: further addresses in the servers' certificate. The workers and all kube-proxies use the first, which node-1
   * has on its interface at the start. The rest of a control plane node uses its own server, as with kubeadm.
   */
  readonly apiAddresses: readonly string[]
}

/** The hosts and addresses of the development cluster. Adds a control plane host and Pod CIDRs to the virtual test network. */
export interface ClusterLayout extends LabLayout, NodeSettings {
  readonly controlPlane: Host
  readonly nodes: readonly NodeHost[]
}

export interface NodeHost extends Host {
  /** One for each family of the cluster. */
  readonly podCidrs: readonly string[]
}

export function createClusterLayout(
  name: string,
  nodes: number,
  { proxyMode = "iptables", firewall = "drop", isIpv6Only = false, apiAddresses = [] }: Partial<NodeSettings>,
): ClusterLayout {
  const lab = createLabLayout(name, nodes)
  return {
    ...lab,
    proxyMode,
    firewall,
    isIpv6Only,
    apiAddresses,
    controlPlane: {
      name: "control-plane",
      namespace: `troupe-${name}-control-plane`,
      address: "192.0.2.10",
      address6: "2001:db8:1::10",
    },
    nodes: lab.nodes.map((host, i) => ({
      ...host,
      podCidrs: selectFamilies({ isIpv6Only }, `10.244.${i + 1}.0/24`, `fd00:10:244:${i + 1}::/64`),
    })),
  }
}

/** Returns the values for the cluster's families, the primary one first. */
export const selectFamilies = (
  { isIpv6Only }: Pick<NodeSettings, "isIpv6Only">,
  ipv4: string,
  ipv6: string,
): readonly [string, ...string[]] => (isIpv6Only ? [ipv6] : [ipv4, ipv6])

/** Returns a host's addresses in the cluster's families, the primary one first. */
export const listAddresses = (cluster: ClusterLayout, host: Host) =>
  selectFamilies(cluster, host.address, host.address6)

export const listClusterHosts = (cluster: ClusterLayout): readonly Host[] => [
  ...listLabHosts(cluster),
  cluster.controlPlane,
]
