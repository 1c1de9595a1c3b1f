import type { PacketSocket, PacketSocketApi, PacketSocketHandlers } from "../../../common/host-network.ts"
import { rankCandidates } from "../../../decisions/announcement/election.ts"
import { excludeLabel } from "../../../decisions/announcement/fitness.ts"
import { distributeAddresses } from "../../../decisions/announcement/spread.ts"
import { isLiveMember } from "../../../actors/announcer/members.ts"
import { portProbeTimeoutMs } from "../../../actors/layer2/liveness.ts"
import { burstIntervalMs } from "../../../cluster/liveness/settings.ts"
import type { ParsedNode, ServiceKey } from "../../../config/objects.ts"
import { buildArpRequestFrame, decodeArpClaim } from "../../../protocols/arp/claim.ts"
import { buildGratuitousArpFrames } from "../../../protocols/arp/gratuitous.ts"
import { formatMac, parseMac } from "../../../protocols/ethernet/mac.ts"
import { getIpFamily, type Ip } from "../../../protocols/ip.ts"
import { buildUnsolicitedFrame } from "../../../protocols/ndp/advertisement.ts"
import { buildSolicitationFrame, decodeNdpClaim } from "../../../protocols/ndp/claim.ts"
import type { Environment } from "../../../supervision/environment.ts"
import { ip } from "../announcer/objects.ts"
import { cluster, hostNames, quick } from "../liveness/cluster.ts"
import { put } from "../speaker/harness.ts"
import { ApiView } from "./api-view.ts"
import { isOneService, type Scenario, type TimedFault } from "./scenario.ts"

/** The state of a machine that results from the injected faults. */
export interface Condition {
  /** The speaker was started, and has not been killed or shut down since. */
  readonly runs: boolean
  readonly moves: boolean
  /** The machine has power and is not suspended, so it forwards even without a speaker. */
  readonly forwards: boolean
  readonly leaving: boolean
  readonly link: boolean
  /** False if the cable is pulled, which cuts both gossip and frames. */
  readonly cable: boolean
  /** By `troupe drain`. */
  readonly drained: boolean
  readonly startedMs: number
}
const well: Condition = {
  runs: true,
  moves: true,
  forwards: true,
  leaving: false,
  link: true,
  cable: true,
  drained: false,
  startedMs: 0,
}

const tainted = (key: string): Partial<ParsedNode> => ({ taints: [{ key, value: "", effect: "NoSchedule" }] })
const nodeChanges = {
  unavailable: { networkUnavailable: true },
  excluded: { labels: { [excludeLabel]: "" } },
  "drain-taint": tainted("troupe.dev/drain"),
  "out-of-service": tainted("node.kubernetes.io/out-of-service"),
} as const

/** The faults that stop or pause a speaker. */
const stops = new Set(["crash", "power-off", "hang", "suspend", "short-pause", "leave", "upgrade"])

/** The MAC in a reply. Undefined if there is no reply. */
type Reply = string | undefined

/** Speakers on simulated machines. Injects faults, and reports which node answers for which address. */
export class Fleet {
  readonly scenario: Scenario
  readonly it: ReturnType<typeof cluster>
  /** Incremented on each change of a machine or link. */
  version = 0
  /** Called for each gratuitous ARP or NDP packet that leaves a host. */
  onAnnouncement: (host: string, address: Ip) => void = () => undefined
  readonly #views = new Map<string, ApiView>()
  /** By host, the members that its gossip lists as alive or suspect. */
  readonly #members = new Map<string, ReadonlySet<string>>()
  /** By host, the members that have told its gossip that they leave, and have not joined it since. */
  readonly #departed = new Map<string, Set<string>>()
  /** When a member last joined or left in each host's gossip. */
  readonly membersChangedMs = new Map<string, number>()
  /** The hosts that tell gossip of their hold-down. */
  readonly heldDown = new Set<string>()
  readonly #pods: Set<string>
  readonly #conditions = new Map<string, Condition>()
  readonly #listeners = new Map<string, Set<PacketSocketHandlers>>()
  readonly #groups = { "tcp-udp": new Map<string, number>(), "raw-ethernet": new Map<string, number>() }
  readonly #losses = new Map<string, number>()
  #requests = 0
  readonly #orders = new Map<Ip, readonly string[]>()
  readonly #exits = new Map<string, Promise<void>>()
  /** By host, the fault that stops or pauses its speaker. A power cut replaces any other. */
  readonly #stops = new Map<string, TimedFault>()
  /** By host and protocol, the socket for announcements. */
  readonly #sockets = new Map<string, PacketSocket>()
  /** By host with a speaker like MetalLB's, the times at which it announces its addresses again. */
  readonly #repeats = new Map<string, number[]>()
  #nextChatterMs = 0
  readonly #jumps = new Map<string, number>()
  /** By host, the addresses that it answers for. The fleet asks a host again only after one of its actors has run. */
  readonly #known = new Map<string, Map<Ip, Reply>>()
  /** Set during the test's own request, whose reply is not put on the wire. */
  #pendingRequest: { reply: Reply } | undefined

  constructor(scenario: Scenario) {
    this.scenario = scenario
    const { seed, hosts, loss, addresses, plainHosts, policy, pods } = scenario
    this.it = cluster(seed, {
      hosts,
      loss,
      addresses,
      plainHosts,
      ...(scenario.isQuick === true && quick),
      ...(policy && { policy }),
      ...(scenario.isOnLink && {
        extra: Object.fromEntries(
          hostNames(hosts).map((host, i) => [host, [`192.0.2.${i + 1}`, `2001:db8::1:${i + 1}`]]),
        ),
      }),
      ipv6: addresses.some((address) => getIpFamily(address) === "ipv6"),
      environmentOf: (host, environment) => this.#watched(host, environment),
      speakerOf: (host) => ({ api: this.view(host).connect(this.it.api) }),
      onMembers: (host, members) => {
        const { lastResort } = members.find(({ name }) => name === host)?.nodeMeta ?? {}
        this.heldDown[lastResort === "hold-down" ? "add" : "delete"](host)
        const departed = this.#departed.get(host) ?? new Set()
        for (const { name, state } of members) departed[state === "left" ? "add" : "delete"](name)
        this.#departed.set(host, departed)
        this.#onMembers(host, new Set(members.filter(isLiveMember).map(({ name }) => name)))
      },
    })

    this.#pods = new Set(pods)
    for (const i of addresses.keys()) if (scenario.isJoined) this.it.api.deleteService(`default/web-${i}`)
    for (const address of addresses) this.#putService(address)
    this.#putEndpoints()
    for (const host of this.hosts) {
      this.#conditions.set(host, well)
      this.it.start(host)
    }

    const able = [...this.hosts].sort()
    const { orders } = distributeAddresses(
      policy === "spread" ? addresses.map((address) => ({ ip: address, allowed: able, candidates: able })) : [],
    )
    for (const address of addresses) {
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

  getKey(address: Ip): ServiceKey {
    const { addresses, isJoined } = this.scenario
    return `default/web-${addresses.findIndex((other) => isOneService(isJoined, other, address))}`
  }

  view(host: string): ApiView {
    const view = this.#views.get(host) ?? new ApiView(() => this.nowMs())
    this.#views.set(host, view)
    return view
  }

  /** Returns true if the gossip of `host` does not list `other` as dead. */
  isMember(host: string, other: string): boolean {
    return host === other || this.#members.get(host)?.has(other) === true
  }

  /** Returns true if the last that the gossip of `host` has heard from `other` is its leave. */
  hasLeft(host: string, other: string): boolean {
    return this.#departed.get(host)?.has(other) === true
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
    return this.isWired(plane, a, b) && this.lossBetween(a, b) === 0
  }

  /** The same, regardless of loss between just these two. */
  isWired(plane: "tcp-udp" | "raw-ethernet", a: string, b: string): boolean {
    const [one, other] = [this.condition(a), this.condition(b)]
    const wired = plane === "raw-ethernet" ? one.link && other.link : one.cable && other.cable
    return wired && this.isOnSameSide(plane, a, b)
  }

  isOnSameSide(plane: "tcp-udp" | "raw-ethernet", a: string, b: string): boolean {
    return this.#groups[plane].get(a) === this.#groups[plane].get(b)
  }

  lossBetween(a: string, b: string): number {
    return Math.max(this.#losses.get(`${a}>${b}`) ?? 0, this.#losses.get(`${b}>${a}`) ?? 0)
  }

  /** Returns true if an adjacent client would get a reply with the host's own MAC. */
  answers(host: string, address: Ip): boolean {
    return this.ask(host, address) === host
  }

  /** Sends a request directly to the host. Returns the machine whose MAC is in the reply, or undefined without one. */
  ask(host: string, address: Ip): string | undefined {
    if (!this.isAlive(host)) return undefined
    const known = this.#known.get(host) ?? new Map<Ip, Reply>()
    this.#known.set(host, known)
    if (!known.has(address)) known.set(address, this.#sendRequest(host, address))
    const mac = known.get(address)
    return mac && (this.it.macs.get(mac) ?? mac)
  }

  #sendRequest(host: string, address: Ip): Reply {
    const request = buildRequest(address, ++this.#requests)
    const pending: { reply: Reply } = { reply: undefined }
    this.#pendingRequest = pending
    for (const listener of this.#listeners.get(host) ?? []) listener.frame(request)
    this.#pendingRequest = undefined
    return pending.reply
  }

  async inject(fault: TimedFault): Promise<void> {
    const { sim, api } = this.it
    this.version++
    if ("host" in fault && stops.has(fault.kind)) {
      if (this.#stops.get(fault.host)?.kind === "power-off") return
      this.#stops.set(fault.host, fault)
    }

    switch (fault.kind) {
      case "crash":
        sim.network.killProcess(fault.host)
        return this.#set(fault.host, { runs: false })
      case "power-off":
        sim.network.kill(fault.host)
        this.#exits.delete(fault.host)
        return this.#set(fault.host, { runs: false, forwards: false, leaving: false })
      case "hang":
      case "suspend":
      case "short-pause":
        sim.network.pause(fault.host, fault.kind === "suspend" ? "machine" : "process")
        return this.#set(fault.host, { moves: false, forwards: fault.kind !== "suspend" })
      case "leave":
      case "upgrade":
        this.#set(fault.host, { leaving: true })
        return this.#leave(fault.host, fault.kind === "upgrade")
      case "link-down":
      case "cable-out":
        sim.network.setLink(fault.host, "eth0", false)
        if (fault.kind === "cable-out") sim.network.partition(fault.host, undefined, "tcp-udp")
        return this.#set(fault.host, { link: false, cable: fault.kind === "link-down" })
      case "unavailable":
      case "drain-taint":
      case "excluded":
      case "out-of-service":
        return api.putNode(this.it.nodeOf(fault.host, nodeChanges[fault.kind]))
      case "pods-gone":
        this.#pods.delete(fault.host)
        return this.#putEndpoints()
      case "drain-command":
        this.it.drain(fault.host, true)
        return this.#set(fault.host, { drained: true })
      case "split":
        return this.#split(fault)
      case "bad-cable":
        sim.network.setLoss(fault.from, fault.to, fault.share)
        return void this.#losses.set(`${fault.from}>${fault.to}`, fault.share)
      case "api-gone":
        return api.disconnect("connect ECONNREFUSED")
      case "api-cut":
      case "api-lag":
        return this.view(fault.host).setLag(fault.kind === "api-cut" ? Infinity : fault.byMs)
      case "service-gone":
        return api.deleteService(this.getKey(fault.ip))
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
    if ("host" in fault && stops.has(fault.kind)) {
      if (this.#stops.get(fault.host) !== fault) return
      this.#stops.delete(fault.host)
    }

    switch (fault.kind) {
      case "crash":
      case "power-off":
      case "leave":
      case "upgrade":
        // The kubelet starts the next speaker when the last one has exited.
        return void (this.#exits.get(fault.host) ?? Promise.resolve()).then(() => this.#start(fault.host))
      case "hang":
      case "suspend":
      case "short-pause":
        sim.network.resume(fault.host)
        return this.#set(fault.host, { moves: true, forwards: true })
      case "link-down":
      case "cable-out":
        sim.network.setLink(fault.host, "eth0", true)
        if (fault.kind === "cable-out") this.#restoreCable(fault.host)
        return this.#set(fault.host, { link: true, cable: true })
      case "unavailable":
      case "drain-taint":
      case "excluded":
      case "out-of-service":
        return api.putNode(this.it.nodeOf(fault.host))
      case "pods-gone":
        this.#pods.add(fault.host)
        return this.#putEndpoints()
      case "drain-command":
        this.it.drain(fault.host, false)
        return this.#set(fault.host, { drained: false })
      case "split":
        for (const plane of fault.planes) this.#groups[plane].clear()
        return this.#healSplit(fault)
      case "bad-cable":
        sim.network.setLoss(fault.from, fault.to, 0)
        return void this.#losses.delete(`${fault.from}>${fault.to}`)
      case "api-gone":
        return api.connect()
      case "api-cut":
      case "api-lag":
        return this.view(fault.host).setLag(0)
      case "service-gone":
        return this.#putService(fault.ip)
      case "kill-actor":
      case "clock-jump":
        return
      default:
        return fault satisfies never
    }
  }

  /** Advances virtual time. */
  async run(forMs: number): Promise<void> {
    const { sim, client } = this.it
    // The last speaker of two needs a packet from another host to know that its own link works.
    if (this.hosts.length === 2 && sim.nowMs() >= this.#nextChatterMs) {
      this.#nextChatterMs = sim.nowMs() + 200
      void client.resolve(ip("10.0.0.251"), { runFor: () => Promise.resolve() })
    }
    await sim.runFor(forMs)
    for (const view of this.#views.values()) view.deliver()
    for (const [host, times] of this.#repeats) {
      if (sim.nowMs() < (times[0] ?? Infinity)) continue
      times.shift()
      for (const address of this.scenario.addresses) if (this.answers(host, address)) this.#announce(host, address)
    }
  }

  /** MetalLB starts a burst for all its addresses whenever a member joins or leaves (`SetBalancer`). A plain speaker of ours does not. */
  #onMembers(host: string, members: ReadonlySet<string>): void {
    const hasChanged = members.symmetricDifference(this.#members.get(host) ?? new Set()).size > 0
    this.#members.set(host, members)
    if (hasChanged) this.membersChangedMs.set(host, this.nowMs())
    if (!hasChanged || !this.scenario.plainHosts.includes(host)) return
    const times = [0, 1, 2, 3, 4].map((repeat) => this.nowMs() + 10 + repeat * burstIntervalMs)
    this.#repeats.set(host, times)
  }

  #announce(host: string, address: Ip): void {
    const mac = parseMac(this.it.macs.entries().find(([, name]) => name === host)?.[0] ?? "") ?? new Uint8Array(6)
    const isArp = getIpFamily(address) === "ipv4"
    for (const frame of isArp ? buildGratuitousArpFrames(mac, address) : [buildUnsolicitedFrame(mac, address)])
      this.#sockets.get(`${host} ${isArp ? "arp" : "neighbor-solicitation"}`)?.send(frame)
  }

  #putService(address: Ip): void {
    const policy = this.scenario.pods === undefined ? "Cluster" : "Local"
    const key = this.getKey(address)
    const ingress = this.scenario.addresses.flatMap((ip) => (this.getKey(ip) === key ? { ip } : []))
    put(this.it.api, key.slice("default/".length), address, { externalTrafficPolicy: policy, ingress })
  }

  #putEndpoints(): void {
    if (this.scenario.pods === undefined) return
    const endpoints = this.scenario.pods.map((nodeName, i) => {
      const ready = this.#pods.has(nodeName)
      return { addresses: [`10.244.0.${i + 1}`], nodeName, ready, serving: ready }
    })
    for (const address of this.scenario.addresses) this.it.api.putEndpoints({ key: this.getKey(address), endpoints })
  }

  #start(host: string): void {
    this.version++
    this.#members.delete(host)
    this.it.start(host)
    if (!this.condition(host).link) this.it.sim.network.setLink(host, "eth0", false)
    this.#set(host, { runs: true, moves: true, forwards: true, drained: false, startedMs: this.nowMs() })
  }

  #set(host: string, change: Partial<Condition>): void {
    this.#conditions.set(host, { ...this.condition(host), ...change })
  }

  /** Starts a graceful shutdown. The scenario runner advances the clock while it completes. */
  #leave(host: string, isRestart: boolean): void {
    const exit = this.it.leave(host, isRestart).then(() => {
      this.version++
      this.#set(host, { runs: false, leaving: false })
    })
    this.#exits.set(host, exit)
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
        if (!this.isOnSameSide(plane, host, other)) network.partition(host, other, plane)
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
      const socket: PacketSocket = {
        ...value,
        send: (frame) => {
          const claim = at.frames === "arp" ? decodeArpClaim(frame) : decodeNdpClaim(frame)
          if (claim.ok && claim.value.gratuitous && this.isAlive(host)) this.onAnnouncement(host, claim.value.ip)
          if (this.#pendingRequest === undefined) return value.send(frame)
          if (claim.ok) this.#pendingRequest.reply = formatMac(claim.value.mac)
          return { ok: true, value: undefined }
        },
        close: () => {
          listeners.delete(on)
          value.close()
        },
      }
      this.#sockets.set(`${host} ${at.frames}`, socket)
      return { ok: true, value: socket }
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

/** Each request comes from a new client, because one that keeps asking would end a stand-in. */
function buildRequest(address: Ip, client: number): Uint8Array {
  const target = {
    mac: Uint8Array.of(2, 0xff, 0xff, client >> 16, client >> 8, client),
    target: address,
    to: undefined,
  }
  return getIpFamily(address) === "ipv4"
    ? buildArpRequestFrame({ ...target, senderIp: ip("10.0.0.250") })
    : buildSolicitationFrame({ ...target, senderIp: ip("fe80::ffff") })
}
