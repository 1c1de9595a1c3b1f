// Measures the resource usage of the daemons in small and large clusters, against a real kube-apiserver. Needs
// root, etcd, Go, BIRD and openssl.
//
//   node test/bench/scale.ts [--only services,wide,bfd,bgp,nodes,controller,namespaces,sizing] [--runs 5]
//     --metallb DIRECTORY    also runs MetalLB's programs `speaker` and `controller` from there
//     --baseline DIRECTORY   also runs another checkout of Troupe
//     --bundles DIRECTORY    keeps the bundles of Troupe there, and reuses them in later runs
//     --services 100,5000,10000 --nodes 100 --max-nodes 1000   the sizes of the parts `services`, `bgp` and `controller`
//     --namespaces 200,2000  the sizes of the part `namespaces`
//     --routes 2000          the size of the part `bfd`
//     --sizes 1000,5000      the Nodes of the part `nodes`, of which at most `--speakers 5000` are in the gossip ring
//     --limits 256,192       the memory limits of Troupe's speaker and controller in the part `nodes`, in MiB
//
// The part `sizing` runs Troupe under the limits that docs/reference/sizing.md has for each number of Services, from the
// least of `--services` on.
// The programs run side by side as different nodes, unless a part says that they take turns.
import { spawnSync } from "node:child_process"
import fs from "node:fs"
import path from "node:path"
import { setTimeout } from "node:timers/promises"
import { systemNamespace } from "../../lab/objects.ts"
import { pollUntil } from "../../lab/wait.ts"
import { get } from "../support/cli/get.ts"
import { describeMachine, printTable, formatMedianAndRange } from "./bgp/statistics.ts"
import { buildPeering, signalRouter, startRouter } from "../support/bundled/router.ts"
import { apiAddress, ip } from "../support/bundled/network.ts"
import { type BenchCluster, startBenchCluster } from "./scale/cluster.ts"
import { bundledTroupe, type Program } from "../support/bundled/program.ts"
import { type Daemon, startDaemon } from "./scale/daemon.ts"
import { measureController } from "./scale/controller.ts"
import { scrape, scrapesPerRun } from "./scale/request.ts"
import { measureNodes } from "./scale/nodes.ts"
import { measureNamespaces } from "./scale/namespaces.ts"
import { measureSizing } from "./scale/sizing.ts"
import { parseBenchOptions } from "./support/arguments.ts"

const parts = { services, wide, bfd, bgp, nodes, controller, namespaces, sizing }
const options = parseBenchOptions({
  only: Object.keys(parts),
  runs: 5,
  metallb: "",
  baseline: "",
  bundles: "",
  services: [100, 5000, 10_000],
  namespaces: [200, 2000],
  routes: 2000,
  nodes: 100,
  "max-nodes": 1000,
  sizes: [1000, 5000],
  speakers: 5000,
  limits: [] as readonly number[],
  isolated: false,
})
if (!options.isolated) {
  const script = ["sh", "-c", 'mount -t tmpfs none /run && exec "$@" --isolated', "sh"]
  process.exit(spawnSync("unshare", ["--net", "--mount", ...script, ...process.argv], { stdio: "inherit" }).status ?? 1)
}

/** Samples by row and program. */
const results = new Map<string, Map<Program, number[]>>()

function record(row: string, { program }: Daemon, value: number): void {
  const columns = results.get(row) ?? new Map<Program, number[]>()
  results.set(row, columns.set(program, [...(columns.get(program) ?? []), value]))
  console.error(`${row}: ${program.name} ${value.toFixed(2)}`)
}

const each = (daemons: readonly Daemon[], action: (daemon: Daemon) => Promise<unknown>) =>
  Promise.all(daemons.map(action))

async function repeat(action: (run: number) => Promise<unknown>): Promise<void> {
  for (let run = 0; run < options.runs; run++) await action(run)
}

/** Records the CPU time from the start of `change` until each daemon is idle again, divided by `count`. */
async function recordCpu(
  row: string,
  daemons: readonly Daemon[],
  change: () => Promise<unknown>,
  count = 1,
): Promise<void> {
  const before = new Map(daemons.map((daemon) => [daemon, daemon.cpuMs()]))
  await change()
  await each(daemons, async (daemon) => {
    await daemon.idle()
    record(`${row}, CPU ms`, daemon, (daemon.cpuMs() - (before.get(daemon) ?? 0)) / count)
  })
}

/** Records the share of a core over ten seconds, which is the period of most timers. */
const recordLoad = (row: string, daemons: readonly Daemon[]) =>
  each(daemons, (daemon) =>
    repeat(async () => {
      const [cpuMs, fromMs] = [daemon.cpuMs(), performance.now()]
      await setTimeout(10_000)
      record(`${row}, CPU %`, daemon, (100 * (daemon.cpuMs() - cpuMs)) / (performance.now() - fromMs))
    }),
  )

const servicesPerRun = 5

/** Records the costs of a new Service and of a scrape. */
async function recordWork(cluster: BenchCluster, size: string, daemon: Daemon, nextIndex: () => number) {
  async function add(index: number): Promise<void> {
    const { announcements } = daemon.seen
    await cluster.addService(index, daemon.node)
    await daemon.announced(announcements + 1)
    // Longer than a speaker collects changes, so that no two Services share their work.
    await setTimeout(300)
  }
  function measure(row: string, count: number, step: () => Promise<unknown>): Promise<void> {
    async function change(): Promise<void> {
      for (let i = 0; i < count; i++) await step()
    }
    return repeat(() => recordCpu(`${size}: ${row}`, [daemon], change, count))
  }

  await measure("one more Service", servicesPerRun, () => add(nextIndex()))
  await scrape(cluster, daemon)
  await measure(`each of ${scrapesPerRun} scrapes`, scrapesPerRun, () => scrape(cluster, daemon))
  // An early Service goes, because the scrape then has to format all later series again.
  let nextReplaced = programs.length + programs.indexOf(daemon.program) * options.runs * servicesPerRun
  await measure("a replaced Service and a scrape", servicesPerRun, async () => {
    const index = nextReplaced++
    await cluster.deleteService(index)
    await add(index)
    await scrape(cluster, daemon)
  })
}

/** Pauses the router, and records the time from BFD down to BGP down. Each thread logs its own event, in whole milliseconds. */
async function recordPathLoss(row: string, daemons: readonly Daemon[], change: (count: number) => Promise<void>) {
  const eventMs = ({ seen }: Daemon, event: string) => seen.eventMs.get(event) ?? 0
  const isUp = (daemon: Daemon, what: string) => eventMs(daemon, `${what}Up`) > eventMs(daemon, `${what}Down`)
  const waitForAll = (what: string, condition: (daemon: Daemon) => boolean) =>
    pollUntil(`waiting for ${what}`, 120_000, async () => daemons.every(condition))
  // BFD needs a moment to agree on its short interval.
  const isSettled = (daemon: Daemon) =>
    isUp(daemon, "session") && isUp(daemon, "bfd") && Date.now() - eventMs(daemon, "bfdUp") > 500
  let count = 0
  await repeat(async () => {
    await waitForAll("the sessions", isSettled)
    signalRouter("SIGSTOP")
    // The changes pause between runs, so that a slow machine builds up no backlog.
    while (daemons.some((daemon) => isUp(daemon, "bfd"))) await change(count++)
    await waitForAll("the sessions to end", (daemon) => !isUp(daemon, "bfd") && !isUp(daemon, "session"))
    signalRouter("SIGCONT")
    for (const daemon of daemons)
      record(`BFD down → BGP down, ${row}, ms`, daemon, eventMs(daemon, "sessionDown") - eventMs(daemon, "bfdDown"))
  })
}

/** The speakers lose the same router under the same load. MetalLB's speaker has no BFD of its own. */
async function bfd(cluster: BenchCluster): Promise<void> {
  const { routes } = options
  const speakers = programs.filter(({ isTroupe }) => isTroupe)
  await cluster.addNodes(0, speakers.length)
  const router = startRouter([...speakers.keys()], 100)
  for (const object of buildPeering(100)) await cluster.create(object)
  const startAll = () => Promise.all(speakers.map((program, node) => startDaemon(cluster, program, node)))
  const idle = await startAll()
  await recordPathLoss("idle", idle, () => setTimeout(100))
  // Many of the Services share a revision in etcd, so a watch that resumes would miss some.
  await each(idle, (daemon) => daemon.stop())
  await cluster.addServices(0, routes)
  const daemons = await startAll()
  await pollUntil("waiting for the routes", 300_000, async () => router().routes === routes * daemons.length, 1000)
  await recordPathLoss(`one of ${routes} routes flaps`, daemons, (count) =>
    count % 2 === 0 ? cluster.removeEndpoints(0) : cluster.moveEndpoints(0, 0),
  )
  const advertisement = `/apis/metallb.io/v1beta1/namespaces/${systemNamespace}/bgpadvertisements/router`
  await recordPathLoss(`all ${routes} routes change`, daemons, async (count) => {
    await cluster.patch(advertisement, { spec: { communities: [`65000:${count}`] } })
    await setTimeout(350)
  })
  await each(daemons, (daemon) => daemon.stop())
  signalRouter("SIGKILL")
}

/** One speaker announces all Services, by layer 2 and to BIRD. The programs take turns, because they are the same node. */
async function bgp(cluster: BenchCluster): Promise<void> {
  await cluster.addNodes(0, 1)
  const router = startRouter([0])
  for (const object of buildPeering()) await cluster.create(object)

  let count = 0
  for (const total of options.services) {
    await cluster.addServices(count, total)
    count = Math.max(count, total)
    const size = `BGP, S=${total}`
    for (const program of programs) {
      const daemon = await startDaemon(cluster, program, 0, { gossip: true })
      await pollUntil("waiting for the routes", 300_000, async () => router().routes === count, 1000)
      for (const resource of ["servicel2statuses", "servicebgpstatuses"])
        await pollUntil(
          `waiting for ${resource}`,
          1_800_000,
          async () => (await cluster.count(resource)) >= count,
          3000,
        )
      await daemon.idle()
      record(`${size}: start, CPU ms`, daemon, daemon.cpuMs())
      record(`${size}: start, peak RSS, MiB`, daemon, daemon.memoryMib("VmHWM"))
      record(`${size}: start, peak of the cgroup, MiB`, daemon, daemon.peakMib())

      await recordWork(cluster, size, daemon, () => count++)
      await daemon.stop()
    }
  }
  signalRouter("SIGKILL")
}

/** One speaker announces 50 Services with many ports, ranges and Pods. The programs take turns. */
async function wide(cluster: BenchCluster): Promise<void> {
  const count = 50
  await cluster.addNodes(0, 3)
  await cluster.addWideServices(count)
  let replaced = 0
  await repeat(async () => {
    for (const program of programs) {
      const daemon = await startDaemon(cluster, program, 0, { gossip: true, ring: "wide" })
      await daemon.announced(count)
      await daemon.idle()
      record("wide Services: start, CPU ms", daemon, daemon.cpuMs())
      async function change(): Promise<void> {
        replaced++
        for (let index = 0; index < count; index++)
          await cluster.replacePod(index, replaced).then(() => setTimeout(100))
      }
      await recordCpu("wide Services: a changed EndpointSlice", [daemon], change, count)
      await daemon.stop()
    }
  })
}

/** Gossip is off, so every Node is a candidate in every election. */
async function services(cluster: BenchCluster): Promise<void> {
  const { nodes, "max-nodes": maxNodes } = options
  let count = 0

  const startSpeakers = async (size: string, which: readonly Program[]) => {
    const daemons = await Promise.all(which.map((program, node) => startDaemon(cluster, program, node)))
    await each(daemons, async (daemon) => {
      await daemon.announced()
      await daemon.idle()
      record(`${size}: start, CPU ms`, daemon, daemon.cpuMs())
    })
    return daemons
  }

  await cluster.addNodes(0, nodes)
  for (const node of programs.keys()) await cluster.addService(count++, node)
  for (const [step, total] of options.services.entries()) {
    await cluster.addServices(count, total)
    count = Math.max(count, total)
    const size = `S=${total} N=${nodes}`
    const daemons = await startSpeakers(size, programs)
    if (step < 2) await recordLoad(`${size}: at rest`, daemons)
    for (const daemon of daemons) await recordWork(cluster, size, daemon, () => count++)
    if (step === 1) await nodeChanges(cluster, size, daemons, nodes - 1)
    await finish(size, daemons)
  }

  if (maxNodes <= nodes) return
  await cluster.addNodes(nodes, maxNodes)
  const size = `S=${options.services.at(-1)} N=${maxNodes}`
  const daemons = await startSpeakers(size, programs.slice(0, 1))
  await nodeChanges(cluster, size, daemons, maxNodes - 1)
  await finish(size, daemons)
}

function nodes(cluster: BenchCluster): Promise<void> {
  return measureNodes(cluster, { ...options, limitsMib: options.limits, programs, record })
}

function controller(cluster: BenchCluster): Promise<void> {
  return measureController(cluster, { ...options, programs, record })
}

function namespaces(cluster: BenchCluster): Promise<void> {
  return measureNamespaces(cluster, { ...options, programs, record })
}

async function sizing(cluster: BenchCluster): Promise<void> {
  if (programs[0] !== undefined) await measureSizing(cluster, programs[0], Math.min(...options.services), record)
}

async function nodeChanges(
  cluster: BenchCluster,
  size: string,
  daemons: readonly Daemon[],
  lastNode: number,
): Promise<void> {
  const changes = [
    ["a Node gets a label", "", { metadata: { labels: { team: "a" } } }],
    [
      "a Node is cordoned",
      "",
      { spec: { unschedulable: true, taints: [{ key: "node.kubernetes.io/unschedulable", effect: "NoSchedule" }] } },
    ],
    ["a Node fails", "/status", { status: { conditions: [{ type: "NetworkUnavailable", status: "True" }] } }],
  ] as const
  for (const [name, subresource, patch] of changes) {
    await repeat((run) =>
      recordCpu(`${size}: ${name}`, daemons, () =>
        cluster.patch(`/api/v1/nodes/node-${lastNode - run}${subresource}`, patch),
      ),
    )
  }
}

async function finish(size: string, daemons: readonly Daemon[]): Promise<void> {
  for (const daemon of daemons) {
    record(`${size}: peak RSS, MiB`, daemon, daemon.memoryMib("VmHWM"))
    record(`${size}: working set without the executable, MiB`, daemon, daemon.workingSetMib())
    for (const [name, query] of daemon.program.isTroupe
      ? [
          ["status", "none"],
          ["status with a page", "all"],
        ]
      : []) {
      await repeat(async () => {
        daemon.resetPeak()
        const before = daemon.memoryMib("VmRSS")
        const { body } = await get({ socketPath: daemon.socket }, `/debug/status?services=${query}`)
        record(`${size}: ${name}, KB`, daemon, body.length / 1000)
        record(`${size}: ${name}, more MiB`, daemon, daemon.memoryMib("VmHWM") - before)
      })
    }
    await daemon.stop()
  }
}

const directory = fs.mkdtempSync("/var/tmp/troupe-scale-")
const programs = [
  await bundledTroupe(
    "Troupe",
    path.resolve(import.meta.dirname, "../.."),
    path.resolve(options.bundles || directory, "troupe"),
  ),
]
if (options.metallb !== "")
  programs.push({ name: "MetalLB", isTroupe: false, command: (role) => [path.resolve(options.metallb, role)] })
if (options.baseline !== "")
  programs.push(
    await bundledTroupe(
      "baseline",
      path.resolve(options.baseline),
      path.resolve(options.bundles || directory, "baseline"),
    ),
  )
process.once("SIGINT", () => process.exit(130))
process.once("exit", () => {
  fs.rmSync(directory, { recursive: true })
  console.log(`\n${describeMachine()}; median (minimum–maximum)`)
  printTable(
    ["", ...programs.map(({ name }) => name)],
    [...results].map(([row, columns]) => [
      row,
      ...programs.map((program) => formatMedianAndRange(columns.get(program) ?? [], 2)),
    ]),
  )
})

ip(["link set lo up", "link add lan up type bridge", `address add ${apiAddress}/16 dev lan`])
for (const [name, part] of Object.entries(parts)) {
  if (!options.only.includes(name)) continue
  const cluster = await startBenchCluster()
  try {
    await part(cluster)
  } finally {
    await cluster.stop()
  }
}
process.exit()
