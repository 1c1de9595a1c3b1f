import { performance } from "node:perf_hooks"
import type { CancelFunction } from "../common/host-network.ts"
import { DescriptorTable, createDescriptorTable, closeLeakedDescriptors } from "./descriptors.ts"
import { errno, pollEvent } from "./linux.ts"
import { toSystemError } from "./outcome.ts"
import { EpollSet } from "./poll-set.ts"
import { getEventLoopDescriptor, poll } from "./system-calls.ts"

interface Entry {
  readonly fd: number
  readonly ready: () => void
  isLive: boolean
}
interface Timer {
  readonly atMs: number
  readonly run: () => unknown
}

/** The size of struct pollfd: `fd` (4 bytes), `events` and `revents` (2 bytes each). */
const entryLength = 8
const entryShorts = 4
/** The maximum time for which the poll loop blocks Node's event loop. Node's own timers in this thread can fire this late. */
const maxWaitMs = 1000
/**
 * The maximum number of descriptors that are passed to `ppoll` directly. Any further descriptors are polled through epoll
 * (`EpollSet`), which costs one more system call per packet.
 */
const maxPolled = 24

/**
 * A worker thread's event loop for sockets that Node.js cannot poll.
 * It blocks in `ppoll`, which delays `setTimeout` and `setImmediate`.
 */
export class PollLoop {
  readonly descriptors: DescriptorTable
  #entries: readonly Entry[] = []
  #pollEntries = new Uint8Array(entryLength)
  #events = new Int16Array(this.#pollEntries.buffer)
  readonly #timeout = new Uint8Array(16)
  /** The timeout of `ppoll`, viewed as a struct timespec. */
  readonly #timespec = new Uint32Array(this.#timeout.buffer)
  /** The file descriptor of Node's event loop. It becomes readable when the thread gets a message or is terminated. */
  readonly #wake = getEventLoopDescriptor()
  readonly #timers: Timer[] = []
  #immediates: { run: (() => void) | undefined }[] = []
  #overflow: EpollSet | undefined
  #isRunning = false
  /** How many events Node's event loop had handled at the last turn. */
  #nodeEvents = 0

  constructor(descriptors: DescriptorTable) {
    this.descriptors = descriptors
    this.#layOut()
  }

  /**
   * Timers with sub-millisecond precision.
   * Code on this thread, including actors, must use them in place of `setTimeout`.
   */
  readonly timers = {
    after: (delayMs: number, run: () => unknown): CancelFunction => {
      const timer = { atMs: performance.now() + Math.max(0, delayMs), run }
      const later = this.#timers.findIndex((other) => other.atMs > timer.atMs)
      this.#timers.splice(later < 0 ? this.#timers.length : later, 0, timer)
      return () => {
        const at = this.#timers.indexOf(timer)
        if (at >= 0) this.#timers.splice(at, 1)
      }
    },
  }

  /**
   * Schedules a callback for the poll loop's next iteration.
   * Code on this thread must use it in place of `setImmediate`.
   */
  readonly immediate = (run: () => void): CancelFunction => {
    const entry: { run: (() => void) | undefined } = { run }
    this.#immediates.push(entry)
    return () => {
      entry.run = undefined
    }
  }

  /**
   * Calls `ready` while the descriptor is readable or has an error (level-triggered). `ready` must read from it, but
   * only a bounded number of packets.
   */
  add(fd: number, ready: () => void): CancelFunction {
    if (this.#entries.length < maxPolled) return this.#addPolled(fd, ready)
    if (this.#overflow === undefined) {
      const overflow = (this.#overflow = EpollSet.open(this.descriptors))
      if (overflow !== undefined) this.#addPolled(overflow.fd, () => overflow.dispatch())
    }
    return this.#overflow?.add(fd, ready) ?? this.#addPolled(fd, ready)
  }

  #addPolled(fd: number, ready: () => void): CancelFunction {
    const entry = { fd, ready, isLive: true }
    this.#entries = [...this.#entries, entry]
    this.#layOut()
    return () => {
      if (!entry.isLive) return
      entry.isLive = false
      this.#entries = this.#entries.filter((other) => other !== entry)
      this.#layOut()
    }
  }

  start(): void {
    if (this.#isRunning) return
    this.#isRunning = true
    setImmediate(this.#run)
  }

  /** Handles what has arrived by now. It is for a thread that never starts the loop. */
  catchUp(): void {
    this.#pollOnce(false)
  }

  /** Stops polling the sockets, so that polling no longer keeps the thread alive. */
  stop(): void {
    this.#isRunning = false
  }

  /**
   * Polls the sockets until Node's event loop needs a turn, then reschedules itself.
   * An exception in a callback ends the thread.
   */
  readonly #run = (): void => {
    if (!this.#isRunning) return
    const endMs = performance.now() + maxWaitMs
    // After an event, Node.js may still have to register or close a socket. Nothing would wake `ppoll` for that.
    const { events } = performance.nodeTiming.uvMetricsInfo
    const mayWait = events === this.#nodeEvents
    this.#nodeEvents = events
    // Yield to Node.js as rarely as possible, because yielding costs more than handling a packet.
    if (mayWait) while (this.#pollOnce(true) && performance.now() < endMs);
    else this.#pollOnce(false)
    setImmediate(this.#run)
  }

  /** Polls the sockets once and runs their handlers. Returns true if the caller may poll again without yielding to Node.js. */
  #pollOnce(mayWait: boolean): boolean {
    this.#setTimeout(mayWait)
    const entries = this.#entries
    const events = this.#events
    const ready = poll(this.#pollEntries, entries.length + 1, this.#timeout, null)
    if (ready < 0 && ready !== errno.intr)
      throw new Error(toSystemError("cannot poll the network sockets for incoming packets", ready).message)
    const wasWoken = events[entryShorts - 1] !== 0
    if (ready > 0) {
      for (let i = 0; i < entries.length; i++) {
        const entry = entries[i]
        if (entry?.isLive === true && events[(i + 2) * entryShorts - 1] !== 0) entry.ready()
      }
    }
    const isSettled = this.#runDue()
    const hasRunImmediates = this.#runImmediates()
    return isSettled && !wasWoken && !hasRunImmediates && this.#immediates.length === 0 && this.#isRunning
  }

  #setTimeout(mayWait: boolean): void {
    const next = this.#timers[0]
    const untilMs = next === undefined ? maxWaitMs : Math.min(maxWaitMs, next.atMs - performance.now())
    const waitMs = mayWait && this.#immediates.length === 0 ? Math.max(0, untilMs) : 0
    const seconds = Math.floor(waitMs / 1000)
    this.#timespec[0] = seconds
    this.#timespec[2] = (waitMs - seconds * 1000) * 1e6
  }

  /**
   * Runs the callbacks of the timers that are due.
   * Returns false if a callback may have started asynchronous work, such as a promise, that Node's event loop must run.
   */
  #runDue(): boolean {
    const first = this.#timers[0]
    if (first === undefined) return true
    const nowMs = performance.now()
    let isSettled = true
    for (let next = this.#timers[0]; next !== undefined && next.atMs <= nowMs; next = this.#timers[0]) {
      this.#timers.shift()
      // Run the timer's callback, which returns "settled" if it started no asynchronous work, such as a promise.
      // Otherwise, this thread must pause polling its sockets, so that Node's event loop can run that work.
      if (next.run() !== "settled") isSettled = false
    }
    return isSettled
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

/** Creates and starts the socket polling loop of the current worker thread. */
export function createPollLoop(
  /**
   * Shared memory that records the thread's open file descriptors.
   * If it is omitted, a terminated thread leaks its sockets.
   */
  descriptors: SharedArrayBuffer = createDescriptorTable(),
): PollLoop {
  // If this thread replaces a terminated one, close the descriptors that the old thread left open.
  closeLeakedDescriptors(descriptors)
  const loop = new PollLoop(new DescriptorTable(descriptors))
  loop.start()
  return loop
}
