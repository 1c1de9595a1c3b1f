import { type TestLabHost, listTestLabHosts, type TestLabTopology, createTestLabTopology } from "../lab/layout.ts"

/** The hosts and addresses of the development cluster. Adds a control plane host and Pod CIDRs to the virtual test network. */
export interface DevClusterTopology extends TestLabTopology {
  readonly controlPlane: TestLabHost
  readonly nodes: readonly DevClusterNode[]
}

export interface DevClusterNode extends TestLabHost {
  readonly podCidrs: { readonly ipv4: string; readonly ipv6: string }
}

export function createDevClusterTopology(name: string, nodes: number): DevClusterTopology {
  const lab = createTestLabTopology(name, nodes)
  return {
    ...lab,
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

export const listClusterHosts = (cluster: DevClusterTopology): readonly TestLabHost[] => [
  ...listTestLabHosts(cluster),
  cluster.controlPlane,
]
