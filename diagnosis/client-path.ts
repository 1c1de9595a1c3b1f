/** Finds out whether the client's packets go by layer 2 or by BGP, if a Service has advertisements for both. */
import { selectorsAllow } from "../config/selector.ts"
import type { AnnouncementProtocol } from "../decisions/announcement/transition.ts"
import { listRecentClients } from "./client.ts"
import { findSighting, isOnLink, isUnrouted, listConnections } from "./connections.ts"
import type { StepCheck, StepName } from "./diagnosis.ts"
import type { DiagnosisInput } from "./input.ts"
import type { ProbePlan } from "./plan.ts"
import { listNearAddresses } from "./steps/metallb/neighbors.ts"
import { findAttachedSubnet, findSubnet, isSameFamily, listNodeInterfaces } from "./subnets.ts"
import { listServiceAddresses, usesProtocol } from "./text.ts"

/** Lists the names of the protocol's advertisements that select the Service. */
export const listAdvertisements = (
  { pool, service }: DiagnosisInput,
  protocol: AnnouncementProtocol,
): readonly string[] =>
  ((protocol === "bgp" ? pool?.bgpAdvertisements : pool?.l2Advertisements) ?? []).flatMap(
    ({ name, serviceSelectors }) => (selectorsAllow(serviceSelectors, service.labels) ? name : []),
  )

/** Returns the protocol on which the client depends to reach an address, or undefined if it could be either. */
export function findClientProtocol(
  input: DiagnosisInput,
  { leader, resolvers, nextHops }: ProbePlan,
  address: string,
): AnnouncementProtocol | undefined {
  if (!usesProtocol(input, address, "bgp") || listAdvertisements(input, "bgp").length === 0) return "layer2"
  if (isUnrouted(input, address)) return undefined

  // A host in the subnet of the address asks by ARP or NDP, whatever routes there are.
  const nodes = leader === undefined ? resolvers : [leader, ...resolvers]
  const subnets = nodes.flatMap((node) => findAttachedSubnet(input, node, address)?.text ?? [])
  const connections = listConnections(input).filter((made) => made.address === address)
  if (connections.some((made) => isOnLink(input, made)) || findSubnet(input.client ?? "", subnets)) return "layer2"

  if (leader === undefined || !usesProtocol(input, address, "layer2"))
    return subnets.length === 0 || connections.length > 0 || input.client !== undefined ? "bgp" : undefined

  // A router on the segment asks too, unless it has accepted a route, which the nodes cannot see.
  const isAsked = subnets.length > 0 || listRecentClients(input).some((client) => client.address === address)
  const hasSubnets = listNodeInterfaces(input, leader).length > 0
  if (nextHops.length > 0) return isAsked || !hasSubnets ? undefined : "bgp"

  // A router without a route may refuse a connection too, so a refusal counts only where no node can tell more.
  const hasArrived = connections.some(
    (made) => made.outcome === "accepted" || (made.outcome === "refused" && !hasSubnets) || findSighting(input, made),
  )
  if (isAsked || hasArrived) return "layer2"

  // MetalLB's nodes report no subnets. A machine that shares one with the leader still knows that the address is outside it.
  const isBeside = connections.length > 0 && listNearAddresses(input, leader).some((ip) => isSameFamily(ip, address))
  return hasSubnets || isBeside ? "bgp" : undefined
}

/** The steps that test a node because it receives the traffic. */
const nodeSteps: readonly StepName[] = ["ingress", "endpoints", "return-path"]

/** Returns false for a check that concerns only the protocol that the client does not use, or only a node of that protocol. */
export function isOnClientPath(input: DiagnosisInput, plan: ProbePlan, check: StepCheck): boolean {
  const { step, address, node, peer, via = peer === undefined ? undefined : "bgp" } = check
  const listed = { layer2: node === plan.leader, bgp: plan.nextHops.some((hop) => hop.node === node) }
  const isAboutNode = nodeSteps.includes(step) && (listed.layer2 || listed.bgp) && node !== undefined
  if (via === undefined && !isAboutNode) return true

  return (address === undefined ? listServiceAddresses(input) : [address]).some((one) => {
    const protocol = findClientProtocol(input, plan, one)
    if (protocol === undefined) return true
    return via === undefined ? listed[protocol] : via === protocol
  })
}

/** Marks checks as concerning only one protocol. */
export const markProtocol = <Check>(via: AnnouncementProtocol, checks: readonly Check[]) =>
  checks.map((check) => ({ ...check, via }))
