import type { Ip } from "../ip.ts"
import { type Prefix, prefixContains, toEnclosingPrefix } from "../prefix.ts"
import type { RouterAdvertisement } from "./router-discovery.ts"

/** A prefix, and the link-local address of a router that advertises it. */
interface RouterPrefix {
  readonly prefix: Prefix
  readonly router: Ip
}

export interface TrackerSettings {
  /** Advertised prefixes are cut to this length. Shorter ones are refused. */
  readonly length: number
  readonly within: readonly Prefix[]
  /** The prefix that is in use. */
  readonly known?: RouterPrefix
  /** If true, another router may replace a silent one. */
  readonly isRouterGone?: boolean
}

interface Entry extends RouterPrefix {
  /** Infinity for a prefix that was learned before this tracker started, until it is advertised. */
  readonly preferredUntilMs: number
  readonly isOnLink: boolean
  /** The number of solicitations since the router's last advertisement. */
  readonly unanswered: number
  /** The number of solicitations that were answered with this prefix, since any router last advertised the one in use. */
  readonly answers: number
  /** The number of solicited advertisements in a row that lacked the prefix. Absent if the last advertisement had it. */
  readonly misses?: number
}

/** Chooses one prefix from Router Advertisements, and follows it when the network is renumbered (RFC 8978). */
export interface PrefixTracker {
  readonly settings: TrackerSettings
  readonly current?: RouterPrefix | undefined
  readonly entries: readonly Entry[]
  /** The number of prefixes that did not fit into `entries`. */
  readonly dropped: number
  /** When to ask whether the router of `current` is still there. All times are monotonic. */
  readonly checkMs: number
  readonly changedMs: number
  readonly solicitedMs: number
  /** The number of solicitations since the choice was last beyond doubt. */
  readonly solicitations: number
}

export type TrackerEvent =
  | { readonly kind: "configure"; readonly settings: TrackerSettings }
  | { readonly kind: "received"; readonly advertisement: RouterAdvertisement }
  /** Due once a second. */
  | { readonly kind: "timer" }

const maxEntries = 32
const maxMisses = 3
/** Any host can advertise in a router's name. So a prefix counts only after it was in the answers to this many solicitations. */
const minAnswers = { first: 1, change: 3 }
const changeIntervalMs = 60_000
/** RFC 4861 §10 gives the first interval. After five solicitations, the second one applies. */
const solicitIntervalsMs = [4_000, 60_000] as const
/** A router that is unplugged withdraws nothing, and its prefix may be valid for weeks. */
const checkIntervalMs = 300_000

export const idleTracker: PrefixTracker = {
  settings: { length: 64, within: [] },
  entries: [],
  dropped: 0,
  checkMs: 0,
  changedMs: Number.NEGATIVE_INFINITY,
  solicitedMs: Number.NEGATIVE_INFINITY,
  solicitations: 0,
}

/** Returns true if a prefix has the configured length and lies in `within`. */
export const isPrefixAllowed = ({ length, within }: TrackerSettings, prefix: Prefix): boolean =>
  prefix.length === length && within.some((outer) => outer.length <= length && prefixContains(outer, prefix.address))

/** Returns the next state, and whether to send a Router Solicitation. */
export function stepTracker(before: PrefixTracker, event: TrackerEvent, nowMs: number): [PrefixTracker, boolean] {
  if (event.kind === "configure") return [configure(before, event.settings), false]
  if (event.kind === "received") return [choose(receive(before, event.advertisement, nowMs), nowMs), false]
  const tracker = choose(before, nowMs)
  const { current, solicitations, solicitedMs, checkMs } = tracker
  const own = findCurrent(tracker)
  const isCertain = own !== undefined && own.misses === undefined && isAlive(tracker, own, nowMs)
  if (isCertain && nowMs < checkMs) return [{ ...tracker, solicitations: 0 }, false]
  if (nowMs - solicitedMs < solicitIntervalsMs[solicitations < 5 ? 0 : 1]) return [tracker, false]
  const entries = tracker.entries
    .map((entry) => ({ ...entry, unanswered: entry.unanswered + 1 }))
    .filter((entry) => isSame(entry, current) || !isSilent(entry))
  return [{ ...tracker, entries, solicitedMs: nowMs, solicitations: solicitations + 1 }, true]
}

/** Returns what is wrong with the current prefix. `asking` means that it is too early to tell. */
export function findPrefixProblem(tracker: PrefixTracker, nowMs: number): "asking" | "silent" | "unusable" | undefined {
  const own = findCurrent(tracker)
  if (own === undefined) return tracker.solicitations > maxMisses ? "silent" : "asking"
  if (isSilent(own)) return "silent"
  if (!isAlive(tracker, own, nowMs)) return "unusable"
  return own.preferredUntilMs === Number.POSITIVE_INFINITY ? "asking" : undefined
}

type PrefixRefusal = "withdrawn" | "deprecated" | "off-link" | "too-short" | "outside"

/** Returns the prefixes of the routers that answer, usable ones first. */
export function listAdvertised(
  tracker: PrefixTracker,
  nowMs: number,
): readonly (RouterPrefix & { readonly refusal: PrefixRefusal | undefined })[] {
  return tracker.entries
    .filter((entry) => !isSilent(entry))
    .map((entry) => ({ prefix: entry.prefix, router: entry.router, refusal: findRefusal(tracker, entry, nowMs) }))
    .sort(
      (a, b) =>
        Number(!b.refusal) - Number(!a.refusal) || (a.prefix.text + a.router < b.prefix.text + b.router ? -1 : 1),
    )
}

function findRefusal({ settings }: PrefixTracker, entry: Entry, nowMs: number): PrefixRefusal | undefined {
  if ((entry.misses ?? 0) >= maxMisses) return "withdrawn"
  if (entry.preferredUntilMs <= nowMs) return "deprecated"
  if (!entry.isOnLink) return "off-link"
  if (entry.prefix.length < settings.length) return "too-short"
  return isPrefixAllowed(settings, entry.prefix) ? undefined : "outside"
}

const isSame = (a: RouterPrefix, b: RouterPrefix | undefined) =>
  a.prefix.text === b?.prefix.text && a.router === b.router

const findCurrent = ({ entries, current }: PrefixTracker) => entries.find((entry) => isSame(entry, current))

/** The last solicitation may still be answered. */
const isSilent = ({ unanswered }: Entry) => unanswered > maxMisses

const isAlive = (tracker: PrefixTracker, entry: Entry, nowMs: number) =>
  !isSilent(entry) && findRefusal(tracker, entry, nowMs) === undefined

function configure(tracker: PrefixTracker, settings: TrackerSettings): PrefixTracker {
  const { known } = settings
  if (known === undefined || isSame(known, tracker.settings.known) || isSame(known, tracker.current))
    return { ...tracker, settings }
  const entries = [{ ...known, preferredUntilMs: Number.POSITIVE_INFINITY, isOnLink: true, unanswered: 0, answers: 0 }]
  return { ...tracker, settings, current: known, entries, checkMs: 0, solicitations: 0 }
}

function receive(tracker: PrefixTracker, advertisement: RouterAdvertisement, nowMs: number): PrefixTracker {
  const { router } = advertisement
  const heard = readPrefixes(tracker, advertisement, nowMs)
  const all = [...keepUnheard(tracker, router, heard), ...heard.values()]

  all.sort((a, b) => rankEntry(tracker, a, nowMs) - rankEntry(tracker, b, nowMs))
  let entries = all.slice(0, maxEntries)
  const dropped = tracker.dropped + all.length - entries.length

  // While any router advertises the prefix in use, no other prefix collects the answers that would let it take over.
  const used = tracker.current && heard.get(tracker.current.prefix.text)
  if (used !== undefined && isAlive(tracker, used, nowMs))
    entries = entries.map((entry) => (entry.prefix.text === used.prefix.text ? entry : { ...entry, answers: 0 }))

  return { ...tracker, entries, dropped, ...planSolicitations(tracker, router, entries, nowMs) }
}

/** Returns a fresh entry for each advertised prefix, by the prefix's text. */
function readPrefixes(
  tracker: PrefixTracker,
  { router, prefixes }: RouterAdvertisement,
  nowMs: number,
): ReadonlyMap<string, Entry> {
  // Of the prefixes that are cut to the same one, the best comes last.
  const sorted = prefixes.toSorted(
    (a, b) => Number(a.isOnLink) - Number(b.isOnLink) || a.preferredSeconds - b.preferredSeconds,
  )

  const heard = new Map<string, Entry>()
  for (const { prefix: whole, preferredSeconds, isOnLink } of sorted) {
    const prefix = toEnclosingPrefix(whole.address, Math.min(whole.length, tracker.settings.length))
    const old = tracker.entries.find((entry) => isSame(entry, { prefix, router }))
    heard.set(prefix.text, {
      prefix,
      router,
      preferredUntilMs: nowMs + preferredSeconds * 1_000,
      isOnLink,
      unanswered: 0,
      answers: old === undefined ? 0 : old.answers + Number(old.unanswered > 0),
    })
  }
  return heard
}

/** Returns the entries that stay although the router did not advertise them: those of other routers, and the one in use. */
function keepUnheard(
  { entries, current }: PrefixTracker,
  router: Ip,
  heard: ReadonlyMap<string, Entry>,
): readonly Entry[] {
  return entries.flatMap((entry) => {
    if (entry.router !== router) return entry
    if (heard.has(entry.prefix.text) || !isSame(entry, current)) return []
    // An unsolicited advertisement may hold only some prefixes (RFC 4861 §6.2.3). So it only starts the solicitations.
    return { ...entry, unanswered: 0, misses: (entry.misses ?? 0) + Number(entry.unanswered > 0) }
  })
}

/** If there are too many entries, those with the highest number are dropped. */
function rankEntry(tracker: PrefixTracker, entry: Entry, nowMs: number): number {
  const { current } = tracker
  if (isSame(entry, current)) return 0
  if (!isAlive(tracker, entry, nowMs)) return 3
  return entry.router === current?.router ? 1 : 2
}

/** Decides when to ask again, after the router's advertisement has changed the tracker's entries to `entries`. */
function planSolicitations(
  tracker: PrefixTracker,
  router: Ip,
  entries: readonly Entry[],
  nowMs: number,
): Pick<PrefixTracker, "solicitations" | "checkMs"> {
  const { current } = tracker
  // After a new prefix, the known router is asked quickly again, however long it was away.
  const hasNews = entries.some((entry) => entry.router === router && !tracker.entries.some((old) => isSame(old, entry)))
  const hasChoice = current !== undefined || entries.some((entry) => isAlive(tracker, entry, nowMs))
  const solicitations = hasNews && hasChoice ? 0 : tracker.solicitations

  if (router === current?.router) return { solicitations, checkMs: nowMs + checkIntervalMs }
  return { solicitations, checkMs: hasNews ? nowMs : tracker.checkMs }
}

/** A second prefix beside a living one changes nothing (RFC 6104). Without a candidate, the prefix stays. */
function choose(tracker: PrefixTracker, nowMs: number): PrefixTracker {
  const { current, settings, changedMs } = tracker
  const own = findCurrent(tracker)
  if ((own && isAlive(tracker, own, nowMs)) || nowMs - changedMs < changeIntervalMs) return tracker
  const needed = current === undefined ? minAnswers.first : minAnswers.change
  const alive = tracker.entries.filter((entry) => entry.answers >= needed && isAlive(tracker, entry, nowMs))
  const isOpen = own === undefined || !isPrefixAllowed(settings, own.prefix) || (settings.isRouterGone && isSilent(own))
  const chosen =
    alive.find(({ router }) => router === current?.router) ??
    (isOpen ? (alive.find(({ prefix }) => prefix.text === current?.prefix.text) ?? alive[0]) : undefined)
  if (chosen === undefined) return tracker
  const { prefix, router } = chosen
  const entries = tracker.entries.map((entry) => ({ ...entry, answers: 0 }))
  return { ...tracker, entries, current: { prefix, router }, changedMs: current ? nowMs : changedMs }
}
