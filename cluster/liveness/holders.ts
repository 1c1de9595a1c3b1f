import type { Ip } from "../../protocols/ip.ts"
import { firstPatienceMs } from "./lossy-path.ts"
import type { SegmentContext, SegmentEnvironment } from "./state.ts"

const intervalMs = 1000
const retryMs = 250
const droppedForMs = 600_000
/** The unanswered requests after which a holder is dropped. They outlast the gaps of a burst. Once it has replied, it gets the detection time in addition. */
const maxMisses = 5

interface Holder {
  readonly ip: Ip
  readonly mac: string
  /** The unanswered requests that it is allowed before its first reply. */
  readonly tries: number
  triesLeft: number
  dueMs: number
  hasReplied: boolean
}

/**
 * The higher-ranked speakers that have announced an address although their heartbeats do not arrive. Each counts as up for as
 * long as it answers requests for that address.
 */
export class Holders {
  readonly #host: SegmentEnvironment
  readonly #context: SegmentContext
  readonly #byName = new Map<string, Holder>()
  /** When each of the recent holders was dropped for its silence. */
  readonly #droppedMs = new Map<string, number>()

  constructor(context: SegmentContext) {
    this.#context = context
    this.#host = context.host
  }

  get dueMs(): number {
    let dueMs = Infinity
    for (const holder of this.#byName.values()) dueMs = Math.min(dueMs, holder.dueMs)
    return dueMs
  }

  has(name: string): boolean {
    return this.#byName.has(name)
  }

  /** Returns true for a holder that has only announced so far. It may be unable to receive requests. */
  isUnproven(name: string): boolean {
    return this.#byName.get(name)?.hasReplied === false
  }

  /** Handles an announcement. Returns false if the speaker was a holder already. */
  add(name: string, ip: Ip, mac: string): boolean {
    const known = this.#byName.get(name)
    if (known !== undefined) {
      known.triesLeft = Math.max(known.triesLeft, known.tries)
      return false
    }
    const nowMs = this.#host.nowMs()
    for (const [each, atMs] of this.#droppedMs) if (nowMs - atMs > droppedForMs) this.#droppedMs.delete(each)
    // A path that loses most replies would otherwise move the clients every few seconds.
    const tries = this.#droppedMs.has(name) ? firstPatienceMs / retryMs : maxMisses
    this.#byName.set(name, { ip, mac, tries, triesLeft: tries, dueMs: nowMs, hasReplied: false })
    return true
  }

  delete(name: string): boolean {
    return this.#byName.delete(name)
  }

  onReply(name: string, ip: Ip): void {
    const holder = this.#byName.get(name)
    if (holder?.ip !== ip) return
    if (!holder.hasReplied) this.#host.onAnsweringChange()
    holder.hasReplied = true
    holder.triesLeft = holder.tries + Math.ceil(this.#context.config.detectionMs / retryMs)
    holder.dueMs = this.#host.nowMs() + intervalMs
  }

  /** Sends the requests that are due. Returns true if a holder was dropped. */
  tick(): boolean {
    const nowMs = this.#host.nowMs()
    const { size } = this.#byName
    for (const [name, holder] of this.#byName) {
      if (nowMs < holder.dueMs) continue
      if (holder.triesLeft === 0) {
        this.#byName.delete(name)
        // One that has never replied may receive no requests, and clients without a cache would wait for it.
        if (holder.hasReplied) this.#droppedMs.set(name, nowMs)
      } else if (this.#host.resolve(holder.ip, holder.mac) !== "limited") holder.triesLeft--
      holder.dueMs = nowMs + retryMs
    }
    return this.#byName.size < size
  }
}
