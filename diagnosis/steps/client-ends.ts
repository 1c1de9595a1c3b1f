/** Classifies the command's connections by what both of their ends saw, as the list in `docs/reference/diagnose.md` does. */
import { getObservation } from "../checks.ts"
import {
  expectsAnswer,
  getNeighborMac,
  isDnsPort,
  isOnLink,
  isSameTarget,
  listSightings,
  type Sighting,
} from "../connections.ts"
import type { ClientConnection, ClientTarget, DiagnosisInput } from "../input.ts"
import type { ProbePlan } from "../plan.ts"
import { isSourceAllowed, listNodeInterfaces } from "../subnets.ts"
import { deduplicate } from "../text.ts"
import { findMacOwner } from "./client-causes.ts"
import { collectRouterProbes } from "./routes.ts"

/** A connection of the command, with what a node saw of it. */
export interface Attempt {
  readonly made: ClientConnection
  readonly seen: Sighting | undefined
}

/** What both ends saw of the connections to one port that got an answer. */
export type Success =
  /** A datagram got a reply. No node watches for those, so `node` is known only from the MAC. */
  | { readonly kind: "replied"; readonly node: string | undefined }
  /** The reply came from a MAC that no announcing node has. */
  | { readonly kind: "stranger-replied"; readonly mac: string }
  /** The nodes watched and saw nothing, and the MAC belongs to none of them. */
  | { readonly kind: "stranger-connected"; readonly mac: string }
  /** The nodes watched and saw nothing. */
  | { readonly kind: "unseen"; readonly mac: string | undefined }
  | { readonly kind: "unwatched" }
  /** MetalLB's nodes cannot watch, so the client's end decides. */
  | { readonly kind: "answered"; readonly count: number }
  /** Neither end has seen anything after the handshake. */
  | { readonly kind: "half-open" }
  | { readonly kind: "served"; readonly open: readonly (Attempt & { readonly node: string })[] }

/** What both ends saw of a connection that got no answer. */
export type Loss =
  /** The machine could not send, for example without a route. */
  | { readonly kind: "unsent" }
  /** `loadBalancerSourceRanges` excludes the source. */
  | { readonly kind: "excluded"; readonly source: string }
  /** An empty datagram, to which no answer is expected. */
  | { readonly kind: "datagram-unwatched" }
  | { readonly kind: "datagram-unseen" }
  | { readonly kind: "datagram-arrived"; readonly seen: Sighting }
  | Failure

/** A loss that is a fault of the Service, if the machine is meant to reach it. */
export type Failure =
  /** No node watches for a DNS query. */
  | { readonly kind: "query-unanswered" }
  /** The nodes' own probes do not pass these routers either. */
  | { readonly kind: "unrouted"; readonly routers: readonly string[] }
  | { readonly kind: "unwatched" }
  /** The nodes watched and saw nothing. */
  | { readonly kind: "unseen" }
  /** It arrived only on a node that does not announce the address. */
  | { readonly kind: "wrong-node"; readonly seen: Sighting }
  /** It arrived, and no reply left. */
  | { readonly kind: "unserved"; readonly seen: Sighting }
  | { readonly kind: "reply-lost"; readonly seen: Sighting; readonly departure: string }
  /** Only the first packet arrived. */
  | { readonly kind: "stalled"; readonly seen: Sighting }

/** Returns true if the client got an answer, and the server does not still wait for its ACK. */
export function isServed(input: DiagnosisInput, { made: { outcome, ending, source }, seen }: Attempt): boolean {
  if (outcome !== "accepted") return false
  if (ending === "answered" || !seen?.reply?.accepted || !hasWatched(input, seen.node)) return true
  // Behind a NAT that changes ports, a handshake that is still open may be another client's.
  return ending === "reset" ? seen.closed === true || seen.sourcePort !== source?.port : !seen.waiting
}

/** Classifies the served connections to one port. `first` is one of them. */
export function classifySuccess(
  input: DiagnosisInput,
  plan: ProbePlan,
  first: ClientConnection,
  served: readonly Attempt[],
): Success {
  const mac = getNeighborMac(input, first)
  const owner = findMacOwner(input, mac)
  const announcer = plan.announcers.find((name) => name === owner)
  const isForeignTo = (nodes: readonly string[]) =>
    owner === undefined && nodes.every((name) => listNodeInterfaces(input, name).length > 0)

  if (first.protocol === "UDP") {
    // A TCP port, if there is one, tells better who answers.
    const hasTcp = input.service.ports.some(({ protocol }) => protocol === "TCP")
    return mac && !hasTcp && isForeignTo(plan.announcers)
      ? { kind: "stranger-replied", mac }
      : { kind: "replied", node: announcer }
  }

  // An XDP program takes a packet before a watch can see it. The MAC then tells where it went.
  const all = served.map((attempt) => ({ ...attempt, node: attempt.seen?.node ?? announcer ?? "" }))
  if (all.some(({ node, made }) => node === "" && isUnseen(input, plan, made)))
    return mac && isForeignTo([...input.nodes.keys()]) ? { kind: "stranger-connected", mac } : { kind: "unseen", mac }

  const located = all.filter(({ node }) => node !== "")
  if (plan.isClientOnly && located.length < all.length) {
    const count = served.filter(({ made }) => made.ending !== "silent").length
    return count === 0 ? { kind: "half-open" } : { kind: "answered", count }
  }

  if (located.length === 0) return { kind: "unwatched" }
  const open = located.filter(({ made, seen }) => made.ending !== "silent" || seen?.closed)
  return open.length === 0 ? { kind: "half-open" } : { kind: "served", open }
}

/**
 * Classifies a connection that was not served.
 * @param routers The routers through which nothing reaches this port.
 */
export function classifyLoss(
  input: DiagnosisInput,
  plan: ProbePlan,
  { made, seen }: Attempt,
  routers: readonly string[],
): Loss {
  if (made.source === undefined) return { kind: "unsent" }
  // Behind a NAT, only a node knows the source that counts.
  const source = seen?.source ?? (isOnLink(input, made) ? made.source.address : undefined)
  if (source !== undefined && !isSourceAllowed(input, source)) return { kind: "excluded", source }
  if (isDnsPort(made)) return { kind: "query-unanswered" }
  if (seen !== undefined) return classifyArrival(input, made, seen)
  const kind = isUnseen(input, plan, made) ? "unseen" : "unwatched"
  if (isOneWay(made)) return { kind: `datagram-${kind}` }
  return routers.length > 0 ? { kind: "unrouted", routers } : { kind }
}

function classifyArrival(input: DiagnosisInput, made: ClientConnection, seen: Sighting): Loss {
  if (made.outcome === "accepted") return { kind: "stalled", seen }
  if (seen.reply?.accepted) return { kind: "reply-lost", seen, departure: seen.reply.interface }
  // With the policy Cluster, or with an endpoint of its own, any node forwards a datagram.
  const canServe =
    input.service.externalTrafficPolicy !== "Local" || input.endpoints.some(({ nodeName }) => nodeName === seen.node)
  if (isMisdirected(input, made) && !(isOneWay(made) && canServe)) return { kind: "wrong-node", seen }
  return { kind: isOneWay(made) ? "datagram-arrived" : "unserved", seen }
}

/** Lists the routers, if the nodes' probes of this port get through none of them. */
export function listBlockedRouters(input: DiagnosisInput, plan: ProbePlan, target: ClientTarget): readonly string[] {
  const probes = collectRouterProbes(input, plan)
    .flatMap((router) => router.probes)
    .filter(
      (probe) => isSameTarget(probe, target) && probe.source !== undefined && isSourceAllowed(input, probe.source),
    )
  const isBlocked = probes.every(({ outcome }) => outcome === "silent" || outcome === "unreachable")
  return isBlocked && target.protocol === "TCP" ? deduplicate(probes.map(({ peer }) => peer)) : []
}

const isOneWay = (made: ClientConnection): boolean => !expectsAnswer(made) && made.outcome === "silent"

const hasWatched = (input: DiagnosisInput, node: string): boolean =>
  getObservation(input, node, "handshakes")?.omitted === 0

/** Returns true if every announcing node watched, and no node saw anything that could be this connection. */
const isUnseen = (input: DiagnosisInput, { announcers }: ProbePlan, connection: ClientConnection): boolean =>
  !input.announced.isStandIn &&
  announcers.every((node) => hasWatched(input, node)) &&
  listSightings(input, connection).length === 0

/** Returns true if only nodes that do not announce the address saw the connection. */
function isMisdirected(input: DiagnosisInput, connection: ClientConnection): boolean {
  const { layer2, bgp, isStandIn } = input.announced
  const isAnnouncer = ({ node }: Sighting) => node === layer2?.node || bgp.some((route) => route.node === node)
  return !isStandIn && !listSightings(input, connection).some(isAnnouncer)
}
