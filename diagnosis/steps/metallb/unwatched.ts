/** Explains a failed connection from the client's end alone, and names the commands that show the other end. */
import { shell } from "../../../common/plain-text.ts"
import { isOnLink } from "../../connections.ts"
import type { Advice } from "../../advice.ts"
import type { CauseExplanation } from "../../diagnosis.ts"
import type { ClientConnection, DiagnosisInput } from "../../input.ts"
import type { ProbePlan } from "../../plan.ts"
import { formatList, formatPorts } from "../../text.ts"
import { explainUnbackedPort } from "../ingress.ts"
import { findNeighbor, findResolvedNode, listNearAddresses, suggestArping } from "./neighbors.ts"
import { listSpeakerSuspicions, suggestSessionCheck } from "./reports.ts"

/** Returns true if the failure is not just one of this machine's own network, although a router lies between. */
export const isTelling = (input: DiagnosisInput, plan: ProbePlan, made: ClientConnection): boolean =>
  made.outcome === "refused" || isOutsideSubnet(input, plan, made)

/** Returns true if the machine shares a subnet with the announcing node, and the layer 2 address is not in it. */
const isOutsideSubnet = (input: DiagnosisInput, { leader }: ProbePlan, made: ClientConnection): boolean =>
  leader !== undefined &&
  input.announced.bgp.length === 0 &&
  !isOnLink(input, made) &&
  listNearAddresses(input, leader).some((ip) => ip.includes(":") === made.address.includes(":"))

/** @param symptom What the client saw, such as "TCP port 80 times out". */
export function explainUnwatched(
  input: DiagnosisInput,
  plan: ProbePlan,
  made: ClientConnection,
  symptom: string,
): CauseExplanation {
  const unbacked = explainUnbackedPort(input, made)
  if (unbacked !== undefined) return { ...unbacked, commands: [] }

  const nodes = formatList(plan.announcers, 2)
  if (made.outcome === "refused") return explainRefusal(input, made, nodes)
  return isOnLink(input, made)
    ? explainOnLink(input, made, nodes, symptom)
    : explainRouted(input, plan, made, nodes, symptom)
}

const suggestCapture = (nodes: string, address: string): Advice => ({
  text: `On ${nodes}`,
  run: shell`tcpdump -ni any host ${address}`,
})

const explainRefusal = ({ service }: DiagnosisInput, made: ClientConnection, nodes: string): CauseExplanation => ({
  cause: made.protocol === "UDP" ? "udp-port-closed" : "node-refuses-traffic",
  reason: `${formatPorts([made])} is refused`,
  candidates: [
    {
      text: "The Pods do not listen on the Service's targetPort, or only on localhost",
      run: shell`kubectl -n ${service.namespace} describe service ${service.name}`,
    },
    { text: `A firewall rejects the port, or kube-proxy on ${nodes} has no rule for it` },
  ],
  fix: [],
  commands: [suggestCapture(nodes, made.address)],
})

/** In the address's own subnet, the neighbor cache shows whether the client got as far as a node. */
function explainOnLink(
  input: DiagnosisInput,
  { address, outcome }: ClientConnection,
  nodes: string,
  symptom: string,
): CauseExplanation {
  const capture = suggestCapture(nodes, address)
  const candidates = [
    { text: `A firewall on ${nodes} blocks the port, or kube-proxy has no rule for it` },
    { text: "A NetworkPolicy blocks the client, or the Pods cannot be reached" },
    { text: "The replies take another way back, or anti-spoofing drops them" },
  ]

  if (!findNeighbor(input, address)?.mac)
    return {
      cause: "client-cannot-connect",
      reason: symptom,
      candidates: [{ text: "Nobody answers ARP or NDP for the address" }, ...candidates],
      fix: [],
      commands: [suggestArping(address), capture],
    }

  const node = findResolvedNode(input, address)
  return {
    cause: outcome === "silent" ? "node-drops-traffic" : "node-refuses-traffic",
    reason: `the address resolves${node ? ` to ${node}` : ""}, and ${symptom}`,
    candidates,
    fix: [],
    commands: [capture],
  }
}

function explainRouted(
  input: DiagnosisInput,
  plan: ProbePlan,
  made: ClientConnection,
  nodes: string,
  symptom: string,
): CauseExplanation {
  const { address } = made
  const capture = suggestCapture(nodes, address)
  const byNodes: readonly Advice[] = [
    ...(input.sourceRanges.length > 0 ? [{ text: "loadBalancerSourceRanges excludes this machine" }] : []),
    { text: "A firewall, a NetworkPolicy or rp_filter drops the packets" },
  ]

  if (isOutsideSubnet(input, plan, made))
    return {
      cause: "pool-outside-node-subnets",
      reason: `${symptom}, and layer 2 pool ${input.pool?.name} is outside the subnet of ${nodes} and this machine`,
      candidates: [{ text: "No router has the pool's subnet on the nodes' segment" }, ...byNodes],
      fix: [{ text: "Use addresses from the nodes' subnet, or announce the pool by BGP" }],
      commands: [capture],
    }

  const [route] = input.announced.bgp
  // The reports of frr-k8s can be out of date.
  const isEachUp = input.metallb?.backend === "frr" && input.sessions?.every(({ state }) => state === "established")
  const byRouter =
    route === undefined
      ? "The router gets no ARP or NDP reply, or the pool is outside the nodes' subnet"
      : "The router has no route, because it rejects it" + (isEachUp ? "" : " or a session is down")
  return {
    cause: "client-cannot-connect",
    reason: symptom,
    candidates: [
      ...listSpeakerSuspicions(input, plan.announcers),
      { text: byRouter },
      ...byNodes,
      { text: "This machine has no way to that network" },
    ],
    fix: [],
    commands: [...(route === undefined ? [suggestArping(address)] : suggestSessionCheck(input, route.node)), capture],
  }
}
