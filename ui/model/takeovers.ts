import type { SourcedEntry } from "../../actors/history/merge.ts"

const betweenStatusesMs = 1_000

/** Who answers ARP and NDP for an address. */
export interface Answering {
  readonly node: string
  /** Why another node did until a moment ago. Absent: nobody says. */
  readonly because?: string
}

/**
 * Addresses that have changed hands on the wire. Speakers say so at once. Into the status of a Service they write who leads,
 * and gossip agrees on that some 5 s later.
 */
export class Takeovers {
  readonly #answering = new Map<string, Answering>()
  readonly #changed: () => void

  constructor(changed: () => void) {
    this.#changed = changed
  }

  get answering(): ReadonlyMap<string, Answering> {
    return this.#answering
  }

  happened(news: readonly SourcedEntry[]): void {
    for (const entry of news)
      if (entry.what === "taken-over")
        this.#set(entry.ips, { node: entry.by, ...(entry.because && { because: entry.because }) })
      else if ((entry.what === "given-back" || entry.what === "handed-over") && entry.to !== undefined)
        this.#set(entry.ips, { node: entry.to })
  }

  /** The Service with these addresses has a new status: that is the truth again. */
  written(ips: readonly string[]): void {
    for (const ip of ips) this.#answering.delete(ip)
  }

  /** A status is deleted before the next one is written. In between, nobody has stopped answering. */
  deleted(ips: readonly string[], node: string): void {
    const until = { node }
    this.#set(
      ips.filter((ip) => !this.#answering.has(ip)),
      until,
    )
    setTimeout(() => {
      for (const ip of ips) if (this.#answering.get(ip) === until) this.#answering.delete(ip)
      this.#changed()
    }, betweenStatusesMs).unref()
  }

  #set(ips: readonly string[], answering: Answering): void {
    for (const ip of ips) this.#answering.set(ip, answering)
    this.#changed()
  }
}
