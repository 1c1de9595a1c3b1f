import { parseIp } from "../../protocols/ip.ts"
import { prefixAround, prefixContains } from "../../protocols/prefix.ts"
import type { Actor, Context, ThreadEntry } from "../../supervision/actor.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { NetworkInterface, PacketSocket, CaptureFilter } from "../../supervision/environment.ts"
import type { CaptureCommand, Captured, CapturedFrame } from "./messages.ts"

/** A thread costs some 14 MB of memory. */
const unneededMs = 30_000

interface DoorState {
  readonly entry: ThreadEntry<CaptureCommand>
  readonly thread: ActorRef<CaptureCommand> | undefined
}

/** Keeps a thread that captures, while somebody asks. Nobody depends on it, and it never gives up. */
export const captureActor: Actor<
  { readonly thread: ThreadEntry<CaptureCommand> },
  DoorState,
  CaptureCommand | { readonly kind: "unneeded" }
> = {
  kind: "capture",
  supervision: {
    strategy: "one_for_one",
    intensity: { restarts: Number.POSITIVE_INFINITY, withinMs: 5_000 },
    backoff: { minMs: 100, maxMs: 10_000, jitter: 0.2 },
  },
  start: ({ thread: entry }) => ({ entry, thread: undefined }),
  receive(state, message, context) {
    if (message.kind === "unneeded") {
      if (state.thread !== undefined) context.stop(state.thread)
      return { ...state, thread: undefined }
    }
    const thread = state.thread ?? context.spawnThread({ id: "frames", entry: state.entry })
    context.timers.set("unneeded", unneededMs, { kind: "unneeded" })
    context.send(thread, message)
    return { ...state, thread }
  },
}

export type FramesConfig = Pick<CaptureFilter, "gossip">

interface Capture {
  readonly sockets: readonly PacketSocket[]
  readonly problem: string | undefined
  askedMs: number
  frames: CapturedFrame[]
  bytes: number
  dropped: number
}

interface FramesState {
  readonly config: FramesConfig
  readonly captures: Map<string, Capture>
}

const mostCaptures = 4
const mostInterfaces = 8
/** Between two questions. */
const mostFrames = 5_000
const mostBytes = 2 * 1024 * 1024
const goneAfterMs = 10_000

type FramesMessage = CaptureCommand | { readonly kind: "look-who-is-gone" }

/** In a thread of its own: a flood of frames delays nobody else. */
export const framesActor: Actor<FramesConfig, FramesState, FramesMessage> = {
  kind: "captured-frames",
  start(config, context) {
    context.timers.every("gone", goneAfterMs / 2, { kind: "look-who-is-gone" })
    return { config, captures: new Map() }
  },
  receive(state, message, context) {
    const { captures } = state
    const nowMs = context.environment.clock.monotonicMs()
    if (message.kind === "look-who-is-gone") {
      for (const [id, capture] of captures) {
        if (nowMs - capture.askedMs < goneAfterMs) continue
        for (const socket of capture.sockets) socket.close()
        captures.delete(id)
      }
      return state
    }
    const known = captures.get(message.id)
    if (known === undefined && captures.size >= mostCaptures) {
      const problem = `${mostCaptures} others capture here already`
      context.send(message.replyTo, { kind: "captured", frames: [], dropped: 0, interfaces: 0, problem })
      return state
    }
    const capture = known ?? begin(message.address, state.config, context)
    captures.set(message.id, capture)
    context.send(message.replyTo, taken(capture, nowMs))
    return state
  },
  stop({ captures }) {
    for (const { sockets } of captures.values()) for (const socket of sockets) socket.close()
  },
}

function taken(capture: Capture, nowMs: number): Captured {
  const { frames, dropped, problem, sockets } = capture
  Object.assign(capture, { askedMs: nowMs, frames: [], bytes: 0, dropped: 0 })
  return { kind: "captured", frames, dropped, interfaces: sockets.length, ...(problem !== undefined && { problem }) }
}

function begin(address: string, { gossip }: FramesConfig, { environment }: Context<FramesMessage>): Capture {
  const { clock, packets } = environment
  const sockets: PacketSocket[] = []
  const problems: string[] = []
  // The clock for people counts whole milliseconds.
  const wallMs = clock.wallMs() - clock.monotonicMs()
  const interfaces = packets.interfaces()
  const chosen = interfaces.ok ? interfacesFor(address, interfaces.value) : []
  if (!interfaces.ok) problems.push(interfaces.error.message)
  else if (chosen.length === 0) problems.push("no interface is up")
  const capture: Capture = { sockets, problem: undefined, askedMs: 0, frames: [], bytes: 0, dropped: 0 }
  for (const { index, name } of chosen) {
    const opened = packets.capture?.(
      { interfaceIndex: index, address, gossip },
      {
        frame(bytes) {
          if (capture.frames.length >= mostFrames || capture.bytes + bytes.length > mostBytes) capture.dropped++
          else {
            capture.frames.push({
              atMs: wallMs + clock.monotonicMs(),
              interface: name,
              bytes: Buffer.from(bytes).toString("base64"),
            })
            capture.bytes += bytes.length
          }
        },
        error: () => undefined,
      },
    )
    if (opened?.ok === true) sockets.push(opened.value)
    else problems.push(`${name}: ${opened?.error.message ?? "this system cannot capture"}`)
  }
  return Object.assign(capture, { problem: problems.length === 0 ? undefined : problems.join("; ") })
}

/** The interfaces whose subnet has the address. If there is none, all interfaces that are up. */
function interfacesFor(address: string, interfaces: readonly NetworkInterface[]): readonly NetworkInterface[] {
  const ip = parseIp(address)
  const able = interfaces.filter(
    ({ up, loopback, hasMaster, mac }) => up && !loopback && !hasMaster && mac.length === 6,
  )
  const near = able.filter(({ addresses }) =>
    addresses.some((own) => {
      const local = parseIp(own.address)
      return ip !== undefined && local !== undefined && prefixContains(prefixAround(local, own.prefixLength), ip)
    }),
  )
  return (near.length > 0 ? near : able).slice(0, mostInterfaces)
}
