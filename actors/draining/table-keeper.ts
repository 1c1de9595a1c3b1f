import { isDeepStrictEqual } from "node:util"
import { setOrDelete } from "../../common/collections.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { PassCounts, PassEntry, PassLink, PassTableApi } from "../../common/pass-table.ts"
import type { DrainingAddress } from "../../decisions/draining/announcers.ts"
import { planHops, updateRecent, visitsAll } from "../../decisions/draining/hops.ts"
import {
  busyMs,
  checkProbe,
  getNextMultiple,
  getProbeDelayMs,
  isUndecided,
  newRecord,
  type ProbeRecord,
  roundMs,
  slackMs,
} from "../../decisions/draining/probes.ts"
import { mapPeerMacs, type Peer, type Segment } from "../../decisions/draining/segment.ts"
import { type Bypass, classifyFailure, type DrainingProblem, type LinkStatus } from "../../decisions/draining/status.ts"
import { type Trial, Trials } from "../../decisions/draining/trials.ts"
import type { Ip } from "../../protocols/ip.ts"
import { Keeper } from "../keeper.ts"

const maxSilent = 10

interface KnownAddress extends DrainingAddress {
  readonly recent: readonly string[]
}

/**
 * Returns what must be written at once. That includes the start and end of this node's own announcement: its connections
 * are about to be passed to it, and it takes only those of the Pods in its table.
 */
const selectUrgent = (address: KnownAddress | undefined) =>
  address && {
    active: address.announcers === "many" ? undefined : new Set(address.announcers.active),
    recent: new Set(address.recent),
    ports: address.tcpPorts,
    approaches: address.approaches.length,
  }

/** A probe to send. The table of the interface finds the node by its number. */
export interface Probe {
  readonly interfaceIndex: number
  readonly node: number
  readonly trial?: Trial | undefined
}

/** Keeps the table of one segment in line with the announcers and the probes. A change costs what it changes. */
export class TableKeeper {
  readonly #self: string
  readonly #api: PassTableApi
  readonly #addresses = new Map<Ip, KnownAddress>()
  /** By peer address. A peer that is down has none. */
  readonly #records = new Map<string, ProbeRecord>()
  /** For each node, the number of addresses for which it gets packets if this node gets traffic now, or soon. */
  readonly #needs = new Map<string, number>()
  /** The number of addresses that too many nodes announce. */
  #skipped = 0
  #segment: Segment
  /** The probes that are on their way. */
  #round: { readonly peers: readonly Peer[]; readonly trial: Trial | undefined; readonly sentMs: number } | undefined
  readonly #trials = new Trials()
  /** The peers that have just returned a probe. If they miss the trial that follows, its address is the cause. */
  #answered: readonly Peer[] = []
  /** True if the next round is to make the probes frequent. */
  #isStirred = false
  #busyUntilMs = 0
  readonly #table: Keeper<PassLink, PassEntry>
  /** True if the nodes have changed since the last write. That can concern each address. */
  #hasNewPeers = true
  /** True if an address has moved while its Pods waited. Their connections would be reset until the next write. */
  isOverdue = false
  #packets: PassCounts | undefined

  /** Continues with the hops that the previous speaker left. Starting without them would reset the connections that they carry. */
  constructor(self: string, api: PassTableApi, segment: Segment, addresses: Iterable<readonly [Ip, DrainingAddress]>) {
    this.#self = self
    this.#api = api
    this.#table = new Keeper(api)
    this.#segment = segment
    const left = api.readHops()
    const names = new Map<string, string>(this.#listLivePeers().map(({ address, name }) => [address, name]))
    for (const [ip, address] of addresses) {
      const hops = ((left.ok && left.value.get(ip)) || []).filter((hop) => names.has(hop))
      for (const hop of hops) this.#records.set(hop, { ...newRecord, isReachable: true })
      const recent = hops.flatMap((hop) => names.get(hop) ?? [])
      this.setAddress(ip, address, recent)
    }
  }

  /** Undefined removes the address. */
  setAddress(ip: Ip, address: DrainingAddress | undefined, recent = this.#addresses.get(ip)?.recent ?? []): void {
    const known = address && { ...address, recent: updateRecent(recent, address.announcers) }
    const before = this.#addresses.get(ip)
    const isUrgent = !isDeepStrictEqual(selectUrgent(before), selectUrgent(known))
    this.#table.isUrgent ||= isUrgent
    this.#isStirred ||= isUrgent
    this.#trials.set(ip, this.#segment.addresses.includes(ip) ? [] : (address?.tcpPorts ?? []))
    this.isOverdue ||= isUrgent && this.#table.changed.has(ip)
    this.#tally(before, -1)
    this.#tally(known, 1)
    setOrDelete(this.#addresses, ip, known)
    this.#table.changed.add(ip)
  }

  #tally(address: KnownAddress | undefined, step: 1 | -1): void {
    if (address === undefined) return
    const { announcers, recent } = address
    if (announcers === "many") this.#skipped += step
    else if ([...announcers.active, announcers.standby].includes(this.#self))
      for (const node of recent) setOrDelete(this.#needs, node, (this.#needs.get(node) ?? 0) + step || undefined)
  }

  setSegment(segment: Segment): void {
    if (isDeepStrictEqual(segment, this.#segment)) return
    this.#segment = segment
    this.#hasNewPeers = true
    const live = new Set<string>(this.#listLivePeers().map(({ address }) => address))
    for (const address of this.#records.keys()) if (!live.has(address)) this.#records.delete(address)
  }

  /** Writes the table if a change cannot wait, or if its time has come. That is the same for all tables. */
  write(nowMs: number): void {
    const table = this.#table
    table.isUrgent ||= this.#hasNewPeers
    if (!table.isDue(nowMs)) return
    const { interfaceIndex, interfaceName, peers, addresses: own } = this.#segment
    const link =
      table.head !== undefined && !this.#hasNewPeers
        ? table.head
        : { interfaceIndex, interfaceName, nodes: peers.map(({ address }) => address), peers: mapPeerMacs(peers), own }
    if (this.#hasNewPeers) for (const ip of this.#addresses.keys()) table.changed.add(ip)
    table.write(link, { keys: () => this.#addresses.keys(), get: this.#createPlanner() }, nowMs)
    if (table.failure !== undefined) this.#packets = undefined
    this.#hasNewPeers = this.isOverdue = false
  }

  #createPlanner(): (address: string) => PassEntry | undefined {
    const isAll = visitsAll(this.#segment.peers)
    const reachable = new Map(this.#listReachable().map(({ name, address }) => [name, address]))
    return (address) => {
      const ip = address as Ip
      const known = this.#addresses.get(ip)
      if (known === undefined) return undefined
      const barred = this.#trials.barred.get(ip)?.peers
      const usable = barred ? new Map([...reachable].filter(([name]) => !barred.has(name))) : reachable
      return { hops: planHops(known.recent, usable, isAll), ports: known.tcpPorts, endpoints: known.endpoints }
    }
  }

  /** Makes the probes frequent for a while, so that a dead node is dropped in time. */
  stir(): void {
    this.#isStirred = true
  }

  /** Returns the time until the next round. */
  getDelayMs(nowMs: number): number {
    if (this.#answered.length > 0) return 0
    return Math.min(
      getNextMultiple(nowMs, roundMs) - nowMs,
      ...this.#listProbeDelays(nowMs).map(({ delayMs }) => delayMs),
    )
  }

  /** Returns the probes to send now. Call `checkProbes` when they have had time to return. */
  startProbes(nowMs: number): readonly Probe[] {
    if (this.#isStirred || this.#trials.isInDoubt) this.#busyUntilMs = nowMs + busyMs
    this.#isStirred = false
    const due = this.#listProbeDelays(nowMs).flatMap(({ peer, delayMs }) => (delayMs <= slackMs ? peer : []))
    const trial = due.length === 0 && this.#answered.length > 0 ? this.#trials.next() : undefined
    this.#round = { peers: trial ? this.#answered : due, trial, sentMs: nowMs }
    const { interfaceIndex = 0, nodes = [] } = this.#table.head ?? {}
    return this.#round.peers.map(({ address }) => ({ interfaceIndex, node: nodes.indexOf(address) + 1, trial }))
  }

  #isNeeded({ name }: Peer, isAll: boolean): boolean {
    return isAll || this.#needs.has(name)
  }

  #listProbeDelays(nowMs: number) {
    const isAll = visitsAll(this.#segment.peers)
    const isBusy = this.#isStirred || nowMs < this.#busyUntilMs
    // Without a carrier, a probe would start an ARP request whose retry, a second later, all traffic to that node waits for.
    const canProbe = this.#table.head !== undefined && this.#segment.isUp
    return (canProbe ? this.#listLivePeers() : []).map((peer) => ({
      peer,
      delayMs: getProbeDelayMs(peer, this.#getRecord(peer), this.#isNeeded(peer, isAll), isBusy, nowMs),
    }))
  }

  checkProbes(readClock: () => number): void {
    this.#answered = []
    if (this.#table.head === undefined) return
    const read = this.#api.read()
    if (!read.ok) return this.#table.lose()
    // The kernel gives ages. With a time from before the read, a stall would date an answer before its probe.
    const nowMs = readClock()
    const { peers = [], trial, sentMs = nowMs } = this.#round ?? {}
    const { packets, answeredAgoMs } = read.value
    this.#isStirred ||= packets.passed > (this.#packets?.passed ?? 0)
    this.#packets = packets
    const getAgoMs = ({ macs }: Peer) => Math.min(...macs.flatMap((mac) => answeredAgoMs.get(mac) ?? []))
    const addresses = new Set(peers.map(({ address }) => address))
    const probed = this.#listLivePeers().filter(({ address }) => addresses.has(address))
    if (trial !== undefined) {
      // Its answer must not count for the next probe.
      for (const peer of probed) this.#records.set(peer.address, { ...this.#getRecord(peer), checkedMs: nowMs })
      const missed = probed.filter((peer) => nowMs - getAgoMs(peer) < sentMs - slackMs).map(({ name }) => name)
      if (!this.#trials.record(trial, new Set(missed))) return
      this.#table.changed.add(trial.address)
      this.#table.isUrgent = this.#isStirred = true
      return
    }

    for (const peer of probed) {
      const before = this.#getRecord(peer)
      const after = checkProbe(peer, before, getAgoMs(peer), nowMs)
      this.#records.set(peer.address, after)
      this.#hasNewPeers ||= after.isReachable !== before.isReachable
    }
    // A trial goes to all hops together, and only while none of them is in doubt.
    const isAll = visitsAll(this.#segment.peers)
    const hops = this.#listReachable().filter((peer) => peer.state === "up" && this.#isNeeded(peer, isAll))
    const isCalm = hops.every((peer) => addresses.has(peer.address) && this.#getRecord(peer).misses === 0)
    if (isCalm && this.#trials.next() !== undefined) this.#answered = hops
  }

  get hasTable(): boolean {
    return this.#table.head !== undefined
  }

  get interfaceIndex(): number {
    return this.#segment.interfaceIndex
  }

  readonly scanConnections: PassTableApi["scanConnections"] = (visit) => this.#api.scanConnections(visit)

  remove(): void {
    this.#api.remove()
    this.#table.head = undefined
    this.#packets = undefined
  }

  /** Returns true if the table has all hops that it is going to get for now. */
  isSettled(): boolean {
    if (this.#table.failure !== undefined) return true
    const isProbing = this.#segment.isUp && this.#listLivePeers().some((peer) => isUndecided(this.#getRecord(peer)))
    return !this.#hasNewPeers && !this.#table.isUrgent && !isProbing
  }

  /** Counts the connections whose source `isClient` accepts, unless a move resets them anyway. Undefined if that fails. */
  countConnections(isClient: (source: string, interfaceIndex: number) => boolean): number | undefined {
    if (this.#table.head === undefined) return this.isSettled() ? 0 : undefined
    const plan = this.#createPlanner()
    let count = 0
    const scanned = this.#api.scanConnections((source, destination, state) => {
      const isOpen = state === "established" && plan(destination)?.hops.length
      if (isOpen && isClient(source, this.#segment.interfaceIndex)) count++
      return false
    })
    return scanned.ok ? count : undefined
  }

  getStatus(bypass: Bypass | undefined): LinkStatus {
    const silent = this.#listLivePeers().filter((peer) => {
      const record = this.#getRecord(peer)
      return peer.state === "up" && !record.isReachable && !isUndecided(record)
    })
    return omitUndefined({
      family: this.#segment.family,
      interface: this.#segment.interfaceName,
      problem: this.#findProblem(bypass),
      reachable: this.#table.head === undefined ? 0 : this.#listReachable().length,
      silent: silent.slice(0, maxSilent).map(({ name }) => name),
      skipped: visitsAll(this.#segment.peers) ? 0 : this.#skipped,
      packets: this.#packets,
    })
  }

  #findProblem(bypass: Bypass | undefined): DrainingProblem | undefined {
    if (this.#table.failure !== undefined) return classifyFailure(this.#table.failure)
    if (bypass !== undefined) return bypass
    if (this.#listReachable().length > 0) return this.#trials.findProblem()
    const peers = this.#listLivePeers().filter(({ state }) => state === "up")
    if (peers.length === 0) return { rule: "no-peers" }
    return { rule: peers.some((peer) => isUndecided(this.#getRecord(peer))) ? "starting" : "no-reply" }
  }

  #getRecord({ address }: Peer): ProbeRecord {
    return this.#records.get(address) ?? newRecord
  }

  #listLivePeers(): readonly Peer[] {
    return this.#segment.peers.filter(({ state }) => state !== "down")
  }

  #listReachable(): readonly Peer[] {
    return this.#listLivePeers().filter((peer) => this.#getRecord(peer).isReachable)
  }
}
