import type { NetworkResult } from "./host-network.ts"

/** By Service address. Undefined stands for no entry. */
export type Entries<Entry> = ReadonlyMap<string, Entry | undefined>

/**
 * An nftables table of one IP family. It has an entry for each Service address, and a *head* with all else. Neither may be
 * mutated. Each call needs CAP_NET_ADMIN. A write is one transaction, and its rules act for 90 s.
 */
export interface TableApi<Head, Entry> {
  /** Writes a new table in place of any other. */
  create(head: Head, entries: Entries<Entry>): NetworkResult<void>
  /** Writes what differs from the last write. Without a difference, it renews the lease. After a failure, call `create`. */
  update(head: Head, changes: Entries<Entry>): NetworkResult<void>
  /** Fails with ESTALE if the kernel has not what was last written, or has a table although none was. */
  check(): NetworkResult<void>
  /** Deletes the table, if it exists. */
  remove(): NetworkResult<void>
}
