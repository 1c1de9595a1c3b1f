import { isDeepStrictEqual } from "node:util"
import type { NetworkInterface } from "../../common/host-network.ts"
import { maxOtherHosts, type OtherHosts } from "../../config/objects.ts"
import { judgeAnswers, listEnds } from "../../decisions/allocation/scouting.ts"
import { formatMac } from "../../protocols/ethernet/mac.ts"
import { getIpFamily, type Ip, ipToNumber } from "../../protocols/ip.ts"
import { getPrefixBounds } from "../../protocols/ip-range.ts"
import { prefixContains, toEnclosingPrefix } from "../../protocols/prefix.ts"
import { otherHostsTopic, type ScoutedPool, type ScoutingPlan } from "../scout/messages.ts"
import { includesInterface } from "./answers.ts"
import { Inquiries, listenMs, type rounds, type SearchContext } from "./inquiry.ts"
import type { Layer2Address, Layer2Table, LivenessConfig } from "./messages.ts"
import type { SharedLayer2Resources } from "./node-resources.ts"
import { getLinkPrefixes } from "./subnets.ts"

/** What the search reads of the layer 2 thread's state. */
interface Node {
  readonly answering: ReadonlyMap<string, { link: NetworkInterface; arp: boolean; ndp: boolean }>
  readonly livenessConfig: LivenessConfig | undefined
  readonly ownMacs: ReadonlySet<string>
  readonly resources: SharedLayer2Resources
  readonly table: { readonly entries: ReadonlyMap<Ip, Layer2Address> }
}

/** The pause between questions for which no announcement waits. ARP inspection may shut a port down at 15 packets a second. */
const pauseMs = 500
/** A free address, and one of another host, is asked about again after this time. One that no longer matters is forgotten after two. */
export const refreshMs = 120_000
/** How long a new address stays unannounced if nobody answers for it, and if another host does. */
export const askMs = 300
export const holdMs = 7_000
/** The report stops inviting a move this long before the announcement, so that a slow controller does not act on it afterwards. */
const retractMs = 2_000
/** An address that this node has gained is asked about after its first announcements, and after a hand-over. */
const gainedMs = 5_000
const maxLinks = 4
const maxHeld = 32
const maxNeighbors = 8_192

/** Asks whether other hosts have the plan's free addresses or this node's own. A new address is held back until that is known. */
export class HostSearch {
  readonly inquiries: Inquiries
  #plan: Omit<ScoutingPlan, "kind"> = { pools: [], routers: [], nodes: [] }
  /** The free addresses of all pools in the plan. */
  #free: ReadonlySet<Ip> = new Set()
  readonly #context: SearchContext
  /** The addresses of this node's table that have not been asked about, and when that is due. */
  readonly #gained = new Map<Ip, number>()
  readonly #held = new Map<Ip, { readonly entry: Layer2Address; readonly sinceMs: number }>()
  /** The addresses to report. The others were asked about only to judge a host, and may be another node's. */
  readonly #subjects = new Set<Ip>()
  #nextMs = 0
  #published: OtherHosts | undefined

  constructor(context: SearchContext) {
    this.#context = context
    this.inquiries = new Inquiries(context)
  }

  setPlan(plan: ScoutingPlan): void {
    this.#plan = plan
    this.#free = new Set(plan.pools.flatMap(({ free }) => free))
  }

  /** Returns the update without the addresses that are held back. */
  admit(update: Layer2Table["update"], node: Node, nowMs: number): Layer2Table["update"] {
    if (update.isFull) this.#held.clear()
    const admitted = new Map(update.entries)
    for (const [ip, entry] of update.entries) {
      const [held, before] = [this.#held.get(ip), node.table.entries.get(ip)]
      const isNew = entry?.isNew && !update.isFull && !before && this.#held.size < maxHeld && knowsNodeMacs(node)
      if (entry?.role !== "own") for (const map of [this.#held, this.#gained]) map.delete(ip)
      else if (held !== undefined || isNew) {
        if (held === undefined) this.#ask(node, ip, entry, "twice", nowMs)
        this.#held.set(ip, { sinceMs: nowMs, ...held, entry })
        admitted.delete(ip)
      } else if (before?.role !== "own") this.#gained.set(ip, nowMs + gainedMs)
    }
    return { ...update, entries: admitted }
  }

  /** Returns true if this reply may be to an inquiry, and not from a node. It is then no sign that a host is claiming the address. */
  isAnswer(node: Node, ip: Ip, mac: string, nowMs: number): boolean {
    return nowMs < (this.inquiries.asked.get(ip)?.askedMs ?? -Infinity) + listenMs && !isSpeakerMac(node, mac)
  }

  /** Does what is due, and sets the timer. Returns the entries that are no longer held back. */
  advance(node: Node, nowMs: number): ReadonlyMap<Ip, Layer2Address> {
    this.inquiries.advance(node.resources, nowMs)
    const { hosts, suspected } = this.#judge(node, nowMs)
    const released = new Map<Ip, Layer2Address>()
    let dueMs = this.#askNext(node, nowMs)
    for (const [ip, { entry, sinceMs }] of this.#held) {
      const stepsMs = suspected.has(ip) ? [holdMs - retractMs, holdMs] : [askMs]
      const nextMs = stepsMs.map((afterMs) => sinceMs + afterMs).find((atMs) => atMs > nowMs)
      if (nextMs === undefined && this.#held.delete(ip)) released.set(ip, entry)
      if (nextMs === sinceMs + holdMs - retractMs && hosts.has(ip)) hosts.set(ip, `${hosts.get(ip)} withheld`)
      dueMs = Math.min(dueMs, nextMs ?? Infinity)
    }
    dueMs = Math.min(dueMs, this.inquiries.advance(node.resources, nowMs))
    if (dueMs < Infinity) this.#context.timers.set("search", Math.ceil(dueMs - nowMs), { kind: "search-due" })

    // The first report clears that of an earlier speaker, so it waits for the first answers.
    const isInformed = hosts.size > 0 || this.inquiries.asked.size > this.inquiries.running.size
    if ((isInformed || this.#published) && !isDeepStrictEqual(hosts, this.#published)) {
      this.#published = hosts
      this.#context.publish(otherHostsTopic, { kind: "other-hosts", hosts })
    }
    return released
  }

  /** Returns the report, and the addresses that a single host may have. Asks about whatever a verdict still lacks. */
  #judge(node: Node, nowMs: number) {
    const { asked, running } = this.inquiries
    const [hosts, suspected] = [new Map<Ip, string>(), new Set<Ip>()]
    // What is held back comes first, because the report has a limit.
    const answered = [...this.#held.keys()].filter((ip) => asked.get(ip)?.macs.size)
    for (const [ip, { macs }] of asked)
      if (macs.size > 0 && (this.#subjects.has(ip) || this.#free.has(ip))) answered.push(ip)
    if (answered.length === 0) return { hosts, suspected }

    const { nodes, routers } = this.#findKnownMacs()
    const isNode = (mac: string) => nodes.has(mac) || isSpeakerMac(node, mac)
    const isOwn = (ip: Ip) => node.table.entries.has(ip) || this.#plan.nodes.includes(ip)
    for (const [pool, addresses] of Map.groupBy(new Set(answered), (ip) => this.#findPool(ip))) {
      if (pool === undefined) continue
      // Even a host that answers for a whole pool may leave out the ends of the subnet.
      const isTelling = (ip: Ip) => !isSubnetEnd(node, ip, pool)
      const known = new Map(asked.entries().filter(([ip]) => isInPool(pool, ip) && isTelling(ip)))
      const ends = listEnds(pool.ranges).filter((ip) => isTelling(ip) && selectLinks(node, ip, pool).length > 0)
      for (const mac of new Set(addresses.flatMap((ip) => [...(asked.get(ip)?.macs.keys() ?? [])]))) {
        if (isNode(mac)) continue
        const isRouter = routers.has(mac)
        const { verdict, open } = judgeAnswers({ mac, isRouter, known, ends, isOwn, staleMs: nowMs - refreshMs })
        if (open !== undefined && !running.has(open)) this.#ask(node, open, pool, "thorough", nowMs, mac)
        if (verdict === "all" && isRouter) continue
        for (const ip of addresses.filter((ip) => asked.get(ip)?.macs.has(mac))) {
          // A node that answers may have announced the address.
          if (verdict !== "all" && !asked.get(ip)?.macs.keys().some(isNode)) suspected.add(ip)
          if (verdict === "unknown" || hosts.size >= maxOtherHosts) continue
          if (verdict === "some") hosts.set(ip, mac)
          else if (!hosts.has(ip) && !suspected.has(ip)) hosts.set(ip, `${mac} proxied`)
        }
      }
    }
    return { hosts, suspected }
  }

  /** A node without a speaker answers for Services if kube-proxy binds their addresses, so the kernel's table names it. */
  #findKnownMacs(): Record<"nodes" | "routers", ReadonlySet<string>> {
    const { host } = this.#context.environment
    const neighbors = host?.neighbors(maxNeighbors)
    const macs = new Map(neighbors?.ok ? neighbors.value.map(({ address, mac }) => [address, mac]) : [])
    const toMacs = (ips: readonly string[]) => new Set(ips.flatMap((ip) => macs.get(ip) ?? []).map(formatMac))
    const routes = [host?.defaultRoutes("ipv4"), host?.defaultRoutes("ipv6")]
    const gateways = routes.flatMap((found) => (found?.ok ? found.value.map(({ gateway }) => gateway) : []))
    return { nodes: toMacs(this.#plan.nodes), routers: toMacs([...this.#plan.routers, ...gateways]) }
  }

  /** Asks the question that has waited longest, forgets those that no longer matter, and returns when to look again. */
  #askNext(node: Node, nowMs: number): number {
    if (nowMs < this.#nextMs) return this.#nextMs
    const { asked } = this.inquiries
    const getRefreshMs = (ip: Ip) => (asked.get(ip)?.askedMs ?? -refreshMs) + refreshMs
    // In IPVS mode, a node's kernel may answer for a Service, so its MAC must be known.
    if (!knowsNodeMacs(node)) this.#gained.clear()
    const [gained] = this.#gained
    let [ip, dueMs] = gained ?? [undefined, Infinity]
    function consider(one: Ip): void {
      if (one !== gained?.[0] && getRefreshMs(one) < dueMs) [ip, dueMs] = [one, getRefreshMs(one)]
    }
    for (const one of this.#free) consider(one)
    for (const [one, { askedMs, macs }] of asked) {
      const isContested = macs.size > 0 && this.#subjects.has(one) && node.table.entries.get(one)?.role === "own"
      if (isContested && knowsNodeMacs(node)) consider(one)
      else if (nowMs >= askedMs + 2 * refreshMs && !this.#free.has(one) && one !== gained?.[0] && asked.delete(one))
        this.#subjects.delete(one)
    }

    if (ip === undefined) return asked.size > 0 ? nowMs + refreshMs : Infinity
    if (dueMs > nowMs) return dueMs
    this.#gained.delete(ip)
    const pool = this.#findPool(ip)
    if (pool !== undefined) this.#ask(node, ip, pool, asked.get(ip)?.macs.size ? "thorough" : "once", nowMs)
    this.#nextMs = nowMs + pauseMs
    return this.#nextMs
  }

  #ask(node: Node, ip: Ip, on: Interfaces, round: keyof typeof rounds, nowMs: number, suspect?: string): void {
    if (suspect === undefined) this.#subjects.add(ip)
    this.inquiries.ask(ip, selectLinks(node, ip, on), round, nowMs, suspect)
  }

  #findPool(ip: Ip): ScoutedPool | undefined {
    return this.#plan.pools.find((pool) => isInPool(pool, ip))
  }
}

type Interfaces = Pick<ScoutedPool, "interfaces">

function isInPool({ ranges }: ScoutedPool, ip: Ip): boolean {
  const [family, number] = [getIpFamily(ip), ipToNumber(ip)]
  return ranges.some((range) => range.family === family && range.first <= number && number <= range.last)
}

const isSpeakerMac = ({ ownMacs, livenessConfig }: Node, mac: string): boolean =>
  ownMacs.has(mac) || livenessConfig?.members.some(({ macs }) => macs.includes(mac)) === true

const knowsNodeMacs = ({ livenessConfig }: Node): boolean =>
  livenessConfig?.gossip === true &&
  livenessConfig.members.every(({ state, macs }) => state !== "alive" || macs.length > 0)

function listLinks({ answering }: Node, ip: Ip, { interfaces }: Interfaces): readonly NetworkInterface[] {
  const isIpv4 = getIpFamily(ip) === "ipv4"
  return [...answering.values()]
    .filter(({ link, arp, ndp }) => (isIpv4 ? arp : ndp) && includesInterface(interfaces, link.name))
    .map(({ link }) => link)
}

const findSubnet = (link: NetworkInterface, ip: Ip) =>
  getLinkPrefixes(link).find((prefix) => prefixContains(prefix, ip))

/** Returns true for the first or last address of a subnet, which no ordinary host has. */
function isSubnetEnd(node: Node, ip: Ip, on: Interfaces): boolean {
  const [subnet] = listLinks(node, ip, on).flatMap((link) => findSubnet(link, ip) ?? [])
  const { first, last } = getPrefixBounds(subnet ?? toEnclosingPrefix(ip, getIpFamily(ip) === "ipv4" ? 24 : 64))
  return last - first > 1n && [first, last].includes(ipToNumber(ip))
}

/** Returns the links in the address's subnet or, for a routed pool, those that have any. */
function selectLinks(node: Node, ip: Ip, on: Interfaces): readonly NetworkInterface[] {
  const links = listLinks(node, ip, on)
  const near = links.filter((link) => findSubnet(link, ip))
  // The routers of an IPv6 subnet answer for its first address (RFC 4291 §2.6.1).
  if (isSubnetEnd(node, ip, on) && (getIpFamily(ip) === "ipv4" || near.length === 0)) return []
  const others = links.filter((link) => on.interfaces !== "all" || getLinkPrefixes(link).length > 0)
  return (near.length > 0 ? near : others).slice(0, maxLinks)
}
