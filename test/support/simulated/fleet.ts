import type { PacketSocketApi, PacketSocketHandlers } from "../../../common/host-network.ts"
import { rankCandidates } from "../../../decisions/announcement/election.ts"
import { distributeAddresses } from "../../../decisions/announcement/spread.ts"
import { portProbeTimeoutMs } from "../../../actors/layer2/liveness.ts"
import type { ParsedNode } from "../../../config/objects.ts"
import { buildArpRequestFrame, decodeArpClaim } from "../../../protocols/arp/claim.ts"
import { areBytesEqual } from "../../../protocols/ethernet/mac.ts"
import { getIpFamily, type Ip } from "../../../protocols/ip.ts"
import { buildSolicitationFrame, decodeNdpClaim } from "../../../protocols/ndp/claim.ts"
import type { Environment } from "../../../supervision/environment.ts"
import { ip } from "../announcer/objects.ts"
import { cluster, quick } from "../liveness/cluster.ts"
import { put } from "../speaker/harness.ts"
import type { Scenario, TimedFault } from "./scenario.ts"

/** The state of a machine that results from the injected faults. */
export interface Condition {
  /** The speaker was started, and has not been killed or shut down since. */
  readonly runs: boolean
  readonly moves: boolean
  readonly leaving: boolean
  readonly link: boolean
  /** False if the cable is pulled, which cuts both gossip and frames. */
  readonly cable: boolean
  /** The node is eligible: Kubernetes reports it as available, and it is not drained. */
  readonly available: boolean
  /** The node is not eligible, but may answer until its successor announces. */
  readonly handsOver: boolean
  /** The speaker has synced the Services. It has not if it started during an API server outage. */
  readonly isInformed: boolean
}
const well: Condition = {
  runs: true,
  moves: true,
  leaving: false,
  link: true,
  cable: true,
  available: true,
  handsOver: false,
  isInformed: true,
}

const tainted = (key: string): Partial<ParsedNode> => ({ taints: [{ key, value: "", effect: "NoSchedule" }] })
const nodeChanges = {
  unavailable: { networkUnavailable: true },
  "drain-taint": tainted("troupe.dev/drain"),
  "out-of-service": tainted("node.kubernetes.io/out-of-service"),
} as const

type Reply = "none" | "own" | "stand-in"

const clientMac = Uint8Array.of(2, 0xff, 0xff, 0xff, 0xff, 0xff)

/** Speakers on simulated machines. Injects faults, and reports which node answers for which address. */
export class Fleet {
  readonly scenario: Scenario
  readonly it: ReturnType<typeof cluster>
  /** Incremented on each change of a machine or link. */
  version = 0
  apiConnected = true
  readonly #conditions = new Map<string, Condition>()
  readonly #listeners = new Map<string, Set<PacketSocketHandlers>>()
  readonly #groups = { "tcp-udp": new Map<string, number>(), "raw-ethernet": new Map<string, number>() }
  readonly #losses = new Map<string, number>()
  readonly #gone = new Set<Ip>()
  /** Subjects whose latest change the speakers have missed, because the API server is unreachable. */
  #unsyncedSubjects = new Set<string>()
  readonly #requests = new Map<Ip, Uint8Array>()
  readonly #orders = new Map<Ip, readonly string[]>()
  readonly #jumps = new Map<string, number>()
  /** By host, the addresses that it answers for. The fleet asks a host again only after one of its actors has run. */
  readonly #known = new Map<string, Map<Ip, Reply>>()
  /** Set during the test's own request, whose reply is not put on the wire. */
  #pendingRequest: { reply: Reply } | undefined

  constructor(scenario: Scenario) {
    this.scenario = scenario
    const { seed, hosts, loss, addresses, plainHosts, policy } = scenario
    this.it = cluster(seed, {
      hosts,
      loss,
      addresses,
      plainHosts,
      ...(scenario.isQuick === true && quick),
      ...(policy && { policy }),
      ipv6: addresses.some((address) => getIpFamily(address) === "ipv6"),
      environmentOf: (host, environment) => this.#watched(host, environment),
    })
    for (const host of this.hosts) {
      this.#conditions.set(host, well)
      this.it.start(host)
    }
    const able = [...this.hosts].sort()
    const { orders } = distributeAddresses(
      policy === "spread" ? addresses.map((address) => ({ ip: address, allowed: able, candidates: able })) : [],
    )
    for (const address of addresses) {
      this.#requests.set(address, buildRequest(address))
      const ranked = rankCandidates(this.hosts, address, () => 0).map(({ node: name }) => name)
      this.#orders.set(address, [...new Set([...(orders.get(address) ?? []), ...ranked])])
    }
  }

  get hosts(): readonly string[] {
    return this.it.hosts
  }

  nowMs(): number {
    return this.it.sim.nowMs()
  }

  condition(host: string): Condition {
    return this.#conditions.get(host) ?? well
  }

  /** Returns the election order, regardless of which nodes are alive. */
  order(address: Ip): readonly string[] {
    return this.#orders.get(address) ?? []
  }

  exists(address: Ip): boolean {
    return !this.#gone.has(address)
  }

  /** Returns true if all speakers know whether the Service exists, or whether the host is available. */
  isKnown(subject: string): boolean {
    return !this.#unsyncedSubjects.has(subject)
  }

  /** Returns true if the speaker runs, is not paused and has a link. */
  isAlive(host: string): boolean {
    const { runs, moves, link } = this.condition(host)
    return runs && moves && link
  }

  /** Returns true if all or nearly all frames pass in both directions. */
  canCommunicate(a: string, b: string): boolean {
    return this.isAlive(a) && this.isAlive(b) && this.reach("raw-ethernet", a, b)
  }

  /** Returns true if the machines and links allow communication, regardless of the speakers' state. */
  reach(plane: "tcp-udp" | "raw-ethernet", a: string, b: string): boolean {
    if (this.#groups[plane].get(a) !== this.#groups[plane].get(b)) return false
    const [one, other] = [this.condition(a), this.condition(b)]
    const wired = plane === "raw-ethernet" ? one.link && other.link : one.cable && other.cable
    return wired && this.lossBetween(a, b) === 0
  }

  lossBetween(a: string, b: string): number {
    return Math.max(this.#losses.get(`${a}>${b}`) ?? 0, this.#losses.get(`${b}>${a}`) ?? 0)
  }

  /** Sends a request directly to the host, and returns true if an adjacent client would get a reply with the host's MAC. */
  answers(host: string, address: Ip): boolean {
    return this.#getReply(host, address) === "own"
  }

  /** The same for a reply with another node's MAC. */
  standsIn(host: string, address: Ip): boolean {
    return this.#getReply(host, address) === "stand-in"
  }

  #getReply(host: string, address: Ip): Reply {
    if (!this.isAlive(host)) return "none"
    const known = this.#known.get(host) ?? new Map<Ip, Reply>()
    this.#known.set(host, known)
    const reply = known.get(address) ?? this.#sendRequest(host, address)
    known.set(address, reply)
    return reply
  }

  #sendRequest(host: string, address: Ip): Reply {
    const request = this.#requests.get(address)
    if (request === undefined) throw new Error(`${address} is not an address of this scenario`)
    const pending: { reply: Reply } = { reply: "none" }
    this.#pendingRequest = pending
    for (const listener of this.#listeners.get(host) ?? []) listener.frame(request)
    this.#pendingRequest = undefined
    return pending.reply
  }

  async inject(fault: TimedFault): Promise<void> {
    const { sim, api } = this.it
    this.version++
    switch (fault.kind) {
      case "crash":
      case "power-off":
        if (fault.kind === "crash") sim.network.killProcess(fault.host)
        else sim.network.kill(fault.host)
        return this.#set(fault.host, { runs: false })
      case "hang":
      case "suspend":
      case "short-pause":
        sim.network.pause(fault.host, fault.kind === "suspend" ? "machine" : "process")
        return this.#set(fault.host, { moves: false })
      case "leave":
        this.#set(fault.host, { leaving: true })
        return this.#leave(fault.host)
      case "link-down":
      case "cable-out":
        sim.network.setLink(fault.host, "eth0", false)
        if (fault.kind === "cable-out") sim.network.partition(fault.host, undefined, "tcp-udp")
        return this.#set(fault.host, { link: false, cable: fault.kind === "link-down" })
      case "unavailable":
      case "drain-taint":
      case "out-of-service":
        api.putNode(this.it.nodeOf(fault.host, nodeChanges[fault.kind]))
        this.#changed(fault.host)
        return this.#set(fault.host, { available: false, handsOver: fault.kind === "drain-taint" })
      case "drain-command":
        this.it.drain(fault.host, true)
        return this.#set(fault.host, { available: false, handsOver: true })
      case "split":
        return this.#split(fault)
      case "bad-cable":
        sim.network.setLoss(fault.from, fault.to, fault.share)
        return void this.#losses.set(`${fault.from}>${fault.to}`, fault.share)
      case "api-gone":
        api.disconnect("connect ECONNREFUSED")
        this.apiConnected = false
        return
      case "service-gone":
        api.deleteService(`default/web-${this.scenario.addresses.indexOf(fault.ip)}`)
        this.#changed(fault.ip)
        return void this.#gone.add(fault.ip)
      case "kill-actor":
        return void (await this.it.killActor(fault.host, fault.path))
      case "clock-jump":
        return void this.#jumps.set(fault.host, (this.#jumps.get(fault.host) ?? 0) + fault.byMs)
      default:
        return fault satisfies never
    }
  }

  end(fault: TimedFault): void {
    const { sim, api } = this.it
    this.version++
    switch (fault.kind) {
      case "crash":
      case "power-off":
      case "leave":
        this.it.start(fault.host)
        return this.#set(fault.host, { runs: true, leaving: false, isInformed: this.apiConnected })
      case "hang":
      case "suspend":
      case "short-pause":
        sim.network.resume(fault.host)
        return this.#set(fault.host, { moves: true })
      case "link-down":
      case "cable-out":
        sim.network.setLink(fault.host, "eth0", true)
        if (fault.kind === "cable-out") this.#restoreCable(fault.host)
        return this.#set(fault.host, { link: true, cable: true })
      case "unavailable":
      case "drain-taint":
      case "out-of-service":
        api.putNode(this.it.nodeOf(fault.host))
        this.#changed(fault.host)
        return this.#set(fault.host, { available: true, handsOver: false })
      case "drain-command":
        this.it.drain(fault.host, false)
        return this.#set(fault.host, { available: true, handsOver: false })
      case "split":
        for (const plane of fault.planes) this.#groups[plane].clear()
        return this.#healSplit(fault)
      case "bad-cable":
        sim.network.setLoss(fault.from, fault.to, 0)
        return void this.#losses.delete(`${fault.from}>${fault.to}`)
      case "api-gone":
        this.apiConnected = true
        this.#unsyncedSubjects = new Set()
        for (const host of this.hosts) this.#set(host, { isInformed: true })
        return api.connect()
      case "service-gone":
        put(api, `web-${this.scenario.addresses.indexOf(fault.ip)}`, fault.ip)
        this.#changed(fault.ip)
        return void this.#gone.delete(fault.ip)
      case "kill-actor":
      case "clock-jump":
        return
      default:
        return fault satisfies never
    }
  }

  #changed(subject: string): void {
    if (!this.apiConnected) this.#unsyncedSubjects.add(subject)
  }

  #set(host: string, change: Partial<Condition>): void {
    this.#conditions.set(host, { ...this.condition(host), ...change })
  }

  /** Starts a graceful shutdown. The scenario runner advances the clock while it completes. */
  #leave(host: string): void {
    void this.it.leave(host).then(() => {
      this.version++
      this.#set(host, { runs: false, leaving: false })
    })
  }

  #split({ planes, groups }: Extract<TimedFault, { kind: "split" }>): void {
    for (const plane of planes) {
      for (const [number, group] of groups.entries()) for (const host of group) this.#groups[plane].set(host, number)
    }
    this.#acrossGroups(groups, (a, b) => {
      for (const plane of planes) this.it.sim.network.partition(a, b, plane)
    })
  }

  #healSplit({ groups }: Extract<TimedFault, { kind: "split" }>): void {
    this.#acrossGroups(groups, (a, b) => this.it.sim.network.heal(a, b))
  }

  /** The simulator removes all cuts of a host at once, so those of an ongoing partition are applied again. */
  #restoreCable(host: string): void {
    const { network } = this.it.sim
    network.heal(host)
    for (const other of this.hosts) {
      for (const plane of ["tcp-udp", "raw-ethernet"] as const)
        if (this.#groups[plane].get(host) !== this.#groups[plane].get(other)) network.partition(host, other, plane)
    }
  }

  #acrossGroups(groups: readonly (readonly string[])[], each: (a: string, b: string) => void): void {
    for (const group of groups)
      for (const other of groups) if (group !== other) for (const a of group) for (const b of other) each(a, b)
  }

  #watched(host: string, environment: Environment): Environment {
    const listeners = new Set<PacketSocketHandlers>()
    this.#listeners.set(host, listeners)
    this.#known.delete(host)
    const immediate: Environment["immediate"] = (run) =>
      environment.immediate(() => {
        this.#known.delete(host)
        run()
      })
    const open: PacketSocketApi["open"] = (at, on) => {
      const opened = environment.packets.open(at, on)
      if (!opened.ok || (at.frames !== "arp" && at.frames !== "neighbor-solicitation")) return opened
      listeners.add(on)
      const { value } = opened
      return {
        ok: true,
        value: {
          ...value,
          send: (frame) => {
            if (this.#pendingRequest === undefined) return value.send(frame)
            const claim = at.frames === "arp" ? decodeArpClaim(frame) : decodeNdpClaim(frame)
            const isOwn = claim.ok && areBytesEqual(claim.value.mac, frame.subarray(6, 12))
            this.#pendingRequest.reply = isOwn ? "own" : "stand-in"
            return { ok: true, value: undefined }
          },
          close: () => {
            listeners.delete(on)
            value.close()
          },
        },
      }
    }
    // Gossip may use a separate network, but the test of a machine uses the segment.
    const connectTcp: Environment["network"]["connectTcp"] = (to, on) => {
      const peer = this.hosts.find((name) => this.it.addressOf(name) === to.address) ?? host
      const isCut = to.timeoutMs === portProbeTimeoutMs && !this.reach("raw-ethernet", host, peer)
      return environment.network.connectTcp(isCut ? { ...to, address: "10.9.9.9" } : to, on)
    }
    const wallMs = () => environment.clock.wallMs() + (this.#jumps.get(host) ?? 0)
    return {
      ...environment,
      immediate,
      network: { ...environment.network, connectTcp },
      clock: { ...environment.clock, wallMs },
      packets: { ...environment.packets, open },
    }
  }
}

function buildRequest(address: Ip): Uint8Array {
  const target = { mac: clientMac, target: address, to: undefined }
  return getIpFamily(address) === "ipv4"
    ? buildArpRequestFrame({ ...target, senderIp: ip("10.0.0.250") })
    : buildSolicitationFrame({ ...target, senderIp: ip("fe80::ffff") })
}
