import type { EndpointFacts, ServiceFacts } from "../../config/facts.ts"
import { selectsAny } from "../../config/selector.ts"
import type { L2Advertisement } from "../../config/snapshot.ts"
import type { Ip } from "../../protocols/ip.ts"
import { considered, localNodes, type Question, scoreOf, whyUnfit } from "./candidates.ts"
import type { ClusterView } from "./cluster-view.ts"
import { type Precedence, rank } from "./election.ts"
import { interfacesOf, usable } from "./interfaces.ts"
import { policiesFor, precedenceFor } from "./policies.ts"
import type { ServiceDecision } from "./service.ts"

/** This node's place in the election for a Service, counted as if all nodes were alive. */
export interface Standing {
  readonly ips: readonly Ip[]
  readonly interfaces: "all" | readonly string[]
  /** The nodes that come before this one, the first of them first. */
  readonly ahead: readonly string[]
  /**
   * By node, the interfaces of those ahead that announce on some interfaces only. Absent: all announce on all of
   * theirs.
   */
  readonly interfacesOf?: Readonly<Record<string, readonly string[]>>
  /** Members that outrank this node if its claim, or their drain, has not reached them yet. Absent: nobody. */
  readonly aheadIfGossipIsLate?: readonly string[]
  /** Absent: the policy `sticky` is not in force. */
  readonly sticky?: { readonly usual: boolean }
}

/**
 * Ranks the nodes as `decideLayer2` does, but as if all speakers were alive. Speakers that hear each other on the wire
 * settle by this order who answers, before gossip knows who is dead. Undefined: this node is no candidate.
 */
export function standingOf(
  service: ServiceFacts,
  { ips, layer2 }: Extract<ServiceDecision, { kind: "considered" }>,
  poolAdvertisements: readonly L2Advertisement[],
  endpoints: EndpointFacts | undefined,
  view: ClusterView,
): Standing | undefined {
  const me = view.nodeName
  const [first] = ips
  const election = layer2.because.find((reason) => reason.rule === "election")
  const { speakers } = view
  if (first === undefined || speakers === "unknown" || speakers === "off") return undefined
  if (election?.candidates.some(({ node }) => node === me) !== true) return undefined
  const advertisements = poolAdvertisements.filter(({ serviceSelectors }) =>
    selectsAny(serviceSelectors, service.labels),
  )
  const { policies } = policiesFor(advertisements, view.election)
  const local = localNodes(service, endpoints)
  const question: Question = { ips, advertisements, local, policies, view }
  const fitBy = (on: ClusterView): readonly string[] =>
    considered(on, speakers).filter((node) => whyUnfit(node, { ...question, view: on }) === undefined)
  const fit = fitBy(view)
  const { claims, spread } = precedenceFor(first, policies)
  const laidOut: Precedence = { ...(spread && { spread }) }
  const inOrder = (precedence: Precedence, among = fit): readonly string[] =>
    rank(among, first, (node) => scoreOf(node, advertisements), precedence).map(({ node }) => node)
  const order = inOrder({ ...laidOut, ...(claims && { claims }) })
  const inElection = aheadIn(order, me)
  // A member behind a partition has not seen our sticky claim. Rank it as both sides can: without the claim, and by the
  // first place of `spread`.
  const unheard: Precedence = {
    ...(spread && { spread: spread.slice(0, 1) }),
    ...(claims && { claims: new Map([...claims].filter(([node]) => node !== me)) }),
  }
  const untold = claims?.has(me) || spread ? inOrder(unheard) : order
  const ahead = [
    ...inElection,
    ...aheadIn(untold, me).filter((node) => !inElection.includes(node) && !speakers.has(node)),
  ]
  const { drained, ...undrained } = view
  const unsaid = drained === undefined ? untold : inOrder(unheard, fitBy(undrained))
  const aheadIfGossipIsLate = aheadIn(unsaid, me).filter((node) => !ahead.includes(node))
  const coveringOf = (name: string) => advertisements.filter(({ nodes }) => nodes.has(name))
  const limited = ahead.flatMap((name) => {
    const interfaces = interfacesOf(coveringOf(name))
    return interfaces === "all" ? [] : [[name, interfaces] as const]
  })
  return {
    ips,
    interfaces: interfacesOf(usable(coveringOf(me), question)),
    ahead,
    ...(limited.length > 0 && { interfacesOf: Object.fromEntries(limited) }),
    ...(aheadIfGossipIsLate.length > 0 && { aheadIfGossipIsLate }),
    ...(policies?.sticky === true && { sticky: { usual: inOrder(laidOut)[0] === me } }),
  }
}

const aheadIn = (order: readonly string[], node: string): readonly string[] => order.slice(0, order.indexOf(node))
