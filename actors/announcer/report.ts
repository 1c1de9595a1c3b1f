import { omitUndefined } from "../../common/omit-undefined.ts"
import type { ServiceKey } from "../../config/facts.ts"
import type { KnownService, Neighbours } from "../reports/messages.ts"
import { bgpNodesIn, type CountBgpNodes } from "./bgp-nodes.ts"
import type { ClusterView } from "../../decisions/announcement/cluster-view.ts"
import { describeNodeFault, nodeFault } from "../../decisions/announcement/node-eligibility.ts"
import type { Facts } from "./facts.ts"
import type { Layer2 } from "./layer2-table.ts"
import type { KnownMembers } from "./members.ts"
import type { Witness } from "./witness.ts"

/** Yields the entry of each of `keys` for `../reports`. It is undefined for a Service that is gone or not decided yet. */
export function* knownServices(
  keys: readonly ServiceKey[],
  { records, endpoints }: Facts,
  view: ClusterView,
): Iterable<readonly [ServiceKey, KnownService | undefined]> {
  let countNodes: CountBgpNodes | undefined
  for (const key of keys) {
    const { service, decided } = records.get(key) ?? {}
    if (service === undefined || decided === undefined) {
      yield [key, undefined]
      continue
    }
    const { uid, conditions } = service
    const { layer2, bgp, pool = "" } = decided.announcement ?? {}
    const isBgpOnly = bgp !== undefined && decided.leader === undefined
    const counted = isBgpOnly
      ? { ...bgp, aloneOn: (countNodes ??= bgpNodesIn(view))(service, endpoints.get(key), pool) }
      : bgp
    yield [key, omitUndefined<KnownService>({ uid, ips: decided.ips, conditions, layer2, bgp: counted })]
  }
}

/** What is known of other nodes, for people. */
export function neighboursOf(
  { byName }: KnownMembers,
  { report }: Layer2,
  witness: Witness,
  view: ClusterView | undefined,
): Neighbours {
  const fault = view && nodeFault(view, view.nodeName)
  return {
    kind: "neighbours",
    living: new Set([...byName.values()].flatMap(({ name, state }) => (state === "dead" ? [] : [name]))),
    yielded: report?.wire?.yielded ?? [],
    unheard: new Map(Object.entries(report?.wire?.unheard ?? {})),
    asked: { requests: report?.requestsReceived ?? {}, replies: report?.responsesSent ?? {} },
    macs: report?.macs ?? [],
    conflicts: witness.report?.conflicts ?? [],
    ...(fault !== undefined && fault !== "leaving" && { handsOverBecause: describeNodeFault(fault) }),
  }
}
