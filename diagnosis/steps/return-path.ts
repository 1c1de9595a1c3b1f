import { apiGroup } from "../../common/api-group.ts"
import { type DiagnosedClient, selectClient } from "../client.ts"
import type { DiagnosisFinding, ServiceCheck } from "../diagnosis.ts"
import type { DiagnosisInput } from "../input.ts"
import type { IngressInterface, ReturnPathObservation, SourceRoute } from "../observations.ts"
import type { ProbePlan } from "../plan.ts"
import {
  buildFailedCheck,
  isProbeInapplicable,
  buildUnprobedCheck,
  buildPassedCheck,
  getObservation,
  buildUnknownCheck,
  buildUntestableCheck,
} from "../checks.ts"
import { findAttachedInterfaces, isSameFamily, findSubnet } from "../subnets.ts"
import { listServiceAddresses, formatList, formatSysctlName } from "../text.ts"

const outsidePath = "The network path from external clients cannot be tested from inside the cluster."

/** Checks that each announcing node accepts the client's packets and has a route back to the client. Covers IPv4 only. */
export function checkReturnPath(input: DiagnosisInput, { announcers, leader }: ProbePlan): readonly ServiceCheck[] {
  const client = selectClient(input)
  if (
    input.client !== undefined &&
    !listServiceAddresses(input).some((address) => isSameFamily(address, input.client ?? ""))
  )
    return [buildUnknownCheck({}, `the Service has no address in the IP family of ${input.client}`)]
  const checks = announcers.flatMap((node) => {
    if (isProbeInapplicable(input, node, "returnPath") || client?.address.includes(":")) return []
    const observation = getObservation(input, node, "returnPath")
    if (observation === undefined) return buildUnprobedCheck(input, node, "returnPath", { node })
    const needed = ["interfaces", ...(node === leader ? (["clients"] as const) : ["routers" as const])] as const
    const missing = needed.find((probeName) => getObservation(input, node, probeName) === undefined)
    if (missing !== undefined) return buildUnprobedCheck(input, node, missing, { node })
    const links = selectIngressLinks(input, node, observation)
    if (links.length === 0) return []
    return [
      ...(client === undefined ? [] : [checkClient(input, node, links, client)]),
      ...(input.client === undefined ? checkRoutedClients(input, node, links, observation) : []),
    ]
  })
  const message =
    client === undefined
      ? "cannot check the route back to the client without its address. Pass it with --from"
      : "the network path outside the cluster cannot be probed"
  return [...checks, buildUntestableCheck({}, outsidePath, message)]
}

/** Selects the interfaces on which `node` receives the Service's traffic, either from BGP peers or from layer 2 clients. */
function selectIngressLinks(
  input: DiagnosisInput,
  node: string,
  { arriving }: ReturnPathObservation,
): readonly IngressInterface[] {
  const { layer2, bgp } = input.announced
  const peers = bgp.flatMap((route) => (route.node === node ? route.peers : []))
  const routed = (getObservation(input, node, "routers") ?? []).flatMap((probe) =>
    peers.includes(probe.peer) ? probe.interface : [],
  )
  const attached = listServiceAddresses(input).flatMap((address) =>
    findAttachedInterfaces(input, node, address).map(({ name }) => name),
  )
  const isAnnouncedOn = (name: string) =>
    layer2?.node === node &&
    (layer2.interfaces === "all" || layer2.interfaces.includes(name)) &&
    (attached.length === 0 || attached.includes(name))
  return arriving.filter((link) => routed.includes(link.interface) || isAnnouncedOn(link.interface))
}

const findRoute = ({ sources }: IngressInterface, client: string): SourceRoute | undefined =>
  sources.find(({ prefix }) => findSubnet(client, [prefix]) !== undefined)

/** Returns true if strict reverse path filtering (`rp_filter`) on the node's interface drops packets from `source`. */
export const isDroppedByRpFilter = (
  input: DiagnosisInput,
  node: string,
  interfaceName: string,
  source: string,
): boolean =>
  (getObservation(input, node, "returnPath")?.arriving ?? []).some(
    (link) => link.interface === interfaceName && link.rpFilter === 1 && findRoute(link, source)?.accepted === false,
  )

function checkClient(
  input: DiagnosisInput,
  node: string,
  links: readonly IngressInterface[],
  { address, description }: DiagnosedClient,
): ServiceCheck {
  if (links.some(({ omittedSources }) => omittedSources > 0))
    return buildUntestableCheck(
      { node },
      "A node's routing table is too large to check the route back to the client.",
      `the routing table of ${node} is too large to check the route back to the client`,
    )
  const routes = links.flatMap((link) => {
    const route = findRoute(link, address)
    return route?.returnInterface === undefined ? [] : [{ link, route }]
  })
  const working = routes.find(({ route }) => route.accepted)
  if (working !== undefined)
    return buildPassedCheck({ node }, `${node} reaches ${description} through ${working.route.returnInterface}`)
  const effect = `${input.service.key} does not answer at ${formatList(listServiceAddresses(input))} from client ${address}`
  const strict = routes.find(({ link }) => link.rpFilter === 1)
  if (strict !== undefined)
    return buildFailedCheck({ node }, { ...explainReversePathFilter(node, strict.link, strict.route, address), effect })
  return buildFailedCheck(
    { node },
    {
      cause: "no-return-route",
      effect,
      reason: `${node} has no route back to the client`,
      measured: `${node} has no route to ${description}`,
      fix: [
        { text: `On ${node}, add a route to the client or a default route`, run: `ip route add ${address} via ROUTER` },
      ],
      commands: [{ text: `On ${node}`, run: `ip route get ${address}` }],
    },
  )
}

/**
 * Checks that strict `rp_filter` does not drop traffic from clients in other subnets.
 * Used if `troupe diagnose` runs without `--from`.
 */
function checkRoutedClients(
  input: DiagnosisInput,
  node: string,
  links: readonly IngressInterface[],
  observation: ReturnPathObservation,
): readonly ServiceCheck[] {
  const link = links.find(({ rpFilter }) => rpFilter === 1)
  const route = link?.sources.find(
    ({ prefix, gateway }) =>
      gateway !== undefined &&
      links.every(({ sources }) => sources.some((route) => route.prefix === prefix && !route.accepted)),
  )
  // Report a problem only if the kernel has actually dropped packets.
  if (link === undefined || route === undefined || observation.reversePathDrops === 0) return []
  const finding = explainReversePathFilter(node, link, route, route.prefix)
  if (observation.reversePathDropsNow === 0)
    return [
      buildUnknownCheck(
        { node },
        `the reverse path filter on interface ${link.interface} of ${node} drops client traffic from ${route.prefix}. To test a specific client, pass its address with --from`,
      ),
    ]
  const effect = `${input.service.key} probably does not answer at ${formatList(listServiceAddresses(input))} for some clients`
  return [buildFailedCheck({ node }, { ...finding, effect, certainty: "probable" })]
}

function explainReversePathFilter(
  node: string,
  { interface: name }: IngressInterface,
  route: SourceRoute,
  source: string,
): Omit<DiagnosisFinding, "effect"> {
  // The suggested `ip route replace` command must not change the default route, so `0.0.0.0/0` becomes a placeholder.
  const prefix = route.prefix.endsWith("/0") ? "CLIENT-NETWORK" : route.prefix
  return {
    cause: "reverse-path-filter",
    reason: `the reverse path filter on interface ${name} of ${node} drops client traffic`,
    measured: `packets from ${source} arrive on ${name} of ${node} (rp_filter=1), but the return route uses ${route.returnInterface}`,
    fix: [
      {
        text: "On each node, route replies through the interface on which the requests arrive",
        run: `ip route replace ${prefix} via ROUTER dev ${name}`,
      },
      {
        text: `Instead of adding routes by hand, you can set the annotation ${apiGroup}/import-prefixes on the BGPPeer, so that the nodes learn the routes to clients by BGP`,
      },
      {
        text: "To allow asymmetric routes instead, set the reverse path filter to loose mode",
        run: `sysctl -w ${formatSysctlName(name, "rp_filter")}=2`,
      },
    ],
  }
}
