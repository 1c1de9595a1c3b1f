import type { Log } from "../../common/log.ts"
import type { DatagramBindOptions, DatagramMetadata, DatagramSocket, IpAndPort } from "../../common/host-network.ts"
import { bfdPorts } from "../../protocols/bfd/iana.ts"
import { decodeBfdPacket, type BfdPacket } from "../../protocols/bfd/packet.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { IpFamily } from "../../protocols/ip.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { Environment } from "../../supervision/environment.ts"
import {
  checkEcho,
  type DemuxTable,
  buildDemuxTable,
  type BfdDropReason,
  demultiplex,
  type DemuxEntry,
} from "./demultiplex.ts"

/** A received Control packet, as delivered to its session actor. */
export interface ReceivedControlPacket {
  readonly kind: "packet"
  readonly packet: BfdPacket
  /** The destination IP address of the packet. */
  readonly to: string
  readonly interfaceIndex: number
}

/** Describes a UDP socket that receives packets for all BFD sessions with the same IP family, hop mode and VRF. */
export interface ReceiveSocketSpec {
  readonly family: IpFamily
  readonly multihop: boolean
  readonly vrf?: string
  /** True if the socket receives Echo packets instead of Control packets. */
  readonly isEcho?: true
}
type Owner = ActorRef<ReceivedControlPacket>

/**
 * Owns the UDP sockets that receive BFD packets. It decodes each packet and sends it directly to the actor of the matching
 * session.
 */
export class BfdReceiver {
  readonly dropped: Partial<Record<BfdDropReason, number>> = {}
  droppedTotal = 0
  /** Interface names by index. */
  interfaces: ReadonlyMap<number, string> = new Map()
  readonly #environment: Environment
  readonly #log: Log
  readonly #deliver: (to: Owner, received: ReceivedControlPacket) => void
  #directory: DemuxTable<Owner> = buildDemuxTable<Owner>([])
  /** The open UDP sockets. For a socket in a VRF, `device` is the interface index of the VRF device at the time of binding. */
  readonly #sockets = new Map<string, { readonly socket: DatagramSocket; readonly device: number | undefined }>()
  readonly #openErrors = new Map<string, string>()
  #shared = false

  constructor(environment: Environment, log: Log, deliver: (to: Owner, received: ReceivedControlPacket) => void) {
    this.#environment = environment
    this.#log = log
    this.#deliver = deliver
  }

  set targets(targets: readonly DemuxEntry<Owner>[]) {
    this.#directory = buildDemuxTable(targets)
  }

  /** Opens missing sockets and closes those that are no longer needed. A later call retries those that failed to open. */
  listen(needed: readonly ReceiveSocketSpec[]): void {
    const byKey = new Map(needed.map((spec) => [toSocketKey(spec), spec]))
    // If any BFD socket is in a non-default VRF, all of them must allow port sharing, because every VRF uses the same UDP ports.
    const shared = needed.some(({ vrf }) => vrf !== undefined)
    for (const [key, { socket, device }] of this.#sockets) {
      // A VRF device that was deleted and created again has a new interface index, so its socket must be reopened.
      const spec = byKey.get(key)
      if (spec !== undefined && shared === this.#shared && device === this.#getDeviceIndex(spec)) continue
      socket.close()
      this.#sockets.delete(key)
    }
    this.#shared = shared
    for (const key of this.#openErrors.keys()) if (!byKey.has(key)) this.#openErrors.delete(key)
    for (const [key, spec] of byKey) if (!this.#sockets.has(key)) this.#open(key, spec)
  }

  /** Returns the error from opening this socket, or undefined if it is open. */
  error(spec: ReceiveSocketSpec): string | undefined {
    return this.#openErrors.get(toSocketKey(spec))
  }

  close(): void {
    this.listen([])
  }

  #getDeviceIndex({ vrf }: ReceiveSocketSpec): number | undefined {
    return vrf === undefined ? undefined : [...this.interfaces].find(([, name]) => name === vrf)?.[0]
  }

  #open(key: string, spec: ReceiveSocketSpec): void {
    const { family, multihop, vrf, isEcho } = spec
    const at: DatagramBindOptions = omitUndefined({
      address: family === "ipv4" ? "0.0.0.0" : "::",
      port: isEcho ? bfdPorts.echo : multihop ? bfdPorts.multihop : bfdPorts.singleHop,
      // Echo packets are sent back with TTL 254, as if a router had forwarded them. Only packets with TTL 255 are sent back, so
      // two nodes cannot bounce a packet between them forever.
      ttl: isEcho ? 254 : 255,
      interface: vrf,
      shared: this.#shared ? true : undefined,
    })
    const opened = this.#environment.datagrams.open(at, {
      datagram: (bytes, from, arrival) => this.#receive(bytes, from, arrival, spec),
      error: ({ message }) => this.#log.warn("couldn't receive BFD packets", { op: "receive", error: message }),
    })
    if (opened.ok) {
      this.#sockets.set(key, { socket: opened.value, device: this.#getDeviceIndex(spec) })
      this.#openErrors.delete(key)
      return
    }
    const { message } = opened.error
    if (this.#openErrors.get(key) !== message) {
      this.#log.error("couldn't listen for BFD packets", { op: "listen", port: at.port, vrf, error: message })
    }
    this.#openErrors.set(key, message)
  }

  #receive(bytes: Uint8Array, from: IpAndPort, arrival: DatagramMetadata, spec: ReceiveSocketSpec): void {
    const { multihop, vrf } = spec
    const { to, ttl, interfaceIndex } = arrival
    const envelope = { from: from.address, to, ttl, multihop, vrf, interface: this.interfaces.get(interfaceIndex) }
    if (spec.isEcho) {
      // Send the peer's BFD Echo packet back. The kernel normally does that (RFC 5881 §4), but not for FRR's IPv6 Echo
      // packets, which are addressed to this node.
      const reason = checkEcho(this.#directory, envelope)
      if (reason !== undefined) return this.#drop(reason)
      return void this.#sockets.get(toSocketKey(spec))?.socket.send(bytes, from, interfaceIndex)
    }
    const packet = decodeBfdPacket(bytes)
    if (!packet.ok) return this.#drop(packet.error.kind)
    const found = demultiplex(this.#directory, packet.value, envelope)
    if (typeof found === "string") return this.#drop(found)
    this.#deliver(found.owner, { kind: "packet", packet: packet.value, to, interfaceIndex })
  }

  #drop(reason: BfdDropReason): void {
    this.droppedTotal++
    this.dropped[reason] = (this.dropped[reason] ?? 0) + 1
  }
}

const toSocketKey = ({ family, multihop, vrf, isEcho }: ReceiveSocketSpec): string =>
  `${family}${isEcho ? " echo" : ""}${multihop ? " multihop" : ""}${vrf === undefined ? "" : ` vrf ${vrf}`}`
