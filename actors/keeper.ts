import type { NetworkError } from "../common/host-network.ts"
import type { TableApi } from "../common/table-api.ts"
import { getNextMultiple } from "../decisions/draining/probes.ts"

/**
 * Any write makes a running `iptables-save` start again, and kube-proxy waits for that. So changes that can wait are gathered for
 * this long. A failed write is repeated as seldom, because each may make the kernel search for modules.
 */
const gatherMs = 10_000
/** A table's lease is 90 s. */
const renewMs = 30_000

/** The entries that a table is to have. */
interface Wanted<Entry> {
  keys(): Iterable<string>
  get(address: string): Entry | undefined
}

/** Keeps one nftables table as it is wanted. All keepers write at the same times, so that they can share a renewal. */
export class Keeper<Head, Entry> {
  readonly #api: Omit<TableApi<Head, Entry>, "check">
  /** The addresses to write. */
  readonly changed = new Set<string>()
  /** True if the next write cannot wait for its time. */
  isUrgent = false
  /** Undefined while the kernel has no table of this keeper. */
  head: Head | undefined
  failure: NetworkError | undefined
  #writtenMs = Number.NEGATIVE_INFINITY

  constructor(api: Omit<TableApi<Head, Entry>, "check">) {
    this.#api = api
  }

  isDue(nowMs: number): boolean {
    if (this.failure !== undefined) return nowMs >= getNextMultiple(this.#writtenMs, gatherMs)
    if (this.isUrgent) return true
    const hasWork = this.head !== undefined || this.changed.size > 0
    return hasWork && nowMs >= getNextMultiple(this.#writtenMs, this.changed.size > 0 ? gatherMs : renewMs)
  }

  /** Without a head, there is to be no table. */
  write(head: Head | undefined, wanted: Wanted<Entry>, nowMs: number): void {
    const select = (addresses: Iterable<string>) => new Map(Array.from(addresses, (ip) => [ip, wanted.get(ip)]))
    const updated = head !== undefined && this.head !== undefined && this.#api.update(head, select(this.changed))
    // Somebody may have changed the table.
    const create = () => (head === undefined ? this.#api.remove() : this.#api.create(head, select(wanted.keys())))
    const result = updated && updated.ok ? updated : create()
    // The old rules would stay in effect although nobody checks them.
    if (!result.ok && head !== undefined) this.#api.remove()
    this.head = result.ok ? head : undefined
    this.failure = result.ok ? undefined : result.error
    this.#writtenMs = nowMs
    this.changed.clear()
    this.isUrgent = false
  }

  /** Call it if the kernel has not what was written. A reload of the host's firewall deletes all tables, and may bring back an old copy. */
  lose(): void {
    this.head = undefined
    this.isUrgent = true
  }
}
