import { icmpErrorTexts } from "../../protocols/tcp/answer.ts"
import type { DiagnosisFinding, ServiceDiagnosticCheck } from "../diagnosis.ts"
import type { ServiceDiagnosisInput } from "../input.ts"
import type { PortProbeResultThroughRouter } from "../observations.ts"
import type { DiagnosisProbePlan } from "../plan.ts"
import {
  buildFailedCheck,
  isDiagnosticProbeInapplicable,
  buildInconclusiveCheckForUnfinishedProbe,
  buildPassedCheck,
  getDataCollectedByDiagnosticProbe,
  buildResultForUntestableTarget,
} from "../checks.ts"
import {
  listServiceAddresses,
  describeUnreachableAddresses,
  deduplicate,
  mayAddressBeAnnouncedByProtocol,
} from "../text.ts"

/** The results of probing the ports of one Service address through one BGP router. */
interface ServiceIpProbeResultsViaBgpPeer {
  readonly address: string
  readonly peer: string
  readonly probes: readonly (PortProbeResultThroughRouter & { readonly from: string })[]
}

const listRouterProbers = ({ probeNames }: DiagnosisProbePlan): readonly string[] =>
  [...probeNames].flatMap(([node, names]) => (names.includes("routers") ? node : []))

/** Collects the results of the probes that were sent through BGP routers, grouped by Service address and router. */
export function groupProbeResultsByIpAndBgpPeer(
  input: ServiceDiagnosisInput,
  plan: DiagnosisProbePlan,
): readonly ServiceIpProbeResultsViaBgpPeer[] {
  const { sessions = [], announced } = input
  const isDown = (node: string, peer: string) =>
    sessions.some((session) => session.node === node && session.peer === peer && session.state !== "established")
  const peers = deduplicate(announced.bgp.flatMap((route) => route.peers.filter((peer) => !isDown(route.node, peer))))
  const all = listRouterProbers(plan).flatMap((from) =>
    (getDataCollectedByDiagnosticProbe(input, from, "routers") ?? []).map((probe) => ({ ...probe, from })),
  )
  // Returns the BGP peers that should have a route to the address, because their sessions carry its IP family.
  function selectPeers(address: string): readonly string[] {
    const family = address.includes(":") ? "ipv6" : "ipv4"
    const eligible = peers.filter((peer) =>
      sessions.some((session) => session.peer === peer && (session.families?.includes(family) ?? true)),
    )
    // If no BGP session carries the address's IP family, return all peers.
    // The diagnosis can then still report that they have no route to the address.
    return eligible.length > 0 ? eligible : peers
  }
  return listServiceAddresses(input).flatMap((address) =>
    (mayAddressBeAnnouncedByProtocol(input, address, "bgp") ? selectPeers(address) : []).map((peer) => ({
      address,
      peer,
      probes: all.filter((probe) => probe.address === address && probe.peer === peer),
    })),
  )
}

/** Checks that each router has a route to each address. An established session does not prove that. */
export function checkRoutesOnRouters(
  input: ServiceDiagnosisInput,
  plan: DiagnosisProbePlan,
): readonly ServiceDiagnosticCheck[] {
  const missing = listRouterProbers(plan)
    .filter(
      (node) =>
        getDataCollectedByDiagnosticProbe(input, node, "routers") === undefined &&
        !isDiagnosticProbeInapplicable(input, node, "routers"),
    )
    .map((node) => buildInconclusiveCheckForUnfinishedProbe(input, node, "routers", {}))
  const checks = groupProbeResultsByIpAndBgpPeer(input, plan).map(({ address, peer, probes }) => {
    if (probes.some(({ outcome }) => outcome === "accepted" || outcome === "looped-back"))
      return buildPassedCheck({ address }, `${peer} forwards packets for ${address}`)
    const filtered: readonly string[] = [icmpErrorTexts.portClosed, icmpErrorTexts.prohibited]
    const rejected = probes.find(
      ({ unreachable }) => unreachable !== undefined && !filtered.includes(unreachable.reason),
    )
    if (rejected !== undefined) return buildFailedCheck({ address }, explainMissingRoute(input.service.key, rejected))
    // No probe succeeded, but no ICMP error reported a missing route either.
    // Whether the router has a route is therefore unknown. `checkServicePortsReachable` reports the timeouts.
    return buildResultForUntestableTarget(
      { address },
      `The nodes cannot confirm that router ${peer} has a route to the Service.`,
      `probing from the nodes could not confirm that router ${peer} has a route to ${address}`,
    )
  })
  return [...missing, ...checks]
}

function explainMissingRoute(
  service: string,
  { address, peer, router, unreachable }: PortProbeResultThroughRouter,
): DiagnosisFinding {
  const isCertain = unreachable?.by === router && unreachable.reason === icmpErrorTexts.noRoute
  return {
    cause: "router-has-no-route",
    certainty: isCertain ? "certain" : "probable",
    effect: describeUnreachableAddresses(service, [address]),
    reason: isCertain
      ? `${peer} has no route to the address, although the BGP session is up`
      : `${peer} probably has no working route to the address, although the BGP session is up`,
    measured: `${unreachable?.by} replies with an ICMP error (${unreachable?.reason})`,
    candidates: [
      {
        text: "The router rejects the route because of an import policy, a prefix limit or the next hop. Check its received routes",
      },
      {
        text: "The speaker does not advertise the route, for example because the session lacks the address family",
        run: `troupe status bgp ${peer} --routes`,
      },
    ],
    fix: [],
  }
}
