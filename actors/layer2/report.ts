import type { NodeHeartbeatReport } from "../../cluster/messages.ts"
import type { NetworkInterface } from "../../common/host-network.ts"
import type { ElectionOverrides, MonitoredNodes } from "../../cluster/liveness/state.ts"
import { memoize } from "../../common/collections.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { selectLinkAddresses } from "../../decisions/draining/segment.ts"
import { formatMac } from "../../protocols/ethernet/mac.ts"
import type { Ip } from "../../protocols/ip.ts"
import { parsePrefix } from "../../protocols/prefix.ts"
import { includesInterface } from "./answers.ts"
import type { Layer2Address, Layer2Report } from "./messages.ts"
import { hasForeignMac } from "./selection.ts"
import type { ActiveInterface, Layer2State } from "./state.ts"
import { collectSubnets, getLinkSubnets } from "./subnets.ts"
import type { InterfaceNodesReport } from "./liveness.ts"

/** Returns the formatted MAC of an interface. The result is cached, because every scan of the node's interfaces needs it. */
export const formatLinkMac = memoize(({ mac }: NetworkInterface) => formatMac(mac))

/** Returns the MACs of the interfaces that answer ARP or NDP. Interfaces that have an IP subnet come first. */
export function listAnsweringMacs(interfacesByName: ReadonlyMap<string, ActiveInterface>): readonly string[] {
  const links = Array.from(interfacesByName.values(), ({ link }) => link).sort((a, b) => a.index - b.index)
  const addressed = links.filter((link) => getLinkSubnets(link).length > 0)
  // The order matters, because gossip publishes only the first 16 MACs.
  return [...new Set([...addressed, ...links].map(formatLinkMac))]
}

/** The fields of the layer 2 thread's status report that describe this node's network interfaces. */
type NetworkInterfacesSummary = Pick<
  Layer2Report,
  "interfaces" | "masters" | "foreign" | "macs" | "subnets" | "addresses" | "down" | "withoutNdp"
>

/** Returns the names, MACs and subnets of this node's network interfaces, for use in layer 2 elections. */
export const summarizeLinks = (state: Layer2State): NetworkInterfacesSummary =>
  omitUndefined({
    interfaces: state.present,
    masters: state.masters.size > 0 ? state.masters : undefined,
    foreign: listForeignLinks(state),
    macs: state.macs,
    down: describeDownLinks(state),
    withoutNdp: listWithoutNdp(state),
    subnets: collectSubnets(state.answering.values().map(({ link }) => link)),
    addresses: selectLinkAddresses(Array.from(state.answering.values(), ({ link }) => link)),
  })

function listForeignLinks({ links }: Layer2State): Layer2Report["foreign"] {
  const names = links.filter(hasForeignMac).map(({ name }) => name)
  return names.length > 0 ? names : undefined
}

const lacksNdp = ({ ndp, ndpDueMs }: ActiveInterface): boolean => !ndp && ndpDueMs === undefined

function listWithoutNdp({ answering }: Layer2State): Layer2Report["withoutNdp"] {
  const names = [...answering].flatMap(([name, active]) => (lacksNdp(active) ? name : []))
  return names.length > 0 ? names : undefined
}

function describeDownLinks({ down, answering }: Layer2State): Layer2Report["down"] {
  const lost = [...collectSubnets(down).list]
  const up = new Set<string>()
  for (const active of answering.values()) {
    for (const subnet of getLinkSubnets(active.link))
      if (lacksNdp(active) && parsePrefix(subnet.prefix)?.family === "ipv6") lost.push(subnet)
      else up.add(subnet.prefix)
  }
  const subnets = lost.filter(({ prefix }) => !up.has(prefix))
  return down.length + subnets.length === 0 ? undefined : { interfaces: down.map(({ name }) => name), subnets }
}

/** Returns a copy of `resultsByInterface` that has the latest heartbeat results from one network interface. */
export function withMonitoredNodes(
  resultsByInterface: ReadonlyMap<string, MonitoredNodes>,
  latestResults: InterfaceNodesReport,
): ReadonlyMap<string, MonitoredNodes> {
  const { name, nodes } = latestResults
  const next = new Map(resultsByInterface)
  // Delete empty results, so that short-lived Pod interfaces do not pile up in the map.
  if (nodes.responsive.length === 0 && nodes.silent.length === 0 && !nodes.isDeaf) next.delete(name)
  else next.set(name, nodes)
  return next
}

/** Combines the heartbeat results of all interfaces. A node counts as unresponsive only if it answers on no interface. */
export function mergeMonitoredNodes(
  interfaces: ReadonlyMap<string, MonitoredNodes>,
  flapping: ReadonlySet<string>,
): NodeHeartbeatReport {
  const responsive = new Set(interfaces.values().flatMap((nodes) => nodes.responsive))
  const silent = new Set(interfaces.values().flatMap((nodes) => nodes.silent)).difference(responsive)
  const detectionMs = Math.max(0, ...interfaces.values().map((nodes) => nodes.detectionMs ?? 0)) || undefined
  const shorter = [...interfaces.values()].flatMap((nodes) => Object.entries(nodes.shorterMs ?? {}))
  const isFlapping = !flapping.isDisjointFrom(interfaces) || undefined
  return omitUndefined({
    kind: "monitored-nodes",
    responsive: [...responsive],
    silent: [...silent],
    detectionMs,
    shorterMs: shorter.length === 0 ? undefined : Object.fromEntries(shorter),
    isFlapping,
  })
}

/** See `CoverReply`. */
export function isCovered({ monitoredNodes, table, resources }: Layer2State): boolean {
  const links = [...monitoredNodes].flatMap(([name, { responsive }]) => (responsive.length > 0 ? name : []))
  const hasLink = ([ip, { role, interfaces }]: [Ip, Layer2Address]) =>
    role !== "own" || links.some((name) => includesInterface(interfaces, name) && resources.isOnLink(ip, name))
  return links.length > 0 && table.entries.entries().every(hasLink)
}

/** Builds the layer 2 thread's status report. `counterScope` selects all ARP and NDP frame counters, or only those that changed. */
export function buildLayer2Report(state: Layer2State, counterScope: "all" | "changes"): Layer2Report {
  const { totals, livenessConfig, watchReports, livenessTotals } = state
  const collect = (kind: keyof ElectionOverrides) =>
    [...new Set(watchReports.values().flatMap(({ overrides }) => overrides[kind]?.keys() ?? []))].sort()
  const handingOver = collect("handingOver")
  const standingIn = collect("standIns")
  const silentLeaders = findUnreachableAddresses(watchReports)
  return {
    kind: "layer2-report",
    ...summarizeLinks(state),
    ...totals.report(counterScope),
    ...(state.resources.isDenied && { isDenied: true }),
    ...(livenessConfig === undefined
      ? {}
      : {
          liveness: omitUndefined({
            counts: livenessTotals,
            heartbeats: collectHeartbeats(watchReports),
            unheardLeaders: state.unheard.lasting.length === 0 ? undefined : state.unheard.lasting,
            taken: collect("taken"),
            yielded: collect("yielded"),
            handingOver: handingOver.length === 0 ? undefined : handingOver,
            standingIn: standingIn.length === 0 ? undefined : standingIn,
            silentLeaders: Object.keys(silentLeaders).length === 0 ? undefined : silentLeaders,
          }),
        }),
  }
}

const collectHeartbeats = (watchReports: Layer2State["watchReports"]) =>
  Object.fromEntries(
    watchReports
      .entries()
      .map(([name, { heartbeats }]) => [name, heartbeats] as const)
      .filter(([, { responsive, unresponsive, replaced }]) => responsive.length + unresponsive.length > 0 || replaced),
  )

/**
 * Returns the Service addresses that do not answer this node's ARP or NDP probes, each with the node that should
 * answer.
 */
function findUnreachableAddresses(watchReports: Layer2State["watchReports"]): Readonly<Record<string, string>> {
  const missing = [...watchReports].flatMap(([name, { reachability }]) => {
    const others = [...watchReports].flatMap(([other, report]) =>
      other === name ? [] : [report.reachability.responsive],
    )
    // List the addresses that got no ARP or NDP reply on this network interface.
    // Leave out an address if the node that announces it replies on another of this node's interfaces.
    // The announcing node is then reachable over a different network.
    return [...reachability.addresses].filter(([, node]) => !others.some((responsive) => responsive.has(node)))
  })
  return Object.fromEntries(missing)
}

/** Maps the name of each port of a bridge, bond or VRF to the name of its master. */
export function mapInterfaceMasters(links: readonly NetworkInterface[]): ReadonlyMap<string, string> {
  const names = new Map(links.map(({ index, name }) => [index, name]))
  return new Map(
    links.flatMap(({ name, masterIndex }) =>
      masterIndex === undefined ? [] : [[name, names.get(masterIndex) ?? "its master"]],
    ),
  )
}
