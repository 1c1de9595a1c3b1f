import fs from "node:fs"
import { getEnvironmentData, setEnvironmentData } from "node:worker_threads"

/** A pipe holds 64 KiB, which a burst fills faster than a healthy reader empties it. */
const maxBacklogBytes = 1024 * 1024
const retryMs = 20
const exitRetries = 10

const counterKey = "dropped log lines"
/** One counter for the whole process. A worker inherits it from the main thread. */
const dropped = (getEnvironmentData(counterKey) as Uint32Array | undefined) ?? new Uint32Array(new SharedArrayBuffer(4))
setEnvironmentData(counterKey, dropped)

/** Returns how many log lines all threads of this process have dropped. */
export const countDroppedLines = (): number => Atomics.load(dropped, 0)

/**
 * Writes log lines without waiting for their reader. A line is written at once if it fits, so that a crash does not lose it.
 * Otherwise it joins a backlog. If that is full, the line is dropped and counted.
 */
export class LogOutput {
  readonly #fd: number
  readonly #backlog: Buffer[] = []
  #backlogBytes = 0
  #isWaiting = false

  /** A pipe or a socket must be in non-blocking mode. */
  constructor(fd: number) {
    this.#fd = fd
  }

  write(line: string): void {
    if (this.#backlogBytes >= maxBacklogBytes) Atomics.add(dropped, 0, 1)
    else {
      const bytes = Buffer.from(line)
      this.#backlog.push(bytes)
      this.#backlogBytes += bytes.length
    }
    this.#flush()
  }

  /** Gives the reader up to 0.2 s for the backlog, which ends with the reason of an exit. It blocks the thread. */
  drain(): void {
    const never = new Int32Array(new SharedArrayBuffer(4))
    for (let retry = 0; retry < exitRetries && this.#backlog.length > 0; retry++) {
      Atomics.wait(never, 0, 0, retryMs)
      this.#flush()
    }
  }

  #flush(): void {
    for (let next = this.#backlog[0]; next !== undefined; next = this.#backlog[0]) {
      const done = this.#tryWrite(next)
      if (done === 0) return this.#flushLater()
      this.#backlogBytes -= done
      if (done < next.length) this.#backlog[0] = next.subarray(done)
      else this.#backlog.shift()
    }
  }

  #flushLater(): void {
    if (this.#isWaiting) return
    this.#isWaiting = true
    setTimeout(() => {
      this.#isWaiting = false
      this.#flush()
    }, retryMs).unref()
  }

  /** Returns the number of bytes that were written, or lost to a closed pipe or a full disk. */
  #tryWrite(bytes: Buffer): number {
    try {
      return fs.writeSync(this.#fd, bytes)
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "EAGAIN") return 0
      Atomics.add(dropped, 0, 1)
      return bytes.length
    }
  }
}
