import type { Ip } from "../../protocols/ip.ts"

/** Hosts repeat a request after a second or a few. One that has the reply keeps it for 15 s or more (RFC 4861 §6.3.2). */
const maxGapMs = 5000
/** Requests that are closer together are copies, or were sent before the reply could arrive. */
const minGapMs = 50
/** A host gives up after this many (RFC 4861 §10). */
const maxRequests = 3
const maxEntries = 4096

/** Finds hosts that keep asking for an address although each request is answered. */
export class RepeatedRequests {
  /** By address and host, with the latest request last. */
  readonly #entries = new Map<string, { readonly count: number; readonly atMs: number }>()

  /** Records a request. Returns true if its sender keeps asking. */
  add(ip: Ip, mac: string, atMs: number): boolean {
    this.#expire(atMs)
    const key = `${ip} ${mac}`
    const last = this.#entries.get(key)
    // Evicting a host instead would hide all repeats in a large crowd.
    if (last === undefined && this.#entries.size >= maxEntries) return false
    if (last !== undefined && atMs - last.atMs < minGapMs) return false
    const count = (last?.count ?? 0) + 1
    this.#entries.delete(key)
    this.#entries.set(key, { count, atMs })
    return count >= maxRequests
  }

  #expire(nowMs: number): void {
    for (const [key, { atMs }] of this.#entries) {
      if (nowMs - atMs <= maxGapMs) return
      this.#entries.delete(key)
    }
  }
}
