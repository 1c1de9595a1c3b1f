import { describeBgpAnnouncementReason } from "../../decisions/announcement/bgp.ts"
import {
  describeLayer2AnnouncementReason,
  type Layer2AnnouncementReason,
} from "../../decisions/announcement/layer2-reasons.ts"
import { describeBgpAndLayer2DecisionReason } from "../../decisions/announcement/service.ts"
import type { NodesAnnouncingService } from "../../diagnosis/input.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { listBgpAnnouncementReasons, listLayer2AnnouncementReasons } from "../../diagnosis/steps/unannounced/reasons.ts"
import { deduplicate } from "../../diagnosis/text.ts"

/** How new manifests would change one Service's announcing node (layer 2) and BGP routes. `changes` is true if either differs. */
export interface PredictedServiceAnnouncementChange {
  readonly changes: boolean
  readonly layer2: { readonly before?: string; readonly after?: string; readonly reasons: readonly string[] }
  readonly bgp: {
    readonly starts: readonly PrefixAdvertisedByNodes[]
    readonly stops: readonly PrefixAdvertisedByNodes[]
    readonly reasons: readonly string[]
  }
}

/** A prefix that several nodes advertise to the same peers. */
export interface PrefixAdvertisedByNodes {
  readonly prefix: string
  readonly peers: readonly string[]
  readonly nodes: readonly string[]
}

/** Compares the announcements of one Service before and after a change, and gives the reasons for each difference. */
export function diffServiceAnnouncements(
  before: NodesAnnouncingService,
  after: NodesAnnouncingService,
): PredictedServiceAnnouncementChange {
  const starts = subtractRoutes(after.bgp, before.bgp)
  const stops = subtractRoutes(before.bgp, after.bgp)
  const [oldLeader, newLeader] = [before.layer2?.node, after.layer2?.node]
  const hasMoved = oldLeader !== newLeader
  const changed = new Set([...starts, ...stops].map(({ node }) => node))
  return {
    changes: hasMoved || changed.size > 0,
    layer2: omitUndefined({
      before: oldLeader,
      after: newLeader,
      reasons: hasMoved ? describeLayer2Reasons(after) : [],
    }),
    bgp: {
      starts: groupRoutes(starts),
      stops: groupRoutes(stops),
      reasons: deduplicate(
        [...changed].flatMap(
          (node) =>
            describeRejection(after, node) ??
            listBgpAnnouncementReasons(after.verdicts.get(node)).map(describeBgpAnnouncementReason),
        ),
      ),
    },
  }
}

type Routes = NodesAnnouncingService["bgp"]

/** Returns the BGP routes that are in `routes` but not in `others`. A route is identified by its node, prefix and peer. */
const subtractRoutes = (routes: Routes, others: Routes): Routes => {
  const toKey = ({ node, prefix }: Routes[number], peer: string) => `${node} ${prefix} ${peer}`
  const known = new Set(others.flatMap((route) => route.peers.map((peer) => toKey(route, peer))))
  return routes.flatMap((route) => {
    const peers = route.peers.filter((peer) => !known.has(toKey(route, peer)))
    return peers.length === 0 ? [] : [{ ...route, peers }]
  })
}

const groupRoutes = (routes: Routes): readonly PrefixAdvertisedByNodes[] =>
  [...Map.groupBy(routes, ({ prefix, peers }) => `${prefix} ${peers.join(",")}`).values()].flatMap((same) => {
    const [first] = same
    return first ? [{ prefix: first.prefix, peers: first.peers, nodes: same.map(({ node }) => node) }] : []
  })

/** Explains the layer 2 election: why the winner announces the address or, without a winner, why no node does. */
function describeLayer2Reasons(after: NodesAnnouncingService): readonly string[] {
  const leader = after.layer2?.node
  if (leader !== undefined)
    return listLayer2AnnouncementReasons(after.verdicts.get(leader)).map(describeLayer2AnnouncementReason)
  const describeKnown = (reason: Layer2AnnouncementReason) =>
    reason.rule === "members-unknown" ? [] : [describeLayer2AnnouncementReason(reason)]
  return deduplicate(
    [...after.verdicts.keys()].flatMap(
      (node) =>
        describeRejection(after, node) ??
        listLayer2AnnouncementReasons(after.verdicts.get(node)).flatMap(describeKnown),
    ),
  )
}

/** Returns the protocol-independent reasons why a node does not announce the Service, or undefined if there are none. */
function describeRejection({ verdicts }: NodesAnnouncingService, node: string): readonly string[] | undefined {
  const verdict = verdicts.get(node)
  return verdict === undefined || verdict.decision.kind === "considered"
    ? undefined
    : verdict.reasons.map(describeBgpAndLayer2DecisionReason)
}
