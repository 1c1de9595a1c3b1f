import fs from "node:fs"
import { monitorEventLoopDelay } from "node:perf_hooks"
import { type MetricsExporter, toSingleSample } from "./exporter.ts"

/** Exports the `process_*` metrics of Go's Prometheus client, and the main thread's heap and lag as `nodejs_*`. */
export function exportProcessMetrics(exporter: MetricsExporter): void {
  const add = (type: "gauge" | "counter", name: string, help: string, value: number) => {
    // Without /proc, some values are unknown.
    if (!Number.isNaN(value)) exporter[type](name, help, [], toSingleSample(value))
  }
  const { user, system } = process.cpuUsage()
  const { rss, heapUsed, heapTotal, external } = process.memoryUsage()
  const limits = readProc("limits")
  const readLimit = (name: string) => Number(readField(limits, name)?.replace("unlimited", String(2 ** 64)))
  const [names = [], values = []] = (readProc("net/netstat").match(/^IpExt: .*$/gm) ?? []).map((line) =>
    line.split(" "),
  )
  const readOctets = (name: string) => Number(values[names.indexOf(name)])
  const virtualBytes = 1024 * Number(readField(readProc("status"), "VmSize:"))

  add("counter", "process_cpu_seconds_total", "CPU time of the process, user and system", (user + system) / 1e6)
  add("gauge", "process_start_time_seconds", "Unix time of the start", Math.round(performance.timeOrigin / 1000))
  add("gauge", "process_resident_memory_bytes", "Resident memory of the process", rss)
  add("gauge", "process_virtual_memory_bytes", "Virtual memory of the process", virtualBytes)
  add("gauge", "process_virtual_memory_max_bytes", "Limit of virtual memory", readLimit("Max address space"))
  add("gauge", "process_open_fds", "Open file descriptors", countDescriptors())
  add("gauge", "process_max_fds", "Limit of open file descriptors", readLimit("Max open files"))
  add("counter", "process_network_receive_bytes_total", "Received in the network namespace", readOctets("InOctets"))
  add("counter", "process_network_transmit_bytes_total", "Sent in the network namespace", readOctets("OutOctets"))
  add("gauge", "nodejs_heap_size_used_bytes", "Used part of the main thread's heap", heapUsed)
  add("gauge", "nodejs_heap_size_total_bytes", "Size of the main thread's heap", heapTotal)
  add("gauge", "nodejs_external_memory_bytes", "Buffers of the main thread outside its heap", external)
  exporter.gauge("nodejs_version_info", "Always 1. Names the version of Node.js", ["version"], [[[process.version], 1]])
  for (const [which, seconds] of Object.entries(takeLagSeconds()))
    add(
      "gauge",
      `nodejs_eventloop_lag_${which}_seconds`,
      `Lag of the main thread since the last scrape (${which})`,
      seconds,
    )
}

/** Each sample wakes the process, which is most of what an idle daemon costs. */
const lagSampleMs = 500
let lag: ReturnType<typeof monitorEventLoopDelay> | undefined

/** Returns the event loop's lag since the last call. The first call starts the measurement. */
function takeLagSeconds(): Readonly<Record<string, number>> {
  const delay = (lag ??= monitorEventLoopDelay({ resolution: lagSampleMs }))
  delay.enable()
  const toLag = (ns: number) => (delay.count === 0 ? 0 : Math.max(0, ns / 1e9 - lagSampleMs / 1000))
  const seconds = { p50: toLag(delay.percentile(50)), p99: toLag(delay.percentile(99)), max: toLag(delay.max) }
  delay.reset()
  return seconds
}

const readField = (text: string, label: string) => new RegExp(`^${label}\\s+(\\S+)`, "m").exec(text)?.[1]

function readProc(file: string): string {
  try {
    return fs.readFileSync(`/proc/self/${file}`, "utf8")
  } catch {
    return ""
  }
}

function countDescriptors(): number {
  try {
    // One of them is the listed directory.
    return fs.readdirSync("/proc/self/fd").length - 1
  } catch {
    return Number.NaN
  }
}
