/** Turns MetalLB's reports into the input of a diagnosis. */
import { carriesFamily } from "../../../config/peers.ts"
import { asString } from "../../../common/json.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import type { BGPPeerSpec, ParsedService } from "../../../config/objects.ts"
import { selectorsAllow } from "../../../config/selector.ts"
import type { HealthFinding } from "../../../diagnosis/health-finding.ts"
import type { MetallbDaemons, MetallbState, NodeSession, ServiceAnnouncers } from "../../../diagnosis/input.ts"
import {
  describeDelay,
  describeSessionStates,
  suggestSessionCheck,
  suggestSpeakerLog,
} from "../../../diagnosis/steps/metallb/reports.ts"
import { formatList, listServiceAddresses } from "../../../diagnosis/text.ts"
import { getName, getNamespace } from "../../../kubernetes/client/connection/metadata.ts"
import { type KindLister, type Pod } from "../../../kubernetes/objects.ts"
import { parseIp } from "../../../protocols/ip.ts"
import { listContainerStatuses } from "../connect/pods.ts"
import type { ParsedCluster } from "../manifests/parse-objects.ts"
import type { ReportedAnnouncements } from "../manifests/reported-status.ts"
import { type MetallbInstallation, selectIgnoredAnnotations } from "./installation.ts"
import { groupByService, type MetallbReports } from "./read.ts"
import { hasTrait } from "./versions.ts"
import { legacyAnnotationPrefix } from "../../../decisions/allocation/request.ts"
import type { SpeakerMetrics } from "./metrics.ts"

export interface MetallbIndex {
  readonly sessions: readonly NodeSession[]
  readonly findings: readonly HealthFinding[]
  /** Says that speakers have rejected the configuration, if only their metrics show it. */
  readonly staleMessage: string | undefined
  /** Returns who announces a Service according to the metrics, or undefined if they were not read. */
  readonly getAnnouncers: (service: string) => ReportedAnnouncements | undefined
  /** `service` is as written. `running` has the nodes whose reports are current. Absent if unknown. */
  readonly getState: (service: ParsedService, running: ReadonlySet<string> | undefined) => MetallbState
}

/** @param reports Absent for a command that has not read them. */
export function buildMetallbIndex(
  installation: MetallbInstallation,
  reports: MetallbReports | undefined,
  cluster: ParsedCluster,
  listKind: KindLister,
  installNamespace: string,
): MetallbIndex {
  const { frrNamespace: _, ...rest } = installation
  const frrPods = new Map(
    (reports?.frrPods ?? listKind("Pod"))
      .filter(runsFrr)
      .map((pod) => [asString(pod.spec?.nodeName), { namespace: getNamespace(pod), name: getName(pod) }]),
  )
  const daemons = { ...rest, frrPods }
  const events = Map.groupBy(reports?.events ?? [], ({ involvedObject }) => involvedObject?.uid)
  const statuses = groupByService(listKind("ServiceL2Status").filter(({ status }) => status !== undefined))
  const sessions = [...installation.speakers.keys()].toSorted().flatMap((node) => {
    const lacksFrr = reports?.frrPods !== undefined && !frrPods.has(node)
    const own = reports?.sessions.filter((session) => session.node === node) ?? []
    return cluster.configuration.peers
      .filter(({ spec }) => selectorsAllow(spec.nodeSelectors ?? [], cluster.nodes.get(node)?.labels ?? {}))
      .flatMap(({ name, spec }) => {
        const found = own.find(({ neighbor, vrf }) => isNeighbor(spec, neighbor) && vrf === (spec.vrf ?? ""))
        const state = lacksFrr ? "no FRR runs" : found?.state
        if (!state) return []
        return omitUndefined<NodeSession>({
          node,
          peer: name,
          address: spec.peerAddress || spec.interface || "",
          state: state === "Established" ? "established" : "idle",
          metallbState: state,
          lastError: found?.error,
          blockedFamilies:
            hasTrait(installation, "sendsBothFamilies") && !spec.disableMP ? [] : listBlockedFamilies(spec),
        })
      })
  })
  const down = sessions.filter(({ state }) => state !== "established")
  const findings = [...Map.groupBy(down, ({ peer }) => peer).values()].flatMap((all) =>
    all.slice(0, 1).map(
      (first): HealthFinding => ({
        kind: "session-down",
        // The report may be out of date. A Service that depends on the session fails by itself.
        result: "warning",
        message: describeSessionStates(first, all) + describeDelay(daemons),
        nodes: all.map(({ node }) => node),
        peer: first.peer,
        fix: suggestSessionCheck({ metallb: daemons, installNamespace }, first.node, first.address),
      }),
    ),
  )
  const hasStates = listKind("ConfigurationState").length > 0
  const stale = hasStates ? [] : checkStale(reports?.metrics ?? [], daemons, installNamespace)
  const metrics = reports?.metrics?.map(({ node, layer2, bgp }) => ({
    node,
    layer2: new Set(layer2),
    bgp: new Set(bgp),
  }))
  const listAnnouncers = (service: string, protocol: "layer2" | "bgp") =>
    (metrics ?? []).flatMap((one) => (one[protocol].has(service) ? one.node : [])).toSorted()
  const isOwnController = installation.controller !== undefined
  const common = {
    ...daemons,
    annotationPrefix:
      isOwnController && hasTrait(installation, "ignoresNewPrefix") ? legacyAnnotationPrefix : "metallb.io",
    mayBeStale: !hasStates && (metrics === undefined || stale.length > 0),
    cordoned: hasTrait(installation, "skipsCordonedNodes")
      ? listKind("Node").flatMap((node) => (node.spec?.unschedulable ? getName(node) : []))
      : [],
    lacksMetrics:
      hasTrait(installation, "servesPlainMetrics") &&
      (metrics === undefined || (daemons.backend === "frr" && sessions.length === 0)),
  }
  return {
    sessions,
    findings: [...stale, ...findings, ...(reports?.findings ?? [])],
    staleMessage: stale[0]?.message,
    getAnnouncers: (service) =>
      metrics && {
        layer2: listAnnouncers(service, "layer2"),
        // The metric names no peer.
        bgp: listAnnouncers(service, "bgp").map((node) => ({ node, peers: [] })),
      },
    getState: (service, running) => ({
      ...common,
      ignoredAnnotations: isOwnController ? selectIgnoredAnnotations(installation, service) : {},
      hasServiceLb: reports?.serviceLb?.includes(service.key) === true,
      hasSessionLogs: installation.backend === "native" && !reports?.hasLogGap,
      layer2: (statuses.get(service.key) ?? []).filter(({ node }) => running?.has(node) ?? true),
      rivals: reports?.contested.find((one) => one.service === service.key)?.nodes ?? [],
      events: (events.get(service.uid) ?? [])
        .filter((event) => getNamespace(event) === service.namespace)
        .toSorted((a, b) => asString(b.lastTimestamp).localeCompare(asString(a.lastTimestamp)))
        .map(({ reason, message }) => ({ reason: asString(reason), message: asString(message) })),
    }),
  }
}

/** This is only a warning, because the metric can outlast the fault. A Service that it affects fails by itself. */
function checkStale(
  metrics: readonly SpeakerMetrics[],
  metallb: MetallbDaemons,
  installNamespace: string,
): readonly HealthFinding[] {
  const nodes = metrics.flatMap(({ node, isStale }) => (isStale ? node : [])).toSorted()
  return nodes.slice(0, 1).map((node) => ({
    kind: "configuration-invalid",
    result: "warning",
    message: `MetalLB on ${formatList(nodes)} has rejected a change, and reports a stale configuration`,
    fix: [
      ...suggestSpeakerLog({ metallb, installNamespace }, node),
      { text: "If you have undone the change, MetalLB keeps this report until the next valid change" },
    ],
  }))
}

const runsFrr = (pod: Pod): boolean =>
  listContainerStatuses(pod).some(({ name, state }) => name === "frr" && state?.running !== undefined)

const isNeighbor = ({ peerAddress, interface: device }: BGPPeerSpec, neighbor: string): boolean =>
  peerAddress ? parseIp(neighbor.replaceAll("-", ":")) === parseIp(peerAddress) : neighbor === device

/** Since 0.15, a session carries only the family of its peer's address, unless the BGPPeer asks for both. */
const listBlockedFamilies = (spec: BGPPeerSpec): NodeSession["blockedFamilies"] =>
  (["ipv4", "ipv6"] as const)
    .filter((family) => !carriesFamily(spec, family))
    .map((family) => ({ family, reason: "disabled" }))

/** With an invalid configuration, the speakers keep an earlier one. Then only their reports tell who announces. */
export function trustReports(
  predicted: ServiceAnnouncers,
  service: ParsedService,
  { layer2: [node], bgp }: ReportedAnnouncements,
): ServiceAnnouncers {
  const isSilent = node === undefined && bgp.length === 0
  // The objects may show a better reason than the configuration.
  if (isSilent && predicted.layer2 === undefined && predicted.bgp.length === 0) return predicted
  const [prefix = ""] = listServiceAddresses({ service })
  return omitUndefined<ServiceAnnouncers>({
    layer2: node === undefined ? undefined : { node, interfaces: "all" },
    bgp: bgp.map((route) => ({ ...route, prefix })),
    verdicts: isSilent ? new Map() : predicted.verdicts,
  })
}
