import { setOrDelete, toCompact } from "../../common/collections.ts"
import type { Approach } from "../../decisions/draining/announcers.ts"
import type { Segment } from "../../decisions/draining/segment.ts"
import { getIpFamily, type Ip, type IpFamily } from "../../protocols/ip.ts"
import { prefixContains } from "../../protocols/prefix.ts"

/** The addresses that this node announces, by the interface on which their clients arrive. */
export class LinkUsage {
  readonly #subnets: readonly Pick<Segment, "interfaceName" | "subnets">[]
  readonly #names = new Map<Ip, readonly string[]>()
  readonly #addresses = { ipv4: new Map<string, Set<Ip>>(), ipv6: new Map<string, Set<Ip>>() }

  constructor(subnets: readonly Pick<Segment, "interfaceName" | "subnets">[]) {
    this.#subnets = subnets
  }

  set(ip: Ip, approaches: readonly Approach[]): void {
    const byName = this.#addresses[getIpFamily(ip)]
    for (const name of this.#names.get(ip) ?? []) {
      byName.get(name)?.delete(ip)
      if (byName.get(name)?.size === 0) byName.delete(name)
    }
    const names = approaches.flatMap((approach) => this.#findInterface(approach) ?? [])
    for (const name of names) byName.set(name, (byName.get(name) ?? new Set<Ip>()).add(ip))
    setOrDelete(this.#names, ip, names.length > 0 ? toCompact(names) : undefined)
  }

  /** Returns the addresses by interface name. */
  get(family: IpFamily): ReadonlyMap<string, ReadonlySet<Ip>> {
    return this.#addresses[family]
  }

  #findInterface(approach: Approach): string | undefined {
    if ("interface" in approach) return approach.interface
    const isNear = ({ subnets }: Pick<Segment, "subnets">) =>
      subnets.some((one) => prefixContains(one, approach.neighbor))
    return this.#subnets.find(isNear)?.interfaceName
  }
}
