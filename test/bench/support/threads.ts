import { readdirSync, readFileSync } from "node:fs"

/** Returns the CPU time of each thread in nanoseconds, by thread name. */
export function readThreadCpuTimes(pid: number): Map<string, number> {
  const times = new Map<string, number>()
  for (const thread of readdirSync(`/proc/${pid}/task`)) {
    const file = (name: string) => readFileSync(`/proc/${pid}/task/${thread}/${name}`, "utf8")
    const name = Number(thread) === pid ? "main" : file("comm").trim()
    const [onCpuNs = "0"] = file("schedstat").split(" ")
    times.set(name, (times.get(name) ?? 0) + Number(onCpuNs))
  }
  return times
}
