import type { Ip } from "../ip.ts"
import { type Prefix, prefixContains, toEnclosingPrefix } from "../prefix.ts"
import type { RouterAdvertisement } from "./router-discovery.ts"

/** A prefix, and the link-local address of a router that advertises it. */
interface RouterPrefix {
  readonly prefix: Prefix
  readonly router: Ip
}

export interface TrackerSettings {
  /** Advertised prefixes are cut to this length. Shorter ones are ignored. */
  readonly length: number
  readonly within: readonly Prefix[]
  /** The prefix that is in use. */
  readonly known?: RouterPrefix
}

interface Entry extends RouterPrefix {
  readonly preferredUntilMs: number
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
  /** When the router of `current` was last heard. All times are monotonic. */
  readonly heardMs: number
  readonly changedMs: number
  readonly solicitedMs: number
  /** The number of solicitations since the choice was last beyond doubt. */
  readonly solicitations: number
  /** True from a solicitation until the router of `current` answers. */
  readonly isAwaiting: boolean
}

export type TrackerEvent =
  | { readonly kind: "configure"; readonly settings: TrackerSettings }
  | { readonly kind: "received"; readonly advertisement: RouterAdvertisement }
  /** Due once a second. */
  | { readonly kind: "timer" }

const maxEntries = 32
const maxMisses = 3
const changeIntervalMs = 60_000
/** RFC 4861 §10 gives the first interval. After five solicitations, the second one applies. */
const solicitIntervalsMs = [4_000, 60_000] as const
/** The lifetime of a prefix that was learned before this tracker started. It is radvd's default. */
const assumedLifetimeMs = 4 * 3_600_000
/** How long a router must be silent before another router's prefix replaces its own. A reboot takes less. */
const routerGoneMs = 600_000

export const idleTracker: PrefixTracker = {
  settings: { length: 64, within: [] },
  entries: [],
  dropped: 0,
  heardMs: 0,
  changedMs: Number.NEGATIVE_INFINITY,
  solicitedMs: Number.NEGATIVE_INFINITY,
  solicitations: 0,
  isAwaiting: false,
}

/** Returns true if a prefix has the configured length and lies in `within`. */
export const isPrefixAllowed = ({ length, within }: TrackerSettings, prefix: Prefix): boolean =>
  prefix.length === length && within.some((outer) => outer.length <= length && prefixContains(outer, prefix.address))

/** Returns the next state, and whether to send a Router Solicitation. */
export function stepTracker(before: PrefixTracker, event: TrackerEvent, nowMs: number): [PrefixTracker, boolean] {
  if (event.kind === "configure") return [configure(before, event.settings, nowMs), false]
  if (event.kind === "received") return [choose(receive(before, event.advertisement, nowMs), nowMs), false]
  const tracker = choose(before, nowMs)
  const { current, entries, solicitations, solicitedMs } = tracker
  const own = entries.find((entry) => isSame(entry, current))
  const isCertain = own !== undefined && own.misses === undefined && isAlive(tracker, own, nowMs)
  if (isCertain && solicitedMs > Number.NEGATIVE_INFINITY) return [{ ...tracker, solicitations: 0 }, false]
  if (nowMs - solicitedMs < solicitIntervalsMs[solicitations < 5 ? 0 : 1]) return [tracker, false]
  return [{ ...tracker, solicitedMs: nowMs, solicitations: solicitations + 1, isAwaiting: true }, true]
}

const isSame = (a: RouterPrefix, b: RouterPrefix | undefined) =>
  a.prefix.text === b?.prefix.text && a.router === b.router

const isAlive = ({ settings }: PrefixTracker, { prefix, preferredUntilMs, misses = 0 }: Entry, nowMs: number) =>
  preferredUntilMs > nowMs && misses < maxMisses && isPrefixAllowed(settings, prefix)

function configure(tracker: PrefixTracker, settings: TrackerSettings, nowMs: number): PrefixTracker {
  const { known } = settings
  if (known === undefined || isSame(known, tracker.settings.known) || isSame(known, tracker.current))
    return { ...tracker, settings }
  const entries = [{ ...known, preferredUntilMs: nowMs + assumedLifetimeMs }]
  return { ...tracker, settings, current: known, entries, heardMs: nowMs }
}

function receive(tracker: PrefixTracker, { router, prefixes }: RouterAdvertisement, nowMs: number): PrefixTracker {
  const { settings, current, isAwaiting } = tracker
  const isOwn = router === current?.router
  const heard = new Map<string, Entry>()
  for (const advertised of prefixes.toSorted((a, b) => a.preferredSeconds - b.preferredSeconds)) {
    const prefix = toEnclosingPrefix(advertised.prefix.address, settings.length)
    if (advertised.prefix.length < settings.length || !isPrefixAllowed(settings, prefix)) continue
    heard.set(prefix.text, { prefix, router, preferredUntilMs: nowMs + advertised.preferredSeconds * 1_000 })
  }
  const others = tracker.entries.flatMap((entry) => {
    if (entry.router !== router) return entry
    if (heard.has(entry.prefix.text) || !isSame(entry, current)) return []
    // An unsolicited advertisement may hold only some prefixes (RFC 4861 §6.2.3). So it only starts the solicitations.
    return { ...entry, misses: (entry.misses ?? 0) + Number(isAwaiting) }
  })
  const rank = (entry: Entry) => (isSame(entry, current) ? 0 : entry.router === current?.router ? 1 : 2)
  const all = [...others, ...heard.values()]
    .filter((entry) => isSame(entry, current) || entry.preferredUntilMs > nowMs)
    .sort((a, b) => rank(a) - rank(b))
  const dropped = tracker.dropped + Math.max(0, all.length - maxEntries)
  const next = { ...tracker, entries: all.slice(0, maxEntries), dropped }
  if (!isOwn) return next
  // A router with a new prefix is asked quickly again, however long it was away.
  const hasNews = next.entries.some(
    (entry) => entry.router === router && !tracker.entries.some((old) => isSame(old, entry)),
  )
  const solicitations = hasNews ? 0 : tracker.solicitations
  return { ...next, heardMs: nowMs, isAwaiting: false, solicitations }
}

/** A second prefix beside a living one changes nothing (RFC 6104). Without a candidate, the prefix stays. */
function choose(tracker: PrefixTracker, nowMs: number): PrefixTracker {
  const { current, settings, heardMs, changedMs } = tracker
  const alive = tracker.entries.filter((entry) => isAlive(tracker, entry, nowMs))
  if (alive.some((entry) => isSame(entry, current)) || nowMs - changedMs < changeIntervalMs) return tracker
  const isOpen = current === undefined || !isPrefixAllowed(settings, current.prefix) || nowMs - heardMs >= routerGoneMs
  const chosen =
    alive.find(({ router }) => router === current?.router) ??
    (isOpen ? (alive.find(({ prefix }) => prefix.text === current?.prefix.text) ?? alive[0]) : undefined)
  if (chosen === undefined) return tracker
  const { prefix, router } = chosen
  return { ...tracker, current: { prefix, router }, heardMs: nowMs, changedMs: current ? nowMs : changedMs }
}
