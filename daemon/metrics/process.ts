import fs from "node:fs"
import { monitorEventLoopDelay } from "node:perf_hooks"
import prom from "prom-client"
import { type MetricsExporter, toSingleSample } from "./exporter.ts"

let watched: prom.Registry | undefined

/** Starts measuring event loop lag and garbage collection. */
function watchProcess(): prom.Registry {
  const registry = new prom.Registry()
  // A huge sampling interval turns off prom-client's event loop metrics. `watchEventLoop` registers replacements.
  prom.collectDefaultMetrics({ register: registry, eventLoopMonitoringPrecision: 2 ** 31 - 1 })
  watchEventLoop(registry)
  return registry
}

/**
 * The sampling interval of the event loop lag. prom-client's default of 10 ms would cost 0.5 % of a core, more than an
 * idle daemon uses otherwise.
 */
const sampleIntervalMs = 100

/** Replaces prom-client's event loop lag metrics, which count the sampling interval as lag. */
function watchEventLoop(registry: prom.Registry): void {
  const delay = monitorEventLoopDelay({ resolution: sampleIntervalMs })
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
    const help = `Lag of the Node.js event loop since the last scrape (${which})`
    const collect = function (this: prom.Gauge) {
      this.set(delay.count === 0 ? 0 : Math.max(0, read() / 1e9 - sampleIntervalMs / 1000))
      if (which === "p99") delay.reset()
    }
    registry.registerMetric(new prom.Gauge({ name, help, registers: [], collect }))
  }
}

/** Returns the `process_*` and `nodejs_*` metrics. Measuring costs 5 MB of memory, so it starts only at the first call. */
export function exportProcessMetrics(): Promise<string> {
  watched ??= watchProcess()
  return watched.metrics()
}

/** Exports the `process_*` metrics that Go's client has and prom-client lacks. */
export function exportGoProcessMetrics(exporter: MetricsExporter): void {
  const [names = "", values = ""] = read("net/netstat").match(/^IpExt: .*$/gm) ?? []
  const readOctets = (name: string) => Number(values.split(" ")[names.split(" ").indexOf(name)] ?? 0)
  const received = "process_network_receive_bytes_total"
  exporter.counter(
    received,
    "Number of bytes received by the process over the network.",
    [],
    toSingleSample(readOctets("InOctets")),
  )
  const sent = "process_network_transmit_bytes_total"
  exporter.counter(
    sent,
    "Number of bytes sent by the process over the network.",
    [],
    toSingleSample(readOctets("OutOctets")),
  )
  const limit = /^Max address space +(\d+)/m.exec(read("limits"))?.[1] ?? 2 ** 64
  const name = "process_virtual_memory_max_bytes"
  exporter.gauge(name, "Maximum amount of virtual memory available in bytes.", [], toSingleSample(Number(limit)))
}

function read(file: string): string {
  try {
    return fs.readFileSync(`/proc/self/${file}`, "utf8")
  } catch {
    return ""
  }
}
