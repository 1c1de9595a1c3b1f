// A worker at real-time priority. It reports its own and the main thread's scheduling policy, then runs one mode. `collect`
// creates garbage periodically and reports its idle CPU usage, `spin` keeps the loop busy, and `hang` never returns to the
// loop.
import { readdirSync, readFileSync } from "node:fs"
import { parentPort, workerData } from "node:worker_threads"
import { ThreadPriority, type PriorityChange } from "../../../../io/priority.ts"
import { createPollLoop } from "../../../../io/poll-loop.ts"

/** Field 41 of proc_pid_stat(5); the name in field 2 may hold anything but ends with the last parenthesis. */
function policy(thread: string): number {
  const stat = readFileSync(`/proc/self/task/${thread}/stat`, "utf8")
  return Number(stat.slice(stat.lastIndexOf(")") + 2).split(" ")[38])
}
const policies = () =>
  readdirSync("/proc/self/task").map((thread) => ({ main: Number(thread) === process.pid, policy: policy(thread) }))

export type PriorityReport =
  | { readonly kind: "started"; readonly ok: boolean; readonly policies: ReturnType<typeof policies> }
  | { readonly kind: "changed"; readonly change: PriorityChange; readonly policies: ReturnType<typeof policies> }
  | { readonly kind: "idle"; readonly usedMs: number }

const post = (report: PriorityReport) => parentPort?.postMessage(report, [])
const loop = createPollLoop()
const priority = new ThreadPriority(loop.timers, (change) => post({ kind: "changed", change, policies: policies() }))
post({ kind: "started", ok: priority.preferThisThread().ok, policies: policies() })

const usedMs = () => {
  const { user, system } = process.threadCpuUsage()
  return (user + system) / 1000
}

const restMs = 300
let kept: unknown[] = []
function collect(): void {
  for (let i = 0; i < 20_000; i++)
    kept.push({ i, text: `${i}`, more: [i], url: i % 50 === 0 ? new URL(`http://x/${i}`) : i })
  if (kept.length > 100_000) kept = []
  const fromMs = usedMs()
  loop.timers.after(restMs, () => {
    post({ kind: "idle", usedMs: usedMs() - fromMs })
    collect()
  })
}

const spin = (): void => void loop.immediate(spin)

switch (workerData as "collect" | "spin" | "hang" | "nothing") {
  case "collect":
    loop.timers.after(10, collect)
    break
  case "spin":
    spin()
    break
  case "hang":
    loop.timers.after(10, () => {
      for (;;);
    })
    break
  case "nothing":
}
