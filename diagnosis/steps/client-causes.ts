/** Explains why a connection of the command failed. `client-ends.ts` decides which explanation applies. */
import { linkPage } from "../../common/release.ts"
import { formatElapsed } from "../../common/elapsed.ts"
import { shell } from "../../common/plain-text.ts"
import { describeMachine, getNeighborMac, isOnLink, type Sighting } from "../connections.ts"
import type { Advice } from "../advice.ts"
import type { CauseExplanation } from "../diagnosis.ts"
import type { ClientConnection, ClientTarget, DiagnosisInput } from "../input.ts"
import type { ProbePlan } from "../plan.ts"
import { findAttachedInterfaces, listNodeInterfaces } from "../subnets.ts"
import { deduplicate, formatList, formatPorts, inflect, usesProtocol } from "../text.ts"
import { describeAsymmetry } from "./return-path.ts"

export const findMacOwner = (input: DiagnosisInput, mac: string | undefined): string | undefined =>
  mac ? input.speakers.find((node) => listNodeInterfaces(input, node).some((link) => link.mac === mac)) : undefined

const firewallBefore: Advice = { text: "A firewall, switch or access point before the nodes drops the packets" }

export const explainSilentDns = (
  { service }: DiagnosisInput,
  { address, port }: ClientConnection,
): CauseExplanation => ({
  cause: "dns-unanswered",
  reason: `a DNS query to UDP port ${port} gets no reply`,
  candidates: [
    { text: "The DNS server ignores clients outside its own subnet, as dnsmasq does with local-service" },
    {
      text: "A NetworkPolicy or a node's firewall blocks the client",
      run: shell`kubectl -n ${service.namespace} get networkpolicies`,
    },
    firewallBefore,
  ],
  fix: [],
  commands: [{ run: shell`dig @${address} localhost` }],
})

export function explainLostRequest(
  input: DiagnosisInput,
  { announcers }: ProbePlan,
  connection: ClientConnection,
): CauseExplanation {
  const { address } = connection
  const mac = getNeighborMac(input, connection)
  const machine = describeMachine(input)
  const owner = findMacOwner(input, mac)
  const entry = mac === "" ? "unresolved" : `${mac} (${owner ?? "no announcing node"})`
  const rival = {
    text: `The host with MAC ${mac} has the address too, such as the API server, a router or a DHCP client. If so, take the address out of the pool`,
  }
  return {
    cause: "client-requests-lost",
    explainedBy: ["troupe", "address", "announced", "found"],
    reason: `requests do not reach ${formatList(announcers)}`,
    evidence: mac === undefined ? [] : [`The ARP entry of ${machine} for ${address} is ${entry}.`],
    candidates: [
      ...(mac && !announcers.includes(owner ?? "") ? [rival] : []),
      { text: `A route or neighbor entry of ${machine}, or of a router, is missing or wrong` },
      firewallBefore,
      { text: "The client is in another network, or its VPN is not connected" },
    ],
    fix: [],
  }
}

export function explainUnserved(
  { service }: DiagnosisInput,
  { node, protocol, port, source, reply }: Sighting,
  { outcome }: ClientConnection,
): CauseExplanation {
  if (protocol === "UDP" && outcome === "refused")
    return {
      cause: "udp-port-closed",
      reason: `UDP port ${port} is closed`,
      candidates: [{ text: `A Pod does not listen on the target port, or a firewall on ${node} rejects ${source}` }],
      fix: [],
    }

  const isRejected = reply !== undefined || outcome !== "silent"
  return {
    cause: isRejected ? "node-refuses-traffic" : "node-drops-traffic",
    reason: `${node} receives requests for ${protocol} port ${port} and ${isRejected ? "rejects them" : "does not reply"}`,
    candidates: [
      {
        text: `A firewall on ${node} blocks ${source}, or kube-proxy or the CNI has no rule for the address`,
        run: "nft list ruleset; iptables-save -c",
      },
      {
        text: "A NetworkPolicy blocks the client, or a Pod does not answer",
        run: shell`kubectl -n ${service.namespace} get networkpolicies,pods`,
      },
      { text: `${node} cannot reach its next hop to the client`, run: shell`ip route get ${source}; ip neighbor` },
    ],
    fix: [],
  }
}

export function explainLostReply(
  { node, source, address, interface: arrival }: Sighting,
  departure: string,
): CauseExplanation {
  const common = { cause: "client-replies-lost", explainedBy: [] } as const
  const run = shell`ip rule; ip route get ${source}`
  if (arrival === departure)
    return {
      ...common,
      reason: `replies leave ${node} by ${departure} and are lost`,
      candidates: [
        { text: `A firewall, or anti-spoofing in a switch or hypervisor, drops packets from ${address}` },
        { text: `A route or rule on ${node} sends the replies to the wrong router`, run },
      ],
      fix: [],
    }

  return {
    ...common,
    reason: describeAsymmetry(node, arrival, departure),
    fix: [
      {
        text: `If ${node} routes the client through ${departure} by mistake, as a VPN can, remove the route or rule. If the node needs that route, send only the Service's replies through ${arrival}: see ${linkPage("docs/guides/second-network.md")}`,
      },
    ],
    commands: [{ text: `On ${node}`, run }],
  }
}

/** Explains a handshake that the client has completed, and the server has not. */
export function explainStall(input: DiagnosisInput, seen: Sighting, connection: ClientConnection): CauseExplanation {
  const { node, address, source } = seen
  if (seen.closed)
    return {
      cause: "node-drops-traffic",
      explainedBy: [],
      reason: `${node} passes on only the first packet of a connection`,
      candidates: [
        {
          text: `A firewall on ${node}, or on the Pod's node, drops the later packets`,
          run: "nft list ruleset; iptables-save -c",
        },
        { text: "The application is overloaded, and its queue of connections is full" },
      ],
      fix: [],
    }

  const firewall = isOnLink(input, connection) ? "the switch or hypervisor" : "the router"
  return {
    cause: "client-handshake-stalls",
    explainedBy: [],
    reason: `only the first packet of a connection reaches ${node}`,
    evidence: ['A stateful firewall that does not see the replies takes all later packets for "invalid".'],
    fix: [
      { text: `On ${firewall}, accept packets to ${address} before the firewall rule that drops the state "invalid"` },
      { text: `Or let the nodes' replies to ${source} pass ${firewall} too` },
    ],
  }
}

/** Explains requests that arrive on a node that does not announce the address. */
export function explainWrongNode(
  input: DiagnosisInput,
  { announcers }: ProbePlan,
  { node, address, interface: arrival }: Sighting,
  connection: ClientConnection,
): CauseExplanation {
  const agesMs = input.disruptions.flatMap(({ kind, by, agoMs }) =>
    by === node && (kind === "moved" || kind === "withdrawn") ? agoMs : [],
  )
  const past =
    agesMs.length === 0
      ? "does not announce the address"
      : `announced the address until ${formatElapsed(Math.min(...agesMs))} ago`

  const [entry, notice] = address.includes(":") ? ["neighbor", "unsolicited advertisements"] : ["ARP", "gratuitous ARP"]
  const sender = isOnLink(input, connection) ? describeMachine(input) : "the router"
  const isResolved =
    input.announced.layer2 !== undefined &&
    usesProtocol(input, address, "layer2") &&
    findAttachedInterfaces(input, node, address).some(({ name }) => name === arrival)
  const text = isResolved
    ? `On ${sender}, delete the ${entry} entry for ${address}, and accept ${notice}. The entry must lead to ${formatList(announcers)}`
    : `Remove the route that sends ${address} to ${node}, on the router or in the VPN. It must lead to ${formatList(announcers)}`
  return {
    cause: "client-reaches-wrong-node",
    explainedBy: ["troupe", "address", "announced", "found"],
    reason: `requests arrive on ${arrival} of ${node}, which ${past}`,
    fix: [{ text }],
  }
}

/** Explains requests that neither a client nor the nodes get through the routers `peers`. */
export const explainNoForwarding = (address: string, peers: readonly string[]): CauseExplanation => ({
  cause: "router-does-not-forward",
  reason: `${formatList(peers)} ${inflect(peers, "does", "do")} not forward to the nodes, although the BGP session is up`,
  fix: [
    {
      text: `On ${formatList(peers)}, look for ${address} in the routing table. If it is missing, check the import policy and the limit on next hops. If it is there, check the firewall`,
    },
  ],
  commands: [{ text: "To see what the speakers have sent", run: shell`troupe status bgp ${peers[0] ?? ""} --routes` }],
})

/** Explains why `nodes` serve only some of the connections that they receive. */
export function explainSomeFailures(
  { service, endpoints }: DiagnosisInput,
  target: ClientTarget,
  nodes: readonly string[],
): CauseExplanation {
  const others = deduplicate(endpoints.flatMap(({ nodeName }) => nodeName ?? [])).filter((host) =>
    nodes.some((node) => node !== host),
  )
  const tunnel = {
    text: `The way from ${formatList(nodes)} to the Pods on ${formatList(others)} loses forwarded packets. On a virtual card, the tunnel's checksum offload can cause this`,
    run: "ethtool --show-offload TUNNEL-INTERFACE",
  }

  return {
    cause: "some-connections-fail",
    certainty: "probable",
    reason: `${formatList(nodes)} ${inflect(nodes, "serves", "serve")} only some requests for ${formatPorts([target])}`,
    candidates: [
      ...(others.length > 0 && service.externalTrafficPolicy !== "Local" ? [tunnel] : []),
      {
        text: "One Pod does not answer clients, or the proxy still uses one that is gone",
        run: shell`kubectl -n ${service.namespace} get networkpolicies,pods -o wide`,
      },
      { text: "A firewall limits the rate of new connections" },
    ],
    fix: [],
  }
}
