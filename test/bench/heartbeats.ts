// Packet rates and failover times on a simulated segment: `node test/bench/heartbeats.ts [--nodes 3,100,1000]`.
import { type Model, randomFrom } from "../support/liveness/model.ts"
import { setProcess } from "../support/liveness/pairs.ts"
import { measureRates, modelWithAddresses, type Rates } from "../support/liveness/rates.ts"
import { parseBenchOptions } from "./support/arguments.ts"

const options = parseBenchOptions({ nodes: [3, 100, 1000], addresses: 5000, runs: 5 })

/** Runs the model until `isDone`, and for three more seconds. Returns the milliseconds until `isDone`. */
function runUntil(model: Model, isDone: () => boolean): number {
  const fromMs = model.nowMs
  while (!isDone() && model.nowMs < fromMs + 30_000) model.run(1)
  const tookMs = model.nowMs - fromMs
  model.run(3000)
  return tookMs
}

const printRow = (cells: readonly unknown[]) => console.log(`| ${cells.join(" | ")} |`)
printRow(["nodes", "phase", "heartbeats/s", "of these, broadcasts", "ARP/s", "all addresses moved, p50", "max"])
for (const nodes of options.nodes) {
  const random = randomFrom(nodes)
  const model = modelWithAddresses(nodes, options.addresses, { restartMs: 0 })
  const phases = new Map<string, { readonly rates: Rates; readonly tookMs: number | undefined }[]>()
  const measure = (phase: string, work: () => number | undefined) => {
    let tookMs: number | undefined
    const rates = measureRates(model, () => void (tookMs = work()))
    phases.set(phase, [...(phases.get(phase) ?? []), { rates, tookMs }])
  }
  measure("all nodes start", () => void model.run(30_000))
  measure("at rest", () => void model.run(3000))
  for (let run = 0; run < options.runs; run++) {
    const node = model.node(Math.floor(random() * nodes))
    const led = [...model.options.rankings].flatMap(([ip, [leader]]) => (leader === node.index ? [ip] : []))
    const hasMoved = () => led.every((ip) => model.cache.get(ip) !== node.mac)
    const hasReturned = () => led.every((ip) => model.answering(ip).join() === String(node.index))
    const setLink = (isUp: boolean) => void (node.canSend = node.canReceive = isUp)
    const setGossip = (isDead: boolean) => {
      for (const other of model.nodes.filter((each) => each !== node)) {
        if (isDead) other.dead.add(node.index)
        else other.dead.delete(node.index)
        other.elect()
      }
    }
    model.run(Math.floor(150 * random()))
    measure("a node is cut off", () => (setLink(false), runUntil(model, hasMoved)))
    measure("it returns", () => (setLink(true), runUntil(model, hasReturned)))
    setProcess(node, false)
    runUntil(model, hasMoved)
    setGossip(true)
    measure("a node joins", () => (setProcess(node, true), setGossip(false), runUntil(model, hasReturned)))
    model.run(2000)
  }
  for (const [phase, results] of phases) {
    const peak = (kind: keyof Rates) => Math.max(...results.map(({ rates }) => rates[kind]))
    const timesMs = results.flatMap(({ tookMs }) => tookMs ?? []).sort((a, b) => a - b)
    const times = [timesMs[timesMs.length >> 1], timesMs.at(-1)].map((ms) => (ms === undefined ? "" : `${ms} ms`))
    printRow([nodes, phase, peak("heartbeats"), peak("broadcasts"), peak("arp"), ...times])
  }
}
