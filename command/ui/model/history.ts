import { mergeHistories, type SourcedHistoryEntry } from "../../../actors/history/merge.ts"
import { reconstructMoment } from "../../../actors/history/moment.ts"
import { listSessionChanges } from "../../../actors/history/session-changes.ts"
import type { Coverage } from "../../../actors/history/speakers.ts"
import { trimEntries } from "../../../actors/history/trim.ts"
import { filterTimelineItems, groupTimelineItems, listTimelineItems } from "./events.ts"
import { listCoverage, tryFetchHistory, type HistoryResponse } from "../../admin/history.ts"
import { type Daemon, type FoundDaemons, OnlyMetallbError } from "../../admin/connect/daemons.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { estimateExhaustionMs } from "./forecast.ts"
import { LiveRecords } from "./live-records.ts"
import type { Timeline, ViewModel, BgpSessionHistory } from "./view-model.ts"
import { buildPastViewModel } from "./past-view-model.ts"

/** The event histories of all controllers and speakers, merged and kept up to date. */
export interface MergedHistory {
  /** Returns the entries, oldest first. */
  readonly entries: () => readonly SourcedHistoryEntry[]
  /** Returns the events that match a search: the latest, or those around `atMs`. */
  readonly getTimeline: (search: string, isExact?: boolean, atMs?: number, now?: ViewModel) => Timeline
  readonly present: LiveRecords
  /** Returns the cluster's view model as it was at `atMs`, a past time in Unix milliseconds. */
  readonly model: (atMs: number, now: ViewModel) => ViewModel
  readonly sessions: () => readonly BgpSessionHistory[]
  /** The subnets of each node's interfaces, by node name. */
  readonly subnets: ReadonlyMap<string, readonly string[]>
  /** Returns the estimated milliseconds until a pool has no free address, for each pool whose usage is growing. */
  readonly fullInMs: (now: ViewModel) => Readonly<Record<string, number>>
  readonly stop: () => void
}

/** The maximum number of history entries that are kept in memory, for all daemons together. */
const maxKept = 300_000
const maxGrouped = 10_000
const maxShown = 1_000
const maxFailures = 100
const maxSubnets = 100
/** The maximum number of daemons whose event history is watched. Each needs its own connection through the API server. */
const maxFollowed = 200
/** The number of daemons whose whole history is read at once. Each can send 4 MB. */
const firstReads = 16
const waitSeconds = 20
/** How long history entries are buffered, so that entries from different nodes can be sorted by time. */
const gatherMs = 50
/** How often the controller and speaker Pods are listed, to find new ones. */
const discoveryIntervalMs = 30_000
/** How soon the controller and speaker Pods are listed again after a history request fails. The Pod may have been replaced. */
const discoveryRetryMs = 2_000

/** Long-polls the histories of all daemons, and calls `onChange` after each batch of new entries. */
export function watchHistory(find: () => Promise<FoundDaemons>, onChange: () => void): MergedHistory {
  const present = new LiveRecords()
  const following = new Set<string>()
  /** For each daemon, the cursor from which its next history request continues. */
  const next = new Map<string, string>()
  /** Without its entries. It tells how far back the daemon's records reach. */
  const firstResponses = new Map<string, HistoryResponse>()
  /** When each daemon last answered, and when it last did before each failure. */
  const [lastHeardMs, heardMs] = [new Map<string, number>(), new Map<string, readonly number[]>()]
  const merged = new Set<string>()
  const errors = new Map<string, string>()
  const subnets = new Map<string, readonly string[]>()
  let missing: readonly string[] = []
  let entries: readonly SourcedHistoryEntry[] = []
  /** Set once older entries have been dropped. */
  let keptMs: number | undefined
  let pending: HistoryResponse[] = []
  /** The daemons that wait for their first read. */
  let unread = 0
  let flushTimer: NodeJS.Timeout | undefined
  let timer: NodeJS.Timeout | undefined
  /** Stops polling the daemons for their event histories, and aborts pending requests, which would keep the process alive. */
  const stopped = new AbortController()

  function scheduleDiscovery(delayMs: number): void {
    clearTimeout(timer)
    timer = setTimeout(() => void discover(), delayMs).unref()
  }

  async function discover(): Promise<void> {
    const found = await find().catch((thrown: Error): FoundDaemons => {
      const isMetallb = thrown instanceof OnlyMetallbError
      return {
        daemons: [],
        missing: [isMetallb ? "This cluster runs MetalLB, which keeps no history." : thrown.message],
      }
    })
    if (stopped.signal.aborted) return
    missing = found.missing
    scheduleDiscovery(found.daemons.length === 0 ? discoveryRetryMs : discoveryIntervalMs)
    const fresh = found.daemons.slice(0, maxFollowed).filter(({ name }) => !following.has(name))
    for (const { name } of fresh) following.add(name)
    // The readers share one queue, so that a dead node holds up only one of them.
    const queue = fresh.values()
    unread += fresh.length
    async function catchUp(): Promise<void> {
      for (const daemon of queue) {
        if (--unread === 0) scheduleFlush()
        await new Promise<void>((resolve) => void follow(daemon, resolve).then(resolve))
      }
    }
    await Promise.all(Array.from({ length: firstReads }, catchUp))
  }

  async function follow(daemon: Daemon, onCaughtUp: () => void): Promise<void> {
    const { name } = daemon
    while (!stopped.signal.aborted) {
      const after = next.get(name)
      if (after !== undefined) onCaughtUp()
      const response = await tryFetchHistory(
        daemon,
        omitUndefined({
          subjects: [],
          after,
          sinceMs: after === undefined ? keptMs : undefined,
          hasState: after === undefined && keptMs !== undefined,
          waitSeconds: after === undefined ? 0 : waitSeconds,
          signal: stopped.signal,
        }),
      )
      if (stopped.signal.aborted) break
      if (present.setRead(name, typeof response !== "string")) onChange()
      if (typeof response === "string") {
        if (!errors.has(name) && lastHeardMs.has(name))
          heardMs.set(name, [...(heardMs.get(name) ?? []), lastHeardMs.get(name) ?? 0].slice(-maxFailures))
        errors.set(name, response)
        scheduleDiscovery(discoveryRetryMs)
        break
      }
      errors.delete(name)
      lastHeardMs.set(name, response.requestedAtMs)
      if (!firstResponses.has(name))
        firstResponses.set(name, { ...response, history: { ...response.history, entries: [] } })
      next.set(name, response.history.next)
      // A host does not list the subnets of a link that is down.
      subnets.set(name, [...new Set([...response.history.subnets, ...(subnets.get(name) ?? [])])].slice(0, maxSubnets))
      if (response.history.entries.length === 0) continue
      pending.push(response)
      // A flush sorts all entries, so first reads wait until they have brought half as many, or the last has begun.
      const count = pending.reduce((sum, { history }) => sum + history.entries.length, 0)
      if (after !== undefined || unread === 0 || 2 * count >= entries.length) scheduleFlush()
    }
    following.delete(name)
  }

  function scheduleFlush(): void {
    if (pending.length > 0) flushTimer ??= setTimeout(flush, gatherMs)
  }

  function flush(): void {
    flushTimer = undefined
    const added = mergeHistories(pending)
    for (const { daemon } of pending) merged.add(daemon.name)
    pending = []
    const all = [...entries, ...added].sort((a, b) => a.atMs - b.atMs)
    entries = trimEntries(all, maxKept)
    if (entries === all) present.add(added, all)
    else {
      keptMs = Math.max(keptMs ?? -Infinity, entries[0]?.atMs ?? 0)
      present.reset(entries)
    }
    onChange()
  }

  function getCoverage(): readonly Coverage[] {
    return listCoverage([...firstResponses.values()]).map(({ name, fromMs }) => {
      const unmergedMs = pending.find(({ daemon }) => daemon.name === name)?.history.entries[0]?.atMs
      const untilMs = unmergedMs ?? (errors.has(name) ? lastHeardMs.get(name) : undefined)
      // Before the first merge, none of its entries count.
      const isMerged = merged.has(name) || unmergedMs === undefined
      return omitUndefined({
        name,
        fromMs: isMerged ? Math.max(fromMs, keptMs ?? fromMs) : Infinity,
        untilMs,
        heardMs: heardMs.get(name),
      })
    })
  }

  void discover()
  return {
    entries: () => entries,
    present,
    getTimeline(search, isExact, atMs = Infinity, now) {
      const items = listTimelineItems(entries)
      const found = search === "" ? items : filterTimelineItems(items, search, isExact, now)
      const events = groupTimelineItems(sliceAround(found, atMs, maxGrouped))
      return {
        events: sliceAround(events, atMs, maxShown).toReversed(),
        count: events.length + Math.max(0, found.length - maxGrouped),
        errors: [...missing, ...errors.values()],
        hasRecords: firstResponses.values().some(({ history }) => history.component === "speaker"),
      }
    },
    model: (atMs, now) => buildPastViewModel(reconstructMoment(entries, getCoverage(), atMs), atMs, now),
    sessions: () =>
      listSessionChanges(entries, getCoverage()).map(({ peer: router, ...rest }) => ({ ...rest, router })),
    subnets,
    fullInMs: (now) => estimateExhaustionMs(now, entries),
    stop() {
      stopped.abort()
      clearTimeout(timer)
    },
  }
}

/** Returns up to `count` items, of which half follow `atMs` if there are so many. They are sorted oldest first. */
function sliceAround<T extends { readonly atMs: number }>(
  items: readonly T[],
  atMs: number,
  count: number,
): readonly T[] {
  const end = Math.min(items.length, Math.max(count, items.findLastIndex((item) => item.atMs <= atMs) + count / 2))
  return items.slice(Math.max(0, end - count), end)
}
