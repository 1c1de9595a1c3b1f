import { shell } from "../../common/plain-text.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import {
  buildFailedCheck,
  buildPassedCheck,
  buildUnknownCheck,
  buildUntestableCheck,
  getObservation,
} from "../checks.ts"
import {
  describeMachine,
  explainNoConnection,
  findSighting,
  isOnLink,
  listClientPorts,
  listConnections,
  listSightings,
  type Sighting,
} from "../connections.ts"
import type { Advice, CauseExplanation, CheckSubject, ServiceCheck } from "../diagnosis.ts"
import type { ClientConnection, DiagnosisInput } from "../input.ts"
import type { ProbePlan } from "../plan.ts"
import { isSourceAllowed, listNodeInterfaces } from "../subnets.ts"
import { describeUnreachable, formatList, formatPorts, listServiceAddresses } from "../text.ts"
import { explainOtherHost } from "./conflicts.ts"
import { explainExcludedClient } from "./ingress.ts"
import { describeAsymmetry } from "./return-path.ts"

/** Judges the command's own connection to each port, by what both of its ends saw. */
export function checkConnections(input: DiagnosisInput, plan: ProbePlan): readonly ServiceCheck[] {
  const ports = listClientPorts(input)
  if (ports.length === 0) return [{ result: "not-applicable", message: "the Service has no TCP or DNS port" }]
  return listServiceAddresses(input).flatMap((address) => {
    const obstacle = explainNoConnection(input, address)
    if (obstacle !== undefined) return buildUntestableCheck({ address }, ["client"], obstacle)
    return ports.map(({ protocol, port }) => {
      const subject = { address, protocol, port }
      const connection = listConnections(input).find(
        (made) => made.address === address && made.protocol === protocol && made.port === port,
      )
      if (connection === undefined) return buildUnknownCheck(subject, `no client has tried ${formatPorts([subject])}`)
      return (connection.outcome === "accepted" ? checkAccepted : checkFailed)(input, plan, subject, connection)
    })
  })
}

/** The Service may be fine, but a machine that gets no answer never gets exit code 0. */
function reportUnreached(
  input: DiagnosisInput,
  subject: CheckSubject,
  message: string,
  { candidates = [], fix = [] }: Partial<CauseExplanation> = {},
): ServiceCheck {
  const wayOut = {
    text: `If ${describeMachine(input)} is not meant to reach the Service, test from the nodes only`,
    run: shell`troupe diagnose ${input.service.key} --from nodes`,
  }
  return { ...buildUnknownCheck(subject, message, { candidates, fix: [...fix, wayOut] }), isUnreached: true }
}

/** Returns true if every announcing node watched, and saw nothing that could be this connection. */
const isUnseen = (input: DiagnosisInput, { announcers }: ProbePlan, connection: ClientConnection): boolean =>
  !input.announced.isStandIn &&
  announcers.every((node) => getObservation(input, node, "handshakes")?.omitted === 0) &&
  listSightings(input, connection).length === 0

const findMacOwner = (input: DiagnosisInput, mac: string | undefined): string | undefined =>
  mac ? input.speakers.find((node) => listNodeInterfaces(input, node).some((link) => link.mac === mac)) : undefined

function checkAccepted(
  input: DiagnosisInput,
  plan: ProbePlan,
  subject: CheckSubject,
  connection: ClientConnection,
): ServiceCheck {
  const { address, protocol, port, mac, source } = connection
  const connects = `${describeMachine(input)} connects to TCP port ${port}`
  const seen = findSighting(input, connection)
  // An XDP program takes a packet before a watch can see it. The MAC then tells where it went.
  const owner = findMacOwner(input, mac)
  const node = seen?.node ?? plan.announcers.find((name) => name === owner)
  if (protocol === "UDP") {
    const replied = `${describeMachine(input)} gets a reply to a DNS query on UDP port ${port}`
    // No node watches for the query. Without a TCP port, only the MAC tells who has replied.
    const hasTcp = input.service.ports.some((one) => one.protocol === "TCP")
    const hasMacs = plan.announcers.every((name) => listNodeInterfaces(input, name).length > 0)
    if (!mac || owner !== undefined || hasTcp || !hasMacs)
      return buildPassedCheck(omitUndefined({ ...subject, node }), replied)
    const { candidates = [] } = explainOtherHost(input, address, mac)
    return buildUnknownCheck(subject, `${replied}, but from MAC ${mac}, which no announcing node has`, { candidates })
  }
  if (node !== undefined) {
    const translated = seen === undefined || seen.source === source?.address ? "" : `, probably as ${seen.source}`
    return buildPassedCheck(
      omitUndefined({ ...subject, node, client: seen?.source }),
      `${connects} on ${node}${translated}`,
    )
  }
  if (!isUnseen(input, plan, connection)) return buildUnknownCheck(subject, `${connects}, but no node could confirm it`)
  const measured = `${connects}, but no announcing node saw it`
  const hasAllMacs = input.nodes.keys().every((name) => listNodeInterfaces(input, name).length > 0)
  if (mac && hasAllMacs && owner === undefined) {
    const effect = `${input.service.key} is unreliable at ${address}`
    return buildFailedCheck(subject, { ...explainOtherHost(input, address, mac), effect, measured })
  }
  const candidates = [
    { text: `Something else answers at ${address}${mac ? ` (MAC ${mac})` : ""}, such as a proxy or another host` },
    { text: "An old route or neighbor entry leads to a node that does not announce the address" },
  ]
  return buildUnknownCheck(subject, measured, { candidates })
}

function checkFailed(
  input: DiagnosisInput,
  plan: ProbePlan,
  subject: CheckSubject,
  connection: ClientConnection,
): ServiceCheck {
  const { address, protocol, outcome, error, source } = connection
  const machine = describeMachine(input)
  if (source === undefined) return reportUnreached(input, subject, `${machine} cannot send to ${address} (${error})`)
  const seen = findSighting(input, connection)
  const isNeighbor = isOnLink(input, connection)
  // Behind a NAT, only a node knows the source that counts.
  const from = seen?.source ?? (isNeighbor ? source.address : undefined)
  if (from !== undefined && !isSourceAllowed(input, from))
    return reportUnreached(
      input,
      subject,
      `loadBalancerSourceRanges excludes ${from}`,
      explainExcludedClient(input, from),
    )
  const symptom = `${formatPorts([connection])} ${outcome === "silent" ? "times out" : `fails with ${error}`}`
  function fail(detail: string, cause: CauseExplanation): ServiceCheck {
    const measured = `${symptom} from ${machine} (${source?.address}), and ${detail}`
    // From another subnet, nothing shows that this machine has a way to the cluster's network at all.
    if (seen === undefined && !isNeighbor) return reportUnreached(input, subject, measured, cause)
    return buildFailedCheck(omitUndefined({ ...subject, node: seen?.node }), {
      effect: `${describeUnreachable(input.service.key, [address])} from ${machine}`,
      measured,
      certainty: "probable",
      commands: [{ text: `On ${seen?.node ?? "the announcing nodes"}`, run: shell`tcpdump -ni any host ${address}` }],
      ...cause,
    })
  }
  if (protocol === "UDP") return fail("the DNS query gets no reply", explainSilentDns(input, connection))
  if (seen?.reply?.accepted)
    return fail(
      `the reply leaves ${seen.node} by ${seen.reply.interface}`,
      explainLostReply(seen, seen.reply.interface),
    )
  if (seen !== undefined)
    return fail(`the SYN arrives on ${seen.interface} of ${seen.node}`, explainUnserved(input, seen, connection))
  if (isUnseen(input, plan, connection))
    return fail("no announcing node sees the SYN", explainLostRequest(input, plan, connection))
  return fail("the nodes cannot tell whether the SYN arrives", {
    cause: "client-cannot-connect",
    reason: symptom,
    fix: [],
  })
}

const firewallBefore: Advice = { text: "A firewall, switch or access point before the nodes drops the packets" }

const explainSilentDns = ({ service }: DiagnosisInput, { address, port }: ClientConnection): CauseExplanation => ({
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

function explainLostRequest(
  input: DiagnosisInput,
  { announcers }: ProbePlan,
  { address, mac }: ClientConnection,
): CauseExplanation {
  const machine = describeMachine(input)
  const entry = mac === "" ? "unresolved" : `${mac} (${findMacOwner(input, mac) ?? "no announcing node"})`
  return {
    cause: "client-requests-lost",
    explainedBy: ["troupe", "address", "announced", "found"],
    reason: `requests do not reach ${formatList(announcers)}`,
    evidence: mac === undefined ? [] : [`The ARP entry of ${machine} for ${address} is ${entry}.`],
    candidates: [
      { text: `A route or neighbor entry of ${machine}, or of a router, is missing or wrong` },
      firewallBefore,
      { text: "The client is in another network, or its VPN is not connected" },
    ],
    fix: [],
  }
}

function explainUnserved(
  { service }: DiagnosisInput,
  { node, port, source, reply }: Sighting,
  { outcome }: ClientConnection,
): CauseExplanation {
  const isRejected = reply !== undefined || outcome !== "silent"
  return {
    cause: isRejected ? "node-refuses-traffic" : "node-drops-traffic",
    reason: `${node} receives requests for TCP port ${port} and ${isRejected ? "rejects them" : "does not reply"}`,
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

function explainLostReply(
  { node, source, address, interface: arrival }: Sighting,
  departure: string,
): CauseExplanation {
  const route = {
    text: `A route or rule on ${node}, such as a VPN's, sends the replies the wrong way`,
    run: shell`ip rule; ip route get ${source}`,
  }
  const filter = { text: `A firewall, or anti-spoofing in a switch or hypervisor, drops packets from ${address}` }
  const isSymmetric = arrival === departure
  return {
    cause: "client-replies-lost",
    explainedBy: [],
    reason: isSymmetric
      ? `replies leave ${node} by ${departure} and are lost`
      : describeAsymmetry(node, arrival, departure),
    candidates: isSymmetric ? [filter, route] : [route, filter],
    fix: [],
  }
}
