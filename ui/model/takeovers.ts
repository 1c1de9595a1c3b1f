import type { SourcedHistoryEntry } from "../../actors/history/merge.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"

const betweenStatusesMs = 1_000

/** The node that answers ARP and NDP for an address. */
export interface Layer2Announcer {
  readonly node: string
  /** The reason why the node took over the address, if the history records one. */
  readonly reason?: string
}

/**
 * Tracks the layer 2 failovers that speakers record, so that the UI shows them at once. ServiceL2Status objects lag by
 * about 5 s.
 */
export class TakeoverTracker {
  readonly #answering = new Map<string, Layer2Announcer>()
  readonly #onChange: () => void

  constructor(onChange: () => void) {
    this.#onChange = onChange
  }

  get answering(): ReadonlyMap<string, Layer2Announcer> {
    return this.#answering
  }

  record(entries: readonly SourcedHistoryEntry[]): void {
    for (const entry of entries)
      if (entry.type === "taken-over")
        this.#set(entry.ips, omitUndefined({ node: entry.by, reason: entry.reason || undefined }))
      else if ((entry.type === "handed-back" || entry.type === "handed-over") && entry.to !== undefined)
        this.#set(entry.ips, { node: entry.to })
  }

  /** Stops overriding the announcing node that the UI shows for `ips`, because their ServiceL2Status is now up to date. */
  onStatusWritten(ips: readonly string[]): void {
    for (const ip of ips) this.#answering.delete(ip)
  }

  /**
   * Handles the deletion of a ServiceL2Status. `node` is still shown as the announcing node for one second, because in a
   * failover the old status object is deleted before the new one is created.
   */
  onStatusDeleted(ips: readonly string[], node: string): void {
    const previous = { node }
    this.#set(
      ips.filter((ip) => !this.#answering.has(ip)),
      previous,
    )
    setTimeout(() => {
      for (const ip of ips) if (this.#answering.get(ip) === previous) this.#answering.delete(ip)
      this.#onChange()
    }, betweenStatusesMs).unref()
  }

  #set(ips: readonly string[], answering: Layer2Announcer): void {
    for (const ip of ips) this.#answering.set(ip, answering)
    this.#onChange()
  }
}
