// Measures false failures and detection times of BFD on an overloaded machine. Needs root and BIRD: `node
// test/bench/bfd-busy.ts [short | seconds rounds]`. The default is 600 s and 60 rounds, and `short` is 20 s and 5.
//
// Two speakers each have one session with a BIRD in another network namespace, at 50 ms × 3 and at 10 ms × 3. The load exceeds
// two cores:
//
//   - The main thread of each speaker runs a busy loop.
//   - A pinned process at normal priority keeps one core busy.
//
// The BFD threads have real-time priority as usual, and BIRD gets the same. The speaker counts false failures, and BIRD's
// session uptime confirms the count.
//
//   detected  From SIGSTOP of BIRD until the BFD thread detects it. A busy main thread is notified later.
import { spawn } from "node:child_process"
import { loadavg } from "node:os"
import { setTimeout as sleep } from "node:timers/promises"
import type { BfdSessionId, BfdSessionReport } from "../../actors/bfd/messages.ts"
import { until } from "../support/until.ts"
import { address, type Bird, Network } from "../support/bfd/network.ts"
import { birdRouter, unmet } from "../support/prerequisites.ts"
import { describeMachine, median, percentile, printTable } from "./bgp/statistics.ts"
import { parseNumbers } from "./support/arguments.ts"

const reason = unmet(birdRouter)
if (reason !== undefined) {
  console.log(`test/bench/bfd-busy: skipped, ${reason}`)
  process.exit(0)
}
const { short, numbers } = parseNumbers(2)
const [seconds = short ? 20 : 600, rounds = short ? 5 : 60] = numbers
const id: BfdSessionId = { peer: address.client, multihop: false }

interface Side {
  readonly intervalMs: number
  readonly net: Network
  readonly bird: Bird
}

async function side(intervalMs: number): Promise<Side> {
  const net = new Network(`busy${intervalMs}`)
  networks.push(net)
  const bird = await net.bird(
    "client",
    `interface "eth0" { interval ${intervalMs} ms; multiplier 3; }; neighbor ${address.host} dev "eth0";`,
  )
  const profile = { transmitInterval: intervalMs, receiveInterval: intervalMs, detectMultiplier: 3 }
  net.send({ kind: "sessions", sessions: [{ ...id, profile }] })
  await net.settled(id, 200)
  return { intervalMs, net, bird }
}

interface Kind {
  readonly kind?: string
}
const count = ({ net }: Side, kind: string): number =>
  net.speaker.lines.filter((line) => (line as Kind).kind === kind).length

/** Blocks the main thread, and replies afterwards. */
function block(one: Side, ms: number): () => Promise<unknown> {
  const before = count(one, "unblocked")
  one.net.send({ kind: "block", ms })
  return () => until(() => count(one, "unblocked") > before, "the thread runs again", ms + 60_000)
}

/** Waits for two more received packets. Counters are reported once a second. */
async function fresh({ net }: Side): Promise<BfdSessionReport> {
  const received = net.session(id)?.counters.controlPacketInput ?? 0
  return net.reached(id, ({ counters }) => counters.controlPacketInput > received + 2, 60_000)
}

const upSince = ({ bird }: Side): string => /Up\s+(\S+)/.exec(bird.query("show", "bfd", "sessions"))?.[1] ?? "not up"

interface Lost {
  readonly msg?: string
  readonly ts?: string
  readonly reason?: string
}
/** Reads the BFD thread's own log, which does not wait for the main thread. */
const losses = ({ net }: Side): readonly Lost[] =>
  net.speaker.lines.filter((line) => (line as Lost).msg === "BFD session down") as Lost[]

async function steady(one: Side): Promise<readonly string[]> {
  const before = await fresh(one)
  const lostBefore = losses(one).length
  const birdBefore = upSince(one)
  const unblocked = block(one, seconds * 1000)
  await unblocked()
  // Let the main thread process the reports that queued up meanwhile.
  await sleep(5_000)
  const after = await fresh(one)
  const lost = losses(one).slice(lostBefore)
  for (const { ts, reason } of lost) console.log(`${one.intervalMs} ms × 3: down at ${ts}: ${reason}`)
  const grown = (pick: (counters: BfdSessionReport["counters"]) => number): string =>
    String(pick(after.counters) - pick(before.counters))
  return [
    `${one.intervalMs} ms × 3`,
    grown(({ controlPacketOutput }) => controlPacketOutput),
    grown(({ controlPacketInput }) => controlPacketInput),
    String(lost.length),
    birdBefore === upSince(one) ? birdBefore : `${birdBefore}, then ${upSince(one)}`,
  ]
}

async function detections(one: Side): Promise<readonly number[]> {
  const took: number[] = []
  const { net, bird, intervalMs } = one
  for (let round = 0; round < rounds; round++) {
    const before = await net.settled(id, 200)
    const unblocked = block(one, 1_000)
    // Vary the phase relative to the last packet.
    await sleep(200 + (round % 10) * (intervalMs / 10))
    const stoppedMs = performance.timeOrigin + performance.now()
    process.kill(bird.program.pid, "SIGSTOP")
    await unblocked()
    const down = await net.reached(id, ({ counters }) => counters.pathLosses > before.counters.pathLosses, 60_000)
    process.kill(bird.program.pid, "SIGCONT")
    took.push((down.lastDown?.atMs ?? Number.NaN) - stoppedMs)
    await net.reached(
      id,
      ({ state, transmitIntervalMs }) => state === "up" && transmitIntervalMs === intervalMs,
      60_000,
    )
    await sleep(300)
  }
  return took
}

const networks: Network[] = []
const burner = spawn("sh", ["-c", 'exec taskset -c 0 "$0" -e "for (;;);"', process.execPath], { stdio: "ignore" })
const loads: number[] = []
const sampling = setInterval(() => loads.push(loadavg()[0] ?? 0), 5_000)
try {
  const sides = await Promise.all([side(50), side(10)])
  const startMs = performance.now()
  const rows = await Promise.all(sides.map(steady))
  console.log(
    `main threads blocked, one core kept busy, ${((performance.now() - startMs) / 1000).toFixed(0)} s; ${describeMachine()}`,
  )
  printTable(["", "packets out", "in", "false downs", "BIRD: up since"], rows)
  const found = await Promise.all(sides.map(detections))
  console.log(`\ndetected after SIGSTOP to BIRD, ${rounds} rounds, the same load`)
  printTable(
    ["", "median ms", "p99 ms", "least", "most"],
    found.map((took, i) => [
      `${sides[i]?.intervalMs} ms × 3`,
      median(took).toFixed(0),
      percentile(took, 0.99).toFixed(0),
      Math.min(...took).toFixed(0),
      Math.max(...took).toFixed(0),
    ]),
  )
  console.log(`load average meanwhile: ${Math.min(...loads).toFixed(1)} to ${Math.max(...loads).toFixed(1)}`)
} finally {
  clearInterval(sampling)
  burner.kill("SIGKILL")
  for (const net of networks) await net.down()
}
