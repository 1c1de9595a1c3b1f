import type { ClusterState } from "../../admin/health/cluster-state.ts"
import { buildDiagnosisIndex } from "../../admin/diagnose/diagnosis-index.ts"
import { findServiceFaults, groupServiceFaults, type ServiceFault, toIdleFault } from "../../admin/health/services.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import type { HealthFinding } from "../../../diagnosis/health-finding.ts"
import { judgeFindings, verdictScope } from "../../../diagnosis/findings.ts"
import { toSentence } from "../../../diagnosis/text.ts"
import type { ClusterHealth, HealthItem, NodeModel, ServiceModel, ViewModel } from "./view-model.ts"

type HealthInput = Pick<ViewModel, "nodes" | "services" | "sessions" | "sessionsUnknown">

/** The number of pairs of a Service and a node that can be diagnosed after each change. */
const maxDecisions = 5_000

/** Returns true if the cluster is too large to diagnose each Service after each change. */
export const isLarge = ({ nodes, services }: HealthInput): boolean => services.length * nodes.length > maxDecisions

/**
 * Lists the findings that `troupe status` would list. It diagnoses the Services of `keys`, and then other suspects, as far
 * as time allows. Each other Service counts with the problem that its status objects show.
 * @param keys Undefined if an object that a diagnosis needs cannot be read.
 */
export function listFindings(
  state: ClusterState,
  keys: readonly string[] | undefined,
  { nodes, services }: HealthInput,
): readonly HealthFinding[] {
  const index = buildDiagnosisIndex(state)
  const wanted = new Set(keys && [...keys, ...services.map(({ key }) => key).filter(index.isSuspect)])
  const diagnosed = new Set(wanted.values().take(maxDecisions / Math.max(1, nodes.length)))
  const isIdle = (key: string) => keys !== undefined && !index.hasEndpoints(key)
  const others = services.flatMap((service) => (diagnosed.has(service.key) ? [] : toFault(service, isIdle)))
  return [...index.findings, ...groupServiceFaults([...findServiceFaults(index, [...diagnosed]), ...others])]
}

function toFault({ key, addresses, problem }: ServiceModel, isIdle: (key: string) => boolean): readonly ServiceFault[] {
  if (problem === undefined) return []
  if (addresses.length > 0 && isIdle(key)) return [toIdleFault(key)]
  const kind = addresses.length === 0 ? "service-waiting" : "service-broken"
  return [{ kind, result: "failed", service: key, line: `${key}: ${problem}`, reason: problem }]
}

const nodeFaults: Partial<Record<HealthFinding["kind"], string>> = {
  "forwarding-off": "IP forwarding is off",
  "kube-proxy-down": "kube-proxy is down",
  "node-not-forwarding": "IP forwarding is off",
  "node-fault": "cannot serve some addresses",
}

/** Adds to each node the fault that the findings show for it. */
export const markFaults = (nodes: readonly NodeModel[], findings: readonly HealthFinding[]): readonly NodeModel[] =>
  nodes.map((node) => {
    const found = findings.find(({ kind, nodes: names }) => kind in nodeFaults && names?.includes(node.name))
    return found === undefined ? node : omitUndefined({ ...node, fault: nodeFaults[found.kind] })
  })

/** Adds to each announced Service the worst of its findings. The others stay the same objects. */
export function markServiceFaults(
  services: readonly ServiceModel[],
  findings: readonly HealthFinding[],
): readonly ServiceModel[] {
  const listFaults = (wanted: HealthFinding["result"]) =>
    findings.flatMap((one) => (one.result === wanted && one.services?.map((key) => [key, one] as const)) || [])
  const faults = new Map([...listFaults("warning"), ...listFaults("failed")])
  return services.map((service) => {
    const finding = faults.get(service.key)
    if (finding === undefined || service.problem !== undefined) return service
    const { text, severity } = toItem(finding)
    const fix = finding.fixes?.get(service.key) ?? finding.fix
    return { ...service, fault: { text, severity, ...(fix && { fix }) } }
  })
}

/** Replaces the verdict while the API server does not answer. Its watches stay silent then, as if nothing had changed. */
export const toStaleHealth = (staleSinceMs: number, reason: string): ClusterHealth => ({
  headline: "Unknown",
  severity: "warn",
  scope: `Stale since ${new Date(staleSinceMs).toLocaleTimeString("en-GB")}, when the API server last answered.`,
  counts: [],
  problems: [{ text: toSentence(reason).replace(/\.$/, ""), severity: "warn", view: "map" }],
  staleSinceMs,
})

const severities = { works: "good", broken: "bad", unknown: "warn" } as const
const maxProblems = 200

/** Turns the findings into the headline and the list of problems. */
export function assessHealth(input: HealthInput, findings: readonly HealthFinding[]): ClusterHealth {
  const { state, headline } = judgeFindings(findings)
  const listItems = (wanted: HealthFinding["result"]) =>
    findings
      .filter(({ result }) => result === wanted)
      .slice(0, maxProblems)
      .map(toItem)
  return {
    headline,
    severity: severities[state],
    scope: verdictScope,
    counts: buildCounts(input),
    problems: [...listItems("failed"), ...listItems("warning"), ...listItems("unknown")],
  }
}

const toItem = ({ kind, result, message, peer, services }: HealthFinding): HealthItem =>
  omitUndefined({
    text: toSentence(message).replace(/\.$/, ""),
    severity: result === "failed" ? "bad" : "warn",
    view: services ? "services" : peer ? "sessions" : kind === "configuration-invalid" ? "pools" : "map",
    service: services?.length === 1 && kind !== "service-ignored" ? services[0] : undefined,
  })

function buildCounts({ services, nodes, sessions, sessionsUnknown }: HealthInput): readonly HealthItem[] {
  const count = <T>(
    view: HealthItem["view"],
    label: string,
    all: readonly T[],
    isGood: (item: T) => boolean,
  ): HealthItem[] => {
    const good = all.filter(isGood).length
    const text = `${good.toLocaleString("en")}/${all.length.toLocaleString("en")} ${label}`
    return all.length === 0 ? [] : [{ view, text, severity: good === all.length ? "plain" : "bad" }]
  }
  const known = services.filter(({ problem, layer2, bgp }) => problem !== undefined || layer2.length + bgp.length > 0)
  const speakers = nodes.filter(({ speaker }) => speaker !== "none" && speaker !== "not-known")
  return [
    ...count(
      "services",
      "Services announced",
      known.length === services.length ? services : [],
      ({ problem }) => problem === undefined,
    ),
    ...count("map", "speakers ready", speakers, ({ speaker }) => speaker === "ready"),
    ...count("sessions", "BGP sessions up", sessionsUnknown ? [] : sessions, ({ up }) => up),
  ]
}
