import type { ServiceKey } from "../../config/facts.ts"
import type { KnownService, Neighbours } from "../reports/messages.ts"
import { bgpNodesIn, type CountBgpNodes } from "./bgp-nodes.ts"
import type { ClusterView } from "../../decisions/announcement/cluster-view.ts"
import { describeNodeFault, nodeFault } from "../../decisions/announcement/node-eligibility.ts"
import type { Facts } from "./facts.ts"
import type { Layer2 } from "./layer2-table.ts"
import type { KnownMembers } from "./members.ts"
import { addressesOf, leaderOf } from "./service.ts"
import type { Witness } from "./witness.ts"

/** All Services that were decided, as `../reports` tells people of them; in the order of their keys. */
export function knownServices(
  { records, endpoints }: Facts,
  view: ClusterView | undefined,
): ReadonlyMap<ServiceKey, KnownService> {
  const services = new Map<ServiceKey, KnownService>()
  let countNodes: CountBgpNodes | undefined
  const inOrder = [...records].sort(([a], [b]) => (a < b ? -1 : 1))
  for (const [key, { service, decided }] of inOrder) {
    if (service === undefined || decided === undefined) continue
    const { uid, conditions } = service
    const { layer2, bgp, pool } = decided.announcement ?? {}
    if (bgp !== undefined && view !== undefined) countNodes ??= bgpNodesIn(view)
    services.set(key, {
      uid,
      ips: addressesOf(decided),
      ...(conditions !== undefined && { conditions }),
      ...(layer2 !== undefined && { layer2 }),
      ...(bgp !== undefined && {
        bgp: {
          routes: bgp.routes,
          ...(leaderOf(decided) === undefined && {
            aloneOn: countNodes?.(service, endpoints.get(key), pool ?? "") ?? 1,
          }),
        },
      }),
    })
  }
  return services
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
