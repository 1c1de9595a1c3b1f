import { reachableCondition } from "../../decisions/service-conditions.ts"
import { listRecentClients } from "../client.ts"
import { markProtocol } from "../client-path.ts"
import type { ServiceCheck } from "../diagnosis.ts"
import { getNeighborProtocol } from "../summary-line.ts"
import type { DiagnosisInput } from "../input.ts"
import type { ProbePlan } from "../plan.ts"
import {
  buildFailedCheck,
  buildUnprobedCheck,
  explainNoProber,
  buildPassedCheck,
  getObservation,
  buildUnknownCheck,
  buildClientOnlyCheck,
} from "../checks.ts"
import { findAttachedInterfaces, findSubnet, findAttachedSubnet } from "../subnets.ts"
import { listServiceAddresses, formatList, deduplicate, usesProtocol } from "../text.ts"
import { findAddressConflict } from "./conflicts.ts"
import { findInterfaceProblem } from "./interfaces.ts"
import { explainMissingInterface, explainNoLayer2 } from "./unannounced/layer2.ts"
import { explainReportedLoss, type ResolutionAttempt, explainUnanswered } from "./unanswered.ts"

/** Checks for each address that clients on its segment can resolve it by ARP or NDP. */
export function checkResolution(input: DiagnosisInput, { leader, resolvers }: ProbePlan): readonly ServiceCheck[] {
  return listServiceAddresses(input).flatMap((address) => {
    const missing = resolvers
      .filter((node) => getObservation(input, node, "answerers") === undefined)
      .map((node) => buildUnprobedCheck(input, node, "answerers", { address }))
    const resolutions = resolvers.flatMap((node) =>
      (getObservation(input, node, "answerers") ?? [])
        .filter((attempt) => attempt.address === address)
        .map((attempt) => ({ ...attempt, node })),
    )
    if (leader === undefined || !usesProtocol(input, address, "layer2"))
      return [...missing, ...resolutions.flatMap((attempt) => checkBgpOnly(input, attempt))]
    return markProtocol("layer2", [...missing, ...checkLayer2(input, leader, address, resolutions, missing.length > 0)])
  })
}

const isAnswered = ({ byBroadcast }: ResolutionAttempt): boolean => byBroadcast.replies.length > 0

function checkLayer2(
  input: DiagnosisInput,
  node: string,
  address: string,
  all: readonly ResolutionAttempt[],
  hasMissingProbes: boolean,
): readonly ServiceCheck[] {
  const subject = { address, node }
  const protocol = getNeighborProtocol(address)
  // Whose MAC is the right one is not known here, so a conflict cannot be told from the stand-in's replies.
  if (input.announced.isStandIn)
    return [buildUnknownCheck(subject, `${protocol} is not judged while ${node} stands in`)]
  if (getObservation(input, node, "interfaces") === undefined)
    return [buildUnprobedCheck(input, node, "interfaces", subject)]
  const finding = findInterfaceProblem(input, node, address) ?? findAddressConflict(input, node, all)
  if (finding !== undefined) return [buildFailedCheck(subject, finding)]

  const hasSubnet = findAttachedInterfaces(input, node, address).length > 0 || all.some(({ isInSubnet }) => isInSubnet)
  const resolutions = all.filter(({ isInSubnet }) => isInSubnet === hasSubnet)
  const subnetChecks = hasSubnet ? [] : checkForeignSubnet(input, address)
  if (resolutions.length === 0) {
    const why = hasMissingProbes ? "the other nodes' probes did not complete" : explainNoProber(input)
    const untested = buildClientOnlyCheck(input, subject, `${protocol} to ${node} was not tested: ${why}`)
    return [...subnetChecks, { ...untested, isSkipped: true }]
  }

  // Group the ARP and NDP probes by network segment. If the address's subnet is unknown, assume that interfaces of the same name
  // share a segment.
  const segments = Map.groupBy(resolutions, (attempt) => (hasSubnet ? "" : attempt.interface))
  const checks = [...segments].flatMap(([name, segment]) => {
    const answered = segment.filter(isAnswered)
    // If others got a reply, a node that cannot even resolve the announcing node's own IP has a faulty link itself.
    const lost = segment.filter(
      (attempt) => !isAnswered(attempt) && (answered.length === 0 || attempt.forNodeAddress?.replies.length),
    )
    if (lost.length === 0)
      return buildPassedCheck(
        subject,
        `${node} answers ${protocol} requests from ${formatList(deduplicate(answered.map((attempt) => attempt.node)))}`,
      )

    const isNeeded = hasSubnet || input.announced.layer2?.interfaces !== "all" || !resolutions.some(isAnswered)
    if (isNeeded) return buildFailedCheck(subject, explainUnanswered(input, node, address, lost))
    return buildUnknownCheck(subject, `${node} does not answer ${protocol} requests on ${name}`, {
      fix: [{ text: "In the L2Advertisement, set spec.interfaces to the interfaces that face the clients" }],
    })
  })
  return [...checks, ...subnetChecks]
}

/** Checks whether clients can reach a layer 2 Service address that is outside the nodes' subnets. */
function checkForeignSubnet(input: DiagnosisInput, address: string): readonly ServiceCheck[] {
  const { bgp } = input.announced
  // An address outside the nodes' subnets is fine if BGP advertises it, or if a host recently sent an ARP or NDP
  // request for it.
  if (bgp.length > 0 || listRecentClients(input).some((client) => client.address === address)) return []
  const message = `pool ${input.pool?.name ?? ""} is outside all subnets of the nodes`
  const text = `The address may be unreachable: no client or router has sent an ${getNeighborProtocol(address)} request for it recently`
  return [buildClientOnlyCheck(input, { address }, message, [{ text }])]
}

/**
 * Checks that a BGP-only address is outside the nodes' subnet. Otherwise, clients in that subnet would use ARP or NDP instead of
 * the BGP route, and get no answer.
 */
function checkBgpOnly(input: DiagnosisInput, resolution: ResolutionAttempt): readonly ServiceCheck[] {
  const { address, node } = resolution
  const subnet = findAttachedSubnet(input, node, address)?.text
  if (subnet === undefined) return [buildUnprobedCheck(input, node, "interfaces", { address })]
  if (input.client !== undefined && findSubnet(input.client, [subnet]) === undefined) return []

  const protocol = getNeighborProtocol(address)
  const [reply] = resolution.byBroadcast.replies
  if (reply !== undefined)
    return [
      buildUnknownCheck(
        { address },
        `${reply.node ?? reply.mac} answers ${protocol} for ${address}, which is announced by BGP only`,
        { candidates: [{ text: `The cause may be proxy ${protocol} or an address conflict` }] },
      ),
    ]

  const pool = input.pool?.name ?? ""
  return markProtocol("layer2", [
    buildFailedCheck(
      { address, client: subnet },
      {
        cause: "bgp-pool-in-node-subnet",
        effect: `${input.service.key} does not answer at ${address} from clients in ${subnet}`,
        reason: `pool ${pool} is inside the nodes' subnet but is announced by BGP only`,
        measured: `no host answers ${protocol} for ${address}`,
        evidence: [
          `Clients in ${subnet} do not use the router's BGP route, because ${address} is in their own subnet. They send ${protocol} requests for it, which no node answers.`,
        ],
        fix: [
          { text: `Add an L2Advertisement for pool ${pool}, or use a range outside ${subnet}` },
          {
            text: `Only clients in ${subnet} are affected. If you have none there, run troupe diagnose with --from and a client's address`,
          },
        ],
        // If the pool already has an L2Advertisement, do not suggest adding one.
        // Explain instead why no node answers ARP or NDP.
        ...(input.pool?.l2Advertisements.length
          ? (explainMissingInterface(input) ?? explainNoLayer2(input, [...input.announced.verdicts.values()]))
          : {}),
      },
    ),
  ])
}

/**
 * Reports a failure if the Service's `Reachable` condition shows unanswered ARP or NDP requests. The diagnosis falls back to this
 * check when it runs no network probes.
 */
export function checkSpeakerReports(input: DiagnosisInput): readonly ServiceCheck[] {
  const condition = input.service.conditions?.[reachableCondition.type]
  const node = input.announced.layer2?.node
  if (node === undefined || condition?.status !== reachableCondition.status || condition.reason === "NoSession")
    return []
  const addresses = listServiceAddresses(input)
  const loss = {
    ...explainReportedLoss(input, node, addresses[0] ?? "", condition.reason),
    evidence: [condition.message],
  }
  if (addresses.length === 1) return [buildFailedCheck({ node }, loss)]
  // Only the condition's text names the address.
  const reason = `another node gets no ARP or NDP reply from ${node}`
  const effect = `${input.service.key} does not answer at ${addresses.join(" or ")}`
  return [buildFailedCheck({ node }, { ...loss, effect, reason, measured: reason })]
}
