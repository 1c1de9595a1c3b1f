import { restMs } from "../../protocols/greeting.ts"
import type { ConnectionAttempt } from "../../diagnosis/observations.ts"
import type { Environment } from "../../supervision/environment.ts"
import type { EndpointTarget } from "./messages.ts"

const maxGreeters = 4_096

/** The endpoints that have lately sent a greeting. Such servers, as MySQL, block a node that keeps connecting without a word. */
export class Greeters {
  readonly #timers: Environment["timers"]
  readonly #attempts = new Map<string, ConnectionAttempt>()

  constructor(timers: Environment["timers"]) {
    this.#timers = timers
  }

  /** Returns the last connection's result, if the endpoint must not get another one yet. */
  get({ address, port }: EndpointTarget): ConnectionAttempt | undefined {
    return this.#attempts.get(`${address} ${port}`)
  }

  add({ address, port }: EndpointTarget, attempt: ConnectionAttempt): void {
    const key = `${address} ${port}`
    if (this.#attempts.has(key) || this.#attempts.size >= maxGreeters) return
    this.#attempts.set(key, attempt)
    this.#timers.after(restMs, () => this.#attempts.delete(key))
  }
}
