import { type SimulatedFabric, type SimulatedHost, toNetworkFailure } from "./network.ts"
import type { SimulatedProcess } from "./schedule.ts"
import type { Endpoint, Network, UdpHandlers, BoundUdpSocket } from "../environment.ts"

interface Socket {
  readonly host: SimulatedHost
  readonly process: SimulatedProcess
  readonly on: UdpHandlers
}

/** Simulates UDP between hosts. Datagrams can be delayed, reordered or lost, but not corrupted or duplicated. */
export class SimulatedUdp {
  readonly #fabric: SimulatedFabric
  readonly #sockets = new Map<string, Socket>()

  constructor(fabric: SimulatedFabric) {
    this.#fabric = fabric
  }

  open(host: SimulatedHost): Network["openUdp"] {
    return (at, on) => {
      const port = at.port === 0 ? host.nextPort++ : at.port
      const local: Endpoint = { address: at.address, port }
      if (this.#fabric.sourceOf(host, at.address) === undefined)
        return Promise.resolve(toNetworkFailure("EADDRNOTAVAIL", `${at.address} is not an address of ${host.name}`))
      const key = `${host.name} ${local.address} ${port}`
      const before = this.#sockets.get(key)
      if (before !== undefined && !before.process.isDead)
        return Promise.resolve(toNetworkFailure("EADDRINUSE", `UDP ${local.address} port ${port} is in use`))
      const socket: Socket = { host, process: host.process, on }
      this.#sockets.set(key, socket)
      const isOpen = () => this.#sockets.get(key) === socket && !socket.process.isDead
      const value: BoundUdpSocket = {
        local,
        send: (bytes, to) => {
          const source = this.#fabric.sourceOf(host, at.address, to.address)
          if (isOpen() && source !== undefined) this.#send(host, bytes.slice(), { address: source, port }, to)
        },
        close: () => {
          if (isOpen()) this.#sockets.delete(key)
        },
      }
      return Promise.resolve({ ok: true, value })
    }
  }

  #send(from: SimulatedHost, bytes: Uint8Array, source: Endpoint, to: Endpoint): void {
    const { schedule } = this.#fabric
    const target = this.#fabric.hostOf(to.address)
    if (target === undefined || this.#fabric.shouldDrop(from, target)) return
    schedule.after(undefined, this.#fabric.delayMs(from, target), "udp", () => {
      const socket = this.#find(to)
      if (socket === undefined || !this.#fabric.reaches(from, socket.host, "sockets")) return
      schedule.enter(socket.process, () => {
        if (this.#find(to) !== socket) return
        schedule.note(socket.host.name, `udp from ${from.name} ${bytes.length}`)
        socket.on.datagram(bytes, source)
      })
    })
  }

  #find(to: Endpoint): Socket | undefined {
    const host = this.#fabric.hostOf(to.address)
    if (host === undefined) return undefined
    const any = to.address.includes(":") ? "::" : "0.0.0.0"
    const socket =
      this.#sockets.get(`${host.name} ${to.address} ${to.port}`) ?? this.#sockets.get(`${host.name} ${any} ${to.port}`)
    return socket?.process.isDead === false ? socket : undefined
  }
}
