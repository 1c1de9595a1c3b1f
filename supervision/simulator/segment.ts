import { isIPv6 } from "node:net"
import type {
  CancelFunction,
  NetworkInterface,
  PacketSocketFilter,
  PacketSocketApi,
  PacketSocketHandlers,
} from "../../common/host-network.ts"
import { type SimulatedFabric, type SimulatedHost, toNetworkFailure } from "./network.ts"
import type { SimulatedProcess } from "./schedule.ts"

export interface SimulatedInterface {
  readonly name: string
  /** The name of the interface's broadcast domain. */
  readonly segment: string
  readonly addresses: readonly string[]
  /** For a VLAN interface, the name of its parent interface, whose MAC address it shares. The parent must be listed first. */
  readonly parent?: string
}

interface Nic extends SimulatedInterface {
  readonly host: SimulatedHost
  readonly index: number
  readonly mac: Uint8Array
  readonly macText: string
  /** The solicited-node groups that the kernel has joined for its own addresses (RFC 4291 §2.7.1). */
  readonly ownGroups: ReadonlySet<string>
  up: boolean
}

interface Socket {
  readonly nic: Nic
  readonly process: SimulatedProcess
  readonly filter: PacketSocketFilter["frames"]
  readonly on: PacketSocketHandlers
  readonly groups: Set<string>
}

/** Simulates Ethernet segments. A frame reaches every interface that it is addressed to, except the sender. */
export class SimulatedSegments {
  readonly #fabric: SimulatedFabric
  readonly #nics = new Map<string, Nic[]>()
  readonly #sockets = new Set<Socket>()
  readonly #watchers = new Map<string, Set<() => void>>()
  #macs = 0

  constructor(fabric: SimulatedFabric) {
    this.#fabric = fabric
  }

  /** Connects a host's interfaces to their Ethernet segments. The interfaces keep their MAC addresses across reboots. */
  plug(host: SimulatedHost, interfaces: readonly SimulatedInterface[]): void {
    const macs = new Map(this.#nics.get(host.name)?.map(({ name, mac }) => [name, mac]))
    const nics = interfaces.map((candidate, at) => {
      const mac = macs.get(candidate.parent ?? candidate.name) ?? this.#nextMac()
      macs.set(candidate.name, mac)
      const ownGroups = new Set(
        candidate.addresses.filter(isIPv6).map((address) => `3333ff${getLastThreeBytes(address)}`),
      )
      return { ...candidate, host, index: at + 2, mac, macText: toHex(mac), ownGroups, up: true }
    })
    this.#nics.set(host.name, nics)
  }

  setLink(host: string, name: string, isUp: boolean): void {
    const nic = this.#nics.get(host)?.find((candidate) => candidate.name === name)
    if (nic === undefined) throw new Error(`simulation: ${host} has no interface ${name}`)
    nic.up = isUp
    for (const changed of this.#watchers.get(host) ?? [])
      this.#fabric.schedule.defer(nic.host.process, "interfaces changed", changed)
  }

  createSocketApi(host: SimulatedHost): PacketSocketApi {
    const listNics = () => this.#nics.get(host.name) ?? []
    return {
      interfaces: () => ({ ok: true, value: listNics().map(toNetworkInterface) }),
      watchInterfaces: (changed) => ({ ok: true, value: this.#watch(host.name, changed) }),
      open: (at, on) => {
        const nic = listNics().find(({ index }) => index === at.interfaceIndex)
        if (nic === undefined)
          return toNetworkFailure("ENODEV", `${host.name} has no interface with index ${at.interfaceIndex}`)

        const socket: Socket = { nic, process: host.process, filter: at.frames, on, groups: new Set() }
        this.#sockets.add(socket)
        return {
          ok: true,
          value: {
            send: (frame) => {
              if (!nic.up) return toNetworkFailure("ENETDOWN", `${nic.name} is down`)
              if (this.#sockets.has(socket)) this.#send(nic, frame.slice())
              return { ok: true, value: undefined }
            },
            joinGroup: (mac) => {
              socket.groups.add(toHex(mac))
              return { ok: true, value: undefined }
            },
            leaveGroup: (mac) => void socket.groups.delete(toHex(mac)),
            close: () => void this.#sockets.delete(socket),
          },
        }
      },
    }
  }

  #send(from: Nic, frame: Uint8Array): void {
    const { schedule } = this.#fabric
    this.#deliverToKernels(from, frame)
    const envelope = classifyFrame(frame)
    for (const socket of this.#sockets) {
      const { nic, process } = socket
      if (process.isDead) this.#sockets.delete(socket)
      if (process.isDead || nic === from || nic.segment !== from.segment || !acceptsFrame(socket, envelope)) continue
      if (this.#fabric.shouldDrop(from.host, nic.host)) continue
      schedule.after(undefined, this.#fabric.delayMs(from.host, nic.host), "frame", () => {
        if (!nic.up || !this.#fabric.reaches(from.host, nic.host, "raw-ethernet")) return
        schedule.enter(process, () => {
          if (!this.#sockets.has(socket)) return
          schedule.note(nic.host.name, `frame on ${nic.name} from ${from.host.name} ${frame.length}`)
          socket.on.frame(frame.slice())
          socket.on.allRead?.()
        })
      })
    }
  }

  /** Simulates the hosts' kernels, which answer ARP requests for the addresses on their interfaces. */
  #deliverToKernels(from: Nic, frame: Uint8Array): void {
    if (readArpOperation(frame) !== 1) return
    const target = frame.subarray(38, 42).join(".")
    const to = toHex(frame.subarray(0, 6))
    for (const nic of this.#listNics(target)) {
      if (nic === from || nic.segment !== from.segment) continue
      if (to !== "ffffffffffff" && to !== toHex(nic.mac)) continue
      if (this.#fabric.shouldDrop(from.host, nic.host)) continue
      this.#fabric.schedule.after(undefined, this.#fabric.delayMs(from.host, nic.host), "kernel", () => {
        const isReachable =
          nic.up && this.#fabric.reaches(from.host, nic.host, "raw-ethernet") && this.#fabric.isResponsive(nic.host)
        if (isReachable) this.#send(nic, buildArpReply(frame, nic.mac))
      })
    }
  }

  *#listNics(address: string): Iterable<Nic> {
    for (const nics of this.#nics.values()) for (const nic of nics) if (nic.addresses.includes(address)) yield nic
  }

  #watch(host: string, changed: () => void): CancelFunction {
    const watchers = this.#watchers.get(host) ?? new Set()
    this.#watchers.set(host, watchers)
    watchers.add(changed)
    return () => void watchers.delete(changed)
  }

  #nextMac(): Uint8Array {
    const number = ++this.#macs
    return Uint8Array.of(2, 0, 0, 0, number >> 8, number & 0xff)
  }
}

const bfdPorts: ReadonlySet<number> = new Set([3784, 3785])

interface Envelope {
  readonly to: string
  readonly passes: Readonly<Record<PacketSocketFilter["frames"], boolean>> | undefined
}

function classifyFrame(frame: Uint8Array): Envelope {
  const view = new DataView(frame.buffer, frame.byteOffset, frame.byteLength)
  const to = toHex(frame.subarray(0, 6))
  if (frame.length < 14) return { to, passes: undefined }
  const etherType = view.getUint16(12)
  const arp = readArpOperation(frame)
  const icmpv6 = etherType === 0x86dd && frame.length > 54 && frame[20] === 58 ? frame[54] : undefined
  const isBfd = etherType === 0x0800 && frame.length >= 42 && frame[23] === 17 && bfdPorts.has(view.getUint16(36))
  const passes = {
    arp: arp !== undefined,
    "arp-claim": arp === 2 || (arp === 1 && view.getUint32(28) === view.getUint32(38)),
    "neighbor-solicitation": icmpv6 === 135,
    "neighbor-advertisement": icmpv6 === 136,
    "router-advertisement": icmpv6 === 134,
    dhcp: etherType === 0x0800 && frame.length >= 42 && frame[23] === 17 && [67, 68].includes(view.getUint16(36)),
    heartbeat: etherType === 0x88b5,
    "heartbeat-tap": etherType === 0x88b5,
    bfd: isBfd,
    // A packet socket that captures TCP connections receives no frames in the simulator.
    // The simulator passes TCP data directly between the two ends, without building Ethernet frames.
    connection: false,
    "connection-ipv6": false,
  }
  return { to, passes }
}

/** Returns true if the frame passes the NIC's address filter and the socket's packet filter. */
function acceptsFrame({ nic, filter, groups }: Socket, { to, passes }: Envelope): boolean {
  if (passes?.[filter] !== true) return false
  return to === "ffffffffffff" || to === nic.macText || groups.has(to) || nic.ownGroups.has(to)
}

const readArpOperation = (frame: Uint8Array): number | undefined =>
  frame.length >= 42 && frame[12] === 0x08 && frame[13] === 0x06 ? frame[21] : undefined

function buildArpReply(request: Uint8Array, mac: Uint8Array): Uint8Array {
  const reply = request.slice()
  reply.set(request.subarray(6, 12), 0)
  reply.set(mac, 6)
  reply[21] = 2
  reply.set(mac, 22)
  reply.set(request.subarray(38, 42), 28)
  reply.set(request.subarray(22, 32), 32)
  return reply
}

function getLastThreeBytes(address: string): string {
  const groups = address.split(":").map((group) => group.padStart(4, "0"))
  return `${groups.at(-2) ?? "0000"}${groups.at(-1) ?? "0000"}`.slice(2)
}

function toNetworkInterface({ name, index, mac, up, addresses }: Nic): NetworkInterface {
  return {
    name,
    index,
    mac,
    up,
    broadcast: true,
    noArp: false,
    loopback: false,
    hasMaster: false,
    addresses: addresses.map((address) => ({ address, prefixLength: isIPv6(address) ? 64 : 24, tentative: false })),
  }
}

function toHex(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("hex")
}
