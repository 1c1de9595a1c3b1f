import { isBookkeeping } from "../../../actors/history/entry.ts"
import type { SourcedHistoryEntry } from "../../../actors/history/merge.ts"
import { type Moment, reconstructMoment } from "../../../actors/history/moment.ts"
import { parseIp } from "../../../protocols/ip.ts"
import { ForbiddenError, UserError } from "../../../common/user-error.ts"
import { exitCode } from "../../../common/exit-code.ts"
import {
  listCoverage,
  createServiceTest,
  expandToAddresses,
  type Histories,
  reduceHistories,
} from "../../admin/history.ts"
import { followHistories } from "../history/follow.ts"
import { mergePacked, type PackedHistory, packHistory } from "../history/packed.ts"
import { describeGap, describeMoment, describeHistoryStart, formatHistoryPages } from "../history/text.ts"
import { formatTenures, readTenures, toTenureEntry } from "../history/tenures.ts"
import { parseTimeMs, parseSinceMs, formatLocalTime } from "../history/time.ts"
import { printError, print } from "../../../common/output.ts"
import { type Daemon, type DaemonOptions, withDaemons } from "../../admin/connect/daemons.ts"
import type { OutputFormat } from "../connect-options.ts"
import { isStructuredOutput, printStreamItem, printStructured, printStructuredList, waitForReader } from "../output.ts"
import { withCluster } from "../../admin/connect/cluster.ts"
import type { CommandTarget } from "../../admin/connect/target.ts"
import { fetchServices, type ServiceScope, getServiceKey } from "../../admin/connect/select-services.ts"
import { showTeamHistory } from "./team.ts"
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
  if (atMs !== undefined && atMs > Date.now() + maxAheadMs) throw new UserError(`--at ${options.at} is in the future.`)
  const fromMs = parseSinceMs(options.since, Date.now())

  return showHistory(target, options, fromMs, atMs).catch((thrown: unknown) => {
    // Events tell neither the state at a time, nor about nodes and peers.
    const hasEvents = (target.type ?? "service") === "service" && atMs === undefined && options.node === undefined
    if (!(thrown instanceof ForbiddenError) || !hasEvents) throw thrown
    return showTeamHistory(target.name, fromMs, options, thrown)
  })
}

/** The user may have taken the time from another machine. */
const maxAheadMs = 60_000

async function showHistory(
  target: CommandTarget,
  options: HistoryOptions,
  fromMs: number,
  atMs: number | undefined,
): Promise<number> {
  const { name } = target
  const names = await resolveSubjects(target, options)
  const address = atMs === undefined ? parseIp(name ?? "") : undefined
  const tenures = address === undefined ? [] : await readTenures(address, options)
  if (tenures.length > 0 && !isStructuredOutput(options.output)) print(`${formatTenures(tenures)}\n`)

  return withDaemons(options, async ({ daemons, missing }) => {
    if (daemons.length + missing.length === 0) throw new UserError("No controller or speaker found.")
    // With --at, fetch the whole history, because the state at that time is rebuilt from all entries.
    const { listEntries, responses, silent, subjects } = await queryHistories(
      atMs === undefined ? names : [],
      daemons,
      atMs === undefined ? { sinceMs: fromMs } : {},
    )

    const start = describeHistoryStart(responses.map(({ history }) => history))
    if (start !== undefined && !isStructuredOutput(options.output)) printError(start)
    const errors = [...missing, ...silent]
    if (atMs !== undefined) {
      for (const error of errors) printError(`troupe: ${error}`)
      const moment = reconstructMoment(listEntries(responses), listCoverage(responses), atMs)
      return printMoment(selectSubjects(moment, names), atMs, errors.length > 0, options.output)
    }

    const listNews = (some: readonly PackedHistory[]) => listEntries(some).filter((entry) => !isBookkeeping(entry))
    const entries = listNews(responses)
    const samples = responses.flatMap((response) => [...listNews([response]).take(1)])
    const items = [tenures.map(toTenureEntry), entries].values().flatMap<object>((list) => list)
    if (isStructuredOutput(options.output)) await printItems(options.output, items, options.follow === true)
    else if (samples.length > 0) await printPages(formatHistoryPages(entries, samples))
    else printError(`No entries${name === undefined ? "" : ` for ${name}`} since ${formatLocalTime(fromMs)}`)

    for (const error of errors) printError(`troupe: ${error}`)
    if (options.follow === true) await followHistories(responses, subjects, options.output)
    return errors.length > 0 ? exitCode.unknown : exitCode.ok
  })
}

async function printItems(output: "json" | "yaml", items: Iterable<object>, isStream: boolean): Promise<void> {
  if (!isStream) return printStructuredList(output, items)
  for (const item of items) {
    printStreamItem(output, item)
    await waitForReader()
  }
}

async function printPages(pages: Iterable<string>): Promise<void> {
  for (const page of pages) {
    print(page)
    await waitForReader()
  }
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

interface QueryResult extends Histories<PackedHistory> {
  /** Merges the wanted entries of these responses. */
  readonly listEntries: (responses: readonly PackedHistory[]) => IteratorObject<SourcedHistoryEntry>
  /** The names that the user filtered the history by. For a Service, its IP addresses are included too. */
  readonly subjects: readonly string[]
}

async function queryHistories(
  subjects: readonly string[],
  daemons: readonly Daemon[],
  since: { readonly sinceMs?: number },
): Promise<QueryResult> {
  const first = await reduceHistories(daemons, { subjects, ...since }, packHistory)
  const more = subjects.length === 0 ? [] : expandToAddresses(subjects, mergePacked(first.responses))
  if (more.length === subjects.length) return { ...first, listEntries: mergePacked, subjects }

  const second = await reduceHistories(daemons, { subjects: more, ...since }, packHistory)
  // Other Services may share these addresses, or have had them.
  const isNamed = createServiceTest(subjects)
  const listEntries = (responses: readonly PackedHistory[]) =>
    mergePacked(responses).filter((entry) => !("service" in entry) || isNamed(entry.service))
  return { ...second, listEntries, subjects: more }
}

/** Keeps what concerns one of these addresses, Services, nodes or BGPPeers. */
function selectSubjects(moment: Moment, names: readonly string[]): Moment {
  if (names.length === 0) return moment
  const isNamed = createServiceTest(names)
  const addresses = [...moment.addresses].filter(([ip, { services, layer2 = "", bgp, routers }]) =>
    [ip, layer2, ...bgp, ...services, ...Object.keys(routers)].some(isNamed),
  )
  const sessions = moment.sessions.filter(({ node, peer, address }) => [node, peer, address].some(isNamed))
  return { ...moment, addresses: new Map(addresses), sessions }
}

/** Returns the exit code. */
function printMoment(moment: Moment, atMs: number, lacksDaemons: boolean, output: OutputFormat): number {
  const list = (wanted: string) => [...moment.speakers].flatMap(([node, state]) => (state === wanted ? node : []))
  const unknown = list("unknown")
  const isAnyKnown = unknown.length < moment.speakers.size
  const isComplete = isAnyKnown && unknown.length === 0 && !lacksDaemons
  if (isStructuredOutput(output)) {
    const known = isAnyKnown && {
      addresses: Object.fromEntries(moment.addresses),
      sessions: moment.sessions.flatMap(({ node, peer, state }) =>
        state === "unknown" ? [] : { node, peer, isUp: state === "up" },
      ),
      silent: list("silent"),
      stopped: list("stopped"),
    }
    printStructured(output, { complete: isComplete, unknownNodes: unknown, ...known })
  } else {
    const gap = isComplete ? undefined : describeGap(atMs, unknown, isAnyKnown)
    print(isAnyKnown ? describeMoment(moment, gap) : (gap ?? ""))
  }
  return isComplete ? exitCode.ok : exitCode.unknown
}
