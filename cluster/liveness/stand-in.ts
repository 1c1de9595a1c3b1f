import { getIpFamily, type Ip } from "../../protocols/ip.ts"
import type { SegmentEnvironment } from "./state.ts"

/** Hosts repeat an unanswered request within a second (RFC 1122 §2.3.2.1, RFC 4861 §10). */
const repeatWithinMs = 1500
const maxRequests = 3
const maxRequesters = 256
const askIntervalMs = 400

/**
 * Finds out whether the switch passes replies with another node's MAC. They count as dropped if a host keeps asking, unless
 * another speaker has received one: some hosts ask often for reasons of their own.
 */
export class StandInCheck {
  readonly #host: SegmentEnvironment
  /** By address family, because ARP and NDP are inspected separately. */
  readonly #results = new Map<string, "passed" | "dropped">()
  readonly #requests = new Map<string, { readonly count: number; readonly atMs: number }>()
  /** The address that this node requests for another stand-in. */
  #asked: { readonly ip: Ip; readonly atMs: number; hasReply: boolean } | undefined

  constructor(host: SegmentEnvironment) {
    this.#host = host
  }

  getResult(ip: Ip): "passed" | "dropped" | undefined {
    return this.#results.get(getIpFamily(ip))
  }

  /** Returns true if this request shows that the replies are dropped. */
  onRequest(ip: Ip, mac: string): boolean {
    if (this.getResult(ip) !== undefined) return false
    const [key, atMs] = [`${ip} ${mac}`, this.#host.nowMs()]
    const last = this.#requests.get(key)
    const count = last !== undefined && atMs - last.atMs <= repeatWithinMs ? last.count + 1 : 1
    if (this.#requests.size < maxRequesters || last !== undefined) this.#requests.set(key, { count, atMs })
    else for (const [old, seen] of this.#requests) if (atMs - seen.atMs > repeatWithinMs) this.#requests.delete(old)
    if (count >= maxRequests) this.#results.set(getIpFamily(ip), "dropped")
    return count >= maxRequests
  }

  onPassed(ip: Ip): void {
    this.#results.set(getIpFamily(ip), "passed")
  }

  reset(): void {
    this.#results.clear()
    this.#requests.clear()
  }

  /** Requests `ip` for another stand-in. Returns true once a reply has arrived. */
  ask(ip: Ip): boolean {
    const atMs = this.#host.nowMs()
    const { ip: last, atMs: lastMs = -Infinity, hasReply = false } = this.#asked ?? {}
    if (last === ip && hasReply && atMs - lastMs < repeatWithinMs) return true
    if ((hasReply || atMs - lastMs >= askIntervalMs) && this.#host.resolve(ip, undefined) === "sent")
      this.#asked = { ip, atMs, hasReply: false }
    return false
  }

  onClaim(ip: Ip): void {
    if (this.#asked?.ip === ip) this.#asked.hasReply = true
  }
}
