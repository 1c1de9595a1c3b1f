import { isDeepStrictEqual } from "node:util"
import { setOrDelete } from "../../common/collections.ts"
import type { TableApi } from "../../common/table-api.ts"
import { Keeper } from "../keeper.ts"

/** A table that exists only while it has entries, and whose changes are written with the next round. */
export class NatTable<Head, Entry> extends Keeper<Head, Entry> {
  readonly entries = new Map<string, Entry>()
  readonly #api: TableApi<Head, Entry>

  constructor(api: TableApi<Head, Entry>) {
    super(api)
    this.#api = api
  }

  /** Returns true if that is a change. */
  set(address: string, entry: Entry | undefined): boolean {
    if (isDeepStrictEqual(entry, this.entries.get(address))) return false
    setOrDelete(this.entries, address, entry)
    this.changed.add(address)
    return (this.isUrgent = true)
  }

  /** Returns true if it has written other rules, or has mended the table. */
  keep(wanted: Head | undefined, nowMs: number): boolean {
    const head = this.entries.size === 0 ? undefined : wanted
    if (!this.#api.check().ok) this.lose()
    else if (head === undefined && this.head === undefined) {
      this.changed.clear()
      this.failure = undefined
      return (this.isUrgent = false)
    }
    const isChange = (this.isUrgent ||= !isDeepStrictEqual(head, this.head))
    if (!this.isDue(nowMs)) return false
    this.write(head, this.entries, nowMs)
    return isChange && this.failure === undefined
  }
}
