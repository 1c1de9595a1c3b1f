import v8 from "node:v8"
import type { CancelFunction } from "../common/host-network.ts"
import { rlimitRttime, schedulingPolicy } from "./linux.ts"
import { syscallSuccess, toSyscallFailure, type SyscallResult } from "./outcome.ts"
import type { PollLoop } from "./poll-loop.ts"
import { setLimit, setScheduler } from "./system-calls.ts"

/** The share of a core that the thread may use in one second. If it uses more, it loses real-time priority. */
const maxCpuShare = 0.1
const secondMs = 1000
/** The time that the thread must stay below `maxCpuShare` to regain real-time priority. */
const lowLoadSeconds = 10
/**
 * RLIMIT_RTTIME. The kernel kills the process if a real-time thread runs this long without blocking. It is a last
 * resort, because supervision terminates an unresponsive thread earlier.
 */
const maxRunSeconds = 10

export interface PriorityChange {
  readonly isRealTime: boolean
  /** The share of a core that the thread used in the last second. */
  readonly share: number
}

/**
 * Gives the calling thread real-time priority.
 * The thread loses that priority while it uses too much CPU, so that it cannot starve the node.
 */
export class ThreadPriority {
  readonly #timers: PollLoop["timers"]
  readonly #onChange: (change: PriorityChange) => void
  #cancelCheck: CancelFunction | undefined
  #isRealTime = false
  #usedMs = 0
  #checkedMs = 0
  #lowLoadSeconds = 0

  constructor(
    timers: PollLoop["timers"],
    /** Called when the thread loses or regains real-time priority because of its CPU use. */
    onChange: (change: PriorityChange) => void,
  ) {
    this.#timers = timers
    this.#onChange = onChange
  }

  /** Requests real-time priority. Without CAP_SYS_NICE, it returns EPERM and the priority is unchanged. */
  preferThisThread(): SyscallResult<void> {
    if (this.#cancelCheck !== undefined) return syscallSuccess
    // Even the lowest real-time priority preempts all ordinary threads.
    // A nice value would apply only within the container's cgroup.
    const result = this.#setPolicy(true)
    if (!result.ok) return result
    this.#scheduleCheck()
    return syscallSuccess
  }

  /** Switches the thread back to ordinary scheduling priority. */
  rest(): void {
    this.#cancelCheck?.()
    this.#cancelCheck = undefined
    if (this.#isRealTime) this.#setPolicy(false)
  }

  #setPolicy(isRealTime: boolean): SyscallResult<void> {
    if (isRealTime) {
      const seconds = new BigUint64Array(2).fill(BigInt(maxRunSeconds) * 1_000_000n)
      const limited = setLimit(rlimitRttime, new Uint8Array(seconds.buffer))
      if (limited < 0) return toSyscallFailure("cannot set the CPU time limit for real-time threads", limited)
    }
    const [policy, priority] = isRealTime ? [schedulingPolicy.roundRobin, 1] : [schedulingPolicy.ordinary, 0]
    const result = setScheduler(0, policy, Uint8Array.of(priority, 0, 0, 0))
    if (result < 0)
      return toSyscallFailure(
        isRealTime
          ? "cannot give a packet-handling thread real-time priority"
          : "cannot return a packet-handling thread to normal priority",
        result,
      )
    this.#isRealTime = isRealTime
    return syscallSuccess
  }

  #scheduleCheck(): void {
    this.#usedMs = readCpuTimeMs()
    this.#checkedMs = performance.now()
    this.#cancelCheck = this.#timers.after(secondMs, () => this.#checkCpuUse())
  }

  /** Drops the thread's real-time priority if the thread uses too much CPU, and restores it when the load is low. */
  #checkCpuUse(): "settled" | undefined {
    const share = (readCpuTimeMs() - this.#usedMs) / (performance.now() - this.#checkedMs)
    this.#lowLoadSeconds = share > maxCpuShare ? 0 : this.#lowLoadSeconds + 1
    const shouldBeRealTime = this.#isRealTime ? share <= maxCpuShare : this.#lowLoadSeconds >= lowLoadSeconds
    const isChanged = shouldBeRealTime !== this.#isRealTime && this.#setPolicy(shouldBeRealTime).ok
    if (isChanged) this.#onChange({ isRealTime: shouldBeRealTime, share })
    this.#scheduleCheck()
    // Return "settled" (no asynchronous work is pending) only if `#onChange` was not called, because it may start such work.
    return isChanged ? undefined : "settled"
  }
}

/** Returns the CPU time of the calling thread. */
function readCpuTimeMs(): number {
  const { user, system } = process.threadCpuUsage()
  return (user + system) / 1000
}

/**
 * Disables V8's helper threads for garbage collection. They have ordinary priority, so a real-time thread that waits
 * for them on a busy node would suffer priority inversion. Call it before starting real-time threads.
 */
export function disableParallelGc(): void {
  // Disable the helper threads for the young generation. `--single-threaded-gc` does not cover them if set at run time.
  v8.setFlagsFromString("--no-parallel-scavenge")
  // Make V8 free Node's native objects on the thread that owns them, instead of waiting for a helper thread.
  v8.setFlagsFromString("--single-threaded-gc")
}
