// Measures how long a router takes to receive and to lose many routes. Troupe, GoBGP and BIRD send one after the other in the
// same run, each to its own BIRD.
//
//     node test/bench/bgp.ts [short | routes …] [--rounds=N]
//
// The default is 1,000, 10,000 and 100,000 routes in five rounds. `short` runs the first two sizes in two rounds. Needs root,
// bird, gobgp, gobgpd and tcpdump.
//
// Each sender is a separate process and has all its routes, with one set of attributes, before its session opens. The
// receiving BIRD's route count is polled continuously on its control socket.
//
//   session   From the SYN of the successful attempt (tcpdump's timestamp) until BIRD has all routes. It includes OPEN
//             and KEEPALIVE in both directions, but not the sender's delay before it connects.
//   withdraw  From the command until BIRD has no route. Troupe gets the empty set, BIRD disables its static routes, and
//             GoBGP loses the peer that it learned the routes from.
//   announce  From the command until BIRD has all routes again, on the open session. Troupe gets the whole set, and BIRD
//             enables its static routes. GoBGP has no such command, because it would have to learn the routes first.
//   CPU       CPU time of the sender for session and withdrawal. Memory is its final and its peak RSS.
//   wire      UPDATEs and their octets, captured in an extra round.
import { type ChildProcess, execFileSync, spawn } from "node:child_process"
import { mkdirSync, mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import path from "node:path"
import { setTimeout as sleep } from "node:timers/promises"
import { birdRouter, unmet } from "../support/prerequisites.ts"
import { addLink, Bird, cleanUp, type Link } from "../support/session/routers.ts"
import { until } from "../support/until.ts"
import { BirdControl } from "../support/session/bird-control.ts"
import { readProcessUsage } from "./bgp/process.ts"
import { asns, birdSender, gobgpSender, type RouteSender, troupeSender } from "./bgp/senders.ts"
import { describeMachine, median, printTable, formatMedianAndRange } from "./bgp/statistics.ts"
import { SynWatch } from "./bgp/syn-watch.ts"
import { countUpdates, type WireCount } from "./bgp/wire-count.ts"
import { parseNumbersAndOption } from "./support/arguments.ts"

const reason = unmet(birdRouter)
if (reason !== undefined) {
  console.log(`test/bench/bgp: skipped, ${reason}`)
  process.exit(0)
}
const { short, numbers: response, option } = parseNumbersAndOption("rounds")
const counts = response.length > 0 ? response : short ? [1_000, 10_000] : [1_000, 10_000, 100_000]
const rounds = option ?? (short ? 2 : 5)

interface Line {
  readonly sender: RouteSender
  readonly link: Link
  readonly receiver: Bird
  readonly control: BirdControl
  readonly syns: SynWatch
}

interface Measured {
  readonly session: number[]
  readonly withdraw: number[]
  readonly announce: number[]
  readonly cpuMs: number[]
}

const directory = mkdtempSync(path.join(tmpdir(), "troupe-bench-"))
const lines: Line[] = []

async function line(link: Link, peerAsn: number, sender: RouteSender): Promise<void> {
  const receiver = new Bird(link, { asn: asns.receiver, peerAsn })
  await receiver.start()
  const control = await BirdControl.open(receiver.control)
  lines.push({ sender, link, receiver, control, syns: new SynWatch(link) })
}

const nowMs = (): number => performance.timeOrigin + performance.now()

/** Returns the milliseconds until BIRD has `count` routes. */
async function untilImported({ control, sender }: Line, count: number): Promise<number> {
  const startMs = nowMs()
  while ((await control.imported("speaker")) !== count) {
    await sender.nudge?.()
    if (nowMs() - startMs > 120_000) throw new Error(`BIRD does not come to ${count} routes`)
  }
  return nowMs()
}

async function round(one: Line, count: number, into: Measured | undefined): Promise<void> {
  const { sender, syns } = one
  await sender.prepare(count)
  const before = readProcessUsage(sender.pid).cpuMs
  sender.connect()
  const fullMs = await untilImported(one, count)
  await sleep(200)
  const synMs = syns.lastBefore(fullMs)
  if (synMs === undefined) throw new Error("no SYN was seen")
  into?.session.push(fullMs - synMs)
  const orderMs = nowMs()
  sender.withdraw()
  into?.withdraw.push((await untilImported(one, 0)) - orderMs)
  await sleep(100)
  into?.cpuMs.push(readProcessUsage(sender.pid).cpuMs - before)
  if (sender.announce !== undefined && into !== undefined) {
    const againMs = nowMs()
    sender.announce()
    into.announce.push((await untilImported(one, count)) - againMs)
  }
  sender.disconnect()
  await until(
    async () => !/Established/.test(await one.control.query("show protocols all speaker")),
    "the session to end",
  )
}

function deviceOf(link: Link): string {
  const found = JSON.parse(execFileSync("ip", ["-j", "addr"], { encoding: "utf8" })) as {
    readonly ifname: string
    readonly addr_info: readonly { readonly local?: string }[]
  }[]
  return found.find(({ addr_info }) => addr_info.some(({ local }) => local === link.ours))?.ifname ?? ""
}

async function capture(one: Line, count: number): Promise<WireCount> {
  const file = path.join(directory, `${one.sender.name}-${count}.pcap`)
  const filter = `dst host ${one.link.theirs} and tcp dst port 179`
  const flags = ["-i", deviceOf(one.link), "-w", file, "-s", "0", "-B", "65536", "--immediate-mode", "-U", filter]
  const tcpdump: ChildProcess = spawn("tcpdump", flags, { stdio: ["ignore", "ignore", "pipe"] })
  await new Promise<void>((resolve) =>
    tcpdump.stderr?.on("data", (text) => /listening on/.test(String(text)) && resolve()),
  )
  await round(one, count, undefined)
  await sleep(500)
  const gone = new Promise((resolve) => tcpdump.once("exit", resolve))
  tcpdump.kill("SIGINT")
  await gone
  return countUpdates(file)
}

const perPrefix = (octets: number, count: number): string => (octets / count).toFixed(2)

async function table(count: number): Promise<void> {
  const measured = new Map<RouteSender, Measured>()
  for (const { sender } of lines) measured.set(sender, { session: [], withdraw: [], announce: [], cpuMs: [] })
  // The first round warms up the compiler and the memory pages.
  for (let i = 0; i <= rounds; i++) {
    for (const one of lines) await round(one, count, i === 0 ? undefined : measured.get(one.sender))
  }

  const rows: string[][] = []
  for (const one of lines) {
    const { session, withdraw, announce, cpuMs } = measured.get(one.sender) ?? ({} as Measured)
    const { announcing, withdrawing } = await capture(one, count)
    const { residentMiB, peakMiB } = readProcessUsage(one.sender.pid)
    rows.push([
      one.sender.name,
      formatMedianAndRange(session),
      formatMedianAndRange(withdraw),
      formatMedianAndRange(announce),
      median(cpuMs).toFixed(0),
      `${residentMiB.toFixed(0)} (${peakMiB.toFixed(0)})`,
      `${announcing.messages}, ${perPrefix(announcing.bytes, count)}`,
      `${withdrawing.messages}, ${perPrefix(withdrawing.bytes, count)}`,
    ])
  }

  console.log(`\n${count} routes, ${rounds} rounds: median (least–most); ${describeMachine()}`)
  printTable(
    ["", "session ms", "withdraw ms", "announce ms", "CPU ms", "MiB (peak)", "UPDATEs, octets/route", "… withdrawing"],
    rows,
  )

  const ratio = (pick: (of: Measured) => number[], name: string): string => {
    const of = (wanted: string): number[] =>
      [...measured].flatMap(([sender, found]) => (sender.name === wanted ? pick(found) : []))
    return (median(of("Troupe")) / median(of(name))).toFixed(2)
  }
  console.log(
    `Troupe's session takes ${ratio(({ session }) => session, "GoBGP")} of GoBGP's time, ${ratio(({ session }) => session, "BIRD")} of BIRD's;` +
      ` its withdrawal ${ratio(({ withdraw }) => withdraw, "GoBGP")} and ${ratio(({ withdraw }) => withdraw, "BIRD")};` +
      ` announcing again ${ratio(({ announce }) => announce, "BIRD")} of BIRD's`,
  )
}

try {
  const [first, second, third] = [addLink(), addLink(), addLink()]
  await line(first, asns.troupe, troupeSender(first))
  await line(second, asns.gobgp, gobgpSender(second, first.ours, directory))
  mkdirSync(path.join(directory, "bird"))
  await line(third, asns.bird, await birdSender(third, path.join(directory, "bird")))
  const version = /BIRD (\S+)/.exec(lines[0]?.receiver.query("show", "status") ?? "")?.[1] ?? "?"
  const gobgp = execFileSync("gobgpd", ["--version"], { encoding: "utf8" }).trim()
  console.log(`BIRD ${version}, ${gobgp}, Node ${process.version}`)
  for (const count of counts) await table(count)
} finally {
  for (const { sender, control, syns } of lines) {
    control.close()
    syns.close()
    await sender.stop()
  }
  cleanUp()
  rmSync(directory, { recursive: true, force: true })
}
