import { isDeepStrictEqual } from "node:util"
import type { NetworkError } from "../../common/host-network.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { PassTable, PassTableApi } from "../../common/pass-table.ts"
import type { Announcers } from "../../decisions/draining/announcers.ts"
import { planHops, updateRecent, visitsAll } from "../../decisions/draining/hops.ts"
import {
  checkProbe,
  getProbeDelayMs,
  isUndecided,
  newRecord,
  type ProbeRecord,
} from "../../decisions/draining/probes.ts"
import { mapPeerMacs, type Peer, type Segment } from "../../decisions/draining/segment.ts"
import { classifyFailure, type DrainingProblem, type FamilyStatus } from "../../decisions/draining/status.ts"
import type { Ip, IpFamily } from "../../protocols/ip.ts"

/** The table's lease is 90 s. A failed write is repeated as seldom, because each may make the kernel search for modules. */
const renewMs = 10_000
const maxSilent = 10

/** Keeps one family's table in line with the announcers and the probes. */
export class TableKeeper {
  readonly #family: IpFamily
  readonly #self: string
  readonly #api: PassTableApi
  readonly #addresses = new Map<Ip, { readonly announcers: Announcers; readonly recent: readonly string[] }>()
  /** By peer address. A peer that is down has none. */
  readonly #records = new Map<string, ProbeRecord>()
  #segment: Segment | undefined
  /** The peers that get packets if this node gets traffic now, or soon. */
  #needed: ReadonlySet<string> | "all" = "all"
  #probed: readonly Peer[] = []
  #isDirty = true
  #written: PassTable | undefined
  #writtenMs = Number.NEGATIVE_INFINITY
  #failure: NetworkError | undefined
  #passedPackets: number | undefined

  constructor(family: IpFamily, self: string, api: PassTableApi) {
    this.#family = family
    this.#self = self
    this.#api = api
  }

  /** Undefined announcers remove the address. */
  setAnnouncers(ip: Ip, announcers: Announcers | undefined): void {
    const recent = this.#addresses.get(ip)?.recent ?? []
    if (announcers === undefined) this.#addresses.delete(ip)
    else this.#addresses.set(ip, { announcers, recent: updateRecent(recent, announcers) })
    this.#isDirty = true
  }

  setSegment(segment: Segment | undefined): void {
    if (isDeepStrictEqual(segment, this.#segment)) return
    const isFirst = this.#segment === undefined
    this.#segment = segment
    this.#isDirty = true
    if (segment === undefined) return this.remove()
    if (isFirst) this.#resume(segment)
    const live = new Set<string>(this.#listLivePeers().map(({ address }) => address))
    for (const address of this.#records.keys()) if (!live.has(address)) this.#records.delete(address)
  }

  /** Continues with the hops that the previous speaker left. Starting without them would reset the connections that they carry. */
  #resume({ peers }: Segment): void {
    const left = this.#api.readHops()
    const names = new Map<string, string>(peers.map(({ address, name }) => [address, name]))
    for (const [ip, { announcers }] of this.#addresses) {
      const hops = (left.ok && left.value.get(ip)) || []
      for (const hop of hops) this.#records.set(hop, { ...newRecord, isReachable: true })
      const recent = updateRecent(
        hops.flatMap((hop) => names.get(hop) ?? []),
        announcers,
      )
      this.#addresses.set(ip, { announcers, recent })
    }
  }

  /** Writes the table if it has changed, or if its lease is due. */
  write(nowMs: number): void {
    const isDue = nowMs - this.#writtenMs >= renewMs
    if (this.#segment === undefined || !(isDue || (this.#isDirty && this.#failure === undefined))) return
    const before = this.#written
    const table = this.#isDirty || before === undefined ? this.#plan(this.#segment) : before
    let result = this.#api.write(table, before)
    // Somebody may have changed the table.
    if (!result.ok && before !== undefined) result = this.#api.write(table)
    // The old hops would stay in effect although nobody checks them.
    if (!result.ok) this.remove()
    else this.#written = table
    this.#failure = result.ok ? undefined : result.error
    this.#writtenMs = nowMs
    this.#isDirty = false
  }

  #plan({ interfaceIndex, peers, addresses }: Segment): PassTable {
    const isAll = visitsAll(peers)
    const reachable = new Map(this.#listReachable().map(({ name, address }) => [name, address]))
    const own = this.#addresses
      .values()
      .filter(
        ({ announcers }) => announcers !== "many" && [...announcers.active, announcers.standby].includes(this.#self),
      )
    this.#needed = isAll ? "all" : new Set(own.flatMap(({ recent }) => recent))
    // Other nodes connect to the host at such an address. Passed to them, their own packets would not come back.
    const hops = this.#addresses
      .entries()
      .filter(([ip]) => !addresses.includes(ip))
      .map(([ip, { recent }]) => [ip, planHops(recent, reachable, isAll)] as const)
    return { interfaceIndex, peers: mapPeerMacs(peers), hops: new Map(hops) }
  }

  /** Returns the time until a probe is due. */
  getDelayMs(nowMs: number): number {
    return Math.min(...this.#listProbeDelays(nowMs).map(({ delayMs }) => delayMs))
  }

  /** Returns the addresses to probe now. Call `checkProbes` when they have had time to return. */
  startProbes(nowMs: number): readonly Ip[] {
    this.#probed = this.#listProbeDelays(nowMs).flatMap(({ peer, delayMs }) => (delayMs <= 0 ? peer : []))
    return this.#probed.map(({ address }) => address)
  }

  #listProbeDelays(nowMs: number) {
    const needed = this.#needed
    // Without a carrier, a probe would start an ARP request whose retry, a second later, all traffic to that node waits for.
    const canProbe = this.#written !== undefined && this.#segment?.isUp === true
    return (canProbe ? this.#listLivePeers() : []).map((peer) => ({
      peer,
      delayMs: getProbeDelayMs(peer, this.#getRecord(peer), needed === "all" || needed.has(peer.name), nowMs),
    }))
  }

  checkProbes(nowMs: number): void {
    if (this.#written === undefined) return
    const read = this.#api.read()
    if (!read.ok) {
      // A reload of the host's firewall deletes all tables.
      this.#written = undefined
      this.#isDirty = true
      return
    }
    this.#passedPackets = read.value.passedPackets
    const probed = new Set(this.#probed.map(({ address }) => address))
    for (const peer of this.#listLivePeers().filter(({ address }) => probed.has(address))) {
      const before = this.#getRecord(peer)
      const after = checkProbe(peer, before, read.value.answeredAgoMs.get(peer.address), nowMs)
      this.#records.set(peer.address, after)
      this.#isDirty ||= after.isReachable !== before.isReachable
    }
  }

  remove(): void {
    this.#api.remove()
    this.#written = undefined
    this.#passedPackets = undefined
  }

  /** Returns true if the table has all hops that it is going to get for now. */
  isSettled(): boolean {
    if (this.#segment === undefined || this.#failure !== undefined) return true
    return !this.#isDirty && !this.#listLivePeers().some((peer) => isUndecided(this.#getRecord(peer)))
  }

  /** Counts the connections whose source `isClient` accepts, unless a move resets them anyway. Undefined if that fails. */
  countConnections(isClient: (source: string, interfaceIndex: number) => boolean): number | undefined {
    if (this.#written === undefined) return this.isSettled() ? 0 : undefined
    const { interfaceIndex, hops } = this.#written
    let count = 0
    const scanned = this.#api.scanConnections((source, destination) => {
      if ((hops.get(destination)?.length ?? 0) > 0 && isClient(source, interfaceIndex)) count++
    })
    return scanned.ok ? count : undefined
  }

  /** `bypass` is the interface of a data plane that bypasses netfilter. Undefined if the node has no address of this family. */
  getStatus(bypass: string | undefined): FamilyStatus | undefined {
    if (this.#segment === undefined) return undefined
    const silent = this.#listLivePeers().filter((peer) => {
      const record = this.#getRecord(peer)
      return peer.state === "up" && !record.isReachable && !isUndecided(record)
    })
    const many = this.#addresses.values().filter(({ announcers }) => announcers === "many")
    return omitUndefined({
      family: this.#family,
      interface: this.#segment.interfaceName,
      problem: this.#findProblem(bypass),
      reachable: this.#written === undefined ? 0 : this.#listReachable().length,
      silent: silent.slice(0, maxSilent).map(({ name }) => name),
      skipped: visitsAll(this.#segment.peers) ? 0 : many.toArray().length,
      passedPackets: this.#passedPackets,
    })
  }

  #findProblem(bypass: string | undefined): DrainingProblem | undefined {
    if (this.#failure !== undefined) return classifyFailure(this.#failure)
    if (bypass !== undefined) return { rule: "bypassed", device: bypass }
    if (this.#listReachable().length > 0) return undefined
    const peers = this.#listLivePeers().filter(({ state }) => state === "up")
    if (peers.length === 0) return { rule: "no-peers" }
    return { rule: peers.some((peer) => isUndecided(this.#getRecord(peer))) ? "starting" : "no-reply" }
  }

  #getRecord({ address }: Peer): ProbeRecord {
    return this.#records.get(address) ?? newRecord
  }

  #listLivePeers(): readonly Peer[] {
    return this.#segment?.peers.filter(({ state }) => state !== "down") ?? []
  }

  #listReachable(): readonly Peer[] {
    return this.#listLivePeers().filter((peer) => this.#getRecord(peer).isReachable)
  }
}
