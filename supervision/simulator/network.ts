import { isIPv6 } from "node:net"
import type { IpAndPort, NetworkError } from "../../common/host-network.ts"
import type { SimulatedProcess, SimulationScheduler } from "./schedule.ts"
import { err, ok, type Result } from "../../common/result.ts"

export interface NetworkConditions {
  /** The range of the one-way delay, which is drawn for each packet. */
  readonly delayMs: readonly [number, number]
  /** Share of packets that are lost between hosts, 0 … 1. */
  readonly loss: number
}

export interface SimulatedHost {
  readonly name: string
  readonly addresses: readonly string[]
  readonly process: SimulatedProcess
  nextPort: number
  /** False after a power loss of the host. It stays true if only the process has died. */
  isPoweredOn: boolean
  /** False while the simulated host is frozen like a suspended VM. Pausing only its process leaves the kernel running. */
  isKernelRunning: boolean
}

/** A class of traffic that can be partitioned separately: UDP and TCP, or raw Ethernet frames. */
export type TrafficKind = "tcp-udp" | "raw-ethernet"

/** Injects host and network failures. */
export interface NetworkControl {
  /** Blocks traffic between `a` and `b`, or between `a` and all hosts. `plane` limits it to one class of traffic. */
  partition(a: string, b?: string, plane?: TrafficKind): void
  /** Ends the partition between `a` and `b`, or all partitions of `a`. Without arguments, ends all partitions. */
  heal(a?: string, b?: string): void
  shape(conditions: Partial<NetworkConditions>): void
  /** Sets the probability (0 to 1) of packet loss from `from` to `to`. It applies on top of the network-wide loss. */
  setLoss(from: string, to: string, share: number): void
  /** Powers a simulated host off without notifying its peers. Creating a new environment for the host boots it again. */
  kill(host: string): void
  /** Kills a host's process, but leaves the host powered on. Its kernel refuses connections and still answers ARP. */
  killProcess(host: string): void
  /**
   * Pauses a host, which delays its timers and packets. The scope `machine` acts like a suspended VM. The scope `process`
   * acts like SIGSTOP: the kernel still accepts connections and answers ARP.
   */
  pause(host: string, scope?: "machine" | "process"): void
  resume(host: string): void
  /** Sets the carrier state of an interface. */
  setLink(host: string, networkInterface: string, isUp: boolean): void
}

/** The simulated hosts and the reachability between them. */
export class SimulatedFabric {
  readonly schedule: SimulationScheduler
  readonly hosts = new Map<string, SimulatedHost>()
  conditions: NetworkConditions
  readonly #byAddress = new Map<string, SimulatedHost>()
  readonly #cuts: Readonly<Record<TrafficKind, Set<string>>> = {
    "tcp-udp": new Set(),
    "raw-ethernet": new Set(),
  }
  readonly #losses = new Map<string, number>()

  constructor(schedule: SimulationScheduler, conditions: NetworkConditions) {
    this.schedule = schedule
    this.conditions = conditions
  }

  /** Boots or reboots a host. */
  boot(name: string, addresses: readonly string[] | undefined): SimulatedHost {
    const before = this.hosts.get(name)
    if (before !== undefined) {
      before.process.isDead = true
      before.isPoweredOn = false
    }
    const host: SimulatedHost = {
      name,
      addresses: addresses ?? before?.addresses ?? [`10.0.0.${this.hosts.size + 1}`],
      process: { host: name, isDead: false, isPaused: false, held: [] },
      nextPort: 49_152,
      isPoweredOn: true,
      isKernelRunning: true,
    }
    for (const address of host.addresses) {
      const owner = this.#byAddress.get(address)
      if (owner !== undefined && owner.name !== name)
        throw new Error(
          `cannot assign ${address} to the simulated host ${name}, because ${owner.name} already has that address`,
        )
      this.#byAddress.set(address, host)
    }
    this.hosts.set(name, host)
    return host
  }

  findHost(address: string): SimulatedHost | undefined {
    return this.#byAddress.get(address)
  }

  getHost(name: string): SimulatedHost {
    const host = this.hosts.get(name)
    if (host === undefined) throw new Error(`the simulation has no host named ${name}`)
    return host
  }

  /** Returns a socket's source address: `bound`, or a host address if `bound` is a wildcard. Undefined if the host has none. */
  selectSource(host: SimulatedHost, bound: string, to?: string): string | undefined {
    if (bound !== "0.0.0.0" && bound !== "::") return host.addresses.includes(bound) ? bound : undefined
    const isIpv6 = isIPv6(to ?? bound)
    return host.addresses.find((address) => isIPv6(address) === isIpv6)
  }

  cut(a: string, b: string | undefined, plane: TrafficKind | undefined): void {
    for (const candidate of planes)
      if (plane === undefined || plane === candidate) this.#cuts[candidate].add(toPairKey(a, b ?? "*"))
  }

  restore(a: string | undefined, b: string | undefined): void {
    for (const cuts of planes.map((plane) => this.#cuts[plane])) {
      if (a === undefined) cuts.clear()
      else if (b !== undefined) cuts.delete(toPairKey(a, b))
      else for (const candidate of cuts) if (candidate.split("|").includes(a)) cuts.delete(candidate)
    }
  }

  setLoss(from: string, to: string, share: number): void {
    if (share > 0) this.#losses.set(`${from}>${to}`, share)
    else this.#losses.delete(`${from}>${to}`)
  }

  reaches(a: SimulatedHost, b: SimulatedHost, plane: TrafficKind): boolean {
    if (a === b) return true
    if (this.#losses.get(`${a.name}>${b.name}`) === 1) return false
    const cuts = this.#cuts[plane]
    if (!b.isPoweredOn || cuts.size === 0) return b.isPoweredOn
    return ![toPairKey(a.name, b.name), toPairKey(a.name, "*"), toPairKey(b.name, "*")].some((cut) => cuts.has(cut))
  }

  /** Returns true if the host's kernel is running. */
  isResponsive(host: SimulatedHost): boolean {
    return host.isPoweredOn && host.isKernelRunning
  }

  delayMs(a: SimulatedHost, b: SimulatedHost): number {
    const [low, high] = this.conditions.delayMs
    return a === b ? this.schedule.uniform(0, 0.05) : this.schedule.uniform(low, high)
  }

  shouldDrop(a: SimulatedHost, b: SimulatedHost): boolean {
    if (a === b) return false
    if (this.schedule.chance(this.conditions.loss)) return true
    return this.#losses.size > 0 && this.schedule.chance(this.#losses.get(`${a.name}>${b.name}`) ?? 0)
  }
}

const planes: readonly TrafficKind[] = ["tcp-udp", "raw-ethernet"]

function toPairKey(a: string, b: string): string {
  return a < b ? `${a}|${b}` : `${b}|${a}`
}

export const toNetworkFailure = (code: string, message: string) => err<NetworkError>({ code, message })

/** Returns the wildcard address of the same family as `address`. */
export const getWildcardAddress = (address: string): string => (address.includes(":") ? "::" : "0.0.0.0")

/** Tracks the bound TCP or UDP ports of all simulated hosts. A port becomes free when the process that bound it dies. */
export class PortTable<Handlers> {
  readonly #fabric: SimulatedFabric
  readonly #protocol: "TCP" | "UDP"
  readonly #sockets = new Map<string, BoundPort<Handlers>>()

  constructor(fabric: SimulatedFabric, protocol: "TCP" | "UDP") {
    this.#fabric = fabric
    this.#protocol = protocol
  }

  /** Binds a port. Port 0 selects a free one. */
  bind(host: SimulatedHost, { address, port }: IpAndPort, on: Handlers): Result<BoundPort<Handlers>, NetworkError> {
    if (this.#fabric.selectSource(host, address) === undefined)
      return toNetworkFailure("EADDRNOTAVAIL", `${address} is not an address of ${host.name}`)
    const local = { address, port: port === 0 ? host.nextPort++ : port }
    const key = `${host.name} ${address} ${local.port}`
    if (this.#sockets.get(key)?.isOpen())
      return toNetworkFailure("EADDRINUSE", `${this.#protocol} ${address} port ${local.port} is in use`)
    const isOpen = () => this.#sockets.get(key) === socket && !host.process.isDead
    const close = () => void (isOpen() && this.#sockets.delete(key))
    const socket: BoundPort<Handlers> = { host, local, on, isOpen, close }
    this.#sockets.set(key, socket)
    return ok(socket)
  }

  /** Returns the open socket that receives packets for this destination, if any. */
  find({ address, port }: IpAndPort): BoundPort<Handlers> | undefined {
    const host = this.#fabric.findHost(address)
    if (host === undefined) return undefined
    const socket =
      this.#sockets.get(`${host.name} ${address} ${port}`) ??
      this.#sockets.get(`${host.name} ${getWildcardAddress(address)} ${port}`)
    return socket?.isOpen() ? socket : undefined
  }
}

interface BoundPort<Handlers> {
  readonly host: SimulatedHost
  readonly local: IpAndPort
  readonly on: Handlers
  readonly isOpen: () => boolean
  readonly close: () => void
}
