import { isDeepStrictEqual } from "node:util"
import type { NetworkError } from "../../common/host-network.ts"
import type { NatTableApi } from "../../common/nat-tables.ts"
import { getNextMultiple } from "../../decisions/draining/probes.ts"
import { gatherMs, renewMs } from "../draining/table-keeper.ts"

/** Keeps one table as it is wanted. It renews the lease, and repeats a failed write, at the same times as draining does. */
export class NatKeeper<Rules> {
  readonly #api: NatTableApi<Rules>
  #wanted: Rules | undefined
  #writtenMs = Number.NEGATIVE_INFINITY
  failure: NetworkError | undefined

  constructor(api: NatTableApi<Rules>) {
    this.#api = api
  }

  /** The rules that are in effect. */
  get rules(): Rules | undefined {
    return this.failure === undefined ? this.#wanted : undefined
  }

  /** Undefined means no table. Returns true if it has written other rules, or has mended the table. */
  keep(rules: Rules | undefined, nowMs: number): boolean {
    const hasChanged = !isDeepStrictEqual(rules, this.#wanted)
    this.#wanted = rules
    if (this.failure !== undefined) return nowMs >= getNextMultiple(this.#writtenMs, gatherMs) && this.#write(nowMs)
    // A reload of the host's firewall deletes all tables, and may bring back an old copy.
    if (hasChanged || !this.#api.check().ok) return this.#write(nowMs)
    if (rules === undefined || nowMs < getNextMultiple(this.#writtenMs, renewMs)) return false
    this.#writtenMs = nowMs
    return !this.#api.renew().ok && this.#write(nowMs)
  }

  /** Writes the rules in effect, in which the caller has added or deleted these addresses. */
  toggle(addresses: readonly string[], nowMs: number): void {
    this.#write(nowMs, addresses)
  }

  #write(nowMs: number, toggled?: readonly string[]): boolean {
    const written = this.#api.write(this.#wanted, toggled)
    // The old rules would stay in effect although nobody checks them.
    if (!written.ok && this.#wanted !== undefined) this.#api.write(undefined)
    this.failure = written.ok ? undefined : written.error
    this.#writtenMs = nowMs
    return written.ok
  }
}
