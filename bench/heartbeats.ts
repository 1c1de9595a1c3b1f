// Packet rates and fail-over times on a simulated segment: `node bin/with-node.mjs bench/heartbeats.ts [--nodes 3,100,1000]`.
import type { Ip } from "../protocols/ip.ts"
import { Model, peakPerSecond, randomFrom } from "../test/support/liveness/model.ts"
import { parseBenchOptions } from "./support/arguments.ts"

const options = parseBenchOptions({ nodes: [3, 100, 1000], addresses: 5000, runs: 5 })

/** Runs `work` and returns the highest rates of any node in any second. Announcements are not counted. */
function peaks(model: Model, work: () => void): readonly number[] {
  const sent = model.nodes.map(() => ({ heartbeats: [] as number[], arp: [] as number[] }))
  model.tap = ({ index }, frame) => {
    if ("kind" in frame) sent[index]?.heartbeats.push(model.nowMs)
    else if (frame.type !== "announcement") sent[index]?.arp.push(model.nowMs)
  }
  work()
  model.tap = undefined
  return (["heartbeats", "arp"] as const).map((kind) => Math.max(...sent.map((times) => peakPerSecond(times[kind]))))
}

const row = (cells: readonly unknown[]) => console.log(`| ${cells.join(" | ")} |`)
row([
  "nodes",
  "heartbeats/s at rest",
  "ARP/s at rest",
  "heartbeats/s in a failure",
  "ARP/s in a failure",
  "fail-over p50",
  "max",
])
for (const nodes of options.nodes) {
  const random = randomFrom(nodes)
  const rankings = new Map<Ip, readonly number[]>()
  for (let i = 0; i < options.addresses; i++) {
    const ranking = new Set([i % nodes])
    while (ranking.size < Math.min(nodes, 5)) ranking.add(Math.floor(random() * nodes))
    rankings.set(`10.1.${i >> 8}.${i & 255}` as Ip, [...ranking])
  }
  const model = new Model({ seed: 1, nodes, rankings }).run(9000)
  const atRest = peaks(model, () => model.run(3000))
  const timesMs: number[] = []
  const failures = Array.from({ length: options.runs }, () => {
    const node = model.node(Math.floor(random() * nodes))
    const led = [...rankings.keys()].filter((ip) => model.cache.get(ip) === node.mac)
    const rates = peaks(model, () => {
      const fromMs = model.run(1000 + Math.floor(125 * random())).nowMs
      node.canSend = node.canReceive = false
      while (led.some((ip) => model.cache.get(ip) === node.mac) && model.nowMs < fromMs + 5000) model.run(1)
      timesMs.push(model.nowMs - fromMs)
      model.run(1000)
    })
    node.canSend = node.canReceive = true
    model.run(5000)
    return rates
  })
  timesMs.sort((a, b) => a - b)
  const inFailure = [0, 1].map((i) => Math.max(...failures.map((rates) => rates[i] ?? 0)))
  row([nodes, ...atRest, ...inFailure, `${timesMs[timesMs.length >> 1]} ms`, `${timesMs.at(-1)} ms`])
}
