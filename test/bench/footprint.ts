// Measures the working set and the CPU time of the daemons in a small cluster, minute by minute: three speakers with encrypted
// gossip, the controllers, 20 Services, kubelet's probes, and a scrape every 30 s. Needs root, etcd, Go, BIRD and FRR.
//
//   node test/bench/footprint.ts [--minutes 20] [--only layer2,no-draining,bgp,delays]
//     --metallb DIRECTORY   also runs MetalLB's programs `speaker` and `controller` from there
//     --changes 6           so often a minute, one Service is replaced and the endpoints of another move
//     --bundle DIRECTORY    keeps Troupe's bundle there, and reuses it in later runs
//
// `no-draining` is `layer2` without connection draining. `bgp` adds a BGP session with BFD to each node. `delays` adds changes, and times ARP replies and BFD packets every 10 ms; it
// needs tcpdump. Each setup has a network and a kube-apiserver of its own, and all run at once.
import { execFileSync, spawn } from "node:child_process"
import { once } from "node:events"
import fs from "node:fs"
import path from "node:path"
import { setTimeout } from "node:timers/promises"
import { pollUntil } from "../../lab/wait.ts"
import { describeMachine, formatMedianAndRange } from "./bgp/statistics.ts"
import { probeMs, watchDelays } from "./footprint/delays.ts"
import { buildPeering, startProgram, startRouter } from "../support/bundled/router.ts"
import { startFrr } from "./footprint/routing.ts"
import { apiAddress, ip, serviceAddress } from "../support/bundled/network.ts"
import { type BenchCluster, readToken, startBenchCluster } from "./scale/cluster.ts"
import { bundledTroupe, type Program } from "../support/bundled/program.ts"
import { startDaemon } from "./scale/daemon.ts"
import { parseBenchOptions } from "./support/arguments.ts"

const options = parseBenchOptions({
  minutes: 20,
  only: ["layer2", "no-draining", "bgp", "delays"],
  metallb: "",
  changes: 0,
  bundle: "",
  setup: "",
})
const nodes = [0, 1, 2]
const services = 20
/** The index of a Service that is never replaced. */
const timedService = 20_000
/** The result covers this many minutes at the end of the run. */
const lastMinutes = Math.min(5, options.minutes)

interface Measured {
  readonly workingSetMib: () => number
  readonly cpuMs: () => number
  readonly stop: () => Promise<void>
}

const bundle = (directory: string) => bundledTroupe("Troupe", path.resolve(import.meta.dirname, "../.."), directory)

/** Starts the daemons of a program, by the name of their row. */
async function startDaemons(
  cluster: BenchCluster,
  program: Program,
  log: (text: string) => void,
  hasDraining: boolean,
) {
  const token = readToken(cluster.kubeconfig)
  const start = async (node: number, role: "speaker" | "controller", flags: readonly string[] = []) => {
    const daemon = await startDaemon(cluster, program, node, { role, gossip: role === "speaker", flags })
    // The periods of the readiness probes are those of the two charts.
    const visitor = [path.join(import.meta.dirname, "footprint/visitor.ts"), program.isTroupe ? "2" : "10"]
    const { stdout } = startProgram("ip", "netns", "exec", daemon.netns, process.execPath, ...visitor, token)
    stdout.on("data", (text) => log(`${daemon.netns}: ${String(text).trim()}`))
    return daemon
  }
  fs.writeFileSync("/run/secretkey", crypto.randomUUID())
  const rows = new Map<string, readonly Measured[]>()
  rows.set("controller", [await start(3, "controller")])
  const flags = [
    "--ml-secret-key-path=/run",
    ...(program.isTroupe && !hasDraining ? ["--connection-draining=false"] : []),
  ]
  const speakers = await Promise.all(nodes.map((node) => start(node, "speaker", flags)))
  rows.set("speaker", speakers)
  // Only a leader assigns addresses, so the second controller is the standby.
  await Promise.any(speakers.map((speaker) => speaker.announced()))
  if (program.isTroupe) rows.set("standby", [await start(4, "controller")])
  return rows
}

async function keepChanging(cluster: BenchCluster, perMinute: number): Promise<never> {
  for (let oldest = 0; ; oldest++) {
    const due = setTimeout(60_000 / perMinute)
    // An API server that stalls on a busy machine must not end a long run.
    await cluster.requestService(oldest + services).catch(console.error)
    await cluster.moveEndpoints(oldest + services / 2, oldest % nodes.length).catch(console.error)
    await cluster.deleteService(oldest).catch(console.error)
    await due
  }
}

/** Gives the speakers the chart's list of excluded interfaces, in this mount namespace only. */
function mountExclusions(): void {
  const template = fs.readFileSync(
    new URL("../../deploy/chart/templates/exclude-interfaces.yaml", import.meta.url),
    "utf8",
  )
  fs.mkdirSync("/run/etc/metallb", { recursive: true })
  fs.writeFileSync("/run/etc/metallb/excludel2.yaml", /announcedInterfacesToExclude:[^{]*/.exec(template)?.[0] ?? "")
  execFileSync("mount", ["-t", "overlay", "none", "-o", "lowerdir=/run/etc:/etc", "/etc"])
}

async function measure(program: Program, mode: string): Promise<void> {
  const log = (text: string) => console.log(`${program.name} ${mode}: ${text}`)
  const [hasBgp, isTimed] = [mode === "bgp" || mode === "delays", mode === "delays"]
  const bfdMs = isTimed ? probeMs : 300
  const changes = options.changes || (isTimed ? 30 : 0)
  mountExclusions()
  ip(["link set lo up", "link add lan up type bridge", `address add ${apiAddress}/16 dev lan`])
  const cluster = await startBenchCluster()
  await cluster.addNodes(0, nodes.length)
  for (let index = 0; index < services; index++) await cluster.requestService(index)
  if (isTimed) await cluster.addService(timedService, 0)
  const router = hasBgp ? startRouter(nodes, bfdMs) : undefined
  if (hasBgp && program.isTroupe) for (const object of buildPeering(bfdMs)) await cluster.create(object)
  const rows = await startDaemons(cluster, program, log, mode !== "no-draining")
  if (hasBgp && !program.isTroupe) rows.set("FRR", await Promise.all(nodes.map((node) => startFrr(node, services))))
  if (changes > 0) void keepChanging(cluster, changes)
  if (isTimed) await pollUntil("waiting for BFD", 300_000, async () => router?.().bfd === nodes.length, 1000)
  const describeDelays = isTimed ? watchDelays(serviceAddress(timedService)) : undefined

  const all = [...rows.values()].flat()
  const minutes: Map<Measured, { readonly mib: number[]; readonly percent: number }>[] = []
  const format = (from: number) =>
    [...rows].map(([name, daemons]) => {
      const samples = daemons.map((daemon) => minutes.slice(from).flatMap((minute) => minute.get(daemon) ?? []))
      const mib = samples.flat().flatMap((sample) => sample.mib)
      const percent = samples.map((own) => own.reduce((sum, sample) => sum + sample.percent, 0) / own.length)
      return `${name} ${formatMedianAndRange(mib, 1)} MiB, ${percent.map((one) => one.toFixed(2)).join(" ")} %`
    })
  while (minutes.length < options.minutes) {
    const fromMs = performance.now()
    const running = all.map((daemon) => ({ daemon, cpuMs: daemon.cpuMs(), mib: [] as number[] }))
    // An odd period, so that the samples do not follow the daemons' timers.
    for (let sample = 0; sample < 13; sample++) {
      await setTimeout(60_000 / 13)
      for (const { daemon, mib } of running) mib.push(daemon.workingSetMib())
    }
    const toPercent = (ms: number) => (100 * ms) / (performance.now() - fromMs)
    minutes.push(
      new Map(running.map(({ daemon, cpuMs, mib }) => [daemon, { mib, percent: toPercent(daemon.cpuMs() - cpuMs) }])),
    )
    const state = router?.()
    const routing = state ? [`router: ${state.routes} routes, ${state.bfd} BFD sessions`] : []
    log(`minute ${minutes.length}: ${[...(describeDelays ? [describeDelays()] : format(-1)), ...routing].join("; ")}`)
  }
  if (!isTimed) log(`RESULT of the last ${lastMinutes} minutes: ${format(-lastMinutes).join("; ")}`)
  await Promise.all(all.map((daemon) => daemon.stop()))
  await cluster.stop()
}

async function runSetups(): Promise<number> {
  const scratch = fs.mkdtempSync("/var/tmp/troupe-footprint-")
  process.once("exit", () => fs.rmSync(scratch, { recursive: true }))
  const directory = path.resolve(options.bundle || path.join(scratch, "troupe"))
  await bundle(directory)
  console.log(`${describeMachine()}; working set: median (minimum–maximum); CPU: percent of one core, by process`)
  const isolate = ["--net", "--mount", "sh", "-c", 'mount -t tmpfs none /run && exec "$@"', "sh", ...process.argv]
  const setups = options.only.flatMap((mode) =>
    options.metallb && mode !== "delays" ? [mode, `${mode},metallb`] : [mode],
  )
  const children = setups.map((setup) =>
    spawn("unshare", [...isolate, "--bundle", directory, "--setup", setup], { stdio: "inherit" }),
  )
  process.once("exit", () => {
    for (const child of children) child.kill()
  })
  const exits = await Promise.all(children.map((child) => once(child, "exit")))
  return Number(exits.some(([code]) => code !== 0))
}

for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => process.exit(130))
if (options.setup === "") process.exit(await runSetups())
const [mode = "", other] = options.setup.split(",")
const metallb: Program = { name: "MetalLB", isTroupe: false, command: (role) => [path.resolve(options.metallb, role)] }
await measure(other ? metallb : await bundle(options.bundle), mode)
process.exit()
