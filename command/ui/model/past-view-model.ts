import type { HistoricalState } from "../../../actors/history/historical-state.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import type { NodeModel, ViewModel, ServiceModel, SessionModel } from "./view-model.ts"

/**
 * Builds a view model of the cluster as it was at `atMs`. Nodes and routers have no history, so the current ones are used.
 * @param recorded The nodes whose records cover that time.
 */
export function buildPastViewModel(
  { addresses, sessions, silent }: HistoricalState,
  recorded: ReadonlySet<string>,
  atMs: number,
  now: ViewModel,
): ViewModel {
  const getSpeakerState = ({ name, speaker }: NodeModel): NodeModel["speaker"] =>
    silent.includes(name) ? "silent" : recorded.has(name) ? "not-known" : speaker === "none" ? "none" : "no-records"
  const nodes = now.nodes.map((node) =>
    omitUndefined<NodeModel>({
      name: node.name,
      addresses: node.addresses,
      segment: node.segment,
      speaker: getSpeakerState(node),
    }),
  )
  const isComplete = nodes.every(({ speaker }) => speaker !== "no-records")
  const services = new Map<string, ServiceModel>()
  const pools = new Map(now.services.map(({ key, pool }) => [key, pool]))
  for (const [ip, { services: keys, layer2, bgp: last }] of addresses)
    for (const key of keys) {
      const bgp = last.filter((node) => recorded.has(node))
      const known = services.get(key)
      const answering = [...new Set([...(known?.layer2 ?? []), ...(layer2 === undefined ? [] : [layer2])])]
      const routing = [...new Set([...(known?.bgp ?? []), ...bgp])]
      services.set(
        key,
        omitUndefined({
          key,
          addresses: [...(known?.addresses ?? []), ip],
          pool: pools.get(key),
          layer2: answering,
          bgp: routing,
          parts: [...(known?.parts ?? []), { addresses: [ip], layer2: layer2 === undefined ? [] : [layer2], bgp }],
          problem: isComplete && answering.length + routing.length === 0 ? "no node announced this Service" : undefined,
        }),
      )
    }

  return {
    ...now,
    atMs,
    nodes,
    services: Array.from(services.values(), omitEqualParts).sort((a, b) => (a.key < b.key ? -1 : 1)),
    sessions: [
      ...sessions
        .filter(({ node }) => recorded.has(node))
        .map(({ node, peer, isUp }) => toSession(node, peer, isUp, isUp ? "Established" : "down")),
      ...now.sessions.flatMap(({ node, router }) =>
        silent.includes(node) ? toSession(node, router, false, "unknown") : [],
      ),
    ],
  }
}

const toSession = (node: string, router: string, up: boolean, state: string): SessionModel => ({
  node,
  router,
  up,
  state,
  bfd: "",
})

/** The history does not say which addresses were additional, so they are told apart only if their nodes differ. */
function omitEqualParts({ parts = [], ...service }: ServiceModel): ServiceModel {
  const isEqual = parts.every(
    ({ layer2, bgp }) => layer2.length === service.layer2.length && bgp.length === service.bgp.length,
  )
  return isEqual ? service : { ...service, parts }
}
