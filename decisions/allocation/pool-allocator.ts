import type { ServiceKey } from "../../config/facts.ts"
import type { Pool } from "../../config/snapshot.ts"
import { boundsOf } from "../../protocols/ip-range.ts"
import { type Family, familyOf, type Ip, ipFromNumber, ipToNumber } from "../../protocols/ip.ts"
import { err, ok, type Result } from "../../common/result.ts"
import { capacityOf, isBuggy } from "./capacity.ts"
import { FreeSpace } from "./free-space.ts"
import type { Refusal } from "./reasons.ts"
import { StickyMap } from "./sticky-map.ts"

/** Decides which Services may share one address: their sharing keys, ports and Pods are compared. */
export interface SharingTerms {
  readonly key: ServiceKey
  /** `TCP/80` */
  readonly ports: readonly string[]
  /** Two Services share an address only under the same non-empty key. */
  readonly sharing: string
  /**
   * The Pods of the Service, if its traffic must stay on the node. Services on one address must then have the same
   * Pods.
   */
  readonly backend: string
}

/** What a Service holds in one pool. */
export interface Holding {
  readonly terms: SharingTerms
  readonly addresses: readonly Ip[]
}

/** Distinct addresses: a shared one counts once. */
export interface PoolCounters {
  readonly assigned: Readonly<Record<Family, bigint>>
  readonly available: Readonly<Record<Family, bigint>>
}

interface Used {
  sharing: string
  backend: string
  sharers: readonly SharingTerms[]
}

interface Block {
  readonly family: Family
  readonly first: bigint
  readonly last: bigint
  readonly space: FreeSpace
}

/** One pool's part of the book: who holds which of its addresses. Plain data inside, no I/O. */
export class PoolAllocator {
  readonly pool: Pool
  readonly #capacity: Readonly<Record<Family, bigint>>
  readonly #blocks: readonly Block[]
  readonly #used = new StickyMap<Ip, Used>()
  readonly #holdings = new StickyMap<ServiceKey, Holding>()
  /** Addresses by the sharing key and Pods that a Service needs to join them. */
  readonly #shared = new StickyMap<string, Set<Ip>>()
  readonly #assigned = { ipv4: 0n, ipv6: 0n }

  constructor(pool: Pool) {
    this.pool = pool
    this.#capacity = capacityOf(pool)
    this.#blocks = pool.blocks.map((block) => {
      const { first, last } = boundsOf(block)
      const usable = (number: bigint) => !(pool.avoidBuggyIPs && isBuggy(number, block.family))
      return { family: block.family, first, last, space: new FreeSpace(first, last, usable) }
    })
  }

  get holdings(): Pick<StickyMap<ServiceKey, Holding>, "get" | "values"> {
    return this.#holdings
  }

  counters(): PoolCounters {
    const { ipv4, ipv6 } = this.#assigned
    return {
      assigned: { ipv4, ipv6 },
      available: { ipv4: this.#capacity.ipv4 - ipv4, ipv6: this.#capacity.ipv6 - ipv6 },
    }
  }

  /** Exactly these addresses, in place of whatever the Service held here. A refusal changes nothing. */
  assign(terms: SharingTerms, addresses: readonly Ip[]): Result<readonly Ip[], Refusal> {
    if (!addresses.every((address) => this.#has(address))) return err({ kind: "not-in-a-pool", addresses })
    for (const address of addresses) {
      const refusal = this.#objection(terms, address)
      if (refusal !== undefined) return err(refusal)
    }
    this.release(terms.key)
    this.#record(terms, addresses)
    return ok(addresses)
  }

  /**
   * The lowest address of each family that the Service may use, first block first; all of them or none. `keep` stays.
   */
  take(terms: SharingTerms, families: readonly Family[], keep: readonly Ip[] = []): Result<readonly Ip[], Refusal> {
    const before = this.#holdings.get(terms.key)
    if (before !== undefined) this.release(terms.key) // what it holds itself is free to it
    const found = families.flatMap((family) => this.#lowest(terms, family) ?? [])
    if (found.length === families.length) {
      const granted = this.assign(terms, [...keep, ...found])
      if (granted.ok || before === undefined) return granted
      this.#record(before.terms, before.addresses)
      return granted
    }
    const free = (["ipv4", "ipv6"] as const).filter((family) => this.#lowest(terms, family) !== undefined)
    if (before !== undefined) this.#record(before.terms, before.addresses)
    return err({ kind: "pool-exhausted", pool: this.pool.name, wanted: families, free })
  }

  /** False when it held nothing. */
  release(key: ServiceKey): boolean {
    const holding = this.#holdings.get(key)
    if (holding === undefined) return false
    this.#holdings.delete(key)
    for (const address of holding.addresses) this.#vacate(key, address)
    return true
  }

  #record(terms: SharingTerms, addresses: readonly Ip[]): void {
    this.#holdings.set(terms.key, { terms, addresses })
    for (const address of addresses) {
      const used = this.#used.get(address) ?? this.#occupy(address)
      this.#reindex(address, used, terms)
      used.sharers = [...used.sharers, terms]
    }
  }

  #occupy(address: Ip): Used {
    const used: Used = { sharing: "", backend: "", sharers: [] }
    this.#used.set(address, used)
    this.#assigned[familyOf(address)]++
    const number = ipToNumber(address)
    this.#blockOf(address, number)?.space.take(number)
    return used
  }

  #vacate(key: ServiceKey, address: Ip): void {
    const used = this.#used.get(address)
    if (used === undefined) return
    used.sharers = used.sharers.filter((terms) => terms.key !== key)
    if (used.sharers.length > 0) return
    this.#reindex(address, used, { sharing: "", backend: "" })
    this.#used.delete(address)
    this.#assigned[familyOf(address)]--
    const number = ipToNumber(address)
    this.#blockOf(address, number)?.space.free(number)
  }

  /** A shared address has the key and the Pods of the Service that joined it last. */
  #reindex(address: Ip, used: Used, { sharing, backend }: Pick<SharingTerms, "sharing" | "backend">): void {
    if (used.sharing !== "") {
      const terms = termsKey(used)
      const among = this.#shared.get(terms)
      among?.delete(address)
      if (among?.size === 0) this.#shared.delete(terms)
    }
    used.sharing = sharing
    used.backend = backend
    if (sharing === "") return
    const terms = termsKey(used)
    const among = this.#shared.get(terms)
    if (among === undefined) this.#shared.set(terms, new Set([address]))
    else among.add(address)
  }

  #objection(terms: SharingTerms, address: Ip): Refusal | undefined {
    const used = this.#used.get(address)
    if (used === undefined) return undefined
    const others = used.sharers.filter(({ key }) => key !== terms.key)
    if (others.length === 0) return undefined // alone on it: it may change its own terms
    const because = used.sharing === "" || used.sharing !== terms.sharing ? "key" : "pods"
    if (because === "key" || used.backend !== terms.backend)
      return { kind: "sharing-conflict", service: terms.key, others: others.map(({ key }) => key).sort(), because }
    for (const port of terms.ports) {
      const holder = others.find(({ ports }) => ports.includes(port))
      if (holder !== undefined) return { kind: "port-taken", address, port, holder: holder.key }
    }
    return undefined
  }

  #lowest(terms: SharingTerms, family: Family): Ip | undefined {
    const sharable = terms.sharing === "" ? undefined : this.#shared.get(termsKey(terms))
    for (const block of this.#blocks) {
      if (block.family !== family) continue
      let lowest = block.space.lowest()
      for (const address of sharable ?? []) {
        if (familyOf(address) !== family) continue
        const number = ipToNumber(address)
        if (number < block.first || number > block.last || (lowest !== undefined && number > lowest)) continue
        if (this.#objection(terms, address) === undefined) lowest = number
      }
      if (lowest !== undefined) return ipFromNumber(lowest, family)
    }
    return undefined
  }

  #has(address: Ip): boolean {
    const number = ipToNumber(address)
    if (this.pool.avoidBuggyIPs && isBuggy(number, familyOf(address))) return false
    return this.#blockOf(address, number) !== undefined
  }

  #blockOf(address: Ip, number: bigint): Block | undefined {
    const family = familyOf(address)
    return this.#blocks.find((b) => b.family === family && b.first <= number && number <= b.last)
  }
}

const termsKey = ({ sharing, backend }: Pick<SharingTerms, "sharing" | "backend">): string =>
  JSON.stringify([sharing, backend])
