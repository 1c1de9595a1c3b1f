import type { Moment } from "../../../actors/history/moment.ts"
import type { SpeakerState } from "../../../actors/history/speakers.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import type { NodeModel, RouterModel, ServiceModel, SessionModel, ViewModel } from "./view-model.ts"

const speakerStates: Readonly<Record<SpeakerState, NodeModel["speaker"]>> = {
  running: "ready",
  stopped: "not-ready",
  silent: "silent",
  unknown: "no-records",
}

/**
 * Builds the view model of a past moment. `now` only lends its labels, such as a node's addresses, and the speakers whose records
 * could not be read, which are unknown.
 */
export function buildPastViewModel(moment: Moment, atMs: number, now: ViewModel): ViewModel {
  const present = new Map(now.nodes.map((node) => [node.name, node]))
  const unread = now.nodes.flatMap(({ name, speaker }) => (speaker === "none" ? [] : name))
  const nodes = [...new Set([...moment.speakers.keys(), ...unread])].sort().map((name) =>
    omitUndefined<NodeModel>({
      name,
      addresses: present.get(name)?.addresses ?? [],
      segment: present.get(name)?.segment,
      speaker: speakerStates[moment.speakers.get(name) ?? "unknown"],
    }),
  )
  const routers = buildRouters(moment, now)
  const isComplete = nodes.every(({ speaker }) => speaker !== "no-records")
  return {
    cluster: now.cluster,
    atMs,
    nodes,
    services: buildServices(moment, isComplete, now),
    pools: [],
    routers,
    sessions: buildSessions(moment, nodes, routers),
    health: { headline: "Unknown", severity: "plain", scope: "", counts: [], problems: [] },
  }
}

function buildRouters({ sessions }: Moment, now: ViewModel): readonly RouterModel[] {
  return [...Map.groupBy(sessions, ({ peer }) => peer)]
    .map(([name, own]) => ({
      name,
      address: new Set(own.map(({ address }) => address)).size === 1 ? (own[0]?.address ?? "") : "varies",
      asn: now.routers.find((router) => router.name === name)?.asn ?? "",
    }))
    .sort((a, b) => (a.name < b.name ? -1 : 1))
}

/** A node of which no session is recorded, because its records are missing, may have had one with each router. */
function buildSessions(
  moment: Moment,
  nodes: readonly NodeModel[],
  routers: readonly RouterModel[],
): readonly SessionModel[] {
  const toSession = (node: string, router: string, state: string): SessionModel => ({
    node,
    router,
    up: state === "up",
    state: state === "up" ? "Established" : state,
    bfd: "",
    ...(state === "unknown" && { unknown: true }),
  })
  const recorded = new Set(moment.sessions.map(({ node }) => node))
  return [
    ...moment.sessions.map(({ node, peer, state }) => toSession(node, peer, state)),
    ...nodes.flatMap(({ name, speaker }) =>
      speaker === "ready" || recorded.has(name) ? [] : routers.map((router) => toSession(name, router.name, "unknown")),
    ),
  ]
}

function buildServices({ addresses }: Moment, isComplete: boolean, now: ViewModel): readonly ServiceModel[] {
  const present = new Map(now.services.map((service) => [service.key, service]))
  const all = [...addresses].flatMap(([ip, { services, layer2, bgp, routers }]) =>
    services.map((key) => ({
      key,
      part: {
        addresses: [ip],
        layer2: layer2 === undefined ? [] : [layer2],
        bgp,
        routers: Object.keys(routers).sort(),
      },
    })),
  )
  return [...Map.groupBy(all, ({ key }) => key)]
    .map(([key, own]) => {
      const parts = own.map(({ part }) => part)
      const collect = (field: "addresses" | "layer2" | "bgp" | "routers") => [
        ...new Set(parts.flatMap((part) => part[field])),
      ]
      const [ips, layer2, bgp, routers] = [collect("addresses"), collect("layer2"), collect("bgp"), collect("routers")]
      // The history does not say which addresses were additional, so they are told apart only if their nodes differ.
      const isEqual = parts.every(
        (part) =>
          part.layer2.length === layer2.length &&
          part.bgp.length === bgp.length &&
          part.routers.length === routers.length,
      )
      return omitUndefined<ServiceModel>({
        key,
        addresses: ips,
        pool: present.get(key)?.addresses.some((ip) => ips.includes(ip)) ? present.get(key)?.pool : undefined,
        layer2,
        bgp,
        routers: routers.length > 0 ? routers : undefined,
        parts: isEqual ? undefined : parts,
        problem:
          isComplete && layer2.length + bgp.length === 0 ? "not announced by any node that has records" : undefined,
      })
    })
    .sort((a, b) => (a.key < b.key ? -1 : 1))
}
