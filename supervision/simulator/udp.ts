import type { IpAndPort } from "../../common/host-network.ts"
import { type SimulatedFabric, type SimulatedHost, PortTable } from "./network.ts"
import type { SocketApi, UdpHandlers } from "../environment.ts"
import { ok } from "../../common/result.ts"

/** Simulates UDP between hosts. Datagrams can be delayed, reordered or lost, but not corrupted or duplicated. */
export class SimulatedUdp {
  readonly #fabric: SimulatedFabric
  readonly #ports: PortTable<UdpHandlers>

  constructor(fabric: SimulatedFabric) {
    this.#fabric = fabric
    this.#ports = new PortTable(fabric, "UDP")
  }

  open(host: SimulatedHost): SocketApi["openUdp"] {
    return (at, on) => {
      const bound = this.#ports.bind(host, at, on)
      if (!bound.ok) return Promise.resolve(bound)
      const { local, isOpen, close } = bound.value
      const send = (bytes: Uint8Array, to: IpAndPort) => {
        const address = this.#fabric.selectSource(host, at.address, to.address)
        if (isOpen() && address !== undefined) this.#send(host, bytes.slice(), { address, port: local.port }, to)
      }
      return Promise.resolve(ok({ local, send, close }))
    }
  }

  #send(from: SimulatedHost, bytes: Uint8Array, source: IpAndPort, to: IpAndPort): void {
    const { schedule } = this.#fabric
    const target = this.#fabric.findHost(to.address)
    if (target === undefined || this.#fabric.shouldDrop(from, target)) return
    schedule.after(undefined, this.#fabric.delayMs(from, target), "udp", () => {
      const socket = this.#ports.find(to)
      if (socket === undefined || !this.#fabric.reaches(from, socket.host, "tcp-udp")) return
      schedule.enter(socket.host.process, () => {
        if (this.#ports.find(to) !== socket) return
        schedule.note(socket.host.name, `udp from ${from.name} ${bytes.length}`)
        socket.on.datagram(bytes, source)
      })
    })
  }
}
