import { formatPartKey, type PartKey, toServiceKey } from "../../../decisions/announcement/parts.ts"
import type { HeartbeatStatus } from "../../../cluster/liveness/segment.ts"
import type { ElectionPoliciesStatus, SpeakerStatus, WitnessStatus } from "../../../actors/announcer/messages.ts"
import { describePatience } from "../../../decisions/draining/patience.ts"
import { describeUnfit } from "../../../decisions/announcement/fitness.ts"
import type { ServiceKey } from "../../../config/objects.ts"
import { listCandidates } from "../../../diagnosis/steps/unannounced/reasons.ts"
import { formatTable, toKeyValueTableRows } from "../table.ts"
import { describeDraining } from "./draining.ts"
import { listNatRows } from "./nat.ts"
import { describeApiAddress } from "../health/api-address.ts"

/** Which nodes announce one Service by layer 2, or why none does, merged from the status of all speakers. */
interface Layer2ServiceState {
  readonly key: PartKey
  readonly service: ServiceKey
  readonly ips: readonly string[]
  /**
   * The nodes whose speakers report that they announce the Service. If there are none, the elected node is listed
   * instead, because its speaker's status may be missing.
   */
  readonly nodes: readonly string[]
  readonly interfaces: string
  readonly next: readonly string[]
  /** The reasons why no node announces the Service. The list is empty if one does. */
  readonly reasons: readonly string[]
}

/** Formats a table of layer 2 addresses, followed by the reasons for unannounced ones. Omits Services that use BGP only. */
export function describeLayer2(statuses: readonly SpeakerStatus[]): string {
  const byBgp = new Set<PartKey>()
  for (const { services, routed = [] } of statuses) {
    for (const { key, additional, bgp } of services) if (bgp.announced) byBgp.add(formatPartKey(key, additional))
    for (const key of routed) byBgp.add(key)
  }
  const all = mergeLayer2States(statuses).filter(({ key, nodes }) => nodes.length > 0 || !byBgp.has(key))
  if (all.length === 0) return "No address is announced by layer 2."

  const head = ["SERVICE", "ADDRESS", "NODE", "INTERFACES", "STANDBY"]
  const standIns = new Map(
    statuses.flatMap(
      ({ node, liveness }) => liveness?.report?.standingIn?.map((ip) => [ip, `${node} (stand-in)`] as const) ?? [],
    ),
  )
  const rows = all.flatMap(({ service, ips, nodes, interfaces, next }) =>
    ips.map((ip) => [
      service,
      ip,
      standIns.get(ip) ?? (nodes.join(", ") || "<none>"),
      interfaces,
      next.slice(0, 2).join(", ") || "-",
    ]),
  )

  const silent = all.flatMap(({ service, reasons }) => reasons.map((reason) => `${service}: ${reason}`))
  return [formatTable([head, ...rows]), ...(silent.length === 0 ? [] : ["", ...silent])].join("\n")
}

function mergeLayer2States(statuses: readonly SpeakerStatus[]): readonly Layer2ServiceState[] {
  const reported = statuses.flatMap(({ node, services }) => services.map((service) => ({ node, service })))
  return [...Map.groupBy(reported, ({ service }) => formatPartKey(service.key, service.additional))]
    .map(([key, views]): Layer2ServiceState => {
      const announcing = views.filter((view) => view.service.layer2.announced)
      const leaders = views.flatMap((view) => view.service.layer2.leader ?? [])
      const nodes = announcing.length > 0 ? announcing.map(({ node }) => node) : [...new Set(leaders)]
      const { interfaces = "-" } = announcing[0]?.service.layer2 ?? {}
      const order =
        views.map((view) => listCandidates(view.service.verdict)).find((candidates) => candidates.length > 0) ?? []
      return {
        key,
        service: toServiceKey(key),
        ips: views[0]?.service.ips ?? [],
        nodes: nodes.toSorted(),
        interfaces: typeof interfaces === "string" ? interfaces : interfaces.join(", "),
        next: order.filter((node) => !nodes.includes(node)),
        reasons: nodes.length > 0 ? [] : [...new Set(views.flatMap((view) => view.service.layer2.reasons))],
      }
    })
    .toSorted((a, b) => (a.key < b.key ? -1 : 1))
}

function describeConfiguration({ loaded, partial, stale, omissions }: SpeakerStatus["configuration"]): string {
  if (!loaded) return partial ? "invalid; only its valid parts are used" : "not loaded yet"
  if (!stale) return "valid"
  return `the new configuration is invalid; the old one is used${typeof omissions === "object" ? " for BGP" : ""}`
}

/** Formats the status of one speaker. */
export function describeSpeaker(status: SpeakerStatus): string {
  const { node, synced, connection, configuration, gossip, counts, sessions, liveness, policies, witness } = status
  const rows: (readonly string[])[] = [["API server", describeConnection(synced, connection)]]
  if (status.ineligibleReason !== undefined) rows.push(["announces", `no: ${describeUnfit(status.ineligibleReason)}`])
  if (status.lastResort !== undefined) rows.push(["last resort", describeUnfit(status.lastResort)])
  rows.push(["configuration", [describeConfiguration(configuration), ...configuration.errors].join("; ")])

  rows.push(["gossip", describeGossip(gossip)], ...listLivenessRows(liveness))
  if (policies !== undefined) rows.push(...toKeyValueTableRows("elections", describePolicies(policies)))
  if (witness !== undefined) rows.push(...toKeyValueTableRows("witness", describeWitness(witness)))
  if (status.draining !== undefined) rows.push(...toKeyValueTableRows("draining", describeDraining(status.draining)))
  if (status.nat !== undefined) rows.push(...listNatRows(status.nat))

  const bgp = `${sessions.filter(({ state }) => state === "established").length} of ${sessions.length} sessions established`
  const bfd = `${status.bfd.filter(({ state }) => state === "up").length} of ${status.bfd.length} sessions up`
  rows.push(
    ["layer 2", `${counts.layer2} Services announced, interfaces ${status.interfaces.join(", ") || "none"}`],
    ["BGP", `${counts.bgp} Services announced, ${status.sessionsUnknown ? "sessions unknown" : bgp}`],
    ["BFD", status.sessionsUnknown ? "unknown" : bfd],
  )

  const table = formatTable(rows.map(([label = "", text = ""]) => [`  ${label}`, text]))
  return [node, table, ...describeApiAddress([status]).map((line) => `  ${line}`)].join("\n")
}

function listLivenessRows(liveness: SpeakerStatus["liveness"]): readonly (readonly string[])[] {
  if (liveness === undefined) return [["liveness", "disabled"]]

  const { state, reason, report, detectionMs, patience } = liveness
  const rows = [
    ["liveness", [state, reason].filter(Boolean).join(": ")],
    ...(state === "on" ? toKeyValueTableRows("heartbeats", describeHeartbeats(report?.heartbeats ?? {})) : []),
  ]
  if (detectionMs !== undefined)
    rows.push(["detection time", `${detectionMs / 1000} s${patience ? `, because ${describePatience(patience)}` : ""}`])
  if (report?.standingIn !== undefined)
    rows.push(["stands in", `for ${report.standingIn.length} addresses, with the MAC of a node whose speaker is gone`])
  return rows
}

function describeHeartbeats(interfaces: Readonly<Record<string, HeartbeatStatus>>): string[] {
  const lines = Object.entries(interfaces).flatMap(([name, { responsive, unresponsive }]) => {
    if (responsive.length === 0)
      return [
        `no other speaker answers heartbeats on interface ${name}`,
        `without heartbeats, a failover on ${name} takes seconds`,
      ]
    return [
      `heartbeats on interface ${name} reach ${responsive.join(", ")}`,
      ...(unresponsive.length === 0
        ? []
        : [`heartbeats on interface ${name} get no reply from ${unresponsive.join(", ")}`]),
    ]
  })
  return lines.length > 0 ? lines : ["none are exchanged with other speakers"]
}

const describePolicies = ({ state, reason }: ElectionPoliciesStatus): string[] => [
  `election policies (spread, subnet-aware) are ${state === "off" ? `off: ${reason}` : "on"}`,
]

function describeWitness({ displayUrl, up, claims, conflicts }: WitnessStatus): string[] {
  if (up === undefined) return [`Redis has not answered yet at ${displayUrl}`]
  if (!up) return [`Redis does not answer at ${displayUrl}`]
  return [
    `Redis is reachable at ${displayUrl}`,
    `this node records ${claims} IPs in Redis to detect split brains`,
    ...conflicts.map(({ ip, node }) => `node ${node} also announces ${ip}`),
  ]
}

function describeConnection(synced: boolean, connection: SpeakerStatus["connection"]): string {
  if (connection?.connected === false) return `unreachable (${connection.reason})`
  return synced ? "connected" : "the speaker is still loading the cluster's objects"
}

function describeGossip(gossip: SpeakerStatus["gossip"]): string {
  if (typeof gossip === "string") return gossip
  const others = gossip.members.map(({ name, state }) => (state === "alive" ? name : `${name} (${state})`))
  return others.join(", ") + (gossip.omitted === undefined ? "" : ` and ${gossip.omitted.members} more`)
}
