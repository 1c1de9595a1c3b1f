import type { Environment } from "../../supervision/environment.ts"

/**
 * The rate limit for ARP and NDP probes. Switches with ARP inspection accept about 15 packets a second from a port, and
 * replies to clients need the rest.
 */
const maxRequestsPerSecond = 4
const maxQueueLength = 15 * maxRequestsPerSecond

/** Limits the rate at which this node's diagnostic probes send ARP and NDP requests. All interfaces share one limit. */
export class ProbeRateLimiter {
  readonly #timers: Environment["timers"]
  readonly #queue: (() => void)[] = []
  #available = maxRequestsPerSecond

  constructor(timers: Environment["timers"]) {
    this.#timers = timers
  }

  /**
   * Resolves when one request may be sent.
   * @throws {Error} if the wait would exceed 15 seconds.
   */
  async acquire(): Promise<void> {
    if (this.#available > 0) this.#available--
    else if (this.#queue.length >= maxQueueLength)
      throw new Error("cannot send the ARP or NDP probe because the speaker's probe queue is full")
    else await new Promise<void>((resolve) => this.#queue.push(resolve))
    this.#timers.after(1_000, () => {
      const next = this.#queue.shift()
      if (next === undefined) this.#available++
      else next()
    })
  }
}
