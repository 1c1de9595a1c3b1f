import { burstIntervalMs } from "../../cluster/liveness/settings.ts"
import type { Ip } from "../../protocols/ip.ts"

/**
 * The schedule of gratuitous ARP and NDP announcements on an interface. As in MetalLB, a new address gets a burst at 0,
 * 1.1, 2.2, 3.3 and 4.4 seconds, in case frames are lost. The functions here change it in place and return it, because a copy
 * for each batch would keep the thread from answering.
 */
export type AnnouncementBursts = Map<Ip, Burst>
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
  for (const ip of oldAddresses) if (!newAddresses.has(ip)) bursts.delete(ip)
  for (const ip of newAddresses) if (!oldAddresses.has(ip)) bursts.set(ip, { left: burstsPerAddress, dueMs: nowMs })
  return bursts
}

/** Schedules another series of gratuitous ARP or NDP packets for addresses that this node already announces. */
export function restartBursts(bursts: AnnouncementBursts, ips: readonly Ip[], nowMs: number): AnnouncementBursts {
  // Restart each address's series of gratuitous ARP or NDP packets, but as if the first packet were already sent.
  // An address with a full series left counts as new and is sent first.
  // These repeats must not delay the addresses that really are new.
  for (const ip of ips)
    bursts.set(ip, { left: Math.max(burstsPerAddress - 1, bursts.get(ip)?.left ?? 0), dueMs: nowMs })
  return bursts
}

/** Queues one immediate gratuitous announcement for each address. Announcements that are already scheduled do not change. */
export function queueBursts(bursts: AnnouncementBursts, ips: readonly Ip[]): AnnouncementBursts {
  for (const ip of ips) bursts.set(ip, { left: 0, dueMs: Infinity, ...bursts.get(ip), hasExtra: true })
  return bursts
}

/** Puts the next repeat for each address off until one interval from now. No announcement is dropped. */
export function postponeBursts(bursts: AnnouncementBursts, ips: readonly Ip[], nowMs: number): AnnouncementBursts {
  for (const ip of ips) {
    const burst = bursts.get(ip)
    // One that is due has not been sent yet, and clients may be waiting for it.
    if (burst !== undefined && burst.dueMs > nowMs)
      bursts.set(ip, { ...burst, dueMs: Math.max(burst.dueMs, nowMs + burstIntervalMs) })
  }
  return bursts
}

/** Puts off every repeat, even one that is overdue. A new address is still announced at once. */
export function postponeRepeats(bursts: AnnouncementBursts, nowMs: number): AnnouncementBursts {
  for (const [ip, burst] of bursts)
    if (burst.left < burstsPerAddress)
      bursts.set(ip, { ...burst, dueMs: Math.max(burst.dueMs, nowMs + burstIntervalMs) })
  return bursts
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
  const first: [Ip, Burst][] = []
  const repeated: [Ip, Burst][] = []
  for (const entry of bursts) {
    const { left, dueMs, hasExtra } = entry[1]
    const turn = left === burstsPerAddress ? first : repeated
    if ((dueMs <= nowMs || hasExtra === true) && turn.length < batchSize) turn.push(entry)
    if (first.length === batchSize) break
  }

  const due: Ip[] = []
  for (const [ip, { left, dueMs }] of [...first, ...repeated].slice(0, batchSize)) {
    if (!trySend(ip)) return { due, bursts, isLimited: true }
    due.push(ip)
    // Reinserting moves the address to the end of the queue.
    bursts.delete(ip)
    if (dueMs === Infinity) continue
    if (dueMs > nowMs) bursts.set(ip, { left, dueMs })
    else if (left > 1) bursts.set(ip, { left: left - 1, dueMs: nowMs + burstIntervalMs })
    else if (repeatMs !== undefined) bursts.set(ip, { left: 0, dueMs: nowMs + repeatMs })
  }
  return { due, bursts, isLimited: false }
}

/** Returns the time until the next announcement, or undefined if none is scheduled. */
export function getNextBurstDelayMs(bursts: AnnouncementBursts, nowMs: number): number | undefined {
  if (bursts.size === 0) return undefined
  let firstMs = Number.POSITIVE_INFINITY
  for (const { dueMs, hasExtra } of bursts.values()) {
    if (dueMs <= nowMs || hasExtra === true) return 0
    firstMs = Math.min(firstMs, dueMs)
  }
  return firstMs - nowMs
}
