import { shell } from "../../common/plain-text.ts"
import type { Advice } from "../advice.ts"
import type { DiagnosisFinding, ServiceCheck, CauseExplanation } from "../diagnosis.ts"
import type { DiagnosisInput } from "../input.ts"
import type { ObservedEndpoint } from "../observations.ts"
import type { ProbePlan } from "../plan.ts"
import { buildFailedCheck, buildUnprobedCheck, buildPassedCheck, getObservation, buildSkippedCheck } from "../checks.ts"
import { isSameFamily } from "../subnets.ts"
import {
  listServiceAddresses,
  formatList,
  getFamilyName,
  pluralize,
  describeUnreachable,
  describeUnreliable,
  deduplicate,
  inflect,
} from "../text.ts"

/** Checks that each announcing node can connect to each endpoint that it forwards to, on each TCP target port and in each family. */
export function checkEndpoints(input: DiagnosisInput, { announcers }: ProbePlan): readonly ServiceCheck[] {
  const { ports } = input.service
  if (!ports.some(({ protocol }) => protocol === "TCP"))
    return [{ result: "not-applicable", message: "the Service has no TCP port" }]
  return announcers.flatMap((node) => checkNode(input, node))
}

function checkNode(input: DiagnosisInput, node: string): ServiceCheck | readonly ServiceCheck[] {
  const observation = getObservation(input, node, "endpoints")
  if (observation === undefined) return buildUnprobedCheck(input, node, "endpoints", { node })

  const { externalTrafficPolicy } = input.service
  const used = observation.endpoints.filter(
    (endpoint) => endpoint.ready && (externalTrafficPolicy !== "Local" || endpoint.node === node),
  )
  const checks = listServiceAddresses(input).flatMap((address) => {
    const family = used.filter((endpoint) => isSameFamily(address, endpoint.address))
    return [...Map.groupBy(family, ({ port }) => port)].map(([port, all]) => {
      const subject = { address, node, protocol: "TCP", port }
      return all.every(({ outcome }) => outcome === "accepted")
        ? buildPassedCheck(subject, `${all.length} of ${all.length} endpoints accept connections on port ${port}`)
        : buildFailedCheck(subject, explainEndpointFailure(input, subject, all))
    })
  })

  if (observation.omitted > 0)
    return [
      buildSkippedCheck(
        { node },
        `${pluralize(observation.omitted, "endpoint port")} went untested because the Service has too many endpoints`,
      ),
      ...checks,
    ]
  // A node without ready endpoints is not a failure, because terminating endpoints may still serve traffic.
  return checks.length > 0 ? checks : { node, result: "not-applicable", message: `${node} has no ready Pod to probe` }
}

/** The endpoints of one target port that a node could not connect to. */
interface EndpointFailure {
  /** The Service's address. */
  readonly at: string
  /** The node that connected. */
  readonly from: string
  readonly port: number
  readonly bad: readonly ObservedEndpoint[]
  /** The nodes of the `bad` endpoints. */
  readonly nodes: readonly string[]
  /** True if other endpoints accepted the connection. */
  readonly isPartial: boolean
}

function explainEndpointFailure(
  input: DiagnosisInput,
  { address: at, node: from, port }: { readonly address: string; readonly node: string; readonly port: number },
  all: readonly ObservedEndpoint[],
): DiagnosisFinding {
  const bad = all.filter(({ outcome }) => outcome !== "accepted")
  const isPartial = bad.length < all.length
  const nodes = deduplicate(bad.flatMap(({ node }) => node ?? []))
  const failure = { at, from, port, bad, nodes, isPartial }

  return {
    isPartial,
    suspects: nodes,
    effect: (isPartial ? describeUnreliable : describeUnreachable)(input.service.key, [at]),
    measured: `${all.length - bad.length} of ${all.length} endpoints accept connections from ${from} on port ${port}`,
    ...(explainBrokenPath(input, failure) ?? explainRefusal(input, failure) ?? explainSilence(input, failure)),
  }
}

/** Returns a cause if the fault lies between the nodes, and not in the Pods. */
function explainBrokenPath(
  input: DiagnosisInput,
  { from, port, bad, nodes }: EndpointFailure,
): CauseExplanation | undefined {
  const lost = nodes.filter((node) => input.lostMembers.get(from)?.includes(node))
  if (lost.length > 0 && bad.every(({ outcome }) => outcome !== "refused"))
    return {
      cause: "endpoint-node-unreachable",
      certainty: "probable",
      reason: `${from} can reach neither the Service's endpoints nor the speaker on ${formatList(lost)}`,
      evidence: ["Kubernetes still lists the unreachable endpoints as ready."],
      candidates: [nodeDown, { text: "A firewall blocks all traffic between the nodes" }],
      fix: [],
    }

  const acceptsLocally = ({ node = "", address }: ObservedEndpoint) =>
    getObservation(input, node, "endpoints")?.endpoints.some(
      (endpoint) => endpoint.address === address && endpoint.port === port && endpoint.outcome === "accepted",
    )
  if (!bad.some(acceptsLocally)) return undefined
  return {
    cause: "endpoints-unreachable-from-node",
    certainty: "probable",
    reason: `${from} cannot reach the endpoints on ${formatList(nodes)}, although they accept connections from their own node`,
    candidates: [suspectPodNetwork(bad), suspectPolicy(input), nodeDown],
    fix: [],
  }
}

/** Returns a cause if all failed connections were refused. */
function explainRefusal(
  input: DiagnosisInput,
  { at, port, bad, isPartial }: EndpointFailure,
): CauseExplanation | undefined {
  if (bad.some(({ outcome }) => outcome !== "refused")) return undefined

  const { namespace } = input.service
  const accepting = input.speakers
    .flatMap((node) => getObservation(input, node, "endpoints")?.endpoints ?? [])
    .filter((endpoint) => endpoint.port === port && endpoint.outcome === "accepted")
  if (accepting.length > 0 && !accepting.some(({ address }) => isSameFamily(address, at)))
    return {
      cause: "endpoints-refuse",
      reason: `the endpoints refuse ${getFamilyName(at)} connections on port ${port}`,
      fix: [
        { text: 'Let the application listen on "::", for both families' },
        {
          text: "Or make the Service single-stack, with ipFamilyPolicy and ipFamilies",
          run: shell`kubectl -n ${namespace} edit service ${input.service.name}`,
        },
      ],
    }

  const { names, pod } = namePods(input, bad)
  return {
    cause: isPartial ? "some-endpoints-refuse" : "endpoints-refuse",
    reason: `${isPartial ? `${formatList(names)} ${inflect(names, "refuses", "refuse")}` : "the endpoints refuse"} connections on port ${port}`,
    candidates: [
      {
        text: "The application listens on a port other than targetPort, or only on localhost",
        run: shell`kubectl -n ${namespace} logs ${pod}`,
      },
      suspectPolicy(input),
    ],
    fix: [suggestRefusalFix(input, port, accepting.length > 0)],
  }
}

function explainSilence(input: DiagnosisInput, { port, bad, isPartial }: EndpointFailure): CauseExplanation {
  const { namespace } = input.service
  const { names, pod } = namePods(input, bad)
  return {
    cause: isPartial ? "some-endpoints-silent" : "endpoints-silent",
    certainty: "probable",
    reason: `${formatList(names)} ${inflect(names, "does", "do")} not answer on port ${port}`,
    candidates: [
      { text: "The Pod is unresponsive or no longer exists", run: shell`kubectl -n ${namespace} describe pod ${pod}` },
      suspectPolicy(input),
      suspectPodNetwork(bad),
      nodeDown,
    ],
    fix: [],
  }
}

/** Returns the `names` of the endpoints for a message, and one `pod` for a command. */
function namePods(input: DiagnosisInput, bad: readonly ObservedEndpoint[]) {
  const names = deduplicate(
    bad.map(({ address, node }) => `${input.pods.get(address) ?? address}${node === undefined ? "" : ` (${node})`}`),
  )
  const pod = input.pods.get(bad[0]?.address ?? "") ?? "POD"
  return { names, pod }
}

const nodeDown: Advice = {
  text: "The node of an endpoint is down or cut off from the network",
  run: "troupe status; kubectl get nodes",
}

export const suspectPolicy = ({ service }: DiagnosisInput): Advice => ({
  text: "A NetworkPolicy blocks the traffic",
  run: shell`kubectl -n ${service.namespace} get networkpolicies`,
})

const suspectPodNetwork = (bad: readonly ObservedEndpoint[]): Advice => ({
  text: "The CNI or a firewall drops traffic between the nodes. Tunnels need UDP 4789 or 8472 (VXLAN), protocol 4 (IP-in-IP) or UDP 51820 (WireGuard). Capture packets on both nodes",
  run: shell`tcpdump -ni any host ${bad[0]?.address ?? ""}`,
})

/** A readiness probe helps only if some Pod accepts the port. Otherwise it would remove every endpoint, for all ports. */
function suggestRefusalFix(input: DiagnosisInput, port: number, isAnyOpen: boolean): Advice {
  if (isAnyOpen)
    return { text: `Add a readiness probe for port ${port}, so that Pods that refuse connections get no traffic` }
  return {
    text: `If the application does not listen on port ${port}, correct the Service's targetPort`,
    run: shell`kubectl -n ${input.service.namespace} edit service ${input.service.name}`,
  }
}
