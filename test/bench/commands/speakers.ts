// Stand-ins for the daemons of a large cluster, on the debug sockets of a lab. The speaker's own code builds the pages of a status.
import { once } from "node:events"
import http from "node:http"
import type { SpeakerStatus, StatusQuery } from "../../../actors/announcer/messages.ts"
import { buildServicePage, type PagedService } from "../../../actors/announcer/status.ts"
import type { CapturedFrames } from "../../../actors/capture/messages.ts"
import type { DeadNodesStatus } from "../../../actors/dead-nodes/messages.ts"
import type { HistoryEntry } from "../../../actors/history/entry.ts"
import type { History } from "../../../actors/history/messages.ts"
import type { BgpSessionReport } from "../../../actors/session/messages.ts"
import { getDebugSocketPath } from "../../../command/admin/connect/local-labs.ts"
import { createObjectSet } from "../../../command/admin/manifests/objects.ts"
import { type ParsedCluster, parseClusterObjects } from "../../../command/admin/manifests/parse-objects.ts"
import { compileActiveConfig } from "../../../command/admin/planning/announcements.ts"
import type { JsonObject } from "../../../common/json.ts"
import type { Peer } from "../../../config/snapshot.ts"
import { createActorsHandler } from "../../../daemon/http/debug.ts"
import type { HandlerRequest } from "../../../daemon/http/serve.ts"
import type { ClusterView } from "../../../decisions/announcement/cluster-view.ts"
import { findLayer2Leader } from "../../../decisions/announcement/layer2.ts"
import { decideService } from "../../../decisions/announcement/service.ts"
import { applyDecision } from "../../../decisions/announcement/transition.ts"
import { systemNamespace } from "../../../lab/objects.ts"
import { buildActorSystem } from "./actors.ts"
import { buildDrainStatus, type ElectedPart, type ElectedParts, electParts, isRouted } from "./announcements.ts"

const startMs = Date.now() - 3_600_000

/** Returns a function that stops them. */
export async function startStandIns(objects: readonly JsonObject[], directory: string): Promise<() => void> {
  const cluster = parseClusterObjects(createObjectSet(objects, systemNamespace), systemNamespace)
  const active = compileActiveConfig(cluster, systemNamespace)
  const { services, nodes } = cluster
  const speakers = new Set(nodes.keys())
  function buildView(nodeName: string): ClusterView {
    const snapshot = active.snapshots.get(nodeName)
    if (snapshot === undefined) throw new Error(`The configuration is invalid: ${active.errors[0]?.text}`)
    return { nodeName, snapshot, nodes, speakers, ignoreExcludeLoadBalancer: false }
  }
  const parts = electParts(cluster, [...speakers].map(buildView))
  const drained = new Set<string>()

  const servers = ["controller", ...speakers].map((name) => {
    const view = speakers.has(name) ? buildView(name) : undefined
    const getStatus = view && createSpeaker(view, cluster, parts)
    const serveActors = createActorsHandler(buildActorSystem(view ? "speaker" : "controller", [...services.keys()]))

    async function answer(method: string, { pathname: path, searchParams: query }: URL): Promise<string | undefined> {
      if (path === "/debug/actors") return (await serveActors({ path, query } as HandlerRequest))?.body
      if (path === "/debug/history") return JSON.stringify(buildHistory(name, cluster, Number(query.get("since"))))
      if (path === "/debug/dead-nodes") return JSON.stringify(buildAliveStatus(query.get("node") ?? ""))
      if (view === undefined) return undefined
      if (path === "/debug/status") return JSON.stringify(getStatus?.(Object.fromEntries(query)))
      if (path === "/debug/capture") return JSON.stringify(noFrames)
      if (path !== "/debug/drain") return undefined
      if (method === "POST") drained.add(name)
      if (method === "DELETE") drained.delete(name)
      return JSON.stringify(buildDrainStatus(view, parts, drained))
    }

    const server = http.createServer(({ method = "", url = "" }, response) => {
      const parsed = new URL(url, "http://daemon")
      // A long poll waits for news, and there is none.
      if (parsed.searchParams.has("after")) return
      void answer(method, parsed).then((body) => response.writeHead(body === undefined ? 404 : 200).end(body))
    })
    return server.listen(getDebugSocketPath({ directory }, name))
  })
  await Promise.all(servers.map((server) => once(server, "listening")))
  return () => servers.forEach((server) => server.close().closeAllConnections())
}

const noFrames: CapturedFrames = { kind: "captured", frames: [], dropped: 0, interfaces: 1 }

const buildAliveStatus = (node: string): DeadNodesStatus => ({
  kind: "dead-nodes",
  fences: false,
  nodes: [{ node, dead: false, reasons: ["no speaker reports it"] }],
  deaths: 0,
  returns: 0,
})

function createSpeaker(view: ClusterView, { services, endpoints }: ParsedCluster, parts: ElectedParts) {
  const { nodeName: node, snapshot } = view

  function decide(part: ElectedPart): PagedService["decided"][number] {
    const { key, service, order } = part
    const shortlist = { nodes: [...new Set([node, ...order])].sort() }
    const { decision } = decideService(service, endpoints.get(service.key), view, { shortlist })
    const leader = decision.kind === "considered" ? findLayer2Leader(decision.layer2) : undefined
    return { key, announcement: applyDecision(undefined, decision).after, leader, shortlist }
  }

  // One process cannot hold the records of all speakers, so they are made for each page.
  function getRecord(key: string, query: StatusQuery): PagedService {
    const isAsked = (part: ElectedPart) => query.services !== "layer2" || part.order[0] === node || isRouted(part, view)
    return { service: services.get(key), decided: (parts.get(key) ?? []).filter(isAsked).map(decide) }
  }
  const buildCache = (query: StatusQuery) => ({
    endpoints,
    shared: new Map(),
    records: { keys: () => services.keys(), get: (key: string) => getRecord(key, query) },
  })

  return (query: StatusQuery): SpeakerStatus => ({
    node,
    synced: true,
    notForwarding: [],
    conflicts: [],
    configuration: { loaded: true, stale: false, errors: [] },
    gossip: { members: [], speakers: [...view.nodes.keys()].sort(), settled: true },
    interfaces: ["eth0"],
    sessions: snapshot.peers.map(buildSession),
    bfd: [],
    counts: { services: services.size, layer2: 0, bgp: 0 },
    ...buildServicePage({ cache: buildCache(query), view }, query),
  })
}

function buildSession({ name }: Peer): BgpSessionReport {
  const remote = { address: "192.0.2.1", port: 179 }
  const counts = { prefixesDesired: 1, prefixesSent: 1, updatesSent: 1, ups: 1, downs: 0 }
  const transport = { remote, authentication: "none" } as const
  return { name, ...remote, ...counts, transport, state: "established", sinceMs: startMs, myASN: 64512, peerASN: 64513 }
}

/** A daemon's history holds at most so many entries. */
const maxEntries = 10_000

/**
 * An hour ago, the controller assigned each address. A speaker with a BGPPeer announced each Service that it may, and any other
 * those of its endpoints.
 */
function buildHistory(name: string, cluster: ParsedCluster, sinceMs: number): History {
  const { services, endpoints, configuration } = cluster
  const isController = name === "controller"
  const protocol = configuration.peers.length > 0 ? "bgp" : "layer2"
  const entries = [...(sinceMs > startMs + services.size ? [] : services.values())].flatMap(
    ({ key: service, ingress, externalTrafficPolicy }, i): readonly HistoryEntry[] => {
      const common = { atMs: startMs + i, service, ips: ingress.map(({ ip }) => ip) }
      if (isController) return [{ ...common, type: "address-assigned", reason: "assigned automatically" }]
      const isOwn =
        (protocol === "bgp" && externalTrafficPolicy !== "Local") ||
        endpoints.get(service)?.endpoints.some(({ nodeName }) => nodeName === name)
      return isOwn ? [{ ...common, type: "announcement-started", protocol, reason: "a ready endpoint" }] : []
    },
  )
  const role = isController ? ({ component: "controller", leader: true } as const) : ({ component: "speaker" } as const)
  const page = {
    entries: entries.slice(-maxEntries).filter(({ atMs }) => atMs > sinceMs),
    next: "1",
    oldestMs: startMs,
  }
  return { ...role, name, nowMs: Date.now(), subnets: [], ...page }
}
