// `explain` and `history` for a user who has rights only in the namespaces of some Services.
import { exitCode } from "../../../common/exit-code.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { print, printError } from "../../../common/output.ts"
import { quoteMessage, quoteName, toSingleLine } from "../../../common/plain-text.ts"
import { type ForbiddenError, UserError } from "../../../common/user-error.ts"
import type { ServiceCondition } from "../../../config/objects.ts"
import { poolAnnotation } from "../../../decisions/allocation/request.ts"
import { diagnoseAsTeam, type ServiceEvent, unseenText } from "../../../diagnosis/team.ts"
import { listServiceAddresses } from "../../../diagnosis/text.ts"
import { type ClusterOptions, withCluster } from "../../admin/connect/cluster.ts"
import type { ServiceScope } from "../../admin/connect/select-services.ts"
import type { ListsForbiddenError } from "../../admin/manifests/cluster.ts"
import { describeRequest } from "../../admin/planning/explain.ts"
import { formatTable } from "../../admin/table.ts"
import { fetchOwnServices, readTeamView, type TeamView } from "../../admin/team/read.ts"
import type { OutputFormat } from "../connect-options.ts"
import { formatLocalTime } from "../history/time.ts"
import { isStructuredOutput, printStructured } from "../output.ts"

type TeamOptions = ClusterOptions & ServiceScope & { readonly output: OutputFormat }

const readSelected = (name: string | undefined, options: TeamOptions): Promise<TeamView> =>
  withCluster(options, async (cluster) => {
    const services = await fetchOwnServices(cluster, name, options)
    if (services.length === 0) throw new UserError("No LoadBalancer Service found. Select its namespace with -n.")
    return readTeamView(cluster, services)
  })

const formatEvents = (events: readonly ServiceEvent[]): string =>
  formatTable(
    events.map(({ atMs, service, reason, message }) => [
      formatLocalTime(atMs),
      service,
      `Event ${quoteName(reason)}: ${quoteMessage(message)}`,
    ]),
  )

/** The JSON output of `troupe explain`. */
interface TeamExplanation {
  readonly problem?: string
  readonly service: string
  readonly addresses: readonly string[]
  readonly pool?: string
  readonly request: readonly string[]
  readonly conditions: Readonly<Record<string, ServiceCondition>>
  readonly endpoints?: string
  readonly events: readonly ServiceEvent[]
  readonly unseen: readonly string[]
}

const maxEvents = 10

/** Returns the exit code: 2 for a fault, and otherwise 1. */
export async function explainAsTeam(
  name: string | undefined,
  options: TeamOptions,
  refusal: ListsForbiddenError,
): Promise<number> {
  const { inputs, unread } = await readSelected(name, options)
  const all = inputs.map((input) => {
    const { service } = input
    const { state, line, steps } = diagnoseAsTeam({ ...input, connections: "explain makes no connection" })
    return omitUndefined<TeamExplanation>({
      problem: state === "broken" ? line : undefined,
      service: service.key,
      addresses: listServiceAddresses(input),
      pool: service.annotations[poolAnnotation],
      request: describeRequest(service).map(toSingleLine),
      conditions: service.conditions ?? {},
      endpoints: steps.find(({ step }) => step === "endpoints")?.text,
      events: input.events.slice(-maxEvents),
      unseen: [unseenText, refusal.summary, ...unread],
    })
  })

  const describe = ({ problem, service, addresses, pool, ...one }: TeamExplanation) => {
    const conditions = Object.entries(one.conditions).map(
      ([type, { status, message }]) => `${toSingleLine(`${type} ${status}`)}: ${quoteMessage(message)}`,
    )
    const sections = {
      Request: one.request,
      Conditions: conditions,
      Endpoints: one.endpoints === undefined ? [] : [one.endpoints],
      Events: one.events.length === 0 ? [] : formatEvents(one.events).split("\n"),
      "Not checked with your permissions": one.unseen,
    }
    return [
      ...(problem === undefined ? [] : [problem]),
      `Service ${service} has ${addresses.join(", ") || "no address"}${pool === undefined ? "" : ` from pool ${quoteName(pool)}`}`,
      ...Object.entries(sections).flatMap(([title, lines]) =>
        lines.length === 0 ? [] : [title, ...lines].join("\n  "),
      ),
    ].join("\n\n")
  }
  if (isStructuredOutput(options.output))
    printStructured(options.output, name !== undefined && all.length === 1 ? all[0] : all)
  else print(all.map(describe).join("\n\n"))
  return all.some(({ problem }) => problem !== undefined) ? exitCode.failed : exitCode.unknown
}

/** Prints the Services' Events since `fromMs`. `refusal` says why the daemons' own records cannot be read. */
export async function showTeamHistory(
  name: string | undefined,
  fromMs: number,
  options: TeamOptions,
  refusal: ForbiddenError,
): Promise<number> {
  const { events, unread } = await readSelected(name, options).catch((thrown: unknown) => {
    // The name may be that of a node or a peer.
    throw thrown instanceof UserError ? new UserError(`${refusal.message}\n${thrown.message}`) : thrown
  })
  const recent = events.filter(({ atMs }) => atMs >= fromMs)
  if (isStructuredOutput(options.output)) printStructured(options.output, recent)
  else if (recent.length > 0) print(formatEvents(recent))
  for (const message of [refusal.message, ...unread]) printError(`troupe: ${message}`)
  const shown = recent.length === 0 ? "No Event was found either" : "These are only the Services' Events"
  printError(`INCOMPLETE: you may not read Troupe's records. ${shown}. Kubernetes keeps Events for an hour by default.`)
  return exitCode.unknown
}
