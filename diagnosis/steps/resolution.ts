import { serviceReachableCondition } from "../../decisions/service-conditions.ts"
import { listRecentArpNdpRequestSenders } from "../client.ts"
import type { ServiceDiagnosticCheck } from "../diagnosis.ts"
import { getNeighborProtocol } from "../summary-line.ts"
import type { ServiceDiagnosisInput } from "../input.ts"
import type { DiagnosisProbePlan } from "../plan.ts"
import {
  buildFailedCheck,
  buildInconclusiveCheckForUnfinishedProbe,
  buildPassedCheck,
  getDataCollectedByDiagnosticProbe,
  buildInconclusiveCheck,
  buildResultForUntestableTarget,
} from "../checks.ts"
import { findInterfacesInSubnet, listNodeInterfaces, findSubnet, findAttachedSubnet } from "../subnets.ts"
import { listServiceAddresses, formatList, deduplicate, mayAddressBeAnnouncedByProtocol } from "../text.ts"
import { findAddressConflict } from "./conflicts.ts"
import { findInterfaceProblem } from "./interfaces.ts"
import { explainNoLayer2Announcement } from "./unannounced/layer2.ts"
import {
  explainWhyServiceIsUnreachable,
  type NeighborResolutionAttempt,
  explainUnansweredArpNdpRequests,
} from "./unanswered.ts"

/** Checks for each address that clients on its segment can resolve it by ARP or NDP. */
export function checkArpNdpResolution(
  input: ServiceDiagnosisInput,
  { leader, resolvers }: DiagnosisProbePlan,
): readonly ServiceDiagnosticCheck[] {
  return listServiceAddresses(input).flatMap((address) => {
    const missing = resolvers
      .filter((node) => getDataCollectedByDiagnosticProbe(input, node, "answerers") === undefined)
      .map((node) => buildInconclusiveCheckForUnfinishedProbe(input, node, "answerers", { address }))
    const resolutions = resolvers.flatMap((node) =>
      (getDataCollectedByDiagnosticProbe(input, node, "answerers") ?? [])
        .filter((attempt) => attempt.address === address)
        .map((attempt) => ({ ...attempt, node })),
    )
    if (leader === undefined || !mayAddressBeAnnouncedByProtocol(input, address, "layer2"))
      return [...missing, ...resolutions.flatMap((attempt) => checkBgpOnly(input, attempt))]
    return [...missing, ...checkLayer2(input, leader, address, resolutions)]
  })
}

const isAnswered = ({ byBroadcast }: NeighborResolutionAttempt): boolean => byBroadcast.replies.length > 0

function checkLayer2(
  input: ServiceDiagnosisInput,
  node: string,
  address: string,
  all: readonly NeighborResolutionAttempt[],
): readonly ServiceDiagnosticCheck[] {
  const subject = { address, node }
  const protocol = getNeighborProtocol(address)
  if (getDataCollectedByDiagnosticProbe(input, node, "interfaces") === undefined)
    return [buildInconclusiveCheckForUnfinishedProbe(input, node, "interfaces", subject)]
  const finding = findInterfaceProblem(input, node, address) ?? findAddressConflict(input, node, all)
  if (finding !== undefined) return [buildFailedCheck(subject, finding)]

  const hasSubnet = findInterfacesInSubnet(input, node, address).length > 0 || all.some(({ isInSubnet }) => isInSubnet)
  const resolutions = all.filter(({ isInSubnet }) => isInSubnet === hasSubnet)
  const subnetChecks = hasSubnet ? [] : checkForeignSubnet(input, node, address)
  if (resolutions.length === 0) {
    const check =
      input.silentSpeakers.size > 0
        ? buildInconclusiveCheck(
            subject,
            `${protocol} was not tested because no other speaker on the segment responded`,
          )
        : buildResultForUntestableTarget(
            subject,
            `${protocol} cannot be tested without a second node on the same layer 2 segment.`,
            `${protocol} cannot be tested because no other node is on the segment of ${node}`,
          )
    return [check, ...subnetChecks]
  }
  // Group the ARP and NDP probes by network segment. If the address's subnet is unknown, assume that interfaces of the same name
  // share a segment.
  const segments = Map.groupBy(resolutions, (attempt) => (hasSubnet ? "" : attempt.interface))
  const checks = [...segments].flatMap(([name, segment]) => {
    const answered = segment.filter(isAnswered)
    // Collect the ARP or NDP requests for the Service address that got no reply on this network segment.
    const lost = segment.filter(
      // Count an unanswered ARP or NDP request as lost, unless the probing node's own link is at fault.
      // That link is at fault if other probes got a reply, and the probing node cannot even resolve the announcing
      // node's own IP.
      (attempt) => !isAnswered(attempt) && (answered.length === 0 || attempt.forNodeAddress?.replies.length),
    )
    if (lost.length === 0)
      return buildPassedCheck(
        subject,
        `${node} answers ${protocol} requests from ${formatList(deduplicate(answered.map((attempt) => attempt.node)))}`,
      )
    const isNeeded = hasSubnet || input.announced.layer2?.interfaces !== "all" || !resolutions.some(isAnswered)
    if (isNeeded) return buildFailedCheck(subject, explainUnansweredArpNdpRequests(input, node, address, lost))
    return buildInconclusiveCheck(
      subject,
      `${node} does not answer the ${protocol} requests that other nodes send on interface ${name}, so clients on that network may get no answer either. In the L2Advertisement, set spec.interfaces to the interfaces that face the clients`,
    )
  })
  return [...checks, ...subnetChecks]
}

/** Checks whether clients can reach a layer 2 Service address that is outside the nodes' subnets. */
function checkForeignSubnet(
  input: ServiceDiagnosisInput,
  node: string,
  address: string,
): readonly ServiceDiagnosticCheck[] {
  const { layer2, bgp } = input.announced
  // An address outside the nodes' subnets is fine if BGP advertises it, or if a host recently sent an ARP or NDP
  // request for it.
  if (bgp.length > 0 || listRecentArpNdpRequestSenders(input).some((client) => client.address === address)) return []
  const message = `pool ${input.pool?.name ?? ""} is outside all subnets of the nodes and may be unreachable. No client or router has sent an ${getNeighborProtocol(address)} request for the address recently`
  const isIntended = listNodeInterfaces(input, node).some(
    ({ name, addresses }) =>
      layer2?.interfaces !== "all" &&
      layer2?.interfaces.includes(name) &&
      addresses.every((own) => own.startsWith("fe80:")),
  )
  return [
    isIntended
      ? buildResultForUntestableTarget(
          { address },
          "The address pool is outside the nodes' subnets, so the nodes cannot test whether clients reach it.",
          message,
        )
      : buildInconclusiveCheck({ address }, message),
  ]
}

/**
 * Checks that a BGP-only address is outside the nodes' subnet. Otherwise, clients in that subnet would use ARP or NDP instead of
 * the BGP route, and get no answer.
 */
function checkBgpOnly(
  input: ServiceDiagnosisInput,
  resolution: NeighborResolutionAttempt,
): readonly ServiceDiagnosticCheck[] {
  const { address, node } = resolution
  const subnet = findAttachedSubnet(input, node, address)?.text
  if (subnet === undefined) return [buildInconclusiveCheckForUnfinishedProbe(input, node, "interfaces", { address })]
  if (input.client !== undefined && findSubnet(input.client, [subnet]) === undefined) return []
  const protocol = getNeighborProtocol(address)
  const [reply] = resolution.byBroadcast.replies
  if (reply !== undefined)
    return [
      buildInconclusiveCheck(
        { address },
        `${reply.node ?? reply.mac} answers ${protocol} for ${address}, which is announced by BGP only. The cause may be proxy ${protocol} or an address conflict`,
      ),
    ]
  const pool = input.pool?.name ?? ""
  return [
    buildFailedCheck(
      { address },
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
          ? explainNoLayer2Announcement(input, [...input.announced.verdicts.values()])
          : {}),
      },
    ),
  ]
}

/**
 * Reports a failure if the Service's `Reachable` condition shows unanswered ARP or NDP requests. The diagnosis falls back to this
 * check when it runs no network probes.
 */
export function checkServiceReachableCondition(input: ServiceDiagnosisInput): readonly ServiceDiagnosticCheck[] {
  const condition = input.service.conditions?.[serviceReachableCondition.type]
  const node = input.announced.layer2?.node
  if (node === undefined || condition?.status !== serviceReachableCondition.status || condition.reason === "NoSession")
    return []
  const addresses = listServiceAddresses(input)
  const address = addresses.find((candidate) => condition.message.includes(` ${candidate}:`)) ?? addresses[0] ?? ""
  return [buildFailedCheck({ address, node }, explainWhyServiceIsUnreachable(input, node, address, condition.reason))]
}
