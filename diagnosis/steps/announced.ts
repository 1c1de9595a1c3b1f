import { shell } from "../../common/plain-text.ts"
import { selectorsAllow } from "../../config/selector.ts"
import type { AnnouncementProtocol } from "../../decisions/announcement/transition.ts"
import { reachableCondition } from "../../decisions/service-conditions.ts"
import type { ServiceCheck, DiagnosisFinding } from "../diagnosis.ts"
import type { DiagnosisInput } from "../input.ts"
import { listLastResorts } from "../last-resort.ts"
import type { ProbePlan } from "../plan.ts"
import { buildFailedCheck, buildPassedCheck, buildUnknownCheck } from "../checks.ts"
import { listServiceAddresses, formatList, describeUnreachable, deduplicate, usesProtocol } from "../text.ts"
import { checkLayer2Reports, checkUnreportedBgp, hasRoutedReply } from "./metallb/reports.ts"
import { explainNoBgp } from "./unannounced/bgp.ts"
import { explainMissingInterface, explainNoLayer2 } from "./unannounced/layer2.ts"
import { explainUnannounced } from "./unannounced/explain.ts"
import { listCandidates } from "./unannounced/reasons.ts"
import { explainBlockedFamily, explainDownCondition, explainSessionsDown } from "./sessions.ts"

/** Checks that the Service is announced. If it uses both layer 2 and BGP, both must work: they serve different clients. */
export function checkAnnounced(input: DiagnosisInput, plan: ProbePlan): readonly ServiceCheck[] {
  const checks = checkAnnouncers(input, plan)
  if (input.isConfirmed || input.network.kind === "probed") return checks
  return checks.map((check) =>
    check.result === "passed"
      ? buildUnknownCheck({}, `no speaker confirms the expected announcement ${check.message}`)
      : check,
  )
}

function checkAnnouncers(input: DiagnosisInput, plan: ProbePlan): readonly ServiceCheck[] {
  const { layer2, bgp, verdicts } = input.announced
  if (layer2 === undefined && bgp.length === 0) {
    const effect = describeUnreachable(input.service.key, listServiceAddresses(input))
    return [buildFailedCheck({}, { ...explainUnannounced(input), effect })]
  }

  const notes = listLastResorts(input).map(({ node, text }) => buildPassedCheck({ node }, text))
  const more = [...(bgp.length === 0 ? checkUnused(input, "bgp") : checkSessions(input, plan)), ...notes]
  if (layer2 === undefined) return [...checkUnused(input, "layer2"), ...more]

  const { node } = layer2
  if (input.announced.isStandIn) {
    const message = `${node} answers with the MAC of a node whose speaker is gone, and the traffic still goes to that node`
    const fix = [{ text: "Try again when that speaker is back, or after --restart-time has moved the address" }]
    return [buildUnknownCheck({ node }, message, { fix }), ...more]
  }

  const faults = checkLayer2Reports(input, node)
  if (faults.length > 0) return [...faults, ...more]

  const standby = listCandidates(verdicts.get(node)).filter((other) => other !== node)
  const suffix = standby.length === 0 ? "" : ` (standby: ${standby.slice(0, 2).join(", ")})`
  return [buildPassedCheck({ node }, `by ${node}${suffix}`), ...more]
}

/** Checks a protocol by which no node announces the Service. That is a fault if one of its advertisements selects the Service. */
function checkUnused(input: DiagnosisInput, protocol: AnnouncementProtocol): readonly ServiceCheck[] {
  const { service, pool, announced } = input
  const advertisements = (protocol === "bgp" ? pool?.bgpAdvertisements : pool?.l2Advertisements) ?? []
  if (!advertisements.some(({ serviceSelectors }) => selectorsAllow(serviceSelectors, service.labels))) return []

  const verdicts = [...announced.verdicts.values()]
  const finding =
    protocol === "bgp"
      ? explainNoBgp(input, verdicts)
      : (explainMissingInterface(input) ?? explainNoLayer2(input, verdicts))

  const [used, unused] = protocol === "bgp" ? ["layer 2", "BGP"] : ["BGP", "layer 2"]
  if (finding === undefined) return [buildUnknownCheck({}, `no speaker announces the address by ${unused} yet`)]
  const effect = `${service.key} is announced by ${used}, but not by ${unused}`
  return [buildFailedCheck({}, { ...finding, isPartial: true, effect })]
}

/** Checks that BGP sessions carry the Service's routes. Only the most basic fault is reported. */
function checkSessions(input: DiagnosisInput, { nextHops, isClientOnly }: ProbePlan): readonly ServiceCheck[] {
  const { sessions = [], announced } = input
  const hasNextHop = nextHops.length > 0
  // Without a probe, the sessions' state may be out of date. A reply is not.
  if (!hasNextHop && isClientOnly && hasRoutedReply(input)) return [buildPassedCheck({}, "the address is routed")]

  const outage = findOutage(input, hasNextHop)
  if (outage !== undefined) return [buildFailedCheck({}, outage)]

  const blocked = checkFamilies(input)
  if (blocked.length > 0) return blocked

  if (input.aggregates.length > 0) return input.aggregates.map((aggregate) => reportAggregate(input, aggregate))

  const unreported = checkUnreportedBgp(input)
  if (unreported.length > 0) return unreported

  const up = sessions.filter(({ state }) => state === "established")
  const peers = up.length > 0 ? up.map(({ peer }) => peer) : announced.bgp.flatMap((route) => route.peers)
  return [
    buildPassedCheck({}, `by ${formatList(nextHops.map(({ node }) => node))} to ${formatList(deduplicate(peers))}`),
  ]
}

/** Returns a finding if no session is up. If their states are unknown, the Service's condition tells. */
function findOutage(input: DiagnosisInput, hasNextHop: boolean): DiagnosisFinding | undefined {
  const { sessions = [], service } = input
  // Only the first node's sessions are probed. The one that it lost last has carried the Service's traffic.
  const [first] = sessions
    .filter(({ node }) => node === sessions[0]?.node)
    .sort((a, b) => (b.lostMs ?? 0) - (a.lostMs ?? 0))
  if (first !== undefined) return hasNextHop ? undefined : explainSessionsDown(input, first)

  const condition = service.conditions?.[reachableCondition.type]
  const isDown = condition?.status === reachableCondition.status && condition.reason === "NoSession"
  return isDown ? explainDownCondition(input, condition.message) : undefined
}

/** Fails for each address whose IP family no established session carries. */
const checkFamilies = (input: DiagnosisInput): readonly ServiceCheck[] =>
  listServiceAddresses(input).flatMap((address) => {
    const finding = usesProtocol(input, address, "bgp") ? explainBlockedFamily(input, address) : undefined
    return finding === undefined ? [] : buildFailedCheck({ address }, finding)
  })

const reportAggregate = (
  { service, installNamespace }: DiagnosisInput,
  { address, prefix, nodes }: DiagnosisInput["aggregates"][number],
): ServiceCheck =>
  buildFailedCheck(
    { address },
    {
      cause: "aggregate-from-other-nodes",
      certainty: "probable",
      effect: `${service.key} is unreliable at ${address}`,
      reason: `the aggregate ${prefix} also draws its traffic to nodes without a local endpoint`,
      measured: `${prefix} is advertised for other Services by ${formatList(nodes)}`,
      fix: [
        {
          text: "Remove aggregationLength from the BGPAdvertisement, or add one with host routes for this pool",
          run: shell`kubectl -n ${installNamespace} edit bgpadvertisements`,
        },
      ],
    },
  )
