/** Turns MetalLB's reports into the input of a diagnosis. */
import { asString } from "../../../common/json.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import type { BGPPeerSpec, ParsedService } from "../../../config/objects.ts"
import { selectorsAllow } from "../../../config/selector.ts"
import type { HealthFinding } from "../../../diagnosis/health-finding.ts"
import type { MetallbState, NodeSession, ServiceAnnouncers } from "../../../diagnosis/input.ts"
import { describeDelay, describeSessionStates, suggestSessionCheck } from "../../../diagnosis/steps/metallb/reports.ts"
import { listServiceAddresses } from "../../../diagnosis/text.ts"
import { getName, getNamespace } from "../../../kubernetes/client/connection/metadata.ts"
import { type KindLister, type Pod } from "../../../kubernetes/objects.ts"
import { parseIp } from "../../../protocols/ip.ts"
import { listContainerStatuses } from "../connect/pods.ts"
import type { ParsedCluster } from "../manifests/parse-objects.ts"
import type { ReportedAnnouncements } from "../manifests/reported-status.ts"
import { type MetallbInstallation } from "./installation.ts"
import { groupByService, type MetallbReports } from "./read.ts"
import { hasTrait } from "./versions.ts"

export interface MetallbIndex {
  readonly sessions: readonly NodeSession[]
  readonly findings: readonly HealthFinding[]
  /** @param running The nodes whose reports are current. Absent if unknown. */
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
  const { frrNamespace: _, version: __, ...rest } = installation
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
  return {
    sessions,
    findings: [...findings, ...(reports?.findings ?? [])],
    getState: ({ key, uid, namespace }, running) => ({
      ...daemons,
      hasSessionLogs: installation.backend === "native" && !reports?.hasLogGap,
      layer2: (statuses.get(key) ?? []).filter(({ node }) => running?.has(node) ?? true),
      rivals: reports?.contested.find(({ service }) => service === key)?.nodes ?? [],
      events: (events.get(uid) ?? [])
        .filter((event) => getNamespace(event) === namespace)
        .toSorted((a, b) => asString(b.lastTimestamp).localeCompare(asString(a.lastTimestamp)))
        .map(({ reason, message }) => ({ reason: asString(reason), message: asString(message) })),
    }),
  }
}

const runsFrr = (pod: Pod): boolean =>
  listContainerStatuses(pod).some(({ name, state }) => name === "frr" && state?.running !== undefined)

const isNeighbor = ({ peerAddress, interface: device }: BGPPeerSpec, neighbor: string): boolean =>
  peerAddress ? parseIp(neighbor.replaceAll("-", ":")) === parseIp(peerAddress) : neighbor === device

/** Since 0.15, a session carries only the family of its peer's address, unless the BGPPeer asks for both. */
const listBlockedFamilies = ({ peerAddress, dualStackAddressFamily }: BGPPeerSpec): NodeSession["blockedFamilies"] =>
  !peerAddress || dualStackAddressFamily
    ? []
    : [{ family: peerAddress.includes(":") ? "ipv4" : "ipv6", reason: "disabled" }]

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
