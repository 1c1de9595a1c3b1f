import fs from "node:fs"
import path from "node:path"

/** What Linux knows about a thread of this process. */
export interface ThreadUsage {
  /** Its first 15 bytes. */
  readonly name: string
  /** False while it sleeps. True while it runs, or waits for a CPU or for a page from disk. */
  readonly isActive: boolean
  readonly cpuMs: number
}

/** USER_HZ is 100 on amd64 and arm64. */
const tickMs = 10

/** Returns the kernel's ID of the calling thread, or undefined without /proc. */
export function readThreadId(): string | undefined {
  try {
    return path.basename(fs.readlinkSync("/proc/thread-self"))
  } catch {
    return undefined
  }
}

/** Returns the kernel's IDs of all threads of this process, or none without /proc. */
export function listThreadIds(): ReadonlySet<string> {
  try {
    return new Set(fs.readdirSync("/proc/self/task"))
  } catch {
    return new Set()
  }
}

/** Returns undefined if the thread has ended. */
export function readThreadUsage(threadId: string): ThreadUsage | undefined {
  try {
    const stat = fs.readFileSync(`/proc/self/task/${threadId}/stat`, "latin1")
    // See proc_pid_stat(5). The name in parentheses may contain spaces.
    const [state, ...fields] = stat.slice(stat.lastIndexOf(")") + 2).split(" ")
    const userTicks = Number(fields[10])
    const systemTicks = Number(fields[11])
    const name = stat.slice(stat.indexOf("(") + 1, stat.lastIndexOf(")"))
    return { name, isActive: state === "R" || state === "D", cpuMs: (userTicks + systemTicks) * tickMs }
  } catch {
    return undefined
  }
}
