import { getLabNamespace, getLabDirectory } from "../command/admin/connect/local-labs.ts"

/**
 * The names, addresses and files of a test lab (`troupe lab`). Its network looks like this:
 *
 *     client ──┬── switch (bridge) ──┬── node-1, node-2, node-3
 *       │      │                     │
 *       └──────┼───── router ────────┘
 *        a second link, for the addresses announced by BGP
 */
export interface LabLayout {
  readonly name: string
  /** The directory for sockets, kubeconfig and logs. It is removed when the lab stops. */
  readonly directory: string
  /** The Linux bridge that connects the test lab's client, router and nodes. */
  readonly switch: Host
  readonly client: Host
  readonly router: Host
  readonly nodes: readonly Host[]
  readonly subnets: typeof subnets
}

/** A virtual host in the lab, such as a node or the router, with its network namespace and its IP addresses. */
export interface Host {
  /** The host name, such as `node-1`. */
  readonly name: string
  readonly namespace: string
  readonly address: string
  readonly address6: string
}

/** The test lab's subnets. They are documentation ranges (RFC 5737, RFC 3849), so they do not conflict with real ones. */
const subnets = {
  /** The subnet of the Ethernet segment that the nodes, the client and the router share. */
  lan: { cidr: "192.0.2.0/24", length: 24, length6: 64 },
  /** The address ranges for layer 2 pools. They are unused parts of the nodes' subnets. */
  layer2: "192.0.2.128/25",
  layer2v6: "2001:db8:1::200/119",
  /** The IPv4 range for the test lab's BGP pools. It is outside the subnet of the lab's nodes. */
  bgp: "198.51.100.0/24",
  bgp6: "2001:db8:2::/64",
  /** A direct link from the test lab's client to its router. It carries the traffic to addresses announced by BGP. */
  wan: { client: "203.0.113.2", router: "203.0.113.1", length: 30, cidr: "203.0.113.0/30" },
  wan6: { client: "2001:db8:3::2", router: "2001:db8:3::1", length: 64, cidr: "2001:db8:3::/64" },
} as const

/** memberlist's default port, for TCP and UDP. */
export const gossipPort = 7946
/** The AS number of the nodes. */
export const nodeAsn = 64512
/** The AS number of the router. */
export const routerAsn = 64513
/** The port on each lab node that forwards connections to the lab's API server. */
export const nodeApiPort = 6443

/** Computes the names and addresses of a lab with this many nodes. */
export function createLabLayout(name: string, nodes: number): LabLayout {
  /** Creates a lab host. `last` is the last part of its IP addresses: 11 gives `192.0.2.11` and `2001:db8:1::11`. */
  const host = (short: string, last: number): Host => ({
    name: short,
    namespace: getLabNamespace(name, short),
    address: `192.0.2.${last}`,
    address6: `2001:db8:1::${last}`,
  })
  return {
    name,
    directory: getLabDirectory(name),
    // The switch's address is a placeholder that the type `Host` requires. It is never assigned to an interface.
    switch: host("switch", 254),
    client: host("client", 100),
    router: host("router", 1),
    nodes: Array.from({ length: nodes }, (_, i) => host(`node-${i + 1}`, 11 + i)),
    subnets,
  }
}

/** Returns all hosts of the lab: the switch, the client, the router and the nodes. */
export const listLabHosts = (lab: LabLayout): readonly Host[] => [lab.switch, lab.client, lab.router, ...lab.nodes]

/** Returns the path of the kubeconfig file for a lab's API server. */
export const getKubeconfigPath = (lab: LabLayout): string => `${lab.directory}/kubeconfig`
