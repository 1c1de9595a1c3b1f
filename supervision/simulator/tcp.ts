import type { IpAndPort, NetworkError } from "../../common/host-network.ts"
import { type SimulatedFabric, type SimulatedHost, PortTable, getWildcardAddress } from "./network.ts"
import type { SimulatedProcess } from "./schedule.ts"
import type { ListenHandlers, SocketApi, TcpConnection, TcpHandlers } from "../environment.ts"
import { ok } from "../../common/result.ts"

const retryMs = 200
/** The time for which a connection retransmits before it times out. */
const giveUpMs = 60_000

/** Simulates TCP between hosts. Loss and partitions delay the data, and end the connection after a minute. */
export class SimulatedTcp {
  readonly #fabric: SimulatedFabric
  readonly #listeners: PortTable<ListenHandlers>

  constructor(fabric: SimulatedFabric) {
    this.#fabric = fabric
    this.#listeners = new PortTable(fabric, "TCP")
  }

  listen(host: SimulatedHost): SocketApi["listenTcp"] {
    return (at, on) => {
      const bound = this.#listeners.bind(host, at, on)
      return Promise.resolve(bound.ok ? ok({ local: bound.value.local, close: bound.value.close }) : bound)
    }
  }

  connect(host: SimulatedHost): SocketApi["connectTcp"] {
    return (to, on) => {
      const source = this.#fabric.selectSource(host, to.sourceAddress ?? getWildcardAddress(to.address))
      const local = { address: source ?? "", port: host.nextPort++ }
      const side = new Side(this.#fabric, host, local, { address: to.address, port: to.port })
      side.on = on
      if (source === undefined) {
        side.close({
          code: "EADDRNOTAVAIL",
          message: `simulated host ${host.name} cannot connect to ${to.address} because it has no usable source address`,
        })
        return side
      }
      const { schedule } = this.#fabric
      const message = `no answer from ${to.address} port ${to.port} within ${to.timeoutMs} ms`
      side.cancelConnectTimeout = schedule.after(host.process, to.timeoutMs, "tcp connect timeout", () =>
        side.close({ code: "ETIMEDOUT", message }),
      )
      this.#sendSyn(side, to)
      return side
    }
  }

  /** Sends the SYN, and retransmits it until the peer responds or the connection is closed. */
  #sendSyn(side: Side, to: IpAndPort): void {
    const { schedule } = this.#fabric
    const target = this.#fabric.findHost(to.address)
    const delayMs = target === undefined ? retryMs : this.#fabric.delayMs(side.host, target)
    schedule.after(undefined, delayMs, "tcp", () => {
      if (side.isClosed || side.process.isDead) return
      const canReply = target !== undefined && this.#fabric.reaches(target, side.host, "tcp-udp")
      if (!canReply || !isDelivered(this.#fabric, side.host, target))
        return void schedule.after(undefined, retryMs, "tcp", () => this.#sendSyn(side, to))
      if (target.process.isDead) return this.#accept(side, to, target)
      // Simulate a real kernel, which completes or refuses a TCP handshake even while the server process is paused.
      if (target.process.isPaused && this.#fabric.isResponsive(target)) {
        if (this.#listeners.find(to) === undefined) return this.#accept(side, to, target)
        schedule.after(side.process, this.#fabric.delayMs(target, side.host), "tcp answer", () => side.open())
      }
      schedule.enter(target.process, () => this.#accept(side, to, target))
    })
  }

  #accept(side: Side, to: IpAndPort, target: SimulatedHost): void {
    const listener = this.#listeners.find(to)
    const reply = (run: () => void) =>
      this.#fabric.schedule.after(side.process, this.#fabric.delayMs(target, side.host), "tcp answer", run)
    if (side.isClosed) return
    if (listener === undefined) {
      const message = `${to.address} port ${to.port} refused the connection`
      reply(() => side.close({ code: "ECONNREFUSED", message }))
      return
    }
    const other = new Side(this.#fabric, listener.host, to, side.local)
    other.peer = side
    side.peer = other
    other.on = listener.on.connection(other)
    other.open()
    reply(() => side.open())
  }
}

type Segment = { readonly kind: "data"; readonly bytes: Uint8Array } | { readonly kind: "end" | "reset" }

/** One end of a simulated TCP connection. */
class Side implements TcpConnection {
  readonly host: SimulatedHost
  readonly process: SimulatedProcess
  readonly remote: IpAndPort
  readonly local: IpAndPort
  on: TcpHandlers | undefined
  peer: Side | undefined
  cancelConnectTimeout: (() => void) | undefined
  isClosed = false
  readonly #fabric: SimulatedFabric
  #isOpen = false
  #hasEnded = false
  #hasPeerEnded = false
  readonly #out: Segment[] = []
  #isSending = false

  constructor(fabric: SimulatedFabric, host: SimulatedHost, local: IpAndPort, remote: IpAndPort) {
    this.#fabric = fabric
    this.host = host
    this.process = host.process
    this.local = local
    this.remote = remote
  }

  open(): void {
    if (this.isClosed) return
    if (this.#isOpen) return this.#pump()
    this.cancelConnectTimeout?.()
    this.#isOpen = true
    this.on?.opened()
    this.#pump()
  }

  send(bytes: Uint8Array): boolean {
    if (this.isClosed || this.#hasEnded) return false
    this.#push({ kind: "data", bytes: bytes.slice() })
    return true
  }

  end(): void {
    if (this.isClosed || this.#hasEnded) return
    this.#hasEnded = true
    this.#push({ kind: "end" })
    this.#closeWhenBothEnded()
  }

  destroy(): void {
    if (this.isClosed) return
    if (!this.#hasEnded && this.#isOpen) this.#push({ kind: "end" })
    this.#hasEnded = true
    this.close()
  }

  /** Closes this end of the simulated TCP connection, and calls its `closed` handler once, asynchronously. */
  close(error?: NetworkError): void {
    if (this.isClosed) return
    this.isClosed = true
    this.cancelConnectTimeout?.()
    this.#fabric.schedule.defer(this.process, "tcp closed", () => this.on?.closed(error))
  }

  #push(segment: Segment): void {
    this.#out.push(segment)
    if (this.#isOpen) this.#pump()
  }

  /** Sends the queued TCP segments to the simulated peer in order. Only one batch is in flight at a time. */
  #pump(failingSinceMs?: number): void {
    const { peer } = this
    if (this.#isSending || this.#out.length === 0 || peer === undefined) return
    this.#isSending = true
    const { schedule } = this.#fabric
    const delayMs = this.#fabric.delayMs(this.host, peer.host) + (failingSinceMs === undefined ? 0 : retryMs)
    schedule.after(undefined, delayMs, "tcp", () => {
      this.#isSending = false
      if (this.process.isDead) return
      const target = this.#fabric.getHost(peer.host.name)
      if (!isDelivered(this.#fabric, this.host, target)) {
        const sinceMs = failingSinceMs ?? schedule.nowMs
        if (schedule.nowMs - sinceMs < giveUpMs) return this.#pump(sinceMs)
        return this.close({ code: "ETIMEDOUT", message: `the connection to ${this.remote.address} timed out` })
      }
      if (peer.process.isDead)
        return this.close({ code: "ECONNRESET", message: `${this.remote.address} has restarted` })
      const flight = this.#out.splice(0)
      schedule.enter(peer.process, () => {
        for (const segment of flight) peer.#receive(segment)
      })
    })
  }

  #receive(segment: Segment): void {
    if (this.isClosed) {
      if (segment.kind === "data") {
        this.#out.push({ kind: "reset" })
        this.#pump()
      }
      return
    }
    // The simulator may deliver data before the SYN-ACK. In that case, treat the connection as established.
    if (!this.#isOpen) this.open()
    this.#fabric.schedule.note(this.host.name, `tcp ${segment.kind} from ${this.remote.address}:${this.remote.port}`)
    switch (segment.kind) {
      case "data":
        return this.on?.data(segment.bytes)
      case "reset":
        return this.close({ code: "ECONNRESET", message: `${this.remote.address} reset the connection` })
      case "end":
        this.#hasPeerEnded = true
        if (this.on?.ended === undefined) this.end()
        else this.on.ended()
        this.#closeWhenBothEnded()
    }
  }

  #closeWhenBothEnded(): void {
    if (this.#hasEnded && this.#hasPeerEnded) this.close()
  }
}

function isDelivered(fabric: SimulatedFabric, from: SimulatedHost, to: SimulatedHost): boolean {
  return fabric.reaches(from, to, "tcp-udp") && !fabric.shouldDrop(from, to)
}
