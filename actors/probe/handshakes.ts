import type { NetworkError, PacketSocket } from "../../common/host-network.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { ConnectionAttempt, PortProbeResult, ProbeResult } from "../../diagnosis/observations.ts"
import { formatMac } from "../../protocols/ethernet/mac.ts"
import { getIpFamily, type Ip } from "../../protocols/ip.ts"
import { type ProbeResponse, decodeProbeResponse, type TcpFlow } from "../../protocols/tcp/answer.ts"
import { buildEmptyUdpFrame, type TcpSegment, buildTcpFrame } from "../../protocols/tcp/packet.ts"
import type { Environment } from "../../supervision/environment.ts"
import { type ProbeLink, type ProbeContext, toProbeSystemError, toProbeSuccess, roundMs } from "./context.ts"
import type { Result } from "../../common/result.ts"

/** The first source port of TCP probes, above Linux's ephemeral range. The socket filter passes only the probes' ports. */
const firstPort = 61_440
const ports = 64
export const isProbePort = (port: number): boolean => port >= firstPort && port < firstPort + ports
/** The number of probes sent. The source port is derived from this count, so that concurrent probes use different ports. */
let probesSent = 0
/** How long a port probe waits for a response to its SYN or UDP datagram. The probe tries twice. */
const timeoutMs = 500

/** The addresses and port of one TCP SYN or UDP probe that is sent as a raw frame. */
export interface HandshakeTarget {
  /** The source address of the probe, which is an address of this node. */
  readonly source: Ip
  readonly destination: Ip
  readonly port: number
  /** If true, the probe is an empty UDP datagram instead of a SYN. Only an ICMP error counts as an answer to it. */
  readonly isUdp?: boolean
  /** The destination MAC address. The probe is sent directly to this address, without a route lookup. */
  readonly mac: Uint8Array
  /** How many zeros the SYN carries as data. A server discards them, because the handshake is never completed. */
  readonly dataBytes?: number
}

export interface HandshakeResult extends Omit<ConnectionAttempt, "outcome"> {
  readonly outcome: ConnectionAttempt["outcome"] | "looped-back"
  /** The source MAC of the frame that answered the port probe. */
  readonly mac?: string
  /** The Maximum Segment Size that the server announced. */
  readonly mss?: number
}

interface Waiting {
  readonly segment: TcpSegment
  readonly isUdp: boolean
  readonly dataBytes: number
  readonly end: (result: Omit<HandshakeResult, "afterMs">) => void
}

/**
 * Probes TCP and UDP ports with raw frames. With an ordinary socket, kube-proxy would intercept packets to a Service
 * address. An eBPF data plane intercepts raw frames too, unless they bypass tc.
 */
export class HandshakeProber {
  readonly #link: ProbeLink
  readonly #environment: Environment
  readonly #socket: PacketSocket
  readonly #waiting: Set<Waiting>

  constructor(link: ProbeLink, environment: Environment, socket: PacketSocket, waiting: Set<Waiting>) {
    this.#link = link
    this.#environment = environment
    this.#socket = socket
    this.#waiting = waiting
  }

  /** Sends one SYN or datagram, and repeats it once if there is no response. */
  async probe({
    source,
    destination,
    port,
    mac,
    isUdp = false,
    dataBytes = 0,
  }: HandshakeTarget): Promise<HandshakeResult> {
    const { clock, timers, random } = this.#environment
    const segment: TcpSegment = {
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
    const frame = isUdp
      ? buildEmptyUdpFrame(mac, this.#link.mac, segment)
      : buildTcpFrame(mac, this.#link.mac, segment, new Uint8Array(dataBytes ?? 0))

    const sentMs = clock.monotonicMs()
    const result = await new Promise<HandshakeResult>((resolve) => {
      const end = (outcome: Omit<HandshakeResult, "afterMs">) => {
        const afterMs = roundMs(clock.monotonicMs() - sentMs)
        // Resolve the promise from the event loop. If a packet handler resolved it, the awaiting code would resume
        // late, because this thread's custom event loop runs no microtasks after a packet handler.
        this.#environment.immediate(() => resolve({ ...outcome, afterMs }))
      }
      const waiting = { segment, isUdp, dataBytes, end }
      this.#waiting.add(waiting)

      const transmit = () => {
        this.#socket.send(frame, "direct")
        return timers.after(timeoutMs, () => {
          if (!this.#waiting.has(waiting)) return
          if (clock.monotonicMs() - sentMs < 2 * timeoutMs - 1) transmit()
          else {
            this.#waiting.delete(waiting)
            end({ outcome: "silent" })
          }
        })
      }
      transmit()
    })

    // Send a RST, so that the server does not keep the half-open connection, nor the proxy its choice of an endpoint.
    if (result.outcome === "accepted" || (result.outcome === "silent" && !isUdp)) {
      const reset = { ...segment, sequence: (segment.sequence + 1) >>> 0, syn: false, rst: true }
      this.#socket.send(buildTcpFrame(mac, this.#link.mac, reset), "direct")
    }
    return result
  }

  close(): void {
    this.#socket.close()
  }
}

/** Opens a packet socket on one interface to probe TCP and UDP ports with raw frames. The caller must close the prober. */
export function openHandshakeProber(
  link: ProbeLink,
  family: "ipv4" | "ipv6",
  environment: Environment,
): Result<HandshakeProber, NetworkError> {
  const waiting = new Set<Waiting>()
  const opened = environment.packets.open(
    { interfaceIndex: link.index, frames: family === "ipv4" ? "connection" : "connection-ipv6" },
    {
      frame(bytes) {
        const answer = decodeProbeResponse(bytes)
        if (!answer.ok) return
        const isUdp = answer.value.kind === "undelivered" && answer.value.isUdp === true
        for (const probe of waiting) {
          if (probe.isUdp !== isUdp) continue
          const outcome = classifyResponse(probe.segment, answer.value, probe.dataBytes)
          if (outcome === undefined) continue
          waiting.delete(probe)
          probe.end(outcome)
        }
      },
      error: () => undefined,
    },
  )
  return opened.ok ? { ok: true, value: new HandshakeProber(link, environment, opened.value, waiting) } : opened
}

/**
 * Probes every port of the Service with packets to the MAC address `mac`. If there is no source IP address, nothing is sent, and
 * each port gets the outcome `no-source`.
 */
export async function probePorts(
  link: ProbeLink,
  frameAddresses: Pick<HandshakeTarget, "destination" | "mac"> & { readonly source: Ip | undefined },
  { environment, subject }: ProbeContext,
): Promise<ProbeResult<readonly Omit<PortProbeResult, "mac">[]>> {
  const { source, destination, mac } = frameAddresses
  const targets = subject.ports.map((port) => ({ ...port, address: destination, interface: link.name }))
  if (source === undefined)
    return toProbeSuccess(targets.map((target) => ({ ...target, outcome: "no-source", afterMs: 0 })))
  const handshakes = openHandshakeProber(link, getIpFamily(destination), environment)
  if (!handshakes.ok) return toProbeSystemError(handshakes.error)
  const probes = targets.map(async (target) => ({
    ...target,
    source,
    ...(await handshakes.value.probe({
      source,
      destination,
      mac,
      port: target.port,
      isUdp: target.protocol === "UDP",
    })),
  }))
  return toProbeSuccess(await Promise.all(probes).finally(() => handshakes.value.close()))
}

/** Classifies a response to a probe (RFC 9293 §3.10.7.3). Returns undefined if it belongs to another probe. */
export function classifyResponse(
  sent: TcpSegment,
  answer: ProbeResponse,
  dataBytes = 0,
): Omit<HandshakeResult, "afterMs"> | undefined {
  if (answer.kind === "undelivered") {
    const { by, reason, flow } = answer
    return isSameFlow(sent, flow) ? { outcome: "unreachable", unreachable: { by, reason } } : undefined
  }
  const { segment, mac, mss } = answer
  if (isSameFlow(sent, segment) && segment.syn && segment.sequence === sent.sequence) {
    return { outcome: "looped-back", mac: formatMac(mac) }
  }
  const { source, destination, sourcePort, destinationPort } = segment
  const back = { source: destination, destination: source, sourcePort: destinationPort, destinationPort: sourcePort }
  if (!isSameFlow(sent, back) || !segment.ack) return undefined
  // A response may acknowledge the SYN's data too.
  if ((segment.acknowledgement - sent.sequence - 1) >>> 0 > dataBytes) return undefined
  if (segment.rst) return { outcome: "refused", mac: formatMac(mac) }
  return segment.syn ? omitUndefined({ outcome: "accepted", mac: formatMac(mac), mss }) : undefined
}

const isSameFlow = (a: TcpFlow, b: TcpFlow): boolean =>
  a.source === b.source &&
  a.destination === b.destination &&
  a.sourcePort === b.sourcePort &&
  a.destinationPort === b.destinationPort
