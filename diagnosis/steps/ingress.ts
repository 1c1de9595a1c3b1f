import { shell } from "../../common/plain-text.ts"
import { icmpReasons } from "../../protocols/tcp/answer.ts"
import type { CauseExplanation, DiagnosisFinding, ServiceCheck, CheckSubject } from "../diagnosis.ts"
import { suggestDrain } from "../drain-advice.ts"
import type { ClientTarget, DiagnosisInput } from "../input.ts"
import type { PortProbeResult, ServicePort } from "../observations.ts"
import type { ProbePlan } from "../plan.ts"
import {
  buildFailedCheck,
  isProbeInapplicable,
  buildUnprobedCheck,
  explainNoProber,
  buildPassedCheck,
  getObservation,
  buildSkippedCheck,
  buildUntestableCheck,
  buildClientOnlyCheck,
  toSomeNodes,
} from "../checks.ts"
import { findAttachedInterfaces, listNodeInterfaces, isSourceAllowed } from "../subnets.ts"
import {
  listServiceAddresses,
  formatList,
  formatPorts,
  getFamilyName,
  describeShare,
  describeUnreachable,
  describeUnreliable,
  deduplicate,
  usesProtocol,
} from "../text.ts"
import { explainSomeFailures } from "./client-causes.ts"
import { listRivalMacs } from "./conflicts.ts"
import { isDroppedByRpFilter } from "./return-path.ts"
import { collectRouterProbes } from "./routes.ts"
import { suspectPolicy } from "./endpoints.ts"

type Probe = PortProbeResult & { readonly from: string }

/** One path by which client traffic reaches a Service address: directly to an announcing node, or through a router. */
interface Path {
  readonly kind: "layer2" | "next-hop" | "router"
  readonly subject: CheckSubject & { readonly address: string }
  /** The name of the node or BGPPeer through which the tested traffic enters the cluster. */
  readonly name: string
  readonly probes: readonly Probe[]
}

/** Checks that the Service's `loadBalancerSourceRanges` allow the client IP given with `troupe diagnose --from`. */
export function checkSourceRanges(input: DiagnosisInput): readonly ServiceCheck[] {
  const { client } = input
  if (client === undefined || isSourceAllowed(input, client)) return []
  return [buildFailedCheck({ client }, explainExcludedClient(input, client))]
}

export const explainExcludedClient = ({ service, sourceRanges }: DiagnosisInput, client: string): DiagnosisFinding => ({
  cause: "client-not-in-source-ranges",
  effect: `${service.key} rejects traffic from ${client}`,
  reason: "the client is outside spec.loadBalancerSourceRanges",
  measured: `the Service accepts only clients from ${formatList(sourceRanges)}`,
  fix: [
    {
      text: "Add the client's network to spec.loadBalancerSourceRanges of the Service",
      run: shell`kubectl -n ${service.namespace} edit service ${service.name}`,
    },
  ],
})

/** Checks each port of each address on each announcing node and through each router. */
export function checkIngress(input: DiagnosisInput, plan: ProbePlan): readonly ServiceCheck[] {
  const direct = listServiceAddresses(input).flatMap((address) => [
    ...checkLeader(input, plan, address),
    ...checkNextHops(input, plan, address),
  ])
  const routed = collectRouterProbes(input, plan).flatMap(({ address, peer, probes }) =>
    checkPath(input, { kind: "router", subject: { address, peer }, name: peer, probes }),
  )
  return [...direct, ...routed].map((check, _, all) => requireTcpTest(input, check, all))
}

/** Checks the path to the node that answers ARP or NDP, from each node that could resolve the address. */
function checkLeader(
  input: DiagnosisInput,
  { leader, resolvers }: ProbePlan,
  address: string,
): readonly ServiceCheck[] {
  if (leader === undefined || !usesProtocol(input, address, "layer2")) return []

  const { isStandIn } = input.announced
  const name = isStandIn ? "the node without a speaker" : leader
  const subject = isStandIn ? { address } : { address, node: leader }
  const listRequests = (from: string) =>
    getObservation(input, from, "answerers")?.filter((sent) => sent.address === address) ?? []

  const probers = resolvers.filter((from) =>
    listRequests(from).some(({ byBroadcast }) => byBroadcast.replies.length > 0),
  )
  if (probers.length > 0)
    return probers.flatMap((from) => {
      // Each MAC that answers is probed, and what another host does says nothing about this node.
      const rivals = isStandIn ? [] : listRivalMacs(input, leader, from)
      return checkProbes(input, { kind: "layer2", subject, name }, from, rivals)
    })

  const unprobed = resolvers.filter((from) => !getObservation(input, from, "answerers"))
  if (unprobed.length > 0) return unprobed.map((from) => buildUnprobedCheck(input, from, "answerers", subject))
  if (resolvers.some((from) => listRequests(from).length > 0))
    return [buildUntestableCheck(subject, ["path", toSomeNodes], `no other node could resolve ${address}`)]
  return [reportNoProber(input, subject, leader)]
}

/** Checks the path to each node that announces the address by BGP. */
function checkNextHops(input: DiagnosisInput, { nextHops }: ProbePlan, address: string): readonly ServiceCheck[] {
  if (!usesProtocol(input, address, "bgp")) return []

  return nextHops.flatMap(({ node, prober }) => {
    const subject = { address, node }
    if (prober === undefined || isProbeInapplicable(input, prober, "nextHop"))
      return reportNoProber(input, subject, node)
    return checkProbes(input, { kind: "next-hop", subject, name: node }, prober)
  })
}

const reportNoProber = (input: DiagnosisInput, subject: CheckSubject, node: string): ServiceCheck =>
  buildUntestableCheck(subject, ["path", toSomeNodes], `${node} cannot be probed because ${explainNoProber(input)}`)

/** Checks a path to a node by the probes that `from` has sent, except those to the MACs in `rivals`. */
function checkProbes(
  input: DiagnosisInput,
  path: Omit<Path, "probes">,
  from: string,
  rivals: readonly string[] = [],
): readonly ServiceCheck[] {
  const probeName = path.kind === "layer2" ? "ingress" : "nextHop"
  const all = getObservation(input, from, probeName)
  if (all === undefined) return [buildUnprobedCheck(input, from, probeName, path.subject)]

  const probes = all.filter(({ address, mac }) => address === path.subject.address && !rivals.includes(mac))
  return checkPath(input, { ...path, probes: probes.map((probe) => ({ ...probe, from })) })
}

const checkPath = (input: DiagnosisInput, path: Path): readonly ServiceCheck[] =>
  input.service.ports.map((port) => checkPort(input, path, port))

/** A path may go untested only if each of its TCP ports accepts connections on another path. */
function requireTcpTest(input: DiagnosisInput, check: ServiceCheck, all: readonly ServiceCheck[]): ServiceCheck {
  const { untestable, ...rest } = check
  const { address = "", protocol = "TCP" } = check
  if (untestable === undefined || protocol !== "TCP") return check
  const isTested = (port: number) =>
    all.some((other) => other.result === "passed" && other.address === address && other.port === port)
  const ports = input.service.ports.filter(
    (one) => one.protocol === "TCP" && (check.port === undefined || one.port === check.port),
  )
  return ports.every(({ port }) => isTested(port))
    ? check
    : { ...buildClientOnlyCheck(input, rest, check.message), isSkipped: true }
}

const describePath = ({ kind, name }: Path): string => `${kind === "router" ? "through" : "on"} ${name}`

function checkPort(input: DiagnosisInput, path: Path, { protocol, port }: ServicePort): ServiceCheck {
  const subject = { ...path.subject, protocol, port }
  const name = formatPorts([subject])
  const place = describePath(path)
  if (protocol !== "TCP" && protocol !== "UDP")
    return buildUntestableCheck(subject, ["sctp", name], `${protocol} is not probed`)

  const all = path.probes.filter((probe) => probe.protocol === protocol && probe.port === port)
  if (all.length === 0) return buildSkippedCheck(subject, `${name} was not probed ${place}`)

  const reportUntestable = (reason: string) =>
    buildUntestableCheck(
      subject,
      protocol === "UDP" ? ["udp", name] : ["path", path.kind === "router" ? place : toSomeNodes],
      `${name} cannot be probed because ${reason}`,
    )
  const sent = all.filter(({ source }) => source !== undefined)
  if (sent.length === 0)
    return reportUntestable(`the other nodes have no ${getFamilyName(subject.address)} address on that network`)

  const allowed = sent.filter(({ source = "", outcome }) => outcome === "accepted" || isSourceAllowed(input, source))
  if (allowed.length === 0)
    return reportUntestable("loadBalancerSourceRanges excludes the nodes that send the test packets")

  const probes = allowed.filter(({ outcome }) => path.kind !== "router" || outcome !== "looped-back")
  return judgeProbes(input, path, subject, probes)
}

/** Judges a port by those of its `probes` that could have got an answer. */
function judgeProbes(
  input: DiagnosisInput,
  path: Path,
  subject: CheckSubject & ClientTarget,
  probes: readonly Probe[],
): ServiceCheck {
  const { protocol } = subject
  const name = formatPorts([subject])
  const place = describePath(path)

  // This comes first, because chance then explains any difference between two single probes.
  for (const { sample, from } of probes)
    if (sample !== undefined && sample.failed > 0 && sample.failed < sample.sent)
      return buildFailedCheck(subject, {
        ...explainSomeFailures(input, subject, [path.name]),
        effect: describeShare(input.service.key, subject.address, sample.failed, sample.sent),
        measured: `${sample.failed} of ${sample.sent} connections to ${name} fail ${place} (probed from ${from})`,
      })

  const bad = probes.find(({ outcome }) => outcome !== "accepted" && (protocol === "TCP" || outcome !== "silent"))
  if (bad !== undefined) {
    const finding = explainPortFailure(input, path, bad)
    // The probe enters and leaves the router on one interface, which many firewalls forbid while they serve clients.
    if (finding.cause !== "router-does-not-forward" || bad.outcome === "refused")
      return buildFailedCheck(subject, finding)
    const message = `${finding.reason} for the nodes, which may not apply to clients`
    return buildClientOnlyCheck(input, subject, message, finding.candidates)
  }

  if (protocol === "UDP") {
    const message = `${name} returned no ICMP error, so the port is open or filtered`
    return { ...buildUntestableCheck(subject, ["udp", name], message), needsClient: true }
  }

  const narrow = probes.find(({ lostBytes }) => lostBytes !== undefined)
  if (narrow !== undefined) return buildFailedCheck(subject, explainLostSize(input, path, narrow))
  if (probes.length > 0) return buildPassedCheck(subject, `${name} accepts connections ${place}`)
  return buildUntestableCheck(subject, ["path", place], `${name} is routed back to the probing node by ${path.name}`)
}

function explainLostSize({ service }: DiagnosisInput, { name }: Path, probe: Probe): DiagnosisFinding {
  const { address, from, lostBytes } = probe
  return {
    cause: "large-packets-lost",
    isPartial: true,
    certainty: "probable",
    effect: `${service.key} is unreliable at ${address}`,
    reason: `packets of ${lostBytes} bytes from ${from} to ${name} are lost, probably because of an MTU mismatch`,
    measured: `${formatPorts([probe])} answers small packets on ${name}, but loses those of ${lostBytes} bytes (probed from ${from})`,
    evidence: ["Connections open, and hang at the first large request or TLS handshake."],
    candidates: [
      { text: `A switch port or virtual network between ${from} and ${name} has a smaller MTU than the nodes` },
      { text: "The MTU of the Pod network leaves no room for the header of its tunnel" },
    ],
    fix: [],
    commands: [{ text: "On the nodes, compare the MTUs", run: "ip link" }],
  }
}

const formatSliceQuery = ({ service }: Pick<DiagnosisInput, "service">): string =>
  shell`kubectl -n ${service.namespace} get endpointslices -l kubernetes.io/service-name=${service.name}`

/** Returns the cause if no EndpointSlice has this port in the family of the address. */
export function explainUnbackedPort(
  input: Pick<DiagnosisInput, "service" | "backedPorts">,
  target: ClientTarget,
): CauseExplanation | undefined {
  const { address, protocol, port } = target
  const backedPorts = input.backedPorts.filter(({ isIpv6 }) => isIpv6 === address.includes(":"))
  if (backedPorts.some((backed) => backed.protocol === protocol && backed.port === port)) return undefined
  const text =
    "Compare the name, protocol and targetPort of the Service port with the ports and IP addresses of the Pods"
  return {
    cause: "port-has-no-endpoints",
    reason: `${formatPorts([target])} has no ${getFamilyName(address)} endpoints`,
    fix: [{ text, run: formatSliceQuery(input) }],
  }
}

const isRejected = ({ outcome }: Probe): boolean => outcome === "refused" || outcome === "unreachable"

const describeSymptom = (path: Path, probe: Probe): string =>
  `${formatPorts([probe])} ${isRejected(probe) ? "is rejected" : "times out"} ${describePath(path)}`

function explainPortFailure(input: DiagnosisInput, path: Path, probe: Probe): DiagnosisFinding {
  const isOnSegment = path.kind === "layer2" && !input.announced.isStandIn
  const cause =
    explainUnbackedPort(input, probe) ??
    explainNotReady(input, path) ??
    (isOnSegment ? findSegmentProblem(input, path, probe) : undefined) ??
    guessCause(input, path, probe)

  const { address, from, unreachable } = probe
  const icmp = unreachable === undefined ? "" : `, ICMP from ${unreachable.by}: ${unreachable.reason}`
  return {
    effect: describeUnreachable(input.service.key, [address]),
    measured: `${describeSymptom(path, probe)} (probed from ${from}${icmp})`,
    ...cause,
  }
}

function explainNotReady(input: DiagnosisInput, path: Path): CauseExplanation | undefined {
  const notReady = input.nodes.get(path.subject.node ?? "")?.notReady
  if (notReady === undefined) return undefined
  return {
    cause: "node-not-ready",
    certainty: "probable",
    reason: `${path.name} is NotReady${notReady === "" ? "" : ` (${notReady})`}`,
    fix: [
      ...suggestDrain(input, path.name),
      { text: "Find out why the node is not Ready", run: shell`kubectl describe node ${path.name}` },
    ],
  }
}

/** Lists the usual causes of the symptom, for a failure that no known fact explains. */
function guessCause(input: DiagnosisInput, path: Path, probe: Probe): CauseExplanation {
  const { address, protocol, unreachable } = probe
  const name = formatPorts([probe])
  const node = path.subject.node ?? "the nodes"
  const firewall = { text: `A firewall on ${node} blocks ${name}`, run: "nft list ruleset; iptables-save -c" }
  const proxy = {
    text: `kube-proxy or its replacement has no rule for the address on ${node}`,
    run: shell`(nft list ruleset; iptables-save; ipvsadm -Ln) | grep -F ${address}`,
  }
  const uncertain = {
    certainty: "probable",
    reason: describeSymptom(path, probe),
    fix: [],
    commands: [{ text: `On ${node}`, run: shell`tcpdump -ni any host ${address}` }],
  } as const

  if (protocol === "UDP" && unreachable?.reason === icmpReasons.portClosed)
    return {
      ...uncertain,
      cause: "udp-port-closed",
      reason: `${name} is closed`,
      candidates: [{ text: "A Pod does not listen on the target port", run: formatSliceQuery(input) }, proxy, firewall],
    }

  if (path.kind === "router")
    return {
      ...uncertain,
      cause: "router-does-not-forward",
      candidates: [
        { text: `${path.name} has no route to the nodes, or prefers another route. Check its routing table` },
        {
          text: `A firewall on ${path.name} blocks traffic that enters and leaves on the same interface. Clients in other networks are then served`,
        },
      ],
    }

  // The NetworkPolicies of k3s reject, where most others drop.
  if (isRejected(probe))
    return { ...uncertain, cause: "node-refuses-traffic", candidates: [firewall, proxy, suspectPolicy(input)] }

  const isIpv6 = address.includes(":")
  const network = {
    text: "The switch or hypervisor drops packets to or from the Service's address, or a NetworkPolicy blocks the test traffic",
  }
  const forwarding = {
    text: `IP forwarding is off on the interface of ${node} that receives the traffic`,
    run: shell`grep . /proc/sys/net/${isIpv6 ? "ipv6" : "ipv4"}/conf/*/forwarding`,
  }
  return { ...uncertain, cause: "node-drops-traffic", candidates: [firewall, proxy, forwarding, network] }
}

/**
 * Looks for two possible causes of a failed probe of a Service port:
 * - The announcing node answers ARP or NDP on several interfaces, but connections work on only some of them.
 * - The Service address is outside the nodes' subnets.
 */
function findSegmentProblem(
  input: DiagnosisInput,
  { name: node, probes }: Path,
  probe: Probe,
): (CauseExplanation & { readonly effect?: string }) | undefined {
  const { address, mac, source = "" } = probe
  const findInterfaceName = (linkMac: string) =>
    listNodeInterfaces(input, node).find((link) => link.mac === linkMac)?.name ?? linkMac
  const working = deduplicate(
    probes
      .filter((other) => other.port === probe.port && other.mac !== mac && other.outcome === "accepted")
      .map((other) => findInterfaceName(other.mac)),
  )

  if (working.length > 0) {
    const failing = findInterfaceName(mac)
    const problem = isDroppedByRpFilter(input, node, failing, source)
      ? `the reverse path filter (rp_filter=1) drops traffic on ${failing}`
      : `connections fail on ${failing}`
    return {
      cause: "several-interfaces-answer",
      isPartial: true,
      effect: describeUnreliable(input.service.key, [address]),
      reason: `${node} answers on ${formatList([...working, failing])}, and ${problem}`,
      evidence: [
        `Clients that resolve the address to MAC ${mac} send their traffic to interface ${failing}, where the test connection failed.`,
      ],
      fix: [
        {
          text: `Set interfaces: [${working.join(", ")}] in the L2Advertisement`,
          run: shell`kubectl -n ${input.installNamespace} edit l2advertisements`,
        },
      ],
    }
  }

  const isAttached = [node, probe.from].some((name) => findAttachedInterfaces(input, name, address).length > 0)
  if (isAttached || probes.some(({ outcome }) => outcome === "accepted")) return undefined
  return {
    cause: "pool-outside-node-subnets",
    certainty: "probable",
    reason: `pool ${input.pool?.name ?? ""} is announced by layer 2 but is outside all subnets of the nodes`,
    candidates: [
      {
        text: `If the pool's subnet does exist on the nodes' segment, check whether a firewall or kube-proxy on ${node} drops the traffic`,
        run: "nft list ruleset; iptables-save -c",
      },
    ],
    fix: [{ text: "Use addresses from the nodes' subnet, or announce the pool by BGP" }],
  }
}
