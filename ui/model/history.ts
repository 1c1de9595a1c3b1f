import { isAbout } from "../../actors/history/entry.ts"
import { mergeHistories, type SourcedEntry } from "../../actors/history/merge.ts"
import { reconstructState } from "../../actors/history/historical-state.ts"
import { toEvents } from "./events.ts"
import { addressesToo, askOne, type HeardHistory, ofService } from "../../admin/history.ts"
import type { Daemon, Found } from "../../admin/connect/daemons.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { fullInMs } from "./forecast.ts"
import type { Timeline, ViewModel, SessionHistory } from "./view-model.ts"
import { pastViewModel } from "./past-view-model.ts"

export interface FollowedHistory {
  /** The oldest first. */
  readonly newest: (count: number) => readonly SourcedEntry[]
  /** `about`: an address, a Service, a node or a router. Empty: everything. */
  readonly about: (name: string) => Timeline
  /** The cluster as it was. */
  readonly model: (atMs: number, now: ViewModel) => ViewModel
  readonly sessions: () => readonly SessionHistory[]
  /** By node, the subnets of its interfaces. */
  readonly subnets: ReadonlyMap<string, readonly string[]>
  /** In how many milliseconds each pool is full; without those that do not fill up. */
  readonly fullInMs: (now: ViewModel) => Readonly<Record<string, number>>
  readonly stop: () => void
}

/** So many entries are kept here, the newest. Each process keeps its own number of them. */
const maxKept = 300_000
const maxGrouped = 10_000
const maxShown = 1_000
/** Each is a connection of its own through the API server. */
const maxFollowed = 200
const waitSeconds = 20
/** What happens on several nodes at the same time is put into order. */
const gatherMs = 50
/** There may be new nodes. */
const lookAgainMs = 30_000
/** A Pod that does not answer may have been replaced by another one. */
const lookSoonMs = 2_000

/** Follows what all controllers and speakers write down. `heard` is told what happens from now on. */
export function followHistory(
  find: () => Promise<Found>,
  heard: (news: readonly SourcedEntry[]) => void,
): FollowedHistory {
  const beganMs = Date.now()
  const following = new Set<string>()
  /** By the name of a process, the `next` of its last answer. */
  const next = new Map<string, string>()
  const silent = new Map<string, string>()
  const subnets = new Map<string, readonly string[]>()
  let missing: readonly string[] = []
  let told: readonly SourcedEntry[] = []
  let news: HeardHistory[] = []
  let timer: NodeJS.Timeout | undefined
  /** Ends the questions as well: one that waits for an answer keeps the program running. */
  const stopped = new AbortController()

  function lookIn(delayMs: number): void {
    clearTimeout(timer)
    timer = setTimeout(() => void look(), delayMs).unref()
  }

  async function look(): Promise<void> {
    const found = await find().catch((thrown: Error): Found => ({ daemons: [], missing: [thrown.message] }))
    if (stopped.signal.aborted) return
    missing = found.missing
    lookIn(found.daemons.length === 0 ? lookSoonMs : lookAgainMs)
    for (const daemon of found.daemons.slice(0, maxFollowed)) if (!following.has(daemon.name)) void follow(daemon)
  }

  async function follow(daemon: Daemon): Promise<void> {
    const { name } = daemon
    following.add(name)
    while (!stopped.signal.aborted) {
      const after = next.get(name)
      const answer = await askOne(
        daemon,
        omitUndefined({ about: [], after, waitSeconds: after === undefined ? 0 : waitSeconds, signal: stopped.signal }),
      )
      if (stopped.signal.aborted) break
      if (typeof answer === "string") {
        silent.set(name, answer)
        lookIn(lookSoonMs)
        break
      }
      silent.delete(name)
      next.set(name, answer.history.next)
      subnets.set(name, answer.history.subnets ?? [])
      if (answer.history.entries.length === 0) continue
      if (news.length === 0) setTimeout(take, gatherMs)
      news.push(answer)
    }
    following.delete(name)
  }

  function take(): void {
    const merged = mergeHistories(news)
    news = []
    told = [...told, ...merged].toSorted((a, b) => a.atMs - b.atMs).slice(-maxKept)
    heard(merged.filter(({ atMs }) => atMs > beganMs))
  }

  void look()
  return {
    newest: (count) => told.slice(-count),
    about(name) {
      const found = name === "" ? told : toldAbout(name, told)
      const events = toEvents(found.slice(-maxGrouped))
      return {
        events: events.slice(-maxShown).toReversed(),
        count: events.length + Math.max(0, found.length - maxGrouped),
        errors: [...missing, ...silent.values()],
      }
    },
    model: (atMs, now) => pastViewModel(reconstructState(told, atMs), atMs, now),
    sessions: () => sessionsIn(told),
    subnets,
    fullInMs: ({ pools, atMs }) =>
      omitUndefined(Object.fromEntries(pools.map((pool) => [pool.name, fullInMs(pool, told, atMs)]))),
    stop() {
      stopped.abort()
      clearTimeout(timer)
    },
  }
}

function toldAbout(name: string, told: readonly SourcedEntry[]): readonly SourcedEntry[] {
  const names = addressesToo(name, told)
  return ofService(name, told).filter((entry) => entry.by === name || isAbout(entry, names))
}

function sessionsIn(told: readonly SourcedEntry[]): readonly SessionHistory[] {
  const sessions = new Map<string, { node: string; router: string; changes: { atMs: number; up: boolean }[] }>()
  for (const { atMs, by: node, ...entry } of told) {
    if (entry.what === "session-up" || entry.what === "session-down") {
      const key = `${node} ${entry.peer}`
      const session = sessions.get(key) ?? { node, router: entry.peer, changes: [] }
      session.changes.push({ atMs, up: entry.what === "session-up" })
      sessions.set(key, session)
    } else if (entry.what === "started")
      // With the speaker before this one its sessions went, and nobody could write that down.
      for (const session of sessions.values())
        if (session.node === node && session.changes.at(-1)?.up === true) session.changes.push({ atMs, up: false })
  }
  return [...sessions.values()]
}
