import type { NetworkInterface, PacketCaptureFilter, PacketSocket } from "../../common/host-network.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { parseIp } from "../../protocols/ip.ts"
import { toEnclosingPrefix, prefixContains } from "../../protocols/prefix.ts"
import type { Actor, ActorContext, ThreadEntry } from "../../supervision/actor.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { CaptureCommand, CapturedFrames, CapturedFrame } from "./messages.ts"

/** The idle time after which the capture thread stops, to free its memory. */
const idleTimeoutMs = 30_000

interface CaptureState {
  readonly entry: ThreadEntry<CaptureCommand>
  readonly thread: ActorRef<CaptureCommand> | undefined
}

/** Starts the capture thread on demand and forwards requests to it. No other actor depends on it. */
export const captureActor: Actor<
  { readonly thread: ThreadEntry<CaptureCommand> },
  CaptureState,
  CaptureCommand | { readonly kind: "idle" }
> = {
  kind: "capture",
  supervision: {
    strategy: "one_for_one",
    intensity: { restarts: Number.POSITIVE_INFINITY, withinMs: 5_000 },
    backoff: { minMs: 100, maxMs: 10_000, jitter: 0.2 },
  },
  start: ({ thread: entry }) => ({ entry, thread: undefined }),
  receive(state, message, context) {
    if (message.kind === "idle") {
      if (state.thread !== undefined) context.stop(state.thread)
      return { ...state, thread: undefined }
    }
    const thread = state.thread ?? context.spawnThread({ id: "frames", entry: state.entry })
    context.timers.set("idle", idleTimeoutMs, { kind: "idle" })
    context.send(thread, message)
    return { ...state, thread }
  },
}

/** The configuration of the thread that captures packets. */
export interface FrameCaptureConfig {
  /** The address and port on which this speaker listens for gossip. Undefined if gossip is off. */
  readonly gossip: PacketCaptureFilter["gossip"]
}

interface Capture {
  readonly sockets: readonly PacketSocket[]
  readonly problem: string | undefined
  polledAtMs: number
  frames: CapturedFrame[]
  bytes: number
  dropped: number
}

interface FramesState {
  readonly config: FrameCaptureConfig
  readonly captures: Map<string, Capture>
}

const maxCaptures = 4
const maxInterfaces = 8
/** The maximum number of frames that a packet capture buffers until its client fetches them. */
const maxFrames = 5_000
const maxBytes = 2 * 1024 * 1024
const pollTimeoutMs = 10_000

type FramesMessage = CaptureCommand | { readonly kind: "expire" }

/** Buffers captured frames until they are polled. Runs in its own thread, so that a flood delays no other actor. */
export const frameCaptureActor: Actor<FrameCaptureConfig, FramesState, FramesMessage> = {
  kind: "captured-frames",
  start(config, context) {
    context.timers.every("gone", pollTimeoutMs / 2, { kind: "expire" })
    return { config, captures: new Map() }
  },
  receive(state, message, context) {
    const { captures } = state
    const nowMs = context.environment.clock.monotonicMs()
    if (message.kind === "expire") {
      for (const [id, capture] of captures) {
        if (nowMs - capture.polledAtMs < pollTimeoutMs) continue
        for (const socket of capture.sockets) socket.close()
        captures.delete(id)
      }
      return state
    }
    const known = captures.get(message.id)
    if (known === undefined && captures.size >= maxCaptures) {
      const problem = `this node already runs the maximum of ${maxCaptures} packet captures`
      context.send(message.replyTo, { kind: "captured", frames: [], dropped: 0, interfaces: 0, problem })
      return state
    }
    const capture = known ?? startCapture(message.address, state.config, context)
    captures.set(message.id, capture)
    context.send(message.replyTo, flush(capture, nowMs))
    return state
  },
  stop({ captures }) {
    for (const { sockets } of captures.values()) for (const socket of sockets) socket.close()
  },
}

function flush(capture: Capture, nowMs: number): CapturedFrames {
  const { frames, dropped, problem, sockets } = capture
  Object.assign(capture, { polledAtMs: nowMs, frames: [], bytes: 0, dropped: 0 })
  return omitUndefined({ kind: "captured", frames, dropped, interfaces: sockets.length, problem })
}

function startCapture(
  address: string,
  { gossip }: FrameCaptureConfig,
  { environment }: ActorContext<FramesMessage>,
): Capture {
  const { clock, packets } = environment
  const sockets: PacketSocket[] = []
  const problems: string[] = []
  // Timestamps are the monotonic time plus this offset to wall time. The wall clock alone has only millisecond resolution.
  const wallMs = clock.wallMs() - clock.monotonicMs()

  const interfaces = packets.interfaces()
  const chosen = interfaces.ok ? selectInterfaces(address, interfaces.value) : []
  if (!interfaces.ok) problems.push(interfaces.error.message)
  else if (chosen.length === 0) problems.push("no interface is up")

  const capture: Capture = { sockets, problem: undefined, polledAtMs: 0, frames: [], bytes: 0, dropped: 0 }
  for (const { index, name } of chosen) {
    const opened = packets.capture?.(
      { interfaceIndex: index, address, gossip },
      {
        frame(bytes) {
          if (capture.frames.length >= maxFrames || capture.bytes + bytes.length > maxBytes) capture.dropped++
          else {
            const atMs = wallMs + clock.monotonicMs()
            capture.frames.push({ atMs, interface: name, bytes: Buffer.from(bytes).toString("base64") })
            capture.bytes += bytes.length
          }
        },
        error: () => undefined,
      },
    )
    if (opened?.ok === true) sockets.push(opened.value)
    else problems.push(`${name}: ${opened?.error.message ?? "packet capture is not supported on this system"}`)
  }

  return Object.assign(capture, { problem: problems.length === 0 ? undefined : problems.join("; ") })
}

/** Returns the interfaces whose subnet contains the address or, if there are none, all interfaces that are up. */
function selectInterfaces(address: string, interfaces: readonly NetworkInterface[]): readonly NetworkInterface[] {
  const ip = parseIp(address)
  const eligible = interfaces.filter(
    ({ up, loopback, hasMaster, mac }) => up && !loopback && !hasMaster && mac.length === 6,
  )
  const onLink = eligible.filter(({ addresses }) =>
    addresses.some((own) => {
      const local = parseIp(own.address)
      return ip !== undefined && local !== undefined && prefixContains(toEnclosingPrefix(local, own.prefixLength), ip)
    }),
  )
  return (onLink.length > 0 ? onLink : eligible).slice(0, maxInterfaces)
}
