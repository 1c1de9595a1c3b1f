import type { Attempt, IngressSeen, Looked } from "../../diagnosis/observations.ts"
import { formatMac } from "../../protocols/ethernet/mac.ts"
import { familyOf, type Ip } from "../../protocols/ip.ts"
import { type Answer, decodeAnswer, type Flow } from "../../protocols/tcp/answer.ts"
import { emptyDatagramFrame, type Segment, segmentFrame } from "../../protocols/tcp/packet.ts"
import type { NetworkError, PacketSocket, Environment } from "../../supervision/environment.ts"
import { type Link, type Looking, refused, seen, tenths } from "./looking.ts"

/** The system gives no connection of its own these ports, and the kernel's filter lets only them through. */
const firstPort = 61_440
const ports = 64
/** Source ports rotate, so that probes that run at the same time are different flows. */
let probesSent = 0
/** Each of two SYNs is waited for this long. */
const patienceMs = 500

export interface Target {
  /** Of this node. */
  readonly source: Ip
  readonly destination: Ip
  readonly port: number
  /** Sends an empty UDP datagram instead of a SYN. Only an ICMP error counts as an answer to it. */
  readonly isUdp?: boolean
  /** Six bytes: who gets the packet, whatever the kernel's routes say. */
  readonly mac: Uint8Array
}

export interface Knocked extends Omit<Attempt, "outcome"> {
  readonly outcome: Attempt["outcome"] | "came-back"
  /** Whose frame brought the answer. */
  readonly mac?: string
}

interface Waiting {
  readonly segment: Segment
  readonly isUdp: boolean
  readonly end: (knocked: Omit<Knocked, "afterMs">) => void
}

/**
 * Begins connections on one link and never completes one, so that no application sees them. The kernel's own sockets would
 * not do: a node that has a service address answers itself.
 */
export class Handshakes {
  readonly #link: Link
  readonly #environment: Environment
  readonly #socket: PacketSocket
  readonly #waiting: Set<Waiting>

  constructor(link: Link, environment: Environment, socket: PacketSocket, waiting: Set<Waiting>) {
    this.#link = link
    this.#environment = environment
    this.#socket = socket
    this.#waiting = waiting
  }

  async begin({ source, destination, port, mac, isUdp = false }: Target): Promise<Knocked> {
    const { clock, timers, random } = this.#environment
    const segment: Segment = {
      source,
      destination,
      sourcePort: firstPort + (probesSent++ % ports),
      destinationPort: port,
      sequence: random.u32(),
      acknowledgement: 0,
      syn: true,
      ack: false,
      rst: false,
    }
    const frame = (isUdp ? emptyDatagramFrame : segmentFrame)(mac, this.#link.mac, segment)
    const sentMs = clock.monotonicMs()
    const knocked = await new Promise<Knocked>((resolve) => {
      const end = (outcome: Omit<Knocked, "afterMs">) => {
        const afterMs = tenths(clock.monotonicMs() - sentMs)
        // While only frames come, this thread's loop leaves no time for promises.
        this.#environment.immediate(() => resolve({ ...outcome, afterMs }))
      }
      const waiting = { segment, isUdp, end }
      this.#waiting.add(waiting)
      const give = () => {
        this.#socket.send(frame)
        return timers.after(patienceMs, () => {
          if (!this.#waiting.has(waiting)) return
          if (clock.monotonicMs() - sentMs < 2 * patienceMs - 1) give()
          else {
            this.#waiting.delete(waiting)
            end({ outcome: "silent" })
          }
        })
      }
      give()
    })
    // A server that has answered waits for us, and has to be told that nothing follows.
    if (knocked.outcome === "accepted") {
      const reset = { ...segment, sequence: (segment.sequence + 1) >>> 0, syn: false, rst: true }
      this.#socket.send(segmentFrame(mac, this.#link.mac, reset))
    }
    return knocked
  }

  close(): void {
    this.#socket.close()
  }
}

export function openHandshakes(
  link: Link,
  family: "ipv4" | "ipv6",
  environment: Environment,
): { readonly ok: true; readonly value: Handshakes } | { readonly ok: false; readonly error: NetworkError } {
  const waiting = new Set<Waiting>()
  const opened = environment.packets.open(
    { interfaceIndex: link.index, frames: family === "ipv4" ? "connection" : "connection-ipv6" },
    {
      frame(bytes) {
        const answer = decodeAnswer(bytes)
        if (!answer.ok) return
        const isUdp = answer.value.kind === "undelivered" && answer.value.isUdp === true
        for (const one of waiting) {
          if (one.isUdp !== isUdp) continue
          const outcome = outcomeOf(one.segment, answer.value)
          if (outcome === undefined) continue
          waiting.delete(one)
          one.end(outcome)
        }
      },
      error: () => undefined,
    },
  )
  return opened.ok ? { ok: true, value: new Handshakes(link, environment, opened.value, waiting) } : opened
}

/** Probes every port of the Service through one MAC. Without a source address, each outcome is `no-source`. */
export async function probePorts(
  link: Link,
  { source, destination, mac }: Pick<Target, "destination" | "mac"> & { readonly source: Ip | undefined },
  { environment, subject }: Looking,
): Promise<Looked<readonly Omit<IngressSeen, "mac">[]>> {
  const targets = subject.ports.map((port) => ({ ...port, address: destination, interface: link.name }))
  if (source === undefined) return seen(targets.map((target) => ({ ...target, outcome: "no-source", afterMs: 0 })))
  const handshakes = openHandshakes(link, familyOf(destination), environment)
  if (!handshakes.ok) return refused(handshakes.error)
  const probes = targets.map(async (target) => ({
    ...target,
    source,
    ...(await handshakes.value.begin({
      source,
      destination,
      mac,
      port: target.port,
      isUdp: target.protocol === "UDP",
    })),
  }))
  return seen(await Promise.all(probes).finally(() => handshakes.value.close()))
}

/** Undefined: it answers another one. RFC 9293 §3.10.7.3: whoever answers a SYN acknowledges its number. */
export function outcomeOf(asked: Segment, answer: Answer): Omit<Knocked, "afterMs"> | undefined {
  if (answer.kind === "undelivered") {
    const { by, why, flow } = answer
    return sameFlow(asked, flow) ? { outcome: "unreachable", unreachable: { by, why } } : undefined
  }
  const { segment, mac } = answer
  if (sameFlow(asked, segment) && segment.syn && segment.sequence === asked.sequence) {
    return { outcome: "came-back", mac: formatMac(mac) }
  }
  const { source, destination, sourcePort, destinationPort } = segment
  const back = { source: destination, destination: source, sourcePort: destinationPort, destinationPort: sourcePort }
  if (!sameFlow(asked, back) || !segment.ack) return undefined
  if (segment.acknowledgement !== (asked.sequence + 1) >>> 0) return undefined
  if (segment.rst) return { outcome: "refused", mac: formatMac(mac) }
  return segment.syn ? { outcome: "accepted", mac: formatMac(mac) } : undefined
}

const sameFlow = (a: Flow, b: Flow): boolean =>
  a.source === b.source &&
  a.destination === b.destination &&
  a.sourcePort === b.sourcePort &&
  a.destinationPort === b.destinationPort
