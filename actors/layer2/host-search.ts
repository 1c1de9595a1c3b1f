import { isDeepStrictEqual } from "node:util"
import { setOrDelete } from "../../common/collections.ts"
import type { NetworkInterface } from "../../common/host-network.ts"
import { maxOtherHosts, type OtherHosts } from "../../config/objects.ts"
import { getIpFamily, type Ip, ipToNumber } from "../../protocols/ip.ts"
import { prefixContains } from "../../protocols/prefix.ts"
import type { ActorContext } from "../../supervision/actor.ts"
import { otherHostsTopic, type Question, type ScoutingPlan } from "../scout/messages.ts"
import { includesInterface } from "./answers.ts"
import { HostInquiry } from "./inquiry.ts"
import type { Layer2Address, Layer2Table, LivenessConfig } from "./messages.ts"
import type { SharedLayer2Resources } from "./node-resources.ts"
import { getLinkPrefixes } from "./subnets.ts"

export interface SearchTimer {
  readonly kind: "search-due"
}
type Context = Pick<ActorContext<SearchTimer>, "environment" | "timers" | "publish">
type Update = Layer2Table["update"]
/** What the search reads of the layer 2 thread's state. */
interface Node {
  readonly answering: ReadonlyMap<
    string,
    { readonly link: NetworkInterface; readonly arp: boolean; readonly ndp: boolean }
  >
  readonly livenessConfig: LivenessConfig | undefined
  readonly ownMacs: ReadonlySet<string>
  readonly resources: SharedLayer2Resources
  readonly table: { readonly entries: ReadonlyMap<Ip, Layer2Address> }
}

/** How long each of an inquiry's two steps waits for replies. */
const replyMs = 150
/**
 * At most one inquiry about this many addresses begins each second, unless an announcement waits for it. A switch with ARP inspection
 * may shut a port down at 15 packets a second.
 */
const batchSize = 2
const pauseMs = 1_000
/** A free address, and one of another host, is asked about again after this time. Without an answer, it is forgotten after two. */
export const refreshMs = 120_000
/** How long an address that another host has stays unannounced, so that the controller can give its Service another one. */
export const holdMs = 5_000
/** An address that this node has gained is asked about after its first announcements, and after a hand-over. */
const gainedMs = 5_000
const maxLinks = 4
const maxHeld = 8
/** A host that answers for this many addresses of a /24, and leaves none out, is a proxy for the pool. */
const minProxied = 4

/**
 * Asks the segment, at a bounded rate, whether other hosts have the free addresses of the plan, or those that this node has begun to
 * announce. An address of a range that was just added is held back until it has been asked about.
 */
export class HostSearch {
  plan: Omit<ScoutingPlan, "kind"> = { free: [], fresh: [] }
  /** When each address of the plan, and each of `#hosts`, was last asked about. */
  readonly #askedAt = new Map<Ip, number>()
  readonly #hosts = new Map<Ip, string>()
  /** The addresses of this node's table that have not been asked about, and since when they are there. */
  readonly #gained = new Map<Ip, number>()
  readonly #held = new Map<Ip, { readonly entry: Layer2Address; readonly untilMs: number; isAsked: boolean }>()
  #running: { readonly inquiry: HostInquiry; readonly dueMs: number; readonly isRepeated: boolean } | undefined
  #nextMs = 0
  #published: OtherHosts | undefined

  /** Returns the update without the addresses that are held back. */
  admit(update: Update, { table }: Node, nowMs: number): Update {
    if (update.isFull) this.#held.clear()
    const admitted = new Map(update.entries)
    for (const [ip, entry] of update.entries) {
      const held = this.#held.get(ip)
      if (entry?.role !== "own") {
        this.#held.delete(ip)
        this.#gained.delete(ip)
      } else if (held !== undefined || (!update.isFull && !table.entries.has(ip) && this.#isFresh(ip))) {
        this.#held.set(ip, { untilMs: nowMs + holdMs, isAsked: false, ...held, entry })
        admitted.delete(ip)
      } else if (table.entries.get(ip)?.role !== "own") this.#gained.set(ip, nowMs)
    }
    return { ...update, entries: admitted }
  }

  #isFresh(ip: Ip): boolean {
    return this.#held.size < maxHeld && this.plan.fresh.some((prefix) => prefixContains(prefix, ip))
  }

  /** Returns true if this reply may be to an inquiry, and not from a node. It is then no sign that a host is claiming the address. */
  isAnswer(node: Node, ip: Ip, mac: string, nowMs: number): boolean {
    return nowMs < (this.#askedAt.get(ip) ?? Number.NEGATIVE_INFINITY) + pauseMs && !isNodeMac(node, mac)
  }

  /** Does what is due, and sets the timer. Returns the entries that are no longer held back. */
  advance(node: Node, context: Context): ReadonlyMap<Ip, Layer2Address> {
    const nowMs = context.environment.clock.monotonicMs()
    const isDue = this.#running !== undefined && nowMs >= this.#running.dueMs
    if (isDue) this.#continue(node, nowMs)
    const hasFinished = isDue && this.#running === undefined

    const released = new Map<Ip, Layer2Address>()
    for (const [ip, { entry, untilMs, isAsked }] of this.#held) {
      const isFree = isAsked && !this.#hosts.has(ip) && !this.#running?.inquiry.addresses.includes(ip)
      if (isFree || nowMs >= untilMs) released.set(ip, entry)
    }
    for (const ip of released.keys()) this.#held.delete(ip)

    const nextMs = this.#running === undefined ? this.#begin(node, context, nowMs) : this.#running.dueMs
    const dueMs = Math.min(nextMs, ...this.#held.values().map(({ untilMs }) => untilMs))
    if (dueMs < Infinity) context.timers.set("search", Math.ceil(dueMs - nowMs), { kind: "search-due" })

    // The first report clears that of an earlier speaker, so it waits for the first answers.
    const hosts = hasFinished || this.#published ? this.#listCertain() : undefined
    if (hosts !== undefined && !isDeepStrictEqual(hosts, this.#published)) {
      this.#published = hosts
      context.publish(otherHostsTopic, { kind: "other-hosts", hosts })
    }
    return released
  }

  stop(): void {
    this.#running?.inquiry.finish(() => true)
  }

  /** Leaves out a host that has answered for all of a pool's addresses so far, while there are more to ask about, or if they are many. */
  #listCertain(): OtherHosts {
    // A change of the pool must not make a known host uncertain, so one that has been reported stays so while it has few addresses.
    const known = new Set(this.#published?.values())
    const isOpen = (ip: Ip) => !this.#askedAt.has(ip) || this.#running?.inquiry.addresses.includes(ip) === true
    const isProxy = (mac: string, [first, ...more]: readonly Ip[]) => {
      const near = this.plan.free.flatMap(({ addresses }) => addresses.filter((ip) => first && isAlike(ip, first)))
      if (near.some((ip) => !isOpen(ip) && this.#hosts.get(ip) !== mac)) return false
      return (
        near.length > 0 &&
        (more.length + 1 >= minProxied || (!known.has(mac) && near.some((ip) => !this.#hosts.has(ip))))
      )
    }
    const byMac = Map.groupBy(this.#hosts.keys(), (ip) => this.#hosts.get(ip) ?? "")
    const proxies = new Set(byMac.entries().flatMap(([mac, addresses]) => (isProxy(mac, addresses) ? [mac] : [])))
    return new Map(this.#hosts.entries().filter(([, mac]) => !proxies.has(mac)))
  }

  #continue(node: Node, nowMs: number): void {
    if (this.#running === undefined) return
    const { inquiry, isRepeated } = this.#running
    this.#running = isRepeated ? undefined : { inquiry, dueMs: nowMs + replyMs, isRepeated: true }
    const isAwaited = inquiry.addresses.some((ip) => this.#held.has(ip))
    if (!isRepeated) return inquiry.followUp(node.resources, isAwaited)

    const answers = inquiry.finish((mac) => isNodeMac(node, mac))
    for (const [ip, mac] of answers)
      if (this.#hosts.has(ip) || this.#hosts.size < maxOtherHosts) setOrDelete(this.#hosts, ip, mac)
  }

  /** Begins an inquiry if one is due, and returns when to look again. */
  #begin(node: Node, { environment }: Context, nowMs: number): number {
    const isHolding = this.#held.values().some(({ isAsked }) => !isAsked)
    if (!isHolding && nowMs < this.#nextMs) return this.#nextMs
    const wanted = this.#listWanted(node, nowMs)
    const [first] = wanted.sort((a, b) => a.dueMs - b.dueMs)
    if (first === undefined || first.dueMs > nowMs) return first?.dueMs ?? this.#findExpiryMs()

    const links = selectLinks(node, first.ip, first.interfaces)
    const others = wanted
      .values()
      .drop(1)
      .filter(
        ({ ip, interfaces, dueMs }) =>
          dueMs <= nowMs && isAlike(ip, first.ip) && isDeepStrictEqual(interfaces, first.interfaces),
      )
      .take(batchSize - 1)
    const inquiry = new HostInquiry([first.ip, ...others.map(({ ip }) => ip)], links, environment)
    for (const ip of inquiry.addresses) {
      this.#askedAt.set(ip, nowMs)
      this.#gained.delete(ip)
      const held = this.#held.get(ip)
      if (held !== undefined) held.isAsked = true
    }
    inquiry.ask(node.resources)
    this.#running = { inquiry, dueMs: nowMs + replyMs, isRepeated: false }
    this.#nextMs = nowMs + pauseMs
    return this.#running.dueMs
  }

  /** Lists the addresses to ask about, and forgets those that no longer matter. */
  #listWanted(node: Node, nowMs: number) {
    const wanted = new Map<Ip, { ip: Ip; interfaces: Question["interfaces"]; dueMs: number }>()
    const getRefreshMs = (ip: Ip) => (this.#askedAt.get(ip) ?? -refreshMs) + refreshMs
    for (const { addresses, interfaces } of this.plan.free)
      for (const ip of addresses) wanted.set(ip, { ip, interfaces, dueMs: getRefreshMs(ip) })

    // In IPVS mode, a node's kernel may answer for a Service, so its MAC must be known.
    if (!knowsNodeMacs(node)) this.#gained.clear()
    const addOwn = (ip: Ip, dueMs: number) => {
      const entry = node.table.entries.get(ip)
      if (entry?.role === "own") wanted.set(ip, { ip, interfaces: entry.interfaces, dueMs })
    }
    if (knowsNodeMacs(node)) for (const ip of this.#hosts.keys()) addOwn(ip, getRefreshMs(ip))
    for (const [ip, sinceMs] of this.#gained.entries().take(maxHeld).toArray()) {
      if (node.table.entries.get(ip)?.role !== "own") this.#gained.delete(ip)
      addOwn(ip, sinceMs + gainedMs)
    }
    for (const [ip, { entry, isAsked }] of this.#held)
      if (!isAsked) wanted.set(ip, { ip, interfaces: entry.interfaces, dueMs: -1 })

    for (const [ip, atMs] of this.#askedAt) {
      const keptMs = this.#hosts.has(ip) ? 2 * refreshMs : pauseMs
      if (wanted.has(ip) || nowMs < atMs + keptMs) continue
      this.#askedAt.delete(ip)
      this.#hosts.delete(ip)
    }
    return [...wanted.values()]
  }

  #findExpiryMs(): number {
    return Math.min(...this.#hosts.keys().map((ip) => (this.#askedAt.get(ip) ?? 0) + 2 * refreshMs))
  }
}

const isNodeMac = ({ ownMacs, livenessConfig }: Node, mac: string): boolean =>
  ownMacs.has(mac) || livenessConfig?.members.some(({ macs }) => macs.includes(mac)) === true

const knowsNodeMacs = ({ livenessConfig }: Node): boolean =>
  livenessConfig?.gossip === true &&
  livenessConfig.members.every(({ state, macs }) => state !== "alive" || macs.length > 0)

/** Addresses of one /24 or /120 are on the same links, and behind the same proxy. */
const isAlike = (a: Ip, b: Ip): boolean =>
  getIpFamily(a) === getIpFamily(b) && ipToNumber(a) >> 8n === ipToNumber(b) >> 8n

/** Returns the links in the address's subnet or, for a routed pool, those that have any. */
function selectLinks({ answering }: Node, ip: Ip, interfaces: Question["interfaces"]): readonly NetworkInterface[] {
  const links = [...answering.values()]
    .filter(
      ({ link, arp, ndp }) => (getIpFamily(ip) === "ipv4" ? arp : ndp) && includesInterface(interfaces, link.name),
    )
    .map(({ link }) => link)
  const near = links.filter((link) => getLinkPrefixes(link).some((prefix) => prefixContains(prefix, ip)))
  const others = links.filter((link) => interfaces !== "all" || getLinkPrefixes(link).length > 0)
  return (near.length > 0 ? near : others).slice(0, maxLinks)
}
