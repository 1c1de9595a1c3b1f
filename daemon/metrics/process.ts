import fs from "node:fs"
import { monitorEventLoopDelay } from "node:perf_hooks"
import prom from "prom-client"
import type { Exporter } from "./exporter.ts"

let watched: prom.Registry | undefined

/** From now on how late the event loop is, and how long garbage collection takes, is measured. */
function watchProcess(): prom.Registry {
  const registry = new prom.Registry()
  // Its own clock for the event loop would tick next to never; `watchEventLoop` has another.
  prom.collectDefaultMetrics({ register: registry, eventLoopMonitoringPrecision: 2 ** 31 - 1 })
  watchEventLoop(registry)
  return registry
}

/** prom-client looks every 10 ms, which costs half a per cent of a processor: more than all else that a daemon does at rest. */
const lookEveryMs = 100

/** The metrics of the same names, looked at less often. The time between two looks is no delay. */
function watchEventLoop(registry: prom.Registry): void {
  const delay = monitorEventLoopDelay({ resolution: lookEveryMs })
  delay.enable()
  const values = {
    min: () => delay.min,
    max: () => delay.max,
    mean: () => delay.mean,
    p50: () => delay.percentile(50),
    p90: () => delay.percentile(90),
    p99: () => delay.percentile(99),
  }
  registry.removeSingleMetric("nodejs_eventloop_lag_stddev_seconds")
  for (const [which, read] of Object.entries(values)) {
    const name = `nodejs_eventloop_lag_${which}_seconds`
    registry.removeSingleMetric(name)
    const help = `How late the event loop was since the last time: ${which}`
    const collect = function (this: prom.Gauge) {
      this.set(delay.count === 0 ? 0 : Math.max(0, read() / 1e9 - lookEveryMs / 1000))
      if (which === "p99") delay.reset()
    }
    registry.registerMetric(new prom.Gauge({ name, help, registers: [], collect }))
  }
}

/**
 * Of this process and of its main thread: the usual `process_…` and Node's `nodejs_…`, since the last time. The first call
 * begins to measure what takes time: a daemon that nobody scrapes saves 5 MB.
 */
export function processMetrics(): Promise<string> {
  watched ??= watchProcess()
  return watched.metrics()
}

/** What Go's client library exports besides, from the same files of the kernel. */
export function kernelMetrics(to: Exporter): void {
  const [names = "", values = ""] = read("net/netstat").match(/^IpExt: .*$/gm) ?? []
  const octets = (name: string) => Number(values.split(" ")[names.split(" ").indexOf(name)] ?? 0)
  const received = "process_network_receive_bytes_total"
  to.counter(received, "Number of bytes received by the process over the network.", [], [[[], octets("InOctets")]])
  const sent = "process_network_transmit_bytes_total"
  to.counter(sent, "Number of bytes sent by the process over the network.", [], [[[], octets("OutOctets")]])
  const limit = /^Max address space +(\d+)/m.exec(read("limits"))?.[1] ?? 2 ** 64
  const name = "process_virtual_memory_max_bytes"
  to.gauge(name, "Maximum amount of virtual memory available in bytes.", [], [[[], Number(limit)]])
}

function read(file: string): string {
  try {
    return fs.readFileSync(`/proc/self/${file}`, "utf8")
  } catch {
    return ""
  }
}
