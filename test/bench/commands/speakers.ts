// Stand-ins for the daemons of a large cluster, on the debug sockets of a lab. They build their replies with the speaker's own code.
import { once } from "node:events"
import http from "node:http"
import type { SpeakerStatus, StatusQuery } from "../../../actors/announcer/messages.ts"
import { buildServicePage, type PagedService } from "../../../actors/announcer/status.ts"
import type { HistoryEntry } from "../../../actors/history/entry.ts"
import type { History } from "../../../actors/history/messages.ts"
import type { BgpSessionReport } from "../../../actors/session/messages.ts"
import { getDebugSocketPath } from "../../../command/admin/connect/local-labs.ts"
import { createObjectSet } from "../../../command/admin/manifests/objects.ts"
import { type ParsedCluster, parseClusterObjects } from "../../../command/admin/manifests/parse-objects.ts"
import { type ActiveConfiguration, compileActiveConfig } from "../../../command/admin/planning/announcements.ts"
import type { JsonObject } from "../../../common/json.ts"
import type { Peer } from "../../../config/snapshot.ts"
import type { ClusterView } from "../../../decisions/announcement/cluster-view.ts"
import { findLayer2Leader } from "../../../decisions/announcement/layer2.ts"
import { decideService } from "../../../decisions/announcement/service.ts"
import { buildShortlist } from "../../../decisions/announcement/shortlist.ts"
import { applyDecision } from "../../../decisions/announcement/transition.ts"
import { systemNamespace } from "../../../lab/objects.ts"

const startMs = Date.now() - 3_600_000

/** Returns a function that stops them. */
export async function startStandIns(objects: readonly JsonObject[], directory: string): Promise<() => void> {
  const cluster = parseClusterObjects(createObjectSet(objects, systemNamespace), systemNamespace)
  const active = compileActiveConfig(cluster, systemNamespace)
  const servers = ["controller", ...cluster.nodes.keys()].map((name) => {
    const getStatus = name === "controller" ? undefined : createSpeaker(name, cluster, active)
    const answer = ({ pathname, searchParams }: URL) => {
      if (pathname === "/debug/history") return buildHistory(name, cluster, Number(searchParams.get("since")))
      return pathname === "/debug/status" ? getStatus?.(Object.fromEntries(searchParams)) : undefined
    }
    const server = http.createServer(({ url = "" }, response) => {
      const parsed = new URL(url, "http://daemon")
      // A long poll waits for news, and there is none.
      if (parsed.searchParams.has("after")) return
      const body = answer(parsed)
      response.writeHead(body === undefined ? 404 : 200).end(JSON.stringify(body))
    })
    return server.listen(getDebugSocketPath({ directory }, name))
  })
  await Promise.all(servers.map((server) => once(server, "listening")))
  return () => servers.forEach((server) => server.close().closeAllConnections())
}

function createSpeaker(node: string, cluster: ParsedCluster, active: ActiveConfiguration) {
  const { nodes, services, endpoints } = cluster
  const speakers = new Set(nodes.keys())
  const snapshot = active.snapshots.get(node)
  if (snapshot === undefined) throw new Error(`The configuration is invalid: ${active.errors[0]?.text}`)
  const view: ClusterView = { nodeName: node, snapshot, nodes, speakers, ignoreExcludeLoadBalancer: false }

  // A record is made when it is first asked for, because most speakers are asked for none.
  const records = new Map<string, PagedService>()
  function decide(key: string): PagedService | undefined {
    const input = { service: services.get(key), endpoints: endpoints.get(key), view }
    const shortlist = buildShortlist(input)
    const { decision } = decideService(input.service, input.endpoints, view, { shortlist })
    const leader = decision.kind === "considered" ? findLayer2Leader(decision.layer2) : undefined
    const { after: announcement } = applyDecision(undefined, decision)
    const record = { service: input.service, decided: [{ key, announcement, leader, shortlist }] }
    records.set(key, record)
    return record
  }
  const cache = {
    endpoints,
    shared: new Map(),
    records: { keys: () => services.keys(), get: (key: string) => records.get(key) ?? decide(key) },
  }

  return (query: StatusQuery): SpeakerStatus => ({
    node,
    synced: true,
    notForwarding: [],
    conflicts: [],
    configuration: { loaded: true, stale: false, errors: [] },
    gossip: { members: [], speakers: [...speakers].sort(), settled: true },
    interfaces: ["eth0"],
    sessions: snapshot.peers.map(buildSession),
    bfd: [],
    counts: { services: services.size, layer2: 0, bgp: 0 },
    ...buildServicePage({ cache, view }, query),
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
  const page = { entries: entries.slice(-maxEntries), next: "1", oldestMs: startMs }
  return { ...role, name, nowMs: Date.now(), subnets: [], ...page }
}
