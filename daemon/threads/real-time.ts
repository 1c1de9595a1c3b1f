import { ThreadPriority } from "../../io/priority.ts"
import type { PollLoop } from "../../io/poll-loop.ts"
import { type CommonThreadConfig, createThreadLog } from "./thread.ts"

/** Configuration of a time-critical thread. */
export interface RealTimeThreadConfig extends CommonThreadConfig {
  /** Counts how often the thread has lost its real-time priority. It is created by `createStepDownCounter`. */
  readonly stepDowns?: SharedArrayBuffer
}

/** Creates a shared counter of how often a worker thread has lost its real-time priority. The main thread reads it. */
export const createStepDownCounter = (): SharedArrayBuffer => new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT)
/** Returns how many times a worker thread has lost its real-time scheduling priority because it used too much CPU. */
export const readStepDowns = (counter: SharedArrayBuffer): number => Atomics.load(new Int32Array(counter), 0)

/** Returns a function that turns real-time scheduling of this thread on or off. It has no effect without CAP_SYS_NICE. */
export function createRealTimeSwitch(
  threadName: string,
  config: RealTimeThreadConfig,
  { timers }: PollLoop,
): (isEnabled: boolean) => void {
  const log = createThreadLog(config)
  const priority = new ThreadPriority(timers, ({ isRealTime, share }) => {
    const fields = { op: "realTimePriority", usedPercent: Math.round(share * 100) }
    if (isRealTime) return log.info(`the ${threadName} thread has real-time priority again`, fields)
    if (config.stepDowns !== undefined) Atomics.add(new Int32Array(config.stepDowns), 0, 1)
    log.warn(`the ${threadName} thread temporarily lost its real-time priority because it used too much CPU`, fields)
  })
  return (isEnabled) => void (isEnabled ? priority.preferThisThread() : priority.rest())
}
