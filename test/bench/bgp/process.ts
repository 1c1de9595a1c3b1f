import { readFileSync } from "node:fs"

/** The resource usage of a process, over all threads. */
export interface ProcessUsage {
  readonly cpuMs: number
  /** The current and the peak RSS, in MiB. */
  readonly residentMiB: number
  readonly peakMiB: number
}

/** The kernel counts CPU time in steps of 10 ms. */
export function readProcessUsage(pid: number): ProcessUsage {
  const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]?.split(" ") ?? []
  const status = readFileSync(`/proc/${pid}/status`, "utf8")
  const mebibytes = (name: string): number => Number(new RegExp(`${name}:\\s+(\\d+)`).exec(status)?.[1] ?? 0) / 1024
  return {
    cpuMs: (Number(fields[11]) + Number(fields[12])) * 10,
    residentMiB: mebibytes("VmRSS"),
    peakMiB: mebibytes("VmHWM"),
  }
}
