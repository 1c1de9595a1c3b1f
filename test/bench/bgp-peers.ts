// Measures the memory per peer, and whether keepalives stay on time while the main thread is blocked: `node bin/with-node.mjs
// test/bench/bgp-peers.ts [short | peers routes]`. The default is 100 peers with 10,000 routes, and `short` is 20 with 1,000.
//
// The speaker and the peers are separate processes on loopback. The peers propose the minimum hold time of three seconds, so a
// KEEPALIVE is due every 0.75 to 1 s. They record the gaps between messages. If keepalives depended on the main thread,
// blocking it for five seconds would drop every session.
import { type ChildProcessByStdio, spawn } from "node:child_process"
import { createInterface } from "node:readline"
import type { Readable, Writable } from "node:stream"
import { setTimeout as sleep } from "node:timers/promises"
import { fileURLToPath } from "node:url"
import { until } from "../support/until.ts"
import type { MessageGaps } from "./bgp/many-peers.ts"
import type { ManyCommand, ManyReport } from "./bgp/many-speaker.ts"
import { readProcessUsage } from "./bgp/process.ts"
import { describeMachine, median, percentile, printTable } from "./bgp/statistics.ts"
import { parseNumbers } from "./support/arguments.ts"

const { short, numbers } = parseNumbers(2)
const [count = short ? 20 : 100, routes = short ? 1_000 : 10_000] = numbers
const blockMs = 5_000

class Program {
  readonly child: ChildProcessByStdio<Writable, Readable, null>
  last: unknown
  lines = 0

  constructor(file: string, ...args: readonly string[]) {
    const program = fileURLToPath(new URL(`bgp/${file}`, import.meta.url))
    this.child = spawn(process.execPath, [program, ...args], { stdio: ["pipe", "pipe", "inherit"] })
    createInterface({ input: this.child.stdout }).on("line", (line) => {
      this.last = JSON.parse(line)
      this.lines++
    })
  }

  send(command: unknown): void {
    this.child.stdin.write(`${JSON.stringify(command)}\n`)
  }

  async query(): Promise<unknown> {
    const before = this.lines
    this.send({})
    await until(() => this.lines > before, "an answer")
    return this.last
  }
}

const peers = new Program("many-peers.ts", String(count))
const speaker = new Program("many-speaker.ts")
const report = (): ManyReport =>
  (speaker.last as ManyReport | undefined) ?? { established: 0, downs: 0, complete: 0, routes: -1 }
const memory = (): number => readProcessUsage(speaker.child.pid ?? 0).residentMiB
const gaps = async (): Promise<readonly number[]> => ((await peers.query()) as MessageGaps).gapsMs

try {
  await until(() => peers.lines > 0, "the peers to listen")
  const { addresses, port } = peers.last as { readonly addresses: readonly string[]; readonly port: number }
  const want = (max: number, each: number): void =>
    speaker.send({ kind: "peers", addresses: addresses.slice(0, max), port, routes: each } satisfies ManyCommand)
  const all = (max: number, each: number): Promise<unknown> =>
    until(
      () => report().routes === each && report().established === max && report().complete === max,
      `${max} peers that have ${each} routes`,
    )

  want(1, 0)
  await all(1, 0)
  await sleep(2_000)
  const one = memory()
  const startMs = performance.now()
  want(count, 0)
  await all(count, 0)
  const upMs = performance.now() - startMs
  await sleep(5_000)
  const many = memory()
  const routesMs = performance.now()
  want(count, routes)
  await all(count, routes)
  const fullMs = performance.now() - routesMs
  await sleep(5_000)
  const full = memory()
  console.log(`${count} peers in one speaker; ${describeMachine()}`)
  console.log(
    `  all up ${upMs.toFixed(0)} ms after the order; each with ${routes} routes ${fullMs.toFixed(0)} ms after that order`,
  )
  console.log(
    `  resident: 1 peer ${one.toFixed(0)} MiB, ${count} peers ${many.toFixed(0)} MiB, with routes ${full.toFixed(0)} MiB`,
  )
  console.log(
    `  for each peer ${(((many - one) / (count - 1)) * 1024).toFixed(0)} KiB, with its routes ${(((full - one) / (count - 1)) * 1024).toFixed(0)} KiB`,
  )

  const { downs } = report()
  const rows: string[][] = []
  for (const busy of [false, true]) {
    await gaps()
    if (busy) speaker.send({ kind: "block", ms: blockMs } satisfies ManyCommand)
    await sleep(blockMs)
    const messageGaps = await gaps()
    rows.push([
      busy ? "main thread blocked" : "main thread idle",
      String(messageGaps.length),
      median(messageGaps).toFixed(0),
      percentile(messageGaps, 0.99).toFixed(0),
      Math.max(...messageGaps).toFixed(0),
    ])
  }
  await sleep(1_000)
  console.log(`  silences of the speaker over ${blockMs / 1000} s; the hold time is 3000 ms`)
  printTable(["", "messages", "median ms", "p99 ms", "longest"], rows)
  console.log(`  sessions lost: ${report().downs - downs}, established: ${report().established}`)
} finally {
  peers.child.kill("SIGKILL")
  speaker.child.kill("SIGKILL")
}
