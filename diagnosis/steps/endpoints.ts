import { shell } from "../../common/plain-text.ts"
import type { Advice, DiagnosisFinding, ServiceCheck } from "../diagnosis.ts"
import type { DiagnosisInput } from "../input.ts"
import type { ObservedEndpoint } from "../observations.ts"
import type { ProbePlan } from "../plan.ts"
import { buildFailedCheck, buildUnprobedCheck, buildPassedCheck, getObservation, buildUnknownCheck } from "../checks.ts"
import { isSameFamily } from "../subnets.ts"
import { listServiceAddresses, formatList, pluralize, describeUnreachable, deduplicate, inflect } from "../text.ts"

/** Checks that each announcing node can connect to each endpoint that it forwards to, on each TCP target port. */
export function checkEndpoints(input: DiagnosisInput, { announcers }: ProbePlan): readonly ServiceCheck[] {
  const { ports, externalTrafficPolicy } = input.service
  if (!ports.some(({ protocol }) => protocol === "TCP"))
    return [{ result: "not-applicable", message: "the Service has no TCP port" }]
  return announcers.flatMap((node) => {
    const observation = getObservation(input, node, "endpoints")
    if (observation === undefined) return buildUnprobedCheck(input, node, "endpoints", { node })
    const used = observation.endpoints.filter(
      (endpoint) =>
        endpoint.ready &&
        (externalTrafficPolicy !== "Local" || endpoint.node === node) &&
        listServiceAddresses(input).some((address) => isSameFamily(address, endpoint.address)),
    )
    const checks = [...Map.groupBy(used, ({ port }) => port)].map(([port, all]) => {
      const subject = { node, protocol: "TCP", port }
      return all.every(({ outcome }) => outcome === "accepted")
        ? buildPassedCheck(subject, `${all.length} of ${all.length} endpoints accept connections on port ${port}`)
        : buildFailedCheck(subject, explainEndpointFailure(input, node, port, all))
    })
    if (observation.omitted > 0)
      return [
        buildUnknownCheck(
          { node },
          `${pluralize(observation.omitted, "endpoint port")} went untested because the Service has too many endpoints`,
        ),
        ...checks,
      ]
    // A node without ready endpoints is not a failure, because terminating endpoints may still serve traffic.
    return checks.length > 0 ? checks : { node, result: "not-applicable", message: `${node} has no ready Pod to probe` }
  })
}

function explainEndpointFailure(
  input: DiagnosisInput,
  from: string,
  port: number,
  all: readonly ObservedEndpoint[],
): DiagnosisFinding {
  const { namespace } = input.service
  const bad = all.filter(({ outcome }) => outcome !== "accepted")
  const names = deduplicate(
    bad.map(({ address, node }) => `${input.pods.get(address) ?? address}${node === undefined ? "" : ` (${node})`}`),
  )
  const pod = input.pods.get(bad[0]?.address ?? "") ?? "POD"
  const isPartial = bad.length < all.length
  const common = {
    isPartial,
    effect: isPartial
      ? `${input.service.key} is unreliable at ${formatList(listServiceAddresses(input))}`
      : describeUnreachable(input.service.key, listServiceAddresses(input)),
    measured: `${all.length - bad.length} of ${all.length} endpoints accept connections from ${from} on port ${port}`,
    fix: [],
  }
  const nodes = deduplicate(bad.flatMap(({ node }) => node ?? []))
  const policy = { text: "A NetworkPolicy blocks the traffic", run: shell`kubectl -n ${namespace} get networkpolicies` }
  const nodeDown = {
    text: "The node of an endpoint is down or cut off from the network",
    run: "troupe status; kubectl get nodes",
  }
  const podNetwork = {
    text: "The CNI or a firewall drops traffic between the nodes. Tunnels need UDP 4789 or 8472 (VXLAN), protocol 4 (IP-in-IP) or UDP 51820 (WireGuard). Capture packets on both nodes",
    run: shell`tcpdump -ni any host ${bad[0]?.address ?? ""}`,
  }
  const lost = nodes.filter((node) => input.lostMembers.get(from)?.includes(node))
  if (lost.length > 0 && bad.every(({ outcome }) => outcome !== "refused"))
    return {
      ...common,
      cause: "endpoint-node-unreachable",
      certainty: "probable",
      reason: `${from} can reach neither the Service's endpoints nor the speaker on ${formatList(lost)}`,
      evidence: ["Kubernetes still lists the unreachable endpoints as ready."],
      candidates: [nodeDown, { text: "A firewall blocks all traffic between the nodes" }],
    }
  const acceptsLocally = ({ node = "", address }: ObservedEndpoint) =>
    getObservation(input, node, "endpoints")?.endpoints.some(
      (endpoint) => endpoint.address === address && endpoint.port === port && endpoint.outcome === "accepted",
    )
  if (bad.some(acceptsLocally))
    return {
      ...common,
      cause: "endpoints-unreachable-from-node",
      certainty: "probable",
      reason: `${from} cannot reach the endpoints on ${formatList(nodes)}, although they accept connections from their own node`,
      candidates: [podNetwork, policy, nodeDown],
    }
  if (bad.every(({ outcome }) => outcome === "refused"))
    return {
      ...common,
      cause: isPartial ? "some-endpoints-refuse" : "endpoints-refuse",
      reason: `${isPartial ? `${formatList(names)} ${inflect(names, "refuses", "refuse")}` : "the endpoints refuse"} connections on port ${port}`,
      candidates: [
        {
          text: "The application listens on a port other than targetPort, or only on localhost",
          run: shell`kubectl -n ${namespace} logs ${pod}`,
        },
        policy,
      ],
      fix: [suggestRefusalFix(input, port)],
    }
  return {
    ...common,
    cause: isPartial ? "some-endpoints-silent" : "endpoints-silent",
    certainty: "probable",
    reason: `${formatList(names)} ${inflect(names, "does", "do")} not answer on port ${port}`,
    candidates: [
      { text: "The Pod is unresponsive or no longer exists", run: shell`kubectl -n ${namespace} describe pod ${pod}` },
      policy,
      podNetwork,
      nodeDown,
    ],
  }
}

/** A readiness probe helps only if some Pod accepts the port. Otherwise it would remove every endpoint, for all ports. */
function suggestRefusalFix(input: DiagnosisInput, port: number): Advice {
  const seen = input.speakers.flatMap((node) => getObservation(input, node, "endpoints")?.endpoints ?? [])
  if (seen.some((endpoint) => endpoint.port === port && endpoint.outcome === "accepted"))
    return { text: `Add a readiness probe for port ${port}, so that Pods that refuse connections get no traffic` }
  return {
    text: `If the application does not listen on port ${port}, correct the Service's targetPort`,
    run: shell`kubectl -n ${input.service.namespace} edit service ${input.service.name}`,
  }
}
