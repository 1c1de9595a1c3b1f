import { estimateClockOffsetMs, type FetchedHistory, type SourcedHistoryEntry } from "../../actors/history/merge.ts"
import type { History } from "../../actors/history/messages.ts"
import type { Coverage } from "../../actors/history/speakers.ts"
import { UserError } from "../../common/user-error.ts"
import { fetchHistory, type HistoryFetchOptions } from "./connect/debug-client.ts"
import { askEach } from "./connect/ask-each.ts"
import type { Daemon } from "./connect/daemons.ts"
import { selectMentions } from "../../actors/history/entry.ts"

/** The event history fetched from one daemon, with the times at which the fetch started and ended. */
export interface HistoryResponse extends FetchedHistory {
  readonly daemon: Daemon
  readonly history: History
}

/** The event histories fetched from controllers and speakers, and an error for each daemon that did not respond. */
export interface Histories<Response = HistoryResponse> {
  readonly responses: readonly Response[]
  /** One error for each daemon that did not respond. */
  readonly silent: readonly string[]
}

/** The maximum number of names in the filter of a history request. With more, the CLI fetches all entries and filters them. */
const maxNamesInUrl = 40

/** Fetches the entries for `troupe history` from each daemon. Also returns an error message for each daemon that fails. */
export const fetchHistories = (daemons: readonly Daemon[], query: HistoryFetchOptions): Promise<Histories> =>
  reduceHistories(daemons, query, (response) => response)

/** Like `fetchHistories`, but keeps only what `reduce` makes of each response. */
export async function reduceHistories<Reduced extends object>(
  daemons: readonly Daemon[],
  query: HistoryFetchOptions,
  reduce: (response: HistoryResponse) => Reduced,
): Promise<Histories<Reduced>> {
  const responses: Reduced[] = []
  const silent: string[] = []
  async function read(daemon: Daemon): Promise<Reduced | string> {
    const answer = await tryFetchHistory(daemon, query)
    return typeof answer === "string" ? answer : reduce(answer)
  }

  for await (const answer of askEach(daemons, read))
    if (typeof answer === "string") silent.push(answer)
    else responses.push(answer)
  return { responses, silent }
}

/** Returns since when each speaker has records, by this machine's clock. Only a speaker knows what it has announced. */
export const listCoverage = (responses: readonly Omit<HistoryResponse, "daemon">[]): readonly Coverage[] =>
  responses.flatMap(({ history: { component, name, nowMs, oldestMs = nowMs }, ...timing }) =>
    component === "speaker" ? { name, fromMs: oldestMs - estimateClockOffsetMs(nowMs, timing) } : [],
  )

/** Whether a controller leads. It is `unconfirmed` if only standbys have responded, but not every controller has. */
export type LeaderState = "leads" | "none" | "unconfirmed"

/** Combines what the controllers among `daemons` say about themselves. Returns undefined if none says anything. */
export function assessLeader(
  daemons: readonly Daemon[],
  responses: readonly HistoryResponse[],
): LeaderState | undefined {
  const answers = responses.flatMap(({ history }) => history.leader ?? [])
  if (answers.length === 0) return undefined
  if (answers.includes(true)) return "leads"
  return answers.length === daemons.filter(({ component }) => component === "controller").length
    ? "none"
    : "unconfirmed"
}

/** Reads one daemon's history. Returns an error message if that fails. */
export async function tryFetchHistory(daemon: Daemon, query: HistoryFetchOptions): Promise<HistoryResponse | string> {
  try {
    if (query.subjects.length <= maxNamesInUrl) return { daemon, ...(await fetchHistory(daemon.at, query)) }
    const all = await fetchHistory(daemon.at, { ...query, subjects: [] })
    const entries = all.history.entries.flatMap((entry) => selectMentions(entry, query.subjects) ?? [])
    return { daemon, ...all, history: { ...all.history, entries } }
  } catch (thrown) {
    if (!(thrown instanceof UserError)) throw thrown
    return `${daemon.name || "the daemon"}: ${thrown.message}`
  }
}

/** Returns the names and the IP addresses of the Services with those names, as search terms for the event history. */
export function expandToAddresses(names: readonly string[], entries: Iterable<SourcedHistoryEntry>): readonly string[] {
  const isNamed = createServiceTest(names)
  const subjects = new Set(names)
  // Collect the Service's addresses, because layer 2 events mention only the address and not the Service.
  for (const entry of entries)
    if ("service" in entry && "ips" in entry && isNamed(entry.service)) for (const ip of entry.ips) subjects.add(ip)
  return [...subjects]
}

/** Returns a test for the keys of the Services that have one of these names, with or without their namespace. */
export function createServiceTest(names: readonly string[]): (key: string) => boolean {
  const wanted = new Set(names)
  return (key) => wanted.has(key) || wanted.has(key.slice(key.indexOf("/") + 1))
}
