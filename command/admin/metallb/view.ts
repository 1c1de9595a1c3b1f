/** Turns MetalLB's rules and reports into the view from which a diagnosis is made. */
import { compareText } from "../../../common/collections.ts"
import { carriesFamily } from "../../../config/peers.ts"
import { asString } from "../../../common/json.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import type { BGPPeerSpec } from "../../../config/objects.ts"
import { selectorsAllow } from "../../../config/selector.ts"
import { suggestConfigCheck } from "../../../diagnosis/checks.ts"
import type { Advice } from "../../../diagnosis/advice.ts"
import type { HealthFinding } from "../../../diagnosis/health-finding.ts"
import type { MetallbDaemons, NodeSession, Balancer } from "../../../diagnosis/input.ts"
import {
  describeDelay,
  describeSessionStates,
  suggestSessionCheck,
  suggestSpeakerLog,
} from "../../../diagnosis/steps/metallb/reports.ts"
import { formatList } from "../../../diagnosis/text.ts"
import { getName, getNamespace } from "../../../kubernetes/client/connection/metadata.ts"
import { type KindLister, type Pod } from "../../../kubernetes/objects.ts"
import { parseIp } from "../../../protocols/ip.ts"
import { hasEnded, listContainerStatuses } from "../connect/pods.ts"
import { type BalancerView, troupeBalancer } from "../health/balancer-view.ts"
import type { ClusterState } from "../health/cluster-state.ts"
import { type ParsedCluster, parseClusterObjects } from "../manifests/parse-objects.ts"
import { compileActiveConfig } from "../planning/announcements.ts"
import {
  type MetallbInstallation,
  selectIgnoredAnnotations,
  applyInstalledRules,
  findMetallb,
  getMetallbMode,
  listMetallbErrors,
} from "./installation.ts"
import { groupByService, type MetallbReports } from "./read.ts"
import { hasTrait } from "./versions.ts"
import { legacyAnnotationPrefix } from "../../../decisions/allocation/request.ts"
import type { SpeakerMetrics } from "./metrics.ts"

/** MetalLB's daemons, and all that was read about them. */
interface Sources {
  readonly metallb: MetallbDaemons
  /** Undefined for a command that has not read them. */
  readonly reports: MetallbReports | undefined
  readonly listKind: KindLister
  readonly installNamespace: string
}

export function buildMetallbView(
  state: ClusterState,
  installation: MetallbInstallation,
  listKind: KindLister,
): BalancerView {
  const { objects, installNamespace, metallbReports: reports } = state
  const metallb = { ...installation, frrPods: mapFrrPods(reports?.frrPods ?? listKind("Pod")) }
  const sources = { metallb, reports, listKind, installNamespace }

  const asWritten = parseClusterObjects(objects, installNamespace)
  const { forSpeakers, forController } = applyInstalledRules(asWritten, installation)
  const compiled = compileActiveConfig(forSpeakers, installNamespace)
  const hasSpeakers = metallb.speakers.size > 0

  const sessions = [...metallb.speakers.keys()]
    .toSorted()
    .flatMap((node) => listNodeSessions(sources, forSpeakers, node))
  const stale = checkStale(sources)

  return {
    balancer: describeBalancer(metallb),
    forSpeakers,
    forController,
    isMixed: metallb.isMixed,
    unaskable: new Set(metallb.speakers.keys()),
    // MetalLB elects a node for each Service, even if it shares its address.
    active: hasSpeakers ? { ...compiled, listSharers: () => [] } : compiled,
    errors: listMetallbErrors(installation, forSpeakers, compiled.errors, listKind),
    hasExactErrors: false,
    rejectsAll: hasSpeakers,
    errorAdvice: suggestErrorCheck(sources),
    sessions,
    findings: [...stale, ...checkSessions(sources, sessions), ...(reports?.findings ?? [])],
    staleReport: stale[0],
    getAnnouncers: indexAnnouncers(reports?.metrics),
    getReports: indexReports(sources, asWritten, sessions),
  }
}

function describeBalancer(metallb: MetallbDaemons): Balancer {
  const name = metallb.isMixed ? "Troupe" : "MetalLB"
  const mode = getMetallbMode(metallb)
  if (metallb.controller === undefined) return { ...troupeBalancer, name, mode }

  const annotationPrefix = hasTrait(metallb, "ignoresNewPrefix") ? legacyAnnotationPrefix : "metallb.io"
  return { name, mode, annotationPrefix, controller: [metallb.controller], hasHostParts: false }
}

/** An old MetalLB has no ConfigurationStates to show, so the advice is to check by the rules of its Pods. */
function suggestErrorCheck({ listKind, installNamespace }: Sources): Advice | undefined {
  const ofPods = findMetallb(listKind("Pod"), installNamespace)
  return ofPods && suggestConfigCheck({ installNamespace, balancer: { mode: getMetallbMode(ofPods) } })
}

const mapFrrPods = (pods: readonly Pod[]): MetallbDaemons["frrPods"] =>
  new Map(
    pods
      .filter((pod) => runsFrr(pod) && !hasEnded(pod))
      .map((pod) => [asString(pod.spec?.nodeName), { namespace: getNamespace(pod), name: getName(pod) }]),
  )

/** Lists a session for each BGPPeer that selects the node, if its state is known. */
function listNodeSessions({ metallb, reports }: Sources, cluster: ParsedCluster, node: string): readonly NodeSession[] {
  const lacksFrr = reports?.frrPods !== undefined && !metallb.frrPods.has(node)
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
        blockedFamilies: hasTrait(metallb, "sendsBothFamilies") && !spec.disableMP ? [] : listBlockedFamilies(spec),
      })
    })
}

/** Reports each peer with sessions that are down. */
function checkSessions(sources: Sources, sessions: readonly NodeSession[]): readonly HealthFinding[] {
  const down = sessions.filter(({ state }) => state !== "established")
  return [...Map.groupBy(down, ({ peer }) => peer).values()].flatMap((all) =>
    all.slice(0, 1).map(
      (first): HealthFinding => ({
        kind: "session-down",
        // The report may be out of date. A Service that depends on the session fails by itself.
        result: "warning",
        message: describeSessionStates(first, all) + describeDelay(sources.metallb),
        nodes: all.map(({ node }) => node),
        peer: first.peer,
        fix: suggestSessionCheck(sources, first.node, first.address),
      }),
    ),
  )
}

function indexAnnouncers(metrics: readonly SpeakerMetrics[] | undefined): BalancerView["getAnnouncers"] {
  if (metrics === undefined) return () => undefined

  const speakers = metrics.map(({ node, layer2, bgp }) => ({ node, layer2: new Set(layer2), bgp: new Set(bgp) }))
  const listAnnouncers = (service: string, protocol: "layer2" | "bgp") =>
    speakers.flatMap((one) => (one[protocol].has(service) ? one.node : [])).toSorted()
  return (service) => ({
    layer2: listAnnouncers(service, "layer2"),
    // The metric names no peer.
    bgp: listAnnouncers(service, "bgp").map((node) => ({ node, peers: [] })),
  })
}

/** The Events in which MetalLB's controller says why it assigns no address. */
const failureReasons = new Set(["AllocationFailed", "LoadBalancerFailed", "InternalError"])

function indexReports(
  sources: Sources,
  asWritten: ParsedCluster,
  sessions: readonly NodeSession[],
): BalancerView["getReports"] {
  const { metallb, reports, listKind } = sources
  const doubts = assessDoubts(sources, sessions)
  const eventsByUid = Map.groupBy(reports?.events ?? [], ({ involvedObject }) => involvedObject?.uid)
  const statuses = groupByService(listKind("ServiceL2Status").filter(({ status }) => status !== undefined))

  return (service, running) => {
    const written = asWritten.services.get(service.key) ?? service
    const events = (eventsByUid.get(service.uid) ?? [])
      .filter((event) => getNamespace(event) === service.namespace)
      .toSorted((a, b) => compareText(asString(b.lastTimestamp), asString(a.lastTimestamp)))
      .map(({ reason, message }) => ({ reason: asString(reason), message: asString(message) }))

    return omitUndefined({
      failureEvent: events.find(({ reason }) => failureReasons.has(reason)),
      hasServiceLb: reports?.serviceLb?.includes(service.key) === true,
      metallb: {
        ...metallb,
        ...doubts,
        ignoredAnnotations: metallb.controller === undefined ? {} : selectIgnoredAnnotations(metallb, written),
        layer2: (statuses.get(service.key) ?? []).filter(({ node }) => running?.has(node) ?? true),
        rivals: reports?.contested.find((one) => one.service === service.key)?.nodes ?? [],
        events,
      },
    })
  }
}

/** Says what this version and its reports leave open. That is the same for all Services. */
function assessDoubts({ metallb, reports, listKind }: Sources, sessions: readonly NodeSession[]) {
  const metrics = reports?.metrics
  const hasStates = listKind("ConfigurationState").length > 0
  const lacksSessions = metallb.backend === "frr" && sessions.length === 0
  const cordoned = listKind("Node").filter(({ spec }) => spec?.unschedulable)
  return {
    mayBeStale: !hasStates && (metrics === undefined || metrics.some(({ isStale }) => isStale)),
    cordoned: hasTrait(metallb, "skipsCordonedNodes") ? cordoned.map(getName) : [],
    lacksMetrics: hasTrait(metallb, "servesPlainMetrics") && (metrics === undefined || lacksSessions),
    hasSessionLogs: metallb.backend === "native" && !reports?.hasLogGap,
  }
}

/** This is only a warning, because the metric can outlast the fault. A Service that it affects fails by itself. */
function checkStale({ metallb, reports, listKind, installNamespace }: Sources): readonly HealthFinding[] {
  if (listKind("ConfigurationState").length > 0) return []

  const nodes = (reports?.metrics ?? []).flatMap(({ node, isStale }) => (isStale ? node : [])).toSorted()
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
