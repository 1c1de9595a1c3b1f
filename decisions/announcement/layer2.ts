import type { EndpointFacts, ServiceFacts } from "../../config/facts.ts"
import type { L2Advertisement } from "../../config/snapshot.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { Verdict } from "../verdict.ts"
import {
  advertisementsFor,
  considered,
  type Dropped,
  type ElectionScope,
  questionFor,
  scoreOf,
  sharingConflictIn,
  whyDropped,
} from "./candidates.ts"
import type { ClusterView } from "./cluster-view.ts"
import { rank } from "./election.ts"
import { electorate, type Judged } from "./electorate.ts"
import { isLocal, nodesOf, servable } from "./endpoints.ts"
import { interfacesOf, noneExists, usable } from "./interfaces.ts"
import type { Layer2Reason } from "./layer2-reasons.ts"
import { isHandedOver, isOurOwn, type NodeFault, nodeFault, withdrawalFor } from "./node-eligibility.ts"
import { policiesFor, policyReasons, precedenceFor } from "./policies.ts"
import type { Withdrawal } from "./withdrawal.ts"

export type Layer2Decision =
  | {
      readonly kind: "announce"
      readonly interfaces: "all" | readonly string[]
      /** None of the selected interfaces is on this node: it leads, and cannot answer. */
      readonly interfacesMissing: boolean
    }
  | { readonly kind: "withhold"; readonly reason: Withdrawal }
  /** Gossip has not told yet which nodes are alive. Until then the decision before this one stays in force. */
  | { readonly kind: "undecided" }

/**
 * Whether this node answers for the Service's addresses. The order of the rules decides which reason is given. Every
 * advertisement that selects the Service enters the election, whether it covers this node or not: so that all speakers
 * compute the same candidates.
 */
export function decideLayer2(
  service: ServiceFacts,
  ips: readonly [Ip, ...Ip[]],
  poolAdvertisements: readonly L2Advertisement[],
  endpoints: EndpointFacts | undefined,
  view: ClusterView,
  scope: ElectionScope = {},
): Verdict<Layer2Decision, Layer2Reason> {
  const me = view.nodeName
  const serving = servable(endpoints)
  if (serving.length === 0) return withhold("notOwner", { rule: "no-endpoints" })

  const advertisements = advertisementsFor(service, poolAdvertisements)
  if (advertisements.length === 0) {
    return withhold("noMatchingAdvertisement", { rule: "no-advertisement-selects-service" })
  }
  const selective = sharingConflictIn(advertisements, service)
  if (selective !== undefined) {
    return withhold("sharedIPWithServiceSelector", {
      rule: "shared-ip-with-service-selector",
      advertisement: selective.name,
    })
  }
  const covering = advertisements.filter(({ nodes }) => nodes.has(me))
  if (covering.length === 0) {
    return withhold("noMatchingAdvertisement", {
      rule: "no-advertisement-covers-node",
      advertisements: advertisements.map(({ name }) => name),
    })
  }
  if (view.speakers === "unknown") {
    return { decision: { kind: "undecided" }, because: [{ rule: "members-unknown" }] }
  }

  const { policies, because: chosen } = policiesFor(advertisements, view.election)
  const { shared } = scope
  const question = questionFor(service, ips, advertisements, endpoints, view, shared)
  const [ip] = question.ips
  const precedence = { ...question.preferred, ...precedenceFor(ip, policies) }
  const inOrder = (nodes: readonly string[]) => rank(nodes, ip, (node) => scoreOf(node, advertisements), precedence)
  const { speakers } = view
  const judged = considered(view, speakers, scope).map(
    (node): Judged => ({ node, why: whyDropped(node, question, speakers) }),
  )
  const { candidates, because } = electorate(judged, view.unaware ?? new Set(), (nodes) => inOrder(nodes)[0]?.node)
  because.unshift(...chosen)
  const services = shared?.services.filter((key) => key !== service.key)
  if (services !== undefined) because.push({ rule: "shared-address", services })
  const own = nodeFault(view, me)
  const withdrawal = own !== undefined && isOurOwn(own) ? withdrawalFor[own] : "notOwner"
  if (candidates.length === 0) return withhold(withdrawal, ...because, { rule: "no-candidates" })

  const ranked = inOrder(candidates)
  because.push(...policyReasons(ip, ranked[0], policies), { rule: "election", ip, candidates: ranked })
  const leader = ranked[0]?.node
  if (services !== undefined && leader !== undefined && isLocal(service) && !nodesOf(serving).has(leader)) {
    const reason = leader === me ? "noLocalEndpoints" : withdrawal
    return withhold(reason, ...because, { rule: "leader-lacks-endpoint", leader, services })
  }
  if (leader !== me) return withhold(withdrawal, ...because)

  const interfaces = interfacesOf(usable(covering, question))
  because.push({ rule: "interfaces", interfaces })
  const interfacesMissing = interfaces !== "all" && noneExists(interfaces, view.interfaces)
  if (interfacesMissing) because.push({ rule: "interfaces-missing", interfaces })
  return { decision: { kind: "announce", interfaces, interfacesMissing }, because }
}

/**
 * The node that leads instead of this one, if this one can go on answering until the other has taken over. Undefined:
 * no other node leads, or this one cannot serve any more.
 */
export function successorIn({ because }: Verdict<Layer2Decision, Layer2Reason>, nodeName: string): string | undefined {
  const election = because.find((reason) => reason.rule === "election")
  const leader = election?.candidates[0]?.node
  if (leader === undefined || leader === nodeName) return undefined
  const own = because.find((reason) => reason.rule === "node-dropped" && reason.node === nodeName)
  if (own?.rule !== "node-dropped") return leader
  return isNodeFault(own.why) && isHandedOver(own.why) ? leader : undefined
}

/** True: this node would be a candidate if it were not drained. */
export function isOnlyDrained({ because }: Verdict<Layer2Decision, Layer2Reason>, nodeName: string): boolean {
  return because.some(
    (reason) =>
      reason.rule === "node-dropped" && reason.node === nodeName && isNodeFault(reason.why) && isOurOwn(reason.why),
  )
}

const isNodeFault = (why: Dropped): why is NodeFault =>
  typeof why === "string" &&
  why !== "not-a-member" &&
  why !== "not-covered" &&
  why !== "address-of-other-node" &&
  why !== "no-local-endpoint" &&
  why !== "link-down" &&
  why !== "unaware-of-drain"

function withhold(reason: Withdrawal, ...because: readonly Layer2Reason[]): Verdict<Layer2Decision, Layer2Reason> {
  return { decision: { kind: "withhold", reason }, because }
}
