// Measures the bytes, packets and CPU time of idle gossip per node and second. Real memberlist nodes with the same settings
// (MetalLB's, with a key) are the baseline. Needs root and Go:
//
//     node bin/with-node.mjs bench/gossip.ts [--memberlist 3,50,200] [--troupe 3,50] [--simulated 3,50,200] [--seconds 90]
//
// Each ring has its own network namespace, whose loopback counters are read. A Troupe process takes about 80 MB, so `--troupe
// 200` needs a large machine.
import { execFileSync, spawn } from "node:child_process"
import { once } from "node:events"
import { loadavg } from "node:os"
import { createInterface } from "node:readline"
import { fileURLToPath } from "node:url"
import { buildMemberlist } from "../test/support/gossip/processes.ts"
import { goProgram, unmet } from "../test/support/prerequisites.ts"
import type { RingMeasurement } from "./gossip/ring.ts"
import { simulatedRing } from "./gossip/simulated.ts"
import { parseBenchOptions } from "./support/arguments.ts"

const { memberlist, troupe, simulated, seconds } = parseBenchOptions({
  memberlist: [3, 50, 200],
  troupe: [3, 50],
  simulated: [3, 50, 200],
  seconds: 90,
})

async function ring(kind: "ours" | "memberlist", size: number, binary: string): Promise<RingMeasurement> {
  const namespace = `troupe-bench-${process.pid}-gossip`
  const ip = (...args: readonly string[]) => execFileSync("ip", args)
  ip("netns", "add", namespace)
  try {
    ip("-n", namespace, "link", "set", "lo", "up")
    const program = fileURLToPath(new URL("gossip/ring.ts", import.meta.url))
    const args = ["netns", "exec", namespace, process.execPath, program, kind, `${size}`, `${seconds}`, binary]
    const child = spawn("ip", args, { stdio: ["ignore", "pipe", "inherit"] })
    const line = once(createInterface({ input: child.stdout }), "line") as Promise<[string]>
    const ended = once(child, "close").then(() => Promise.reject(new Error(`the ring of ${kind} ended early`)))
    const [text] = await Promise.race([line, ended])
    await ended.catch(() => undefined)
    return JSON.parse(text) as RingMeasurement
  } finally {
    ip("netns", "del", namespace)
  }
}

function row(what: string, size: number, { bytes, packets, cpuSeconds }: RingMeasurement): void {
  const perNode = (value: number) => value / size / seconds
  const cells = [
    perNode(bytes).toFixed(0),
    perNode(packets).toFixed(2),
    `${(perNode(cpuSeconds) * 100).toFixed(2)} %`,
    (bytes / packets).toFixed(0),
  ]
  console.log(`${what.padEnd(28)}${`${size}`.padStart(6)}${cells.map((cell) => cell.padStart(14)).join("")}`)
}

console.log(`gossip at rest, per node and second, for ${seconds} s; load average ${loadavg()[0]?.toFixed(1)}`)
const head = ["bytes", "packets", "CPU", "bytes a packet"].map((cell) => cell.padStart(14)).join("")
console.log(`${"".padEnd(28)}${"nodes".padStart(6)}${head}`)
if (unmet(goProgram) === undefined) {
  const peer = buildMemberlist()
  try {
    for (const size of memberlist) row("memberlist, processes", size, await ring("memberlist", size, peer.binary))
  } finally {
    peer.remove()
  }
} else console.log("no Go here: no memberlist beside it")
for (const size of troupe) row("troupe, processes", size, await ring("ours", size, ""))
for (const size of simulated) row("troupe, simulated clock", size, await simulatedRing(size, seconds))
