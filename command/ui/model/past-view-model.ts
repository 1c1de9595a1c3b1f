import type { HistoricalState } from "../../../actors/history/historical-state.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import type { ViewModel, ServiceModel } from "./view-model.ts"

/** Builds a view model of the cluster as it was at `atMs`. Nodes and routers have no history, so the current ones are used. */
export function buildPastViewModel({ addresses, sessions }: HistoricalState, atMs: number, now: ViewModel): ViewModel {
  const services = new Map<string, ServiceModel>()
  const pools = new Map(now.services.map(({ key, pool }) => [key, pool]))
  for (const [ip, { services: keys, layer2, bgp }] of addresses)
    for (const key of keys) {
      const known = services.get(key)
      const answering = [...new Set([...(known?.layer2 ?? []), ...(layer2 === undefined ? [] : [layer2])])]
      services.set(
        key,
        omitUndefined({
          key,
          addresses: [...(known?.addresses ?? []), ip],
          pool: pools.get(key),
          layer2: answering,
          bgp,
          problem: answering.length + bgp.length === 0 ? "no node announced this Service" : undefined,
        }),
      )
    }

  return {
    ...now,
    atMs,
    nodes: now.nodes.map(({ name, addresses, segment }) =>
      omitUndefined({ name, addresses, segment, speaker: "not-known" as const }),
    ),
    services: [...services.values()].sort((a, b) => (a.key < b.key ? -1 : 1)),
    sessions: sessions.map(({ node, peer, isUp }) => ({
      node,
      router: peer,
      up: isUp,
      state: isUp ? "Established" : "down",
      bfd: "",
    })),
  }
}
