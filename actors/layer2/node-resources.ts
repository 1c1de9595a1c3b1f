import type { GossipLink } from "../../cluster/liveness/state.ts"
import type { NetworkInterface } from "../../common/host-network.ts"
import { RateWindow } from "../../common/rate-window.ts"
import { formatMac } from "../../protocols/ethernet/mac.ts"
import type { HeartbeatKeys } from "../../protocols/heartbeat/frame.ts"
import type { Ip } from "../../protocols/ip.ts"
import { type Prefix, prefixContains } from "../../protocols/prefix.ts"
import type { Environment } from "../../supervision/environment.ts"
import { getLinkPrefixes } from "./subnets.ts"

/** The maximum number of non-gratuitous ARP or NDP requests that the layer 2 thread sends per second, summed over interfaces. */
const maxRequestsPerSecond = 3
const checkIntervalMs = 1000
/**
 * The share of the packet rate limit that gratuitous announcements and this node's own ARP and NDP requests may use. The rest
 * is reserved for replies to clients.
 */
const unsolicitedShare = 2 / 3
/** The search for other hosts gives way to all other packets. */
const inquiryShare = 0.25

/**
 * The lowest usable ARP and NDP rate limit.
 * A gratuitous ARP takes two packets, and one more is reserved for replies to clients.
 */
export const minPacketsPerSecond = 3

/** The keys that authenticate heartbeats, and the ARP and NDP rate limits. All interfaces share this one mutable object. */
export class SharedLayer2Resources {
  /** The HMAC keys that authenticate heartbeats. Empty until the gossip actor has sent its keys. */
  keys: HeartbeatKeys = []
  /**
   * The interfaces that have lost their carrier within the detection time. IP packets must not be sent there: the kernel has
   * just flushed its neighbors, its request would be lost, and it would hold back the clients' packets for a second.
   */
  flapping: ReadonlySet<string> = new Set()
  /** See `SegmentEnvironment.getGossipLink`. */
  gossipLink: GossipLink | undefined
  /** True once the kernel has denied a packet socket, because the process lacks NET_RAW. */
  isDenied = false
  /** See `HostSearch.isAnswer`. */
  isSearchAnswer: (ip: Ip, mac: string) => boolean = () => false
  /** One callback per monitored interface. Each is called when any interface has seen an address's successor. */
  readonly handoverListeners = new Set<(ip: Ip) => void>()
  readonly #clock: Environment["clock"]
  readonly #maxPacketsPerSecond: number | undefined
  /** A rate limiter for each switch port, keyed by interface MAC. VLAN interfaces share their parent's MAC and switch port. */
  readonly #ports = new Map<string, RateWindow>()
  readonly #requests = new RateWindow()
  #subnets: readonly { readonly name: string; readonly prefix: Prefix }[] = []
  #nextCheckMs = 0

  /** `maxPacketsPerSecond` limits the ARP and NDP packets to each switch port. Undefined means no limit. */
  constructor(clock: Environment["clock"], maxPacketsPerSecond: number | undefined) {
    this.#clock = clock
    this.#maxPacketsPerSecond = maxPacketsPerSecond
  }

  /** Replaces the list of interfaces that answer ARP or NDP. */
  setLinks(links: readonly NetworkInterface[]): void {
    this.#subnets = links.flatMap((link) => getLinkPrefixes(link).map((prefix) => ({ name: link.name, prefix })))
    if (this.#ports.size <= links.length) return
    const macs = new Set(links.map(({ mac }) => formatMac(mac)))
    for (const mac of this.#ports.keys()) if (!macs.has(mac)) this.#ports.delete(mac)
  }

  /** Updates `gossipLink` from all of the node's interfaces, including those that do not answer ARP or NDP. */
  trackGossipLink(address: string, links: readonly NetworkInterface[], isStalled = false): void {
    const owners = links.filter(({ addresses }) => addresses.some((each) => each.address === address))
    // An address that disappears counts as down, because a network manager removes it from a link without a carrier.
    const isUp = !isStalled && owners.some(({ up }) => up)
    const mac = owners[0] === undefined ? this.gossipLink?.mac : formatMac(owners[0].mac)
    if (mac === undefined) return

    const before = this.gossipLink ?? { isUp, sinceMs: -Infinity }
    this.gossipLink = { mac, isUp, sinceMs: before.isUp === isUp ? before.sinceMs : this.#clock.monotonicMs() }
  }

  /**
   * Returns true if the address may be on this interface's link.
   * An address outside all of this node's subnets may be on any link.
   */
  isOnLink(ip: Ip, interfaceName: string): boolean {
    const matches = this.#subnets.filter(({ prefix }) => prefixContains(prefix, ip))
    return matches.length === 0 || matches.some(({ name }) => name === interfaceName)
  }

  /** Returns the interfaces that have the narrowest subnet of the address. They share a segment, as a cable and Wi-Fi do. */
  findLinks(ip: Ip): readonly string[] {
    const matches = this.#subnets.filter(({ prefix }) => prefixContains(prefix, ip))
    const longest = Math.max(...matches.map(({ prefix }) => prefix.length))
    return matches.filter(({ prefix }) => prefix.length === longest).map(({ name }) => name)
  }

  /**
   * Checks whether the interface with this MAC may send `count` ARP or NDP packets now, and counts them toward the rate limits.
   * Returns false if sending them would exceed a limit.
   */
  trySend(kind: "reply" | "announcement" | "request" | "inquiry", mac: string, count = 1): boolean {
    if (kind === "request" && !this.#requests.tryAdd(this.#clock.monotonicMs(), maxRequestsPerSecond)) return false
    const limit = this.#maxPacketsPerSecond
    if (limit === undefined) return true
    const port = this.#ports.get(mac) ?? new RateWindow()
    this.#ports.set(mac, port)
    return port.tryAdd(
      this.#clock.monotonicMs(),
      kind === "reply" ? limit : Math.floor(limit * (kind === "inquiry" ? inquiryShare : unsolicitedShare)),
      count,
    )
  }

  /**
   * Reserves a time slot for the next ARP or NDP reachability check, and returns its monotonic time. All interfaces
   * share the slots.
   */
  reserveCheckMs(): number {
    this.#nextCheckMs = Math.max(this.#clock.monotonicMs(), this.#nextCheckMs) + checkIntervalMs
    return this.#nextCheckMs
  }
}
