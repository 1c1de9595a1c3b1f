import { burstIntervalMs } from "../../cluster/liveness/settings.ts"
import type { Ip } from "../../protocols/ip.ts"

/**
 * The schedule of gratuitous ARP and NDP announcements on an interface. As in MetalLB, a new address gets a burst at 0,
 * 1.1, 2.2, 3.3 and 4.4 seconds, in case frames are lost.
 */
export type AnnouncementBursts = ReadonlyMap<Ip, Burst>
interface Burst {
  readonly left: number
  readonly dueMs: number
  /** True if a single gratuitous ARP or NDP packet must be sent for the address now, in addition to the scheduled ones. */
  readonly hasExtra?: true
}

const burstsPerAddress = 5
/** The maximum number of addresses that are announced in one batch. ARP and NDP requests are answered between batches. */
const batchSize = 64

/** Schedules repeated gratuitous announcements for newly announced addresses, and cancels them for withdrawn addresses. */
export function updateBursts(
  bursts: AnnouncementBursts,
  oldAddresses: ReadonlySet<Ip>,
  newAddresses: ReadonlySet<Ip>,
  nowMs: number,
): AnnouncementBursts {
  const next = new Map(bursts)
  for (const ip of oldAddresses) if (!newAddresses.has(ip)) next.delete(ip)
  for (const ip of newAddresses) if (!oldAddresses.has(ip)) next.set(ip, { left: burstsPerAddress, dueMs: nowMs })
  return next
}

/** Schedules another series of gratuitous ARP or NDP packets for addresses that this node already announces. */
export function restartBursts(bursts: AnnouncementBursts, ips: readonly Ip[], nowMs: number): AnnouncementBursts {
  const next = new Map(bursts)
  // Restart each address's series of gratuitous ARP or NDP packets, but as if the first packet were already sent.
  // An address with a full series left counts as new and is sent first.
  // These repeats must not delay the addresses that really are new.
  for (const ip of ips) next.set(ip, { left: Math.max(burstsPerAddress - 1, bursts.get(ip)?.left ?? 0), dueMs: nowMs })
  return next
}

/** Queues one immediate gratuitous announcement for each address. Announcements that are already scheduled do not change. */
export function queueBursts(bursts: AnnouncementBursts, ips: readonly Ip[]): AnnouncementBursts {
  const next = new Map(bursts)
  for (const ip of ips) next.set(ip, { left: 0, dueMs: Infinity, ...bursts.get(ip), hasExtra: true })
  return next
}

/** Puts the next repeat for each address off until one interval from now. No announcement is dropped. */
export function postponeBursts(bursts: AnnouncementBursts, ips: readonly Ip[], nowMs: number): AnnouncementBursts {
  const next = new Map(bursts)
  for (const ip of ips) {
    const burst = bursts.get(ip)
    // One that is due has not been sent yet, and clients may be waiting for it.
    if (burst !== undefined && burst.dueMs > nowMs)
      next.set(ip, { ...burst, dueMs: Math.max(burst.dueMs, nowMs + burstIntervalMs) })
  }
  return next
}

/** Puts off every repeat, even one that is overdue. A new address is still announced at once. */
export function postponeRepeats(bursts: AnnouncementBursts, nowMs: number): AnnouncementBursts {
  const next = new Map(bursts)
  for (const [ip, burst] of bursts)
    if (burst.left < burstsPerAddress) next.set(ip, { ...burst, dueMs: Math.max(burst.dueMs, nowMs + burstIntervalMs) })
  return next
}

/**
 * Returns the addresses that are due for a gratuitous ARP or NDP packet, new addresses first, and the updated schedule.
 * Stops early if `trySend` returns false.
 */
export function takeDueAnnouncements(
  bursts: AnnouncementBursts,
  nowMs: number,
  repeatMs?: number,
  trySend: (ip: Ip) => boolean = () => true,
): { readonly due: readonly Ip[]; readonly bursts: AnnouncementBursts; readonly isLimited: boolean } {
  const due: Ip[] = []
  const next = new Map(bursts)
  for (const turn of ["new", "repeat"]) {
    for (const [ip, { left, dueMs, hasExtra }] of bursts) {
      if (due.length === batchSize) break
      const isDue = dueMs <= nowMs || hasExtra === true
      const kind = left === burstsPerAddress ? "new" : "repeat"
      if (!isDue || kind !== turn) continue
      if (!trySend(ip)) return { due, bursts: next, isLimited: true }
      due.push(ip)
      // Reinserting moves the address to the end of the queue.
      next.delete(ip)
      if (dueMs === Infinity) continue
      if (dueMs > nowMs) next.set(ip, { left, dueMs })
      else if (left > 1) next.set(ip, { left: left - 1, dueMs: nowMs + burstIntervalMs })
      else if (repeatMs !== undefined) next.set(ip, { left: 0, dueMs: nowMs + repeatMs })
    }
  }
  return { due, bursts: next, isLimited: false }
}

/** Returns the time until the next announcement, or undefined if none is scheduled. */
export function getNextBurstDelayMs(bursts: AnnouncementBursts, nowMs: number): number | undefined {
  if (bursts.size === 0) return undefined
  let firstMs = Number.POSITIVE_INFINITY
  for (const { dueMs, hasExtra } of bursts.values()) firstMs = Math.min(firstMs, hasExtra === true ? nowMs : dueMs)
  return Math.max(0, firstMs - nowMs)
}
