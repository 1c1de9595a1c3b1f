import { ThreadPriority } from "../../io/priority.ts"
import type { PollLoop } from "../../io/poll-loop.ts"
import { type CommonThreadConfig, createThreadLog } from "./thread.ts"

/** Configuration of a time-critical thread. */
export interface RealTimeThreadConfig extends CommonThreadConfig {
  /** Optional shared counter of lost real-time priority, from `createStepDownCounter`. */
  readonly stepDowns?: SharedArrayBuffer
}

/** Creates a counter of lost real-time priority, which a worker increments and the main thread reads. */
export const createStepDownCounter = (): SharedArrayBuffer => new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT)
export const readStepDowns = (counter: SharedArrayBuffer): number => Atomics.load(new Int32Array(counter), 0)

/** Returns the environment's `realTime` switch. Without CAP_SYS_NICE the thread keeps its normal priority. */
export function createRealTimeSwitch(config: RealTimeThreadConfig, { timers }: PollLoop): (isEnabled: boolean) => void {
  const log = createThreadLog(config)
  const priority = new ThreadPriority(timers, ({ isRealTime, share }) => {
    const fields = { op: "realTimePriority", usedPercent: Math.round(share * 100) }
    if (isRealTime) return log.info("this thread has real-time priority again", fields)
    if (config.stepDowns !== undefined) Atomics.add(new Int32Array(config.stepDowns), 0, 1)
    log.warn("this thread uses too much CPU time, and temporarily runs at normal priority", fields)
  })
  return (isEnabled) => void (isEnabled ? priority.preferThisThread() : priority.rest())
}
