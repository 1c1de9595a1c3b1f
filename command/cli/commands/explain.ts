import { splitAddresses } from "../../../config/additional-ips.ts"
import type { SpeakerStatus } from "../../../actors/announcer/messages.ts"
import { diagnose } from "../../../diagnosis/diagnose.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { quoteName, shell } from "../../../common/plain-text.ts"
import { UserError } from "../../../common/user-error.ts"
import { fetchSpeakerStatus } from "../../admin/connect/debug-client.ts"
import type { ClusterState } from "../../admin/health/cluster-state.ts"
import type { ObjectSet } from "../../admin/manifests/objects.ts"
import { parseClusterObjects } from "../../admin/manifests/parse-objects.ts"
import { indexByKind } from "../../../kubernetes/objects.ts"
import { buildDiagnosisIndex } from "../../admin/diagnose/diagnosis-index.ts"
import { readRefusedWrites } from "../../admin/health/read.ts"
import { exitCode } from "../../../common/exit-code.ts"
import { print } from "../../../common/output.ts"
import { findLoadBalancerClass } from "../../admin/manifests/load-balancer-class.ts"
import { listStatusCollections } from "../../admin/manifests/reported-status.ts"
import { createExplainer, type ServiceExplanation } from "../../admin/planning/explain.ts"
import { type ClusterOptions, selectCluster, withCluster } from "../../admin/connect/cluster.ts"
import {
  type ServiceScope,
  selectServices,
  getIngressAddresses,
  getServiceKey,
} from "../../admin/connect/select-services.ts"
import { type Daemon, withDaemons } from "../../admin/connect/daemons.ts"
import type { OutputFormat } from "../connect-options.ts"
import { type CurrentObjects, readCurrentObjects, type SourceOptions } from "./plan.ts"
import { isStructuredOutput, printStructured } from "../output.ts"
import { ListsForbiddenError } from "../../admin/manifests/cluster.ts"
import { explainAsTeam } from "./team.ts"
import { scopeCommand } from "../../admin/connect/scope.ts"

export interface ExplainCommandOptions extends SourceOptions, ServiceScope {
  readonly troupeNamespace: string
  readonly lbClass?: string
  readonly socket?: readonly string[]
  readonly output: OutputFormat
}

/** One speaker's report of whether it announces the Service by layer 2 and BGP, and why. */
interface SpeakerReport {
  readonly node: string
  readonly layer2: boolean
  readonly bgp: boolean
  readonly reasons: readonly string[]
  readonly sessions: readonly string[]
}

/**
 * Runs `troupe explain` for the selected Services, and returns the exit code.
 * @throws {UserError} if the cluster cannot be read, or no Service matches.
 */
export async function runExplainServiceCommand(
  name: string | undefined,
  options: ExplainCommandOptions,
): Promise<number> {
  const { troupeNamespace: installNamespace, output } = options
  const present = await readCurrentObjects(options, installNamespace, listStatusCollections(installNamespace)).catch(
    (thrown: unknown) => {
      if (thrown instanceof ListsForbiddenError) return thrown
      throw thrown
    },
  )
  if (present instanceof ListsForbiddenError) return explainAsTeam(name, options, present)
  let keys: readonly string[]
  try {
    keys = selectServices(present.objects.values(), name, options, present.namespace).map(getServiceKey)
  } catch (thrown) {
    const { state, socket: _, ...cluster } = options
    if (state !== undefined) throw thrown
    return (await import("./api-address.ts")).explainApiAddress(name, cluster, thrown)
  }
  if (keys.length === 0) throw new UserError(`No LoadBalancer Service matches -l ${options.selector}.`)
  const workloads = await readRefusals(present.objects, keys, options)
  // Unless a speaker answers, all Services share one analysis of the cluster.
  let shared: ReturnType<typeof analyze> | undefined
  const all: FullExplanation[] = []
  for (const key of keys) {
    const responses = await querySpeakers(options, key)
    const statuses = responses.flatMap((response) => ("status" in response ? [response.status] : []))
    const analyzeNow = () => analyze(present, { workloads, statuses }, options)
    const explanation = (statuses.length > 0 ? analyzeNow() : (shared ??= analyzeNow()))(key)
    const reports = responses.map((one) => ("status" in one ? toSpeakerReport(one.status, key) : one))
    all.push(reports.length > 0 ? { ...explanation, live: reports } : explanation)
  }
  if (isStructuredOutput(output)) printStructured(output, name !== undefined && all.length === 1 ? all[0] : all)
  else print(all.map((one) => describeExplanation(one, options)).join("\n\n"))
  return all.every(isServed) ? exitCode.ok : exitCode.failed
}

/** Reads the Events about refused writes of those of the Services that have no address. */
async function readRefusals(objects: ObjectSet, keys: readonly string[], options: ExplainCommandOptions) {
  const wanted = new Set(keys)
  const pending = indexByKind(objects.values())("Service").filter(
    (service) => wanted.has(getServiceKey(service)) && getIngressAddresses(service).length === 0,
  )
  if (pending.length === 0 || options.state !== undefined) return []
  return (await withCluster(options, (cluster) => readRefusedWrites(cluster, pending))).events
}

/** Returns a function that explains a Service, with the failure that `troupe diagnose --no-probe` would report. */
function analyze(
  { objects, warnings, hasAllPods = false }: CurrentObjects,
  gathered: Required<Pick<ClusterState, "workloads" | "statuses">>,
  { troupeNamespace: installNamespace, lbClass }: ExplainCommandOptions,
): (key: string) => FullExplanation {
  const loadBalancerClass = lbClass ?? findLoadBalancerClass(objects.values(), installNamespace)
  const state = { ...gathered, installNamespace, loadBalancerClass, hasAllPods }
  const parsed = parseClusterObjects(objects, installNamespace)
  const explain = createExplainer(objects, state, parsed)
  // `explain` gives the decisions that the controller would make, whether one runs or not.
  const assumed = { hasController: true, silent: new Map(), nowMs: Date.now() }
  const index = buildDiagnosisIndex({ ...state, ...assumed, objects, parsed })

  return (key) => {
    const explanation = explain(key)
    if (explanation === undefined) throw new UserError(`Service ${key} not found.`)
    const problem = index
      .listInputs(key)
      .map(diagnose)
      .find(({ state }) => state === "broken")?.line
    return omitUndefined({ problem, ...explanation, notes: [...warnings, ...explanation.notes] })
  }
}

/** Returns true if the Service is announced, or needs no address from Troupe. */
function isServed({ allocation, announcements, problem }: FullExplanation): boolean {
  if (allocation.state === "waiting" || (problem !== undefined && allocation.state === "assigned")) return false
  const isAnnounced = announcements.layer2 !== undefined || announcements.nodes.some(({ bgp }) => bgp.announces)
  return allocation.state !== "assigned" || isAnnounced
}

/**
 * Fetches one Service's status from the speakers given by --socket and from the speakers of the test lab, if one is
 * selected.
 */
async function querySpeakers(options: ExplainCommandOptions, service: string): Promise<readonly Answer[]> {
  const { socket = [], state } = options
  const named = socket.map((path): Daemon => ({ name: path, at: path }))
  const { lab } = state === undefined ? await selectCluster(options) : {}
  const labDaemons = lab === undefined ? [] : await withDaemons({ lab }, async ({ daemons }) => daemons)
  const speakers = [...named, ...labDaemons.filter(({ component }) => component === "speaker")]
  return Promise.all(speakers.map((speaker) => querySpeaker(speaker, service)))
}

type Answer = { readonly status: SpeakerStatus } | SpeakerError

interface SpeakerError {
  readonly speaker: string
  readonly failure: string
}

/** Reads a speaker's status for one Service. Returns an error as `failure` instead of throwing it. */
async function querySpeaker({ name, at }: Daemon, service: string): Promise<Answer> {
  try {
    const status = await fetchSpeakerStatus(at, { service }, name)
    if (status?.sessionsUnknown && status.services.some(({ key, bgp }) => key === service && bgp.announced))
      return { speaker: name, failure: "the state of its BGP sessions is unknown" }
    return status === null ? { speaker: name, failure: "the request timed out" } : { status }
  } catch (thrown) {
    return { speaker: name, failure: thrown instanceof Error ? thrown.message : String(thrown) }
  }
}

function toSpeakerReport(status: SpeakerStatus, key: string): SpeakerReport {
  const parts = status.services.filter((entry) => entry.key === key)
  return {
    node: status.node,
    layer2: parts.some(({ layer2 }) => layer2.announced),
    // A route counts as announced only with an established session.
    bgp: parts.some(({ bgp }) => bgp.announced) && status.sessions.some(({ state }) => state === "established"),
    reasons: parts.length === 0 ? ["the speaker does not know this Service"] : parts.flatMap(({ reasons }) => reasons),
    sessions: status.sessions.map(({ name, state }) => `${name} ${state}`),
  }
}

type FullExplanation = ServiceExplanation & {
  /** The failure that `troupe diagnose` finds for the Service, if any. */
  readonly problem?: string
  readonly live?: readonly (SpeakerReport | SpeakerError)[]
}

/** Formats the explanation of one Service as text. */
export function describeExplanation(explanation: FullExplanation, cluster: ClusterOptions = {}): string {
  const { problem, service, addresses, pool, request, allocation, sharesWith, announcements, notes } = explanation
  const { live = [] } = explanation
  const { main, additional } = splitAddresses(addresses)
  const assignment = addresses.length === 0 ? "has no address" : `has ${main.join(", ")}`
  const more = additional.length === 0 ? "" : `, and also ${additional.join(", ")}`
  const lines = [
    ...(problem === undefined
      ? []
      : [problem, `For the fix, run: ${scopeCommand(shell`troupe diagnose service ${service}`, cluster)}`, ""]),
    `Service ${service} ${assignment}${pool === undefined ? "" : ` from pool ${quoteName(pool)}`}${more}`,
    "",
    "Request",
  ]
  const addItem = (text: string) => lines.push(`  ${text.replaceAll("\n", "\n    ")}`)
  request.forEach(addItem)

  lines.push("", "Allocation")
  allocation.reasons.forEach(addItem)
  if (allocation.rule !== undefined) addItem(allocation.rule)
  allocation.due?.forEach(addItem)
  if (sharesWith.length > 0) addItem(`the Service shares its address with ${sharesWith.join(", ")}`)

  if (allocation.pools.length > 0) lines.push("", "Candidate pools")
  for (const { pool, result } of allocation.pools) addItem(`${pool}: ${result}`)

  if (allocation.claims !== undefined) lines.push("", "Claimed addresses")
  allocation.claims?.forEach(addItem)

  for (const { address, layer2, election, nodes } of [
    { address: "", ...announcements },
    ...(explanation.additional ?? []),
  ]) {
    const of = address && ` of ${address}`
    lines.push("", `Layer 2 announcer${of}: ${layer2 ?? "none"}`)
    election.forEach(addItem)
    for (const { node, layer2 } of nodes)
      addItem(`${node} ${layer2.announces ? "answers" : "does not answer"}: ${layer2.reasons.join("; ")}`)

    const routing = nodes.flatMap(({ node, bgp }) => (bgp.announces ? [node] : []))
    lines.push("", `BGP announcers${of}: ${routing.join(", ") || "none"}`)
    for (const { node, bgp } of nodes)
      addItem(`${node} ${bgp.announces ? "announces" : "does not announce"}: ${bgp.reasons.join("; ")}`)
  }

  if (live.length > 0) lines.push("", "Current announcements, as reported by each speaker")
  for (const report of live) addItem(describeReport(report))

  if (notes.length > 0) lines.push("")
  for (const note of notes) lines.push(`note: ${note}`)
  return lines.join("\n")
}

function describeReport(report: SpeakerReport | SpeakerError): string {
  if ("failure" in report) return `${report.speaker}: ${report.failure}`

  const protocols = [...(report.layer2 ? ["ARP/NDP"] : []), ...(report.bgp ? ["BGP"] : [])].join(" and ")
  const activity = protocols ? `${report.node} announces by ${protocols}` : `${report.node} announces nothing`
  const sessions = report.sessions.length === 0 ? "" : `; sessions: ${report.sessions.join(", ")}`
  return `${activity} (${report.reasons.join("; ")})${sessions}`
}
