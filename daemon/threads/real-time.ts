import { Priority } from "../../io/priority.ts"
import type { RawLoop } from "../../io/raw-loop.ts"
import { type ThreadCommon, threadLog } from "./thread.ts"

/** For a thread that must be punctual while it has work. */
export interface RealTimeThread extends ThreadCommon {
  /** Counts how often the thread lost its real-time priority; see `stepDownCounter`. Absent: nobody wants to know. */
  readonly stepDowns?: SharedArrayBuffer
}

export const stepDownCounter = (): SharedArrayBuffer => new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT)
export const stepDownsOf = (counter: SharedArrayBuffer): number => Atomics.load(new Int32Array(counter), 0)

/** The environment's `realTime`. Refused without CAP_SYS_NICE, and everything works; a node that is busy then makes it late. */
export function realTimeOf(config: RealTimeThread, { timers }: RawLoop): (wanted: boolean) => void {
  const log = threadLog(config)
  const priority = new Priority(timers, ({ realTime, share }) => {
    const fields = { op: "realTimePriority", usedPercent: Math.round(share * 100) }
    if (realTime) return log.info("this thread has real-time priority again", fields)
    if (config.stepDowns !== undefined) Atomics.add(new Int32Array(config.stepDowns), 0, 1)
    log.warn("this thread uses much of a processor, so it goes on at ordinary priority for a while", fields)
  })
  return (wanted) => void (wanted ? priority.preferThisThread() : priority.rest())
}
