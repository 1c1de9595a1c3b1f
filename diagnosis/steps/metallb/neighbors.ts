/** Judges ARP and NDP by the neighbor cache of the command's machine, because MetalLB's nodes cannot probe. */
import { shell } from "../../../common/plain-text.ts"
import { buildFailedCheck, buildPassedCheck, buildUntestableCheck } from "../../checks.ts"
import { describeMachine, listConnections } from "../../connections.ts"
import type { Advice } from "../../advice.ts"
import type { CauseExplanation, ServiceCheck } from "../../diagnosis.ts"
import type { DiagnosisInput, Neighbor } from "../../input.ts"
import type { ProbePlan } from "../../plan.ts"
import { findSubnet } from "../../subnets.ts"
import { getNeighborProtocol } from "../../summary-line.ts"
import { describeUnreachable, describeUnreliable, formatList, listServiceAddresses, usesProtocol } from "../../text.ts"
import { listCandidates } from "../unannounced/reasons.ts"
import { listSpeakerSuspicions } from "./reports.ts"

const maxSolicited = 64

/** Lists the reported node and the elected one. Before 0.16, a ServiceL2Status may keep naming an earlier node. */
const listLeaders = ({ announced }: DiagnosisInput, leader: string): readonly string[] => [
  leader,
  ...[...announced.verdicts.values()].flatMap(listCandidates).slice(0, 1),
]

/** Lists the addresses of a node that are in a subnet of the command's machine. */
export function listNearAddresses({ nodes, machine }: DiagnosisInput, node: string): readonly string[] {
  const { internalIPs = [], externalIPs = [] } = nodes.get(node) ?? {}
  return [...internalIPs, ...externalIPs].filter((ip) => findSubnet(ip, machine?.addresses ?? []) !== undefined)
}

/**
 * Lists the node addresses whose MACs are still needed: the announcing node's, and the others' if another MAC answers.
 * @param known The entries that have been read.
 */
export function planSolicited(
  input: DiagnosisInput,
  { leader }: ProbePlan,
  known: readonly Neighbor[],
): readonly string[] {
  if (leader === undefined) return []
  const addresses = listServiceAddresses(input)
  const nodeMacs = known.flatMap(({ address, mac }) => (addresses.includes(address) ? [] : mac))
  const hasRival = known.some(({ mac }) => mac !== "" && !nodeMacs.includes(mac))
  const nodes = new Set([...listLeaders(input, leader), ...(hasRival ? input.nodes.keys() : [])])
  return [...nodes]
    .slice(0, maxSolicited)
    .flatMap((node) => listNearAddresses(input, node))
    .filter((near) => !known.some(({ address }) => address === near))
}

const listNeighbors = ({ network }: DiagnosisInput): readonly Neighbor[] =>
  (network.kind === "probed" && network.neighbors) || []

/** Returns the machine's neighbor entry for an address, if it has tried to connect there. */
export const findNeighbor = (input: DiagnosisInput, address: string): Neighbor | undefined =>
  listConnections(input).some((made) => made.address === address)
    ? listNeighbors(input).find((entry) => entry.address === address)
    : undefined

/** Lists the MACs to which a node's own addresses resolve on the same link as `entry`. An empty one is unresolved. */
const listNodeMacs = (input: DiagnosisInput, node: string, entry: Neighbor): readonly string[] =>
  listNeighbors(input)
    .filter(({ address, device }) => device === entry.device && listNearAddresses(input, node).includes(address))
    .map(({ mac }) => mac)

/** Returns the node to which the machine has resolved an address. The announcing node comes first, as a bridge may hide several. */
export function findResolvedNode(input: DiagnosisInput, address: string): string | undefined {
  const entry = findNeighbor(input, address)
  if (!entry?.mac) return undefined
  return [input.announced.layer2?.node ?? "", ...input.nodes.keys()].find((node) =>
    listNodeMacs(input, node, entry).includes(entry.mac),
  )
}

/** Checks for each address that it resolves, and to the announcing node. */
export function checkNeighbors(input: DiagnosisInput, plan: ProbePlan): readonly ServiceCheck[] {
  return listServiceAddresses(input).map((address) => {
    const entry = findNeighbor(input, address)
    const protocol = getNeighborProtocol(address)
    const leader = usesProtocol(input, address, "layer2") ? plan.leader : undefined
    if (entry?.mac === "") return checkUnresolved(input, leader, entry)
    const reportUnconfirmed = (why: string) => buildUntestableCheck({ address }, ["answerer", address], why)
    if (leader === undefined) return reportUnconfirmed("the address is routed")

    const owner = findResolvedNode(input, address)
    const hasLeaderMac = entry !== undefined && listNodeMacs(input, leader, entry).some(Boolean)
    if (entry === undefined || (owner === undefined && !hasLeaderMac))
      return reportUnconfirmed(`the MAC of ${leader} is not known`)
    if (owner === undefined || !listLeaders(input, leader).includes(owner))
      return checkRival(input, leader, owner, entry)

    const message = `${address} resolves to ${owner}`
    return entry.wasCached
      ? buildUntestableCheck({ address }, ["cached", protocol], message)
      : buildPassedCheck({ address, node: owner }, message)
  })
}

/** Returns the command that shows who answers for an address. */
export const suggestArping = (address: string, device?: string): Advice => ({
  text: device === undefined ? "On another host of the address's subnet" : "Here",
  run: address.includes(":")
    ? shell`ndisc6 -m ${address} ${device ?? "INTERFACE"}`
    : shell`arping -c 3 ${device === undefined ? address : ["-I", device, address]}`,
})

function checkUnresolved(input: DiagnosisInput, leader: string | undefined, entry: Neighbor): ServiceCheck {
  const { address } = entry
  return buildFailedCheck(
    { address, ...(leader !== undefined && { node: leader }) },
    {
      effect: describeUnreachable(input.service.key, [address]),
      measured: `${describeMachine(input)} gets no ${getNeighborProtocol(address)} reply on ${entry.device}`,
      ...(leader === undefined ? explainRoutedOnly(input) : explainSilence(input, leader, entry)),
    },
  )
}

const explainRoutedOnly = ({ pool }: DiagnosisInput): CauseExplanation => ({
  cause: "bgp-pool-in-node-subnet",
  reason: `pool ${pool?.name} is inside the client's subnet but is announced by BGP only`,
  fix: [{ text: `Add an L2Advertisement for pool ${pool?.name}, or use a range outside that subnet` }],
})

function explainSilence(input: DiagnosisInput, leader: string, entry: Neighbor): CauseExplanation {
  const { address, device } = entry
  const protocol = getNeighborProtocol(address)
  const macs = listNodeMacs(input, leader, entry)
  const filter = address.includes(":") ? "icmp6" : ["arp", "host", address]
  const common = {
    certainty: "probable",
    fix: [],
    commands: [suggestArping(address, device), { text: `On ${leader}`, run: shell`tcpdump -eni any ${filter}` }],
  } as const

  if (macs.length > 0 && !macs.some(Boolean))
    return {
      ...common,
      cause: "segment-split",
      reason: `nobody answers ${protocol}, not even for the own address of ${leader}, which should announce it`,
      candidates: [
        { text: `${leader} is off, or its link is down` },
        { text: "This machine is in another VLAN, or in another network with the same range" },
      ],
    }

  const { interfaces = "all" } = input.announced.layer2 ?? {}
  return {
    ...common,
    cause: "arp-unanswered",
    reason: `nobody answers ${protocol}, although ${leader} ${input.isConfirmed ? "announces" : "should announce"} the address`,
    candidates: [
      ...listSpeakerSuspicions(input, [leader]),
      ...(interfaces === "all" ? [] : [{ text: `On ${leader}, ${formatList(interfaces)} is not on this segment` }]),
      ...(macs.length > 0 ? [] : [{ text: `${leader} has no interface on this segment` }]),
      { text: `Anti-spoofing in a switch, hypervisor or cloud drops the ${protocol} packets` },
      { text: `A firewall on ${leader}, its Wi-Fi driver or an access point drops them` },
    ],
  }
}

/** Judges an address that resolves to another MAC than the announcing node's. `owner` is the node that has it. */
function checkRival(input: DiagnosisInput, leader: string, owner: string | undefined, entry: Neighbor): ServiceCheck {
  const { address, mac, device } = entry
  const isServed = listConnections(input).some((made) => made.address === address && made.outcome === "accepted")
  return buildFailedCheck(
    { address },
    {
      ...explainRival(leader, owner, entry),
      certainty: "probable",
      isPartial: true,
      effect: (isServed ? describeUnreliable : describeUnreachable)(input.service.key, [address]),
      measured: `${describeMachine(input)} resolves ${address} to ${mac}, and ${leader} to ${listNodeMacs(input, leader, entry).find(Boolean) ?? "none"}`,
      fix: [],
      commands: [suggestArping(address, device)],
    },
  )
}

function explainRival(leader: string, owner: string | undefined, entry: Neighbor): Omit<CauseExplanation, "fix"> {
  if (owner === undefined)
    return {
      cause: "address-used-by-another-host",
      reason: `another MAC than that of ${leader} answers for the address (${entry.mac})`,
      candidates: [
        { text: "Another host has the address, statically or by DHCP. Remove it there, or from the pool" },
        { text: `A second interface of ${leader} answers. Name one in the L2Advertisement's spec.interfaces` },
      ],
    }

  return {
    cause: "two-nodes-announce",
    reason: `${owner} answers for the address, although ${leader} announces it`,
    candidates: [
      { text: "A firewall blocks gossip between the nodes (by default, TCP and UDP port 7946)" },
      { text: "kube-proxy uses IPVS without strictARP" },
      ...(entry.wasCached ? [{ text: "This machine has kept an old neighbor entry" }] : []),
    ],
  }
}
