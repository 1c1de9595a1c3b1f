import type { SourcedHistoryEntry } from "../../../actors/history/merge.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"

const betweenStatusesMs = 1_000

/** The node that answers ARP and NDP for an address. */
export interface Layer2Announcer {
  readonly node: string
  /** The reason why the node took over the address, if the history records one. */
  readonly reason?: string
  /** The node that answers with the MAC of `node`, whose speaker is gone. */
  readonly standIn?: string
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
      else if (entry.type === "stood-in") this.#set(entry.ips, { node: entry.node, standIn: entry.by })
      else if (entry.type === "announcement-started" && entry.protocol === "layer2")
        this.onStatusWritten(
          entry.ips.filter((ip) => this.#answering.get(ip)?.standIn),
          entry.by,
        )
      else if ((entry.type === "handed-back" || entry.type === "handed-over") && entry.to !== undefined)
        this.#set(entry.ips, { node: entry.to })
  }

  /** Lets the ServiceL2Status of `node` decide again. That of a stand-in does not count, because the traffic has not moved. */
  onStatusWritten(ips: readonly string[], node: string): void {
    for (const ip of ips) if (this.#answering.get(ip)?.standIn !== node) this.#answering.delete(ip)
  }

  /**
   * Handles the deletion of a ServiceL2Status. `node` is still shown as the announcing node for one second, because in a
   * failover the old status object is deleted before the new one is created.
   */
  onStatusDeleted(ips: readonly string[], node: string): void {
    const previous = { node }
    this.#set(
      // A hand-over can be recorded after the status was written, and nothing else would end it.
      ips.filter(
        (ip) => [undefined, node].includes(this.#answering.get(ip)?.node) && !this.#answering.get(ip)?.standIn,
      ),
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
