import { Descriptors, descriptorTable, reclaim } from "./descriptors.ts"
import { errno, pollEvent } from "./linux.ts"
import { systemError } from "./outcome.ts"
import { PollSet } from "./poll-set.ts"
import { eventLoopDescriptor, poll } from "./system-calls.ts"

export type Cancel = () => void

interface Entry {
  readonly fd: number
  readonly ready: () => void
  live: boolean
}
interface Timer {
  readonly atMs: number
  readonly run: () => unknown
}

/** struct pollfd: a descriptor of four bytes, then what is asked for and what came of it, of two bytes each. */
const entryLength = 8
const entryShorts = 4
/** Node's own timers in this thread are late by up to this much; ours are not. Each time it ends costs a turn for nothing. */
const longestWaitMs = 1000
/** Further descriptors go to a `PollSet`, which costs one more system call for each packet. */
const maxPolled = 24

/**
 * Waits for sockets that Node cannot wait for, in a worker thread of its own. Each turn is one `ppoll` on those sockets
 * and on libuv's own descriptor, which becomes readable when a message comes or the thread is terminated; then libuv
 * gets a turn. While it waits the thread is inside the system call: no setTimeout and no setImmediate of Node's runs.
 * So the environment of such a thread takes its timers and its `immediate` from here.
 */
export class RawLoop {
  readonly descriptors: Descriptors
  #entries: readonly Entry[] = []
  #pollEntries = new Uint8Array(entryLength)
  #events = new Int16Array(this.#pollEntries.buffer)
  readonly #timeout = new Uint8Array(16)
  /** The same as seconds and nanoseconds, of eight bytes each. */
  readonly #timespec = new Uint32Array(this.#timeout.buffer)
  readonly #wake = eventLoopDescriptor()
  readonly #timers: Timer[] = []
  #immediates: { run: (() => void) | undefined }[] = []
  #overflow: PollSet | undefined
  #running = false

  constructor(descriptors: Descriptors) {
    this.descriptors = descriptors
    this.#layOut()
  }

  /** Punctual to a fraction of a millisecond; same shape as the environment's timers. */
  readonly timers = {
    after: (delayMs: number, run: () => unknown): Cancel => {
      const timer = { atMs: performance.now() + Math.max(0, delayMs), run }
      const later = this.#timers.findIndex((other) => other.atMs > timer.atMs)
      this.#timers.splice(later < 0 ? this.#timers.length : later, 0, timer)
      return () => {
        const at = this.#timers.indexOf(timer)
        if (at >= 0) this.#timers.splice(at, 1)
      }
    },
  }

  /** In the next turn, after libuv has had its own; what is added meanwhile waits for the turn after. */
  readonly immediate = (run: () => void): Cancel => {
    const entry: { run: (() => void) | undefined } = { run }
    this.#immediates.push(entry)
    return () => {
      entry.run = undefined
    }
  }

  /**
   * `ready` is called while the descriptor has something to read or an error to tell, which it must then read, or the
   * loop spins. It reads a bounded number of packets a call, so that messages and timers get their turn.
   */
  add(fd: number, ready: () => void): Cancel {
    if (this.#entries.length < maxPolled) return this.#addPolled(fd, ready)
    if (this.#overflow === undefined) {
      const overflow = (this.#overflow = PollSet.open(this.descriptors))
      if (overflow !== undefined) this.#addPolled(overflow.fd, () => overflow.dispatch())
    }
    return this.#overflow?.add(fd, ready) ?? this.#addPolled(fd, ready)
  }

  #addPolled(fd: number, ready: () => void): Cancel {
    const entry = { fd, ready, live: true }
    this.#entries = [...this.#entries, entry]
    this.#layOut()
    return () => {
      if (!entry.live) return
      entry.live = false
      this.#entries = this.#entries.filter((other) => other !== entry)
      this.#layOut()
    }
  }

  start(): void {
    if (this.#running) return
    this.#running = true
    setImmediate(this.#turn)
  }

  /** After it the thread ends by itself once nothing else holds it. */
  stop(): void {
    this.#running = false
  }

  /**
   * As long as only packets come, and timers that leave nothing to Node, they are handled round by round without a turn of
   * libuv's, which costs more than an answer. Everything else needs one afterwards: messages, and the promises that other
   * timers and immediates may have settled.
   * A throw in a callback leaves the loop stopped and ends the thread like any uncaught exception.
   */
  readonly #turn = (): void => {
    if (!this.#running) return
    const endMs = performance.now() + longestWaitMs
    while (this.#round() && performance.now() < endMs);
    setImmediate(this.#turn)
  }

  /** Waits, and handles what came. True when nothing of it needs a turn of libuv's. */
  #round(): boolean {
    this.#setTimeout()
    const entries = this.#entries
    const events = this.#events
    const ready = poll(this.#pollEntries, entries.length + 1, this.#timeout, null)
    if (ready < 0 && ready !== errno.intr) throw new Error(systemError("waiting for packets", ready).message)
    const woken = events[entryShorts - 1] !== 0
    if (ready > 0) {
      for (let i = 0; i < entries.length; i++) {
        const entry = entries[i]
        if (entry?.live === true && events[(i + 2) * entryShorts - 1] !== 0) entry.ready()
      }
    }
    const settled = this.#runDue()
    const immediates = this.#runImmediates()
    return settled && !woken && !immediates && this.#immediates.length === 0 && this.#running
  }

  #setTimeout(): void {
    const next = this.#timers[0]
    const untilMs = next === undefined ? longestWaitMs : Math.min(longestWaitMs, next.atMs - performance.now())
    const waitMs = this.#immediates.length > 0 ? 0 : Math.max(0, untilMs)
    const seconds = Math.floor(waitMs / 1000)
    this.#timespec[0] = seconds
    this.#timespec[2] = (waitMs - seconds * 1000) * 1e6
  }

  /** False when a timer may have left something to Node. */
  #runDue(): boolean {
    const first = this.#timers[0]
    if (first === undefined) return true
    const nowMs = performance.now()
    let settled = true
    for (let next = this.#timers[0]; next !== undefined && next.atMs <= nowMs; next = this.#timers[0]) {
      this.#timers.shift()
      if (next.run() !== "settled") settled = false
    }
    return settled
  }

  #runImmediates(): boolean {
    if (this.#immediates.length === 0) return false
    const due = this.#immediates
    this.#immediates = []
    for (const entry of due) entry.run?.()
    return true
  }

  #layOut(): void {
    const fds = [this.#wake, ...this.#entries.map((entry) => entry.fd)]
    const entries = new DataView(new ArrayBuffer(fds.length * entryLength))
    for (const [i, fd] of fds.entries()) {
      entries.setInt32(i * entryLength, fd, true)
      entries.setInt16(i * entryLength + 4, pollEvent.in, true)
    }
    this.#pollEntries = new Uint8Array(entries.buffer)
    this.#events = new Int16Array(entries.buffer)
  }
}

/**
 * The loop of the present worker thread, started. `descriptors` is the thread's table: what a terminated predecessor
 * left open in it is closed first. Without one the thread must not be terminated while it holds sockets.
 */
export function createRawLoop(descriptors: SharedArrayBuffer = descriptorTable()): RawLoop {
  reclaim(descriptors)
  const loop = new RawLoop(new Descriptors(descriptors))
  loop.start()
  return loop
}
