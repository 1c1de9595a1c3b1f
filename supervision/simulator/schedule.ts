import { xoroshiro128plus } from "pure-rand/generator/xoroshiro128plus"
import type { CancelFunction } from "../../common/host-network.ts"
import type { Random } from "../environment.ts"

/** A process on a simulated host. Its callbacks are delayed while it is paused, and discarded when it dies. */
export interface SimulatedProcess {
  readonly host: string
  isDead: boolean
  isPaused: boolean
  readonly held: (() => void)[]
}

interface Task {
  readonly process: SimulatedProcess | undefined
  readonly label: string
  readonly atMs: number
  run: (() => void) | undefined
}

/** The default limit of steps in a simulation. It detects livelocks, which would otherwise appear as slow tests. */
const stepLimit = 20_000_000
const traceLimit = 200_000
/**
 * The number of simulation steps in one iteration of Node's event loop. Running only one step per iteration would be slow.
 * Promise callbacks still run after each step.
 */
const stepsPerRound = 32

/**
 * The scheduler for all simulated hosts. Runnable tasks run in an order that the seed determines. When none is left,
 * the clock jumps to the next timer. Promise callbacks run between steps.
 */
export class SimulationScheduler {
  readonly random: Random
  readonly trace: string[] = []
  nowMs = 0
  steps = 0
  readonly #runnable: Task[] = []
  /** The pending timers, sorted so that the earliest is last. */
  readonly #timers: Task[] = []

  readonly #maxSteps: number

  constructor(seed: number, maxSteps = stepLimit) {
    this.#maxSteps = maxSteps
    this.random = createSeededRandom(seed)
  }

  defer(process: SimulatedProcess | undefined, label: string, run: () => void): CancelFunction {
    const task: Task = { process, label, atMs: this.nowMs, run }
    this.#runnable.push(task)
    return () => {
      task.run = undefined
    }
  }

  after(process: SimulatedProcess | undefined, delayMs: number, label: string, run: () => void): CancelFunction {
    const task: Task = { process, label, atMs: this.nowMs + Math.max(0, delayMs), run }
    let [low, high] = [0, this.#timers.length]
    while (low < high) {
      const middle = (low + high) >>> 1
      if ((this.#timers[middle]?.atMs ?? 0) > task.atMs) low = middle + 1
      else high = middle
    }
    this.#timers.splice(low, 0, task)
    return () => {
      task.run = undefined
    }
  }

  /** Runs the callback now, defers it if the process is paused, or drops it if the process is dead. */
  enter(process: SimulatedProcess, run: () => void): void {
    if (process.isDead) return
    if (process.isPaused) process.held.push(run)
    else run()
  }

  resume(process: SimulatedProcess): void {
    process.isPaused = false
    for (const run of process.held.splice(0)) this.defer(process, "resumed", run)
  }

  note(host: string, description: string): void {
    if (this.trace.length >= traceLimit) this.trace.splice(0, traceLimit / 2)
    this.trace.push(`${this.nowMs.toFixed(3)} ${host} ${description}`)
  }

  uniform(low: number, high: number): number {
    return low + (this.random.u32() / 2 ** 32) * (high - low)
  }

  chance(share: number): boolean {
    return share > 0 && this.random.u32() / 2 ** 32 < share
  }

  /** Runs the next task or timer. If none is due by `untilMs`, advances the virtual clock to that time and returns false. */
  async step(untilMs: number): Promise<boolean> {
    const isBusy = this.#step(untilMs)
    if (isBusy) await new Promise((resolve) => setImmediate(resolve))
    return isBusy
  }

  /** Runs the simulation until the virtual clock reaches `untilMs`. */
  stepAll(untilMs: number): Promise<void> {
    return new Promise((resolve, reject) => {
      let isBusy = true
      const next = () => {
        if (!isBusy) return
        try {
          isBusy = this.#step(untilMs)
          if (!isBusy) resolve()
        } catch (error) {
          isBusy = false
          reject(error instanceof Error ? error : new Error(String(error)))
        }
      }
      const scheduleRound = () => {
        if (!isBusy) return
        for (let i = 0; i < stepsPerRound; i++) setImmediate(next)
        setImmediate(scheduleRound)
      }
      next()
      scheduleRound()
    })
  }

  #step(untilMs: number): boolean {
    let task = this.#next(untilMs)
    while (task !== undefined && task.run === undefined) task = this.#next(untilMs)
    if (task === undefined) {
      if (Number.isFinite(untilMs)) this.nowMs = Math.max(this.nowMs, untilMs)
      return false
    }
    if (++this.steps > this.#maxSteps)
      throw new Error(
        `the simulation exceeded its limit of ${this.#maxSteps} scheduled tasks (maxSteps). The code under test may be in an endless loop`,
      )
    const { process, label } = task
    if (process === undefined) task.run?.()
    else
      this.enter(process, () => {
        // The task may have been cancelled while it was deferred.
        if (task.run === undefined) return
        this.note(process.host, label)
        task.run()
      })
    return true
  }

  #next(untilMs: number): Task | undefined {
    const count = this.#runnable.length
    if (count > 0) {
      const at = this.random.u32() % count
      const task = this.#runnable[at]
      const last = this.#runnable.pop()
      if (at < this.#runnable.length && last !== undefined) this.#runnable[at] = last
      return task
    }
    const next = this.#timers.at(-1)
    if (next === undefined || next.atMs > untilMs) return undefined
    this.#timers.pop()
    if (next.run !== undefined) this.nowMs = Math.max(this.nowMs, next.atMs)
    return next
  }
}

function createSeededRandom(seed: number): Random {
  const generator = xoroshiro128plus(seed)
  // Discard the first values, which are similar for similar seeds.
  for (let skip = 0; skip < 32; skip++) generator.next()
  const u32 = () => generator.next() >>> 0
  return { u32, bytes: (length) => Uint8Array.from({ length }, () => u32() & 0xff) }
}
