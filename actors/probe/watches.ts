import type { CancelFunction, TappedPacket } from "../../common/host-network.ts"
import type { HandshakesObservation, ObservedHandshake, ProbeResult } from "../../diagnosis/observations.ts"
import { decodeTransportPacket } from "../../protocols/tcp/answer.ts"
import { type ProbeContext, toProbeFailure, toProbeSuccess, toProbeSystemError } from "./context.ts"
import { isProbePort } from "./handshakes.ts"

const maxWatches = 32
const maxHandshakes = 2_048
/** A watch that nobody reads ends after this time. */
const maxWatchMs = 20_000

/** Records the TCP handshakes and empty datagrams at a Service's addresses, while `troupe diagnose` connects as a client. */
export class HandshakeWatches {
  /** By ID, the function that ends a watch. */
  readonly #running = new Map<string, () => HandshakesObservation>()

  /** Starts a watch, and returns its ID. */
  start(context: ProbeContext): ProbeResult<string> {
    const { packets, timers, random } = context.environment
    if (packets.tapHandshakes === undefined) return toProbeFailure("failed", "this speaker cannot capture packets")
    if (this.#running.size >= maxWatches) return toProbeFailure("failed", `${maxWatches} watches are running already`)
    const id = `${random.u32()}-${random.u32()}`
    const log = new HandshakeLog(context)
    const end = () => {
      this.#running.delete(id)
      for (const cancel of cancels) cancel()
      return log.read()
    }
    const cancels: CancelFunction[] = [timers.after(maxWatchMs, end)]
    for (const address of context.subject.addresses) {
      const tap = packets.tapHandshakes(address, (packet) => log.add(packet))
      if (!tap.ok) {
        end()
        return toProbeSystemError(tap.error)
      }
      cancels.push(() => log.addMissed(tap.value()))
    }
    this.#running.set(id, end)
    return toProbeSuccess(id)
  }

  /** Ends the watch that the request names, and returns what it saw. */
  end({ subject }: ProbeContext): ProbeResult<HandshakesObservation> {
    const end = this.#running.get(subject.watch ?? "")
    return end === undefined ? toProbeFailure("failed", "the watch has expired") : toProbeSuccess(end())
  }
}

/** Pairs each SYN with what follows it. A packet passes a bond or VLAN and its port. The upper one counts, as in routes. */
class HandshakeLog {
  readonly #context: ProbeContext
  readonly #flows = new Map<string, { readonly firstIndex: number; handshake: ObservedHandshake }>()
  #omitted = 0

  constructor(context: ProbeContext) {
    this.#context = context
  }

  add({ bytes, interfaceIndex, isOutgoing }: TappedPacket): void {
    const decoded = decodeTransportPacket(bytes)
    if (!decoded.ok) return
    const { protocol, source, sourcePort, destination, destinationPort, syn = false, ack } = decoded.value
    const { links, subject } = this.#context
    const name = links.find(({ index }) => index === interfaceIndex)?.name ?? `interface ${interfaceIndex}`
    const from = `${source} ${sourcePort}`
    const to = `${destination} ${destinationPort}`
    const key = isOutgoing ? `${protocol} ${to} ${from}` : `${protocol} ${from} ${to}`
    const flow = this.#flows.get(key)
    if (protocol === "TCP" && (isOutgoing || !syn)) {
      if (flow !== undefined) flow.handshake = advance(flow.handshake, name, isOutgoing, syn)
      return
    }
    const isForService = subject.ports.some((one) => one.protocol === protocol && one.port === destinationPort)
    if (isOutgoing || ack || !isForService) return
    if (flow !== undefined) {
      const syns = flow.handshake.syns + Number(interfaceIndex === flow.firstIndex)
      flow.handshake = { ...flow.handshake, interface: name, syns }
    } else if (this.#flows.size < maxHandshakes) {
      const ends = { protocol, source, sourcePort, address: destination, port: destinationPort }
      const handshake = { ...ends, interface: name, syns: 1, fromProbePort: isProbePort(sourcePort) }
      this.#flows.set(key, { firstIndex: interfaceIndex, handshake })
    } else this.#omitted++
  }

  addMissed(count: number): void {
    this.#omitted += count
  }

  read(): HandshakesObservation {
    return { handshakes: [...this.#flows.values()].map(({ handshake }) => handshake), omitted: this.#omitted }
  }
}

/** Applies a segment that follows the SYN: a SYN-ACK of the server, or a FIN or RST of either side. */
function advance(handshake: ObservedHandshake, name: string, isOutgoing: boolean, isSyn: boolean): ObservedHandshake {
  const { reply, closed } = handshake
  if (isOutgoing && reply === undefined) return { ...handshake, reply: { interface: name, accepted: isSyn } }
  // The same SYN-ACK also passes the port below the interface.
  if (isSyn) return name === reply?.interface ? { ...handshake, waiting: true } : handshake
  // A client repeats its FIN as long as the server does not get it.
  return closed && !isOutgoing ? handshake : { ...handshake, closed: true, waiting: false }
}
