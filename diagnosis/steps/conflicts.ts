import { shell } from "../../common/plain-text.ts"
import type { CauseExplanation, DiagnosisFinding } from "../diagnosis.ts"
import { getNeighborProtocol } from "../summary-line.ts"
import type { DiagnosisInput } from "../input.ts"
import type { ObservedReply } from "../observations.ts"
import { getObservation } from "../checks.ts"
import { listNodeInterfaces } from "../subnets.ts"
import { formatList, formatSysctlName, deduplicate } from "../text.ts"
import type { ResolutionAttempt } from "./unanswered.ts"

const findSender = (input: DiagnosisInput, leader: string, { mac, node }: ObservedReply) =>
  [leader, ...input.speakers].find((name) => listNodeInterfaces(input, name).some((link) => link.mac === mac)) ?? node

/** Lists the MACs of the other hosts that answered `from`. Without the leader's interfaces, no MAC is known to be another's. */
export function listRivalMacs(input: DiagnosisInput, leader: string, from: string): readonly string[] {
  if (listNodeInterfaces(input, leader).length === 0) return []
  return (getObservation(input, from, "answerers") ?? [])
    .flatMap(({ byBroadcast }) => byBroadcast.replies)
    .flatMap((reply) => (findSender(input, leader, reply) === leader ? [] : reply.mac))
}

/** Finds a host other than the announcing node that answers ARP or NDP for the address. */
export function findAddressConflict(
  input: DiagnosisInput,
  leader: string,
  resolutions: readonly ResolutionAttempt[],
): DiagnosisFinding | undefined {
  const replies = resolutions.flatMap(({ address, byBroadcast }) =>
    byBroadcast.replies.map((reply) => ({ address, mac: reply.mac, node: findSender(input, leader, reply) })),
  )
  const other = replies.find(({ node }) => node !== leader)
  if (other === undefined) return undefined

  const { address, mac, node } = other
  const senders = deduplicate(
    replies.map((reply) => (reply.node === undefined ? reply.mac : `${reply.node} (${reply.mac})`)),
  )
  return {
    isPartial: true,
    effect: `${input.service.key} is unreliable at ${address}`,
    measured: `${getNeighborProtocol(address)} replies come from ${formatList(senders)}`,
    ...(node === undefined ? explainOtherHost(input, address, mac) : explainOtherNode(input, address, node, leader)),
  }
}

export function explainOtherHost(input: DiagnosisInput, address: string, mac: string): CauseExplanation {
  const neighbors = input.speakers.flatMap((node) => getObservation(input, node, "interfaces")?.neighbors ?? [])
  const addresses = deduplicate(
    neighbors.flatMap((entry) => (entry.mac === mac && entry.address !== address ? entry.address : [])),
  )

  return {
    cause: "address-used-by-another-host",
    reason: `another host answers for the address (MAC ${mac})`,
    evidence:
      addresses.length === 0
        ? []
        : [
            `The host with MAC ${mac} also uses ${formatList(addresses)}, according to the nodes' neighbor tables. This may help you identify the host.`,
          ],
    candidates: [
      { text: "Another host uses the address, either statically or from a DHCP range that overlaps the pool" },
      { text: "Another load balancer answers for the address, or a router answers for it by proxy ARP" },
    ],
    fix: [{ text: "Remove the address from the other host or from the pool" }],
    commands: [{ text: "Look up the MAC address on the switch to find the port of the other host" }],
  }
}

function explainOtherNode(input: DiagnosisInput, address: string, other: string, leader: string): CauseExplanation {
  const interfaces = listNodeInterfaces(input, other)
  const isIpv4 = !address.includes(":")
  const answersAll = isIpv4 && interfaces.some(({ arpIgnore, canAnnounce }) => canAnnounce && arpIgnore === 0)
  const owner = interfaces.find((link) => link.serviceAddresses.includes(address) && (answersAll || link.canAnnounce))
  if (owner !== undefined)
    return {
      cause: "node-kernel-answers",
      reason: `the kernel of ${other} also answers for the address, which is assigned to its interface ${owner.name}`,
      fix: [
        owner.name === "kube-ipvs0"
          ? {
              text: "Set ipvs.strictARP to true, then restart kube-proxy",
              run: "kubectl -n kube-system edit configmap kube-proxy",
            }
          : { text: `Remove the address from ${owner.name} on ${other}` },
      ],
      commands: [{ text: `On ${other}`, run: shell`ip address show to ${address}` }],
    }

  if (input.gossipPartitions.some((pair) => pair.includes(other) && pair.includes(leader)))
    return {
      cause: "two-nodes-announce",
      reason: `${other} and ${leader} both answer for the address, and cannot reach each other by gossip`,
      candidates: [
        { text: "A firewall blocks gossip between the nodes (by default, TCP and UDP port 7946)" },
        {
          text: "The speakers have different gossip keys",
          run: shell`kubectl -n ${input.installNamespace} logs -l component=speaker --prefix`,
        },
      ],
      fix: [],
    }

  const proxy = interfaces.find(({ proxyArp }) => isIpv4 && proxyArp)
  if (proxy !== undefined)
    return {
      cause: "node-proxies-arp",
      certainty: "probable",
      reason: `${other} also answers for the address, probably because proxy_arp is on`,
      fix: [
        {
          text: `Turn off proxy_arp on ${other}, unless a VPN or a virtual machine there needs it`,
          run: shell`sysctl -w net.ipv4.conf.all.proxy_arp=0 ${formatSysctlName(proxy.name, "proxy_arp")}=0`,
        },
      ],
    }

  return {
    cause: "two-nodes-announce",
    certainty: "probable",
    reason: `${other} answers for the address, although ${leader} is elected to announce it`,
    suspects: [other, leader],
    candidates: [
      { text: "The speakers disagree about which node should announce the address", run: "troupe status layer2" },
      {
        text: `The kernel of ${other} may treat the address as its own, for example because kube-proxy uses IPVS without strictARP. To confirm, check whether ${other} has a route of type "local" to the address`,
        run: shell`ip route get ${address}`,
      },
      {
        text: `Another program on ${other} answers for the address, such as kube-vip, Cilium or a second speaker`,
        run: shell`kubectl get pods -A --field-selector spec.nodeName=${other}`,
      },
    ],
    fix: [],
  }
}
