import type { HistoryEntry } from "./entry.ts"
import type { History } from "./messages.ts"

/** A history entry with its source. `by` is the speaker's node or the controller's Pod. */
export type SourcedHistoryEntry = HistoryEntry &
  Pick<History, "component"> & {
    readonly by: string
    /** Set by `markStandIns`. */
    readonly isStandIn?: true
  }

/** One daemon's history, with the request times that are needed to estimate its clock offset. */
export interface FetchedHistory {
  readonly history: Pick<History, "component" | "name" | "nowMs" | "entries">
  /** When the client requested the event history, in Unix milliseconds on the client's clock. */
  readonly requestedAtMs: number
  /** When the client received the event history, in Unix milliseconds on the client's clock. */
  readonly receivedAtMs: number
}

/**
 * Merges the histories of several daemons, oldest entry first, and converts their timestamps to this machine's clock.
 * Also corrects the order of related entries that clock skew has swapped.
 */
export function mergeHistories(histories: readonly FetchedHistory[]): readonly SourcedHistoryEntry[] {
  const entries = histories.flatMap(listSourcedEntries).toSorted((a, b) => a.atMs - b.atMs)
  return [...sortCausesFirst(entries.values())]
}

/** Returns one daemon's entries with their source, and with times on this machine's clock. */
export function listSourcedEntries({ history, ...timing }: FetchedHistory): readonly SourcedHistoryEntry[] {
  const aheadMs = estimateClockOffsetMs(history.nowMs, timing)
  const { component, name: by } = history
  return history.entries.map((entry) => ({ ...entry, atMs: entry.atMs - aheadMs, component, by }))
}

/** Estimates how far a daemon's clock is ahead of the client's. Returns 0 if the offset is within the round-trip time. */
export function estimateClockOffsetMs(
  nowMs: number,
  { requestedAtMs, receivedAtMs }: Pick<FetchedHistory, "requestedAtMs" | "receivedAtMs">,
): number {
  if (nowMs >= requestedAtMs && nowMs <= receivedAtMs) return 0
  return Math.round(nowMs - (requestedAtMs + receivedAtMs) / 2)
}

/** Upper bound of the skew between clocks synchronized by NTP. */
const maxSkewMs = 100

/**
 * Reorders handover events that clock skew has swapped.
 * A handover is make-before-break, so the new node's start belongs before the old node's stop, and gets its time.
 */
export function* sortCausesFirst(
  entries: Iterator<SourcedHistoryEntry, undefined>,
): Generator<SourcedHistoryEntry, undefined> {
  const ahead: SourcedHistoryEntry[] = []
  function peek(index: number): SourcedHistoryEntry | undefined {
    const next = index < ahead.length ? undefined : entries.next().value
    if (next !== undefined) ahead.push(next)
    return ahead[index]
  }

  for (let effect = peek(0); effect !== undefined; effect = peek(0)) {
    ahead.shift()
    if (effect.type === "handed-back" || effect.type === "handed-over") {
      let cause = 0
      while ((peek(cause)?.atMs ?? Infinity) <= effect.atMs + maxSkewMs && !isClaim(ahead[cause], effect)) cause++
      const [claim] = isClaim(ahead[cause], effect) ? ahead.splice(cause, 1) : []
      if (claim !== undefined) yield { ...claim, atMs: effect.atMs }
    }
    yield effect
  }
}

const isClaim = (
  entry: SourcedHistoryEntry | undefined,
  { to, ips }: Extract<SourcedHistoryEntry, { readonly type: "handed-back" | "handed-over" }>,
) =>
  entry !== undefined &&
  entry.by === to &&
  (entry.type === "taken-over" || (entry.type === "announcement-started" && entry.protocol === "layer2")) &&
  entry.ips.some((ip) => ips.includes(ip))
