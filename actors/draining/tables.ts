import { isDeepStrictEqual } from "node:util"
import type { NetworkInterface } from "../../common/host-network.ts"
import type { PassTableOpener } from "../../common/pass-table.ts"
import type { DrainingAddress } from "../../decisions/draining/announcers.ts"
import { type DrainingNode, listSegments, type Segment } from "../../decisions/draining/segment.ts"
import { findBypass, type LinkStatus, tagDataPlanes } from "../../decisions/draining/status.ts"
import { getIpFamily, type Ip, type IpFamily } from "../../protocols/ip.ts"
import { prefixContains } from "../../protocols/prefix.ts"
import { LinkUsage } from "./link-usage.ts"
import { proofMs, Sweeper } from "./sweeper.ts"
import { TableKeeper } from "./table-keeper.ts"

const families = ["ipv4", "ipv6"] as const
const maxListed = 3
const alone = { problem: { rule: "no-peers" }, reachable: 0, silent: [], skipped: 0 } as const

/** The tables of one node: one for each InternalIP, and one for each other segment that has further nodes. */
export class Tables {
  readonly #self: string
  readonly #open: PassTableOpener
  readonly #addresses: ReadonlyMap<Ip, DrainingAddress>
  /** By family and interface name. That of the InternalIP has no name, so its table stays if the address changes interfaces. */
  readonly #keepers: Record<IpFamily, Map<string | undefined, TableKeeper>> = { ipv4: new Map(), ipv6: new Map() }
  readonly #sweepers = { ipv4: new Sweeper(), ipv6: new Sweeper() }
  #interfaces: readonly NetworkInterface[] = []
  /** This node's data planes, and whether another node has the same and has proven that they leave Services to netfilter. */
  #planes: { readonly tag: number; readonly isProven: boolean } | undefined
  /** See `NodeMeta.provenPlanes`. */
  provenPlanes: number | undefined
  #subnets: ConstructorParameters<typeof LinkUsage>[0] = []
  #usage = new LinkUsage([])
  /** The subnet of this node's first InternalIP. */
  subnet: string | undefined

  /** Call `onAddress` for each later change of `addresses`. */
  constructor(self: string, open: PassTableOpener, addresses: ReadonlyMap<Ip, DrainingAddress>) {
    this.#self = self
    this.#open = open
    this.#addresses = addresses
  }

  listKeepers(): readonly (readonly [IpFamily, TableKeeper])[] {
    return families.flatMap((family) =>
      Array.from(this.#keepers[family].values(), (keeper) => [family, keeper] as const),
    )
  }

  onAddress(ip: Ip): void {
    const address = this.#addresses.get(ip)
    for (const keeper of this.#keepers[getIpFamily(ip)].values()) keeper.setAddress(ip, address)
    this.#usage.set(ip, address?.approaches ?? [])
    this.#sweepers[getIpFamily(ip)].set(ip, address && address.approaches.length > 0, address?.isOwn)
  }

  /** `createTest` returns a test of whether a source is a client on an interface. */
  sweep(createTest: () => (source: string, interfaceIndex: number) => boolean, nowMs: () => number): void {
    for (const family of families) {
      const keepers = [...this.#keepers[family].values()].filter((keeper) => keeper.hasTable)
      const createAny =
        (isClient = createTest()) =>
        (source: string) =>
          keepers.some((keeper) => isClient(source, keeper.interfaceIndex))
      if (keepers[0])
        this.#sweepers[family].run(keepers[0].scanConnections, createAny, this.#planes !== undefined, nowMs)
    }
    const isSeen = families.some((family) => nowMs() < this.#sweepers[family].seenMs + proofMs)
    this.provenPlanes = isSeen ? this.#planes?.tag : undefined
  }

  setNetwork(nodes: readonly DrainingNode[], interfaces: readonly NetworkInterface[]): void {
    this.#interfaces = interfaces
    const tag = tagDataPlanes(interfaces.map(({ name }) => name))
    const isProven = nodes.some(
      ({ name, state, provenPlanes }) => name !== this.#self && state !== "down" && provenPlanes === tag,
    )
    this.#planes = tag === undefined ? undefined : { tag, isProven }
    const segments = families.flatMap((family) => {
      const some = listSegments(family, this.#self, nodes, interfaces)
      this.#setSegments(family, some)
      return some
    })
    const [own] = nodes.find(({ name }) => name === this.#self)?.internalIps ?? []
    const internal = segments.flatMap(({ isInternal, subnets }) => (isInternal ? subnets : []))
    this.subnet = own && internal.find((subnet) => prefixContains(subnet, own))?.text
    const subnets = segments.map(({ interfaceName, subnets }) => ({ interfaceName, subnets }))
    // Each new Pod is a change of the interfaces, but none of the subnets.
    if (isDeepStrictEqual(subnets, this.#subnets)) return
    this.#subnets = subnets
    this.#usage = new LinkUsage(subnets)
    for (const [ip, { approaches }] of this.#addresses) this.#usage.set(ip, approaches)
  }

  #setSegments(family: IpFamily, segments: readonly Segment[]): void {
    const keepers = this.#keepers[family]
    const wanted = new Map(
      segments
        .filter(({ isInternal, peers }) => isInternal || peers.length > 0)
        .map((segment) => [segment.isInternal ? undefined : segment.interfaceName, segment]),
    )
    for (const [name, keeper] of keepers) {
      if (wanted.has(name)) continue
      keeper.remove()
      keepers.delete(name)
    }
    for (const [name, segment] of wanted) {
      const addresses = this.#addresses.entries().filter(([ip]) => getIpFamily(ip) === family)
      const keeper = keepers.get(name) ?? new TableKeeper(this.#self, this.#open(family, name), segment, addresses)
      keeper.setSegment(segment)
      keepers.set(name, keeper)
    }
  }

  /** Also deletes the previous speaker's main tables, if this one has not taken them over yet. */
  remove(): void {
    for (const [, keeper] of this.listKeepers()) keeper.remove()
    for (const family of families) if (!this.#keepers[family].has(undefined)) this.#open(family).remove()
  }

  /** Leaves out the interfaces on which no client arrives, such as a storage network, except that of the InternalIP. */
  listStatuses(isKubeProxyUp: boolean): readonly LinkStatus[] {
    const bypass = findBypass(
      this.#interfaces.map(({ name }) => name),
      isKubeProxyUp,
      this.provenPlanes !== undefined || this.#planes?.isProven === true,
    )
    return families.flatMap((family) => {
      const internal = this.#keepers[family].get(undefined)?.getStatus(bypass)
      const others = [...this.#usage.get(family)].flatMap(([name, ips]) => {
        // No client arrives on a link that is down. Those of a port arrive on its bridge or bond.
        const link = this.#interfaces.find((one) => one.name === name)
        if (link?.up !== true || link.hasMaster || name === internal?.interface) return []
        const status = this.#keepers[family].get(name)?.getStatus(bypass) ?? { ...alone, family, interface: name }
        return { ...status, addresses: { count: ips.size, first: ips.values().take(maxListed).toArray() } }
      })
      return internal === undefined ? others : [internal, ...others]
    })
  }
}
