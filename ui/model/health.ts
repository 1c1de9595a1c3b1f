import { omitUndefined } from "../../common/omit-undefined.ts"
import { type CheckOutcome, summarizeChecks } from "../../diagnosis/summary.ts"
import { formatList, pluralize } from "../../diagnosis/text.ts"
import type { ClusterHealth, HealthItem, NodeModel, ViewModel } from "./view-model.ts"

export interface HealthInput extends Pick<ViewModel, "nodes" | "services" | "routers" | "sessions"> {
  /** True if a controller Pod is ready. Undefined if Pods cannot be read, or if the cluster is Troupe's local test cluster. */
  readonly hasReadyController: boolean | undefined
  readonly configurationErrors: readonly string[]
  /** One error message for each resource kind that cannot be read. */
  readonly readErrors: readonly string[]
}

type LinkedCheck = CheckOutcome & Pick<HealthItem, "view" | "service">

const severities = { works: "good", broken: "bad", unknown: "warn" } as const
const maxProblems = 200

/**
 * Computes the cluster's overall health, by the same rules as `troupe status` and `troupe diagnose`. A cause that affects
 * several objects counts as one problem.
 */
export function assessHealth(input: HealthInput): ClusterHealth {
  const checks = [...checkCluster(input), ...checkSessions(input), ...checkServices(input)]
  const { state, failed } = summarizeChecks(checks)
  const listItems = (wanted: CheckOutcome["result"], severity: HealthItem["severity"]) =>
    checks.flatMap(({ result, message, ...link }) => (result === wanted ? [{ text: message, severity, ...link }] : []))
  return {
    headline: {
      works: "No problems found",
      broken: pluralize(failed.length, "problem"),
      unknown: "Not fully checked",
    }[state],
    severity: severities[state],
    counts: buildCounts(input),
    problems: [...listItems("failed", "bad").slice(0, maxProblems), ...listItems("unknown", "warn")],
  }
}

function buildCounts({ services, nodes, sessions }: HealthInput): readonly HealthItem[] {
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
    ...count("sessions", "BGP sessions up", sessions, ({ up }) => up),
  ]
}

function* checkCluster({
  nodes,
  hasReadyController,
  configurationErrors,
  readErrors,
}: HealthInput): Iterable<LinkedCheck> {
  const toFailure = (message: string): LinkedCheck => ({ result: "failed", message, view: "map" })
  const formatNodes = (state: NodeModel["speaker"]) =>
    formatList(nodes.flatMap(({ name, speaker }) => (speaker === state ? name : [])))
  if (hasReadyController === false) yield toFailure("No controller is ready")
  for (const error of new Set(configurationErrors))
    yield { ...toFailure(`The configuration is invalid: ${error}`), view: "pools" }
  if (formatNodes("silent") !== "") yield toFailure(`Other nodes get no response from ${formatNodes("silent")}`)
  if (formatNodes("not-ready") !== "") yield toFailure(`The speaker on ${formatNodes("not-ready")} is not ready`)
  if (formatNodes("ready") !== "") yield { result: "passed", message: "Speakers are ready", view: "map" }
  if (readErrors.length === 0 && nodes.every(({ speaker }) => speaker === "none"))
    yield toFailure("No speaker is running")
  for (const error of new Set(readErrors)) yield { result: "unknown", message: `Cannot read ${error}`, view: "map" }
}

function* checkSessions({ routers, sessions, nodes, readErrors }: HealthInput): Iterable<LinkedCheck> {
  // If a speaker is down, report that as one problem. Do not also report each of its BGP sessions as down.
  const running = new Set(
    nodes.flatMap(({ name, speaker }) => (speaker === "ready" || speaker === "not-known" ? name : [])),
  )
  for (const [router, down] of Map.groupBy(
    sessions.filter(({ up, node }) => !up && running.has(node)),
    (item) => item.router,
  )) {
    const states = [...new Set(down.map(({ state }) => state))].join(", ")
    const message = `BGP session to ${router} is down on ${formatList(down.map(({ node }) => node))} (state ${states})`
    yield { result: "failed", message, view: "sessions" }
  }
  for (const { name } of readErrors.length === 0 ? routers : [])
    if (!sessions.some(({ router }) => router === name))
      yield { result: "unknown", message: `No speaker reports a BGP session to ${name}`, view: "sessions" }
}

function* checkServices({ services }: HealthInput): Iterable<LinkedCheck> {
  const broken = services.filter(({ problem }) => problem !== undefined)
  for (const [problem, all] of Map.groupBy(broken, (service) => service.problem)) {
    const keys = all.map(({ key }) => key)
    yield omitUndefined({
      result: "failed",
      message: `${formatList(keys, 1)}: ${problem}`,
      view: "services",
      service: keys.length === 1 ? keys.join() : undefined,
    })
  }
}
