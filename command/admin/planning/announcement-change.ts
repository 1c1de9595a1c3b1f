import { matchParts, type ServicePart } from "../../../decisions/announcement/parts.ts"
import { isDeepStrictEqual } from "node:util"
import { memoize } from "../../../common/collections.ts"
import { describeBgpReason } from "../../../decisions/announcement/bgp.ts"
import { describeUnfit } from "../../../decisions/announcement/fitness.ts"
import { describeLayer2Reason, type Layer2Reason } from "../../../decisions/announcement/layer2-reasons.ts"
import { describeServiceReason, type ServiceVerdict } from "../../../decisions/announcement/service.ts"
import type { ServiceAnnouncers } from "../../../diagnosis/input.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { findBgpLastResort, listBgpReasons, listLayer2Reasons } from "../../../diagnosis/steps/unannounced/reasons.ts"
import { deduplicate } from "../../../diagnosis/text.ts"

/** How new manifests would change one Service's announcing node (layer 2) and BGP routes. `changes` is true if either differs. */
export interface AnnouncementChange {
  readonly changes: boolean
  readonly layer2: {
    readonly before?: string
    readonly after?: string
    /** The interfaces on which the node answers. Absent if they stay. */
    readonly interfaces?: Readonly<Record<"before" | "after", "all" | readonly string[]>>
    readonly reasons: readonly string[]
  }
  readonly bgp: {
    readonly starts: readonly PlannedRoute[]
    readonly stops: readonly PlannedRoute[]
    /** The nodes that keep their routes, but become or stop being the last resort. Absent if there are none. */
    readonly preferences?: readonly { readonly node: string; readonly preference: "lowest" | "usual" }[]
    readonly reasons: readonly string[]
  }
}

/** A prefix that several nodes advertise to the same peers. */
export interface PlannedRoute {
  readonly prefix: string
  readonly peers: readonly string[]
  readonly nodes: readonly string[]
}

interface PredictedPart {
  readonly service: ServicePart
  readonly ips: readonly string[]
  readonly announcers: ServiceAnnouncers
  /** Predicts again, with all nodes in the election. */
  readonly explain: () => ServiceAnnouncers
}

/** Pairs the parts of a Service before and after a change by their addresses. The main part comes first. */
export function pairParts(
  before: readonly PredictedPart[],
  after: readonly PredictedPart[],
): readonly { readonly address: string; readonly was?: PredictedPart | undefined; readonly is?: PredictedPart }[] {
  const { matched, ended } = matchParts(
    before,
    after.map(({ service }) => service),
  )
  const pairs = after.map((is, index) => {
    if (after.length === 1) return { address: "", was: matched[0], is }
    // A route that has passed to another part does not stop.
    const others = after.flatMap((other) => (other === is ? [] : other.announcers.bgp))
    const passed = new Set(others.map(({ prefix }) => prefix)).difference(
      new Set(is.announcers.bgp.map(({ prefix }) => prefix)),
    )
    const old = matched[index]
    const bgp = old?.announcers.bgp.filter(({ prefix }) => !passed.has(prefix)) ?? []
    return { address: is.ips.join(", "), was: old && { ...old, announcers: { ...old.announcers, bgp } }, is }
  })
  return [...pairs, ...ended.map((was) => ({ address: was.ips.join(", "), was }))]
}

/** Compares the announcements of one Service before and after a change, and gives the reasons for each difference. */
export function compareAnnouncements(before: ServiceAnnouncers, after: ServiceAnnouncers): AnnouncementChange {
  const altered = findAlteredNodes(before, after)
  const selectAltered = (all: ServiceAnnouncers) => ({ ...all, bgp: all.bgp.filter(({ node }) => altered.has(node)) })
  const [was, is] = [selectAltered(before), selectAltered(after)]
  const starts = subtractRoutes(is.bgp, was.bgp)
  const stops = subtractRoutes(was.bgp, is.bgp)
  const [oldLeader, newLeader] = [before.layer2?.node, after.layer2?.node]
  const hasMoved = oldLeader !== newLeader
  const interfaces = compareInterfaces(before, after)
  const preferences = comparePreferences(was, is)
  const changed = new Set([...starts, ...stops, ...preferences].map(({ node }) => node))

  return {
    changes: hasMoved || interfaces !== undefined || changed.size > 0,
    layer2: omitUndefined({
      before: oldLeader,
      after: newLeader,
      interfaces,
      reasons: hasMoved ? describeLayer2Reasons(after) : [],
    }),
    bgp: {
      starts: groupRoutes(starts),
      stops: groupRoutes(stops),
      ...(preferences.length > 0 && { preferences }),
      reasons: deduplicate(
        [...changed].flatMap(
          (node) => describeRejection(after, node) ?? listBgpReasons(after.verdicts.get(node)).map(describeBgpReason),
        ),
      ),
    },
  }
}

function compareInterfaces({ layer2: was }: ServiceAnnouncers, { layer2: is }: ServiceAnnouncers) {
  const toSet = (names: "all" | readonly string[]) => (names === "all" ? names : new Set(names))
  if (was === undefined || is === undefined || isDeepStrictEqual(toSet(was.interfaces), toSet(is.interfaces)))
    return undefined
  return { before: was.interfaces, after: is.interfaces }
}

/** Finds the nodes whose routes, peers or reasons differ. Most changes concern few nodes, and only those need a closer look. */
export function findAlteredNodes(before: ServiceAnnouncers, after: ServiceAnnouncers): ReadonlySet<string> {
  // The nodes of a class share their verdict.
  const isSameBgp = memoize((was: ServiceVerdict) =>
    memoize((is: ServiceVerdict) => isDeepStrictEqual(getBgpVerdict(was), getBgpVerdict(is))),
  )
  function isSameRoute(was: Routes[number], is: Routes[number]): boolean {
    const [old, next] = [before.verdicts.get(was.node), after.verdicts.get(is.node)]
    const hasSamePeers = was.peers.length === is.peers.length && was.peers.every((peer, i) => peer === is.peers[i])
    return was.prefix === is.prefix && hasSamePeers && old !== undefined && next !== undefined && isSameBgp(old)(next)
  }

  // Both lists are sorted by node.
  const altered = new Set<string>()
  let at = 0
  for (const was of before.bgp) {
    for (let is = after.bgp[at]; is !== undefined && is.node < was.node; is = after.bgp[++at]) altered.add(is.node)
    const is = after.bgp[at]?.node === was.node ? after.bgp[at++] : undefined
    if (is === undefined || !isSameRoute(was, is)) altered.add(was.node)
  }
  for (const { node } of after.bgp.slice(at)) altered.add(node)
  return altered
}

const getBgpVerdict = ({ decision }: ServiceVerdict) => (decision.kind === "considered" ? decision.bgp : undefined)

function comparePreferences(before: ServiceAnnouncers, after: ServiceAnnouncers) {
  const getPreference = ({ verdicts }: ServiceAnnouncers, node: string): "usual" | "lowest" =>
    findBgpLastResort(verdicts.get(node)) === undefined ? "usual" : "lowest"
  const listNodes = ({ bgp }: ServiceAnnouncers) => new Set(bgp.map(({ node }) => node))
  return [...listNodes(after).intersection(listNodes(before))]
    .map((node) => ({ node, preference: getPreference(after, node) }))
    .filter(({ node, preference }) => preference !== getPreference(before, node))
}

type Routes = ServiceAnnouncers["bgp"]

/** Returns the BGP routes that are in `routes` but not in `others`. A route is identified by its node, prefix and peer. */
const subtractRoutes = (routes: Routes, others: Routes): Routes => {
  const toKey = ({ node, prefix }: Routes[number], peer: string) => `${node} ${prefix} ${peer}`
  const known = new Set(others.flatMap((route) => route.peers.map((peer) => toKey(route, peer))))
  return routes.flatMap((route) => {
    const peers = route.peers.filter((peer) => !known.has(toKey(route, peer)))
    return peers.length === 0 ? [] : [{ ...route, peers }]
  })
}

const groupRoutes = (routes: Routes): readonly PlannedRoute[] =>
  [...Map.groupBy(routes, ({ prefix, peers }) => `${prefix} ${peers.join(",")}`).values()].flatMap((same) => {
    const [first] = same
    return first ? [{ prefix: first.prefix, peers: first.peers, nodes: same.map(({ node }) => node) }] : []
  })

/** Explains the layer 2 election: why the winner announces the address or, without a winner, why no node does. */
function describeLayer2Reasons(after: ServiceAnnouncers): readonly string[] {
  const leader = after.layer2?.node
  if (leader !== undefined) return listLayer2Reasons(after.verdicts.get(leader)).map(describeBriefly)
  const describeKnown = (reason: Layer2Reason) => (reason.rule === "members-unknown" ? [] : [describeBriefly(reason)])
  return deduplicate(
    [...after.verdicts.keys()].flatMap(
      (node) => describeRejection(after, node) ?? listLayer2Reasons(after.verdicts.get(node)).flatMap(describeKnown),
    ),
  )
}

/** Leaves the election's scores and digests to `troupe explain`. */
function describeBriefly(reason: Layer2Reason): string {
  if (reason.rule !== "election") return describeLayer2Reason(reason)
  const nodes = reason.candidates.map(({ node, lastResort }) =>
    lastResort === undefined ? node : `${node} (last resort because ${describeUnfit(lastResort)})`,
  )
  return `candidates for ${reason.ip} in election order: ${nodes.join(", ")}`
}

/** Returns the protocol-independent reasons why a node does not announce the Service, or undefined if there are none. */
function describeRejection({ verdicts }: ServiceAnnouncers, node: string): readonly string[] | undefined {
  const verdict = verdicts.get(node)
  return verdict === undefined || verdict.decision.kind === "considered"
    ? undefined
    : verdict.reasons.map(describeServiceReason)
}
