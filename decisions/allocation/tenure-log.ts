import { setOrDelete } from "../../common/collections.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { formatTenure, type Tenure } from "../../config/address-history.ts"
import { getNamespace, type ServiceKey } from "../../config/objects.ts"
import type { Ip } from "../../protocols/ip.ts"

/** How long an ended tenure is remembered. */
export const historyMs = 30 * 86_400_000
const maxEnded = 3_000

const toSecond = (ms: number): number => ms - (ms % 1_000)
const identify = ({ address, service, fromMs }: Tenure): string => `${address} ${service} ${fromMs}`

/** Remembers which Services have had each address, and when. Times are Unix milliseconds. */
export class TenureLog {
  /** Incremented whenever the log changes. */
  revision = 0
  readonly #open = new Map<ServiceKey, readonly Tenure[]>()
  #ended: Tenure[] = []

  /** Records that a Service `has` these addresses now. It got those that it `had` at an unknown time, unless the log knows. */
  update(service: ServiceKey, had: readonly Ip[], has: readonly Ip[], nowMs: number): void {
    const open = this.#open.get(service) ?? []
    if (open.length === has.length && open.every(({ address }) => has.includes(address))) return
    this.revision++
    for (const tenure of open)
      if (!has.includes(tenure.address)) this.#ended.push({ ...tenure, untilMs: toSecond(nowMs) })
    const begin = (address: Ip) =>
      omitUndefined<Tenure>({ address, service, fromMs: had.includes(address) ? undefined : toSecond(nowMs) })
    const next = has.map((address) => open.find((tenure) => tenure.address === address) ?? begin(address))
    setOrDelete(this.#open, service, next.length > 0 ? next : undefined)
    if (this.#ended.length > 2 * maxEnded) this.prune(nowMs)
  }

  /** Ends the tenures of Services that are gone, although nobody saw them go. Returns their addresses. */
  endMissing(exists: (service: ServiceKey) => boolean, nowMs: number): ReadonlyMap<ServiceKey, readonly Ip[]> {
    const missing = [...this.#open].filter(([service]) => !exists(service))
    for (const [service] of missing) this.update(service, [], [], nowMs)
    return new Map(missing.map(([service, open]) => [service, open.map(({ address }) => address)]))
  }

  /** Adds stored tenures. What this log has seen itself stays. */
  merge(stored: readonly Tenure[]): void {
    const known = new Set(this.#ended.map(identify))
    const running = new Set(this.#open.keys())
    for (const tenure of stored) {
      if (known.has(identify(tenure))) continue
      const { service, untilMs } = tenure
      if (untilMs !== undefined) this.#ended.push(tenure)
      else if (!running.has(service)) this.#open.set(service, [...(this.#open.get(service) ?? []), tenure])
    }
  }

  /** Forgets what is too old. Beyond the limit, the namespace with the most ended tenures loses its oldest. */
  prune(nowMs: number): void {
    const counts = new Map<string, number>()
    const ranked = this.#ended
      .filter(({ untilMs = 0 }) => nowMs - untilMs < historyMs)
      .sort((a, b) => (b.untilMs ?? 0) - (a.untilMs ?? 0))
      .map((tenure) => {
        const place = (counts.get(getNamespace(tenure.service)) ?? 0) + 1
        counts.set(getNamespace(tenure.service), place)
        return { tenure, place }
      })
    const kept = ranked.sort((a, b) => a.place - b.place).slice(0, maxEnded)
    if (kept.length < this.#ended.length) this.revision++
    this.#ended = kept.map(({ tenure }) => tenure)
  }

  /**
   * Formats as many tenures as fit. Ended ones go first, because a Service's status shows the others. Of those, only a known start is
   * worth a line.
   */
  format(maxBytes: number): string {
    const open = [...this.#open.values()].flat().filter(({ fromMs }) => fromMs !== undefined)
    let bytes = 0
    return [...this.#ended, ...open.reverse()]
      .map(formatTenure)
      .filter((line) => (bytes += line.length) <= maxBytes)
      .sort()
      .join("")
  }
}
