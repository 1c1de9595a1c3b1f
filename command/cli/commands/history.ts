import { mergeHistories, type SourcedHistoryEntry } from "../../../actors/history/merge.ts"
import { reconstructState } from "../../../actors/history/historical-state.ts"
import { parseIp } from "../../../protocols/ip.ts"
import { UserError } from "../../../common/user-error.ts"
import { exitCode } from "../../../common/exit-code.ts"
import { expandSubjectToAddresses, fetchHistories, type Histories, filterByService } from "../../admin/history.ts"
import { followHistories } from "../history/follow.ts"
import { describeHistoricalState, describeHistoryStart, formatHistoryEntries } from "../history/text.ts"
import { parseTimeMs, parseSinceMs, formatLocalTime } from "../history/time.ts"
import { printError, print } from "../../../common/output.ts"
import { type Daemon, type DaemonOptions, withDaemons } from "../../admin/connect/daemons.ts"
import type { OutputFormat } from "../connect-options.ts"
import { isStructuredOutput, printStreamItem, printStructured } from "../output.ts"
import { withCluster } from "../../admin/connect/cluster.ts"
import type { CommandTarget } from "../../admin/connect/target.ts"
import { fetchServices, type ServiceScope, getServiceKey } from "../../admin/connect/select-services.ts"
import { parseServiceName } from "../../admin/connect/service-name.ts"

export interface HistoryOptions extends DaemonOptions, ServiceScope {
  readonly since: string
  readonly at?: string
  readonly follow?: boolean
  readonly output: OutputFormat
}

/**
 * Runs `troupe history` and returns the exit code.
 * @throws {UserError} if a flag is invalid, or no daemon is found.
 */
export async function runHistoryCommand(target: CommandTarget, options: HistoryOptions): Promise<number> {
  if (options.at !== undefined && options.follow === true) throw new UserError("--at cannot be combined with --follow.")
  const atMs = options.at === undefined ? undefined : parseTimeMs("--at", options.at)
  const fromMs = parseSinceMs(options.since, Date.now())

  const { name } = target
  const names = await resolveSubjects(target, options)
  return withDaemons(options, async ({ daemons, missing }) => {
    if (daemons.length + missing.length === 0) throw new UserError("No controller or speaker found.")
    // With --at, fetch the whole history, because the state at that time is rebuilt from all earlier entries.
    const { entries, responses, silent, subjects } = await queryHistories(
      names,
      daemons,
      atMs === undefined ? { sinceMs: fromMs } : {},
    )

    const start = describeHistoryStart(responses.map(({ history }) => history))
    if (start !== undefined && !isStructuredOutput(options.output)) printError(start)
    if (atMs !== undefined) printHistoricalState(entries, atMs, responses, options.output)
    else if (isStructuredOutput(options.output) && options.follow !== true) printStructured(options.output, entries)
    else if (isStructuredOutput(options.output)) for (const entry of entries) printStreamItem(options.output, entry)
    else if (entries.length > 0) print(formatHistoryEntries(entries))
    else printError(`No entries${name === undefined ? "" : ` for ${name}`} since ${formatLocalTime(fromMs)}`)

    for (const error of [...missing, ...silent]) printError(`troupe: ${error}`)
    if (options.follow === true) await followHistories(responses, subjects, options.output)
    return missing.length + silent.length > 0 ? exitCode.unknown : exitCode.ok
  })
}

/** Returns the Services, addresses, nodes or BGPPeers by which to filter the history. An empty list selects all entries. */
async function resolveSubjects(
  { type = "service", name }: CommandTarget,
  options: HistoryOptions,
): Promise<readonly string[]> {
  const { namespace, selector } = options
  if (name !== undefined && selector === undefined) {
    const isScoped = type === "service" && namespace !== undefined
    return [parseIp(name) ?? (isScoped ? parseServiceName(name, namespace).toNamespacedName(namespace) : name)]
  }
  if (namespace === undefined && selector === undefined) return []
  const services = await withCluster(options, (cluster) => fetchServices(cluster, name, options))
  if (services.length === 0) throw new UserError("No LoadBalancer Service matches -n and -l.")
  return services.map(getServiceKey)
}

interface QueryResult extends Histories {
  readonly entries: readonly SourcedHistoryEntry[]
  /** The names that the user filtered the history by. For a Service, its IP addresses are included too. */
  readonly subjects: readonly string[]
}

async function queryHistories(
  subjects: readonly string[],
  daemons: readonly Daemon[],
  since: { readonly sinceMs?: number },
): Promise<QueryResult> {
  const first = await fetchHistories(daemons, { subjects, ...since })
  const entries = mergeHistories(first.responses)
  const more = [...new Set(subjects.flatMap((name) => expandSubjectToAddresses(name, entries)))]
  if (more.length === subjects.length) return { ...first, entries, subjects }
  const second = await fetchHistories(daemons, { subjects: more, ...since })
  const all = mergeHistories(second.responses)
  const relevant = new Set(subjects.flatMap((name) => filterByService(name, all)))
  return { ...second, entries: all.filter((entry) => relevant.has(entry)), subjects: more }
}

function printHistoricalState(
  entries: readonly SourcedHistoryEntry[],
  atMs: number,
  responses: Histories["responses"],
  output: OutputFormat,
): void {
  const state = reconstructState(entries, atMs)
  const incomplete = responses.filter(({ history: { completeSinceMs = 0 } }) => completeSinceMs > atMs)
  for (const { history } of incomplete)
    printError(
      `troupe: The event history of ${history.name} may lack events from before ${formatLocalTime(history.completeSinceMs ?? 0)}`,
    )
  if (isStructuredOutput(output)) printStructured(output, { ...state, addresses: Object.fromEntries(state.addresses) })
  else print(describeHistoricalState(state))
}
