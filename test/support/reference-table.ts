import type { AllocationTable, AllocationRequest, PoolResponse } from "../../decisions/allocation/allocation-table.ts"
import type { SharingConstraints } from "../../decisions/allocation/sharing-constraints.ts"
import type { Pool } from "../../config/snapshot.ts"
import { getPrefixBounds } from "../../protocols/ip-range.ts"
import { type IpFamily, getIpFamily, type Ip, ipFromNumber } from "../../protocols/ip.ts"

interface Entry {
  readonly pool: string
  readonly terms: SharingConstraints
  readonly addresses: readonly Ip[]
}

/** A reference implementation of `AllocationTable`: a list of assignments and a linear search. */
export class ReferenceTable implements Pick<AllocationTable, "pools" | "handle"> {
  pools: ReadonlyMap<string, Pool>
  entries: readonly Entry[] = []
  constructor(pools: ReadonlyMap<string, Pool>) {
    this.pools = pools
  }

  handle(request: AllocationRequest): PoolResponse {
    if (request.kind === "release") {
      this.#forget(request.key)
      return { ok: true, value: [] }
    }
    const { pool: name, terms } = request
    const refused: PoolResponse = { ok: false, error: { kind: "pool-exhausted", pool: name, wanted: [], free: [] } }
    const pool = this.pools.get(name)
    if (pool === undefined) return refused
    const addresses =
      request.kind === "assign"
        ? request.addresses
        : request.families.flatMap((family) => this.#first(pool, terms, family, request.skip))
    const enough = request.kind === "assign" || addresses.length === request.families.length
    if (!enough || !addresses.every((ip) => this.usable(pool, ip) && this.may(terms, ip))) return refused
    if (request.kind === "find" || request.dryRun) return { ok: true, value: addresses }
    this.entries = this.entries.filter(
      (entry) => entry.terms.key !== terms.key || request.otherPools?.includes(entry.pool),
    )
    this.entries = [...this.entries, { pool: name, terms, addresses }]
    return { ok: true, value: addresses }
  }

  reconfigure(pools: ReadonlyMap<string, Pool>): void {
    this.pools = pools
    this.entries = [...Map.groupBy(this.entries, ({ terms }) => terms.key).values()].flatMap((entries) => {
      const { terms } = entries[0] as Entry
      const all = entries.flatMap(({ addresses }) => addresses)
      const byPool = Map.groupBy(all, (ip) => [...pools.values()].find((pool) => this.usable(pool, ip))?.name ?? "")
      const isKept = !byPool.has("") && byPool.size <= entries.length
      return isKept ? Array.from(byPool, ([pool, addresses]) => ({ pool, terms, addresses })) : []
    })
  }

  usable(pool: Pool, ip: Ip): boolean {
    return this.#walk(pool, getIpFamily(ip)).includes(ip)
  }

  may(terms: SharingConstraints, ip: Ip): boolean {
    const others = this.entries.filter((e) => e.terms.key !== terms.key && e.addresses.includes(ip))
    return others.every(
      ({ terms: other }) =>
        terms.sharing !== "" &&
        other.sharing === terms.sharing &&
        other.backend === terms.backend &&
        !other.ports.some((port) => terms.ports.includes(port)),
    )
  }

  #first(pool: Pool, terms: SharingConstraints, family: IpFamily, skip: readonly Ip[] = []): Ip[] {
    return this.#walk(pool, family)
      .filter((ip) => this.may(terms, ip) && !skip.includes(ip))
      .slice(0, 1)
  }

  #walk(pool: Pool, family: IpFamily): Ip[] {
    const all: Ip[] = []
    for (const block of pool.blocks) {
      if (block.family !== family) continue
      const { first, last } = getPrefixBounds(block)
      for (let n = first; n <= last; n++) all.push(ipFromNumber(n, family))
    }
    return all.filter((ip) => !pool.avoidBuggyIPs || !/\.(0|255)$/.test(ip))
  }

  #forget(key: string): void {
    this.entries = this.entries.filter(({ terms }) => terms.key !== key)
  }
}
