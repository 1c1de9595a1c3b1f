// Measures how long a router lacks a node's route after a network fault, with a BGPPeer that has no timers. One node of a lab
// runs Troupe. With --metallb, the other runs MetalLB's native mode, and meets the same faults. Each run has sessions of its
// own, and two faults at random moments. It exits with 1 if Troupe's route returns too late. Needs root, nft and the four
// routers, and takes up to ten minutes:
//
//     node test/bench/short-faults.ts [--metallb DIRECTORY] [--seconds 3,10] [--runs 3] [--routers FRR,GoBGP]
//
// A long fault also shows when a router drops a dead node's route: `--seconds 140 --faults 1`, and with `--graceful` for
// graceful restart, which MetalLB's native mode lacks.
import { setTimeout as sleep } from "node:timers/promises"
import { startTestLab } from "../../lab/lab.ts"
import { createLabLayout, type Host, nodeAsn, routerAsn } from "../../lab/layout.ts"
import { buildService, systemNamespace } from "../../lab/objects.ts"
import { runIpBatch, runProgram } from "../../lab/run.ts"
import { pollUntil } from "../../lab/wait.ts"
import { addNamespace } from "../support/add-namespace.ts"
import { defineMetallbSpeaker } from "../support/lab/metallb.ts"
import { type BenchRouter, benchRouters } from "./bgp/default-routers.ts"
import { exitWithUsageError, parseBenchOptions } from "./support/arguments.ts"

const options = parseBenchOptions({
  metallb: "",
  seconds: [3, 6, 10, 20, 30, 45, 60],
  runs: 3,
  faults: 2,
  routers: benchRouters.map(({ id }) => id),
  graceful: false,
})
if (options.graceful && options.metallb) exitWithUsageError("MetalLB's native mode has no graceful restart")

const prefix = "198.51.100.1/32"
/** A fault can end a session until the longest hold time is over. */
const watchMs = 100_000
const giveUpMs = 600_000
const toleranceSeconds = 3
const routerPauseSeconds = 5

/** A subnet with one session of each node to one router. */
interface Run {
  readonly router: BenchRouter
  readonly seconds: number
  /** The first three octets. The router has the host 1, and the nodes 11 and 12. */
  readonly subnet: string
}

/** Seconds from the fault's start until the route goes, and from its end until the route is back. */
interface Outage {
  readonly goneSeconds?: number
  readonly lateSeconds: number
}

const routers = benchRouters.filter(({ id }) => options.routers.includes(id))
const runs: readonly Run[] = routers.flatMap((router, r) =>
  options.seconds
    .flatMap((seconds) => Array.from({ length: options.runs }, () => seconds))
    .map((seconds, i) => ({ router, seconds, subnet: `100.${64 + r}.${i}` })),
)
const listHops = ({ subnet }: Run): readonly string[] => [`${subnet}.11`, `${subnet}.12`]

const layout = createLabLayout(`faults${process.pid}`, 2)
const lab = await startTestLab(layout, { report: () => undefined })
const getNamespace = ({ id }: BenchRouter): string => `${layout.switch.namespace}-${id}`
const runIn = (namespace: string, ...command: readonly string[]) =>
  runProgram("ip", ["netns", "exec", namespace, ...command])
const nft = async (text: string): Promise<void> => {
  const { code, error } = await runIn(layout.switch.namespace, "/usr/sbin/nft", text)
  if (code !== 0) throw new Error(error)
}

/** When a poll last missed the route through each next hop, and when it first did after a fault's start. */
const missed = new Map<string, { readonly firstMs: number; readonly lastMs: number }>()
const present = new Set<string>()
const polling = new AbortController()

async function startRouter(router: BenchRouter, index: number): Promise<void> {
  const own = runs.filter((run) => run.router === router)
  const namespace = getNamespace(router)
  addNamespace(namespace)
  await runIpBatch(layout.switch.namespace, [`link add r${index} up master lan type veth peer eth0 netns ${namespace}`])
  const addAddresses = (host: number) => own.map(({ subnet }) => `addr add ${subnet}.${host}/24 dev eth0`)
  await runIpBatch(namespace, ["link set lo up", "link set eth0 up", ...addAddresses(1)])
  for (const [i, node] of layout.nodes.entries()) await runIpBatch(node.namespace, addAddresses(11 + i))

  const script = router.prepare(`${layout.directory}/${router.id}`, own.flatMap(listHops), options.graceful)
  lab.processes.start({ name: router.id, namespace, command: "sh", args: ["-c", script] })
}

async function pollRoutes(router: BenchRouter): Promise<void> {
  const hops = runs.filter((run) => run.router === router).flatMap(listHops)
  for (; !polling.signal.aborted; await sleep(200)) {
    const { code, out } = await runIn(getNamespace(router), ...router.showRoutes(`${layout.directory}/${router.id}`))
    if (code !== 0) continue
    const seen = new Set(out.match(/\d+\.\d+\.\d+\.\d+/g))
    const nowMs = performance.now()
    for (const hop of hops) {
      if (seen.has(hop)) present.add(hop)
      else {
        present.delete(hop)
        missed.set(hop, { firstMs: missed.get(hop)?.firstMs ?? nowMs, lastMs: nowMs })
      }
    }
  }
}

async function configure(): Promise<void> {
  const apply = (version: string, kind: string, name: string, spec: object) =>
    lab.kube.apply({ apiVersion: `metallb.io/${version}`, kind, metadata: { name, namespace: systemNamespace }, spec })
  await apply("v1beta1", "IPAddressPool", "routed", { addresses: [prefix] })
  await apply("v1beta1", "BGPAdvertisement", "routed", {})
  await lab.kube.apply(buildService("web", "routed"))
  for (const [i, { subnet }] of runs.entries())
    await apply("v1beta2", "BGPPeer", `run-${i}`, {
      myASN: nodeAsn,
      peerASN: routerAsn,
      peerAddress: `${subnet}.1`,
      ...(options.graceful && { enableGracefulRestart: true }),
    })
}

/** Causes one fault, and returns the outage of each node. */
async function measureFault(run: Run): Promise<readonly Outage[]> {
  // The session has settled by then, and the fault falls anywhere between two KEEPALIVEs that are 30 s apart.
  await sleep(12_000 + 30_000 * Math.random())
  const hops = listHops(run)
  for (const hop of hops) missed.delete(hop)
  // The element's timeout ends the fault on time.
  await nft(`add element bridge fault cut { ${run.subnet}.1 timeout ${run.seconds * 1000}ms }`)
  const startMs = performance.now()
  const endMs = startMs + run.seconds * 1000
  await sleep(Math.max(watchMs, run.seconds * 1000))
  await pollUntil(`waiting for ${hops.join()}`, giveUpMs, async () => hops.every((hop) => present.has(hop)))

  return hops.map((hop) => {
    const gap = missed.get(hop)
    if (gap === undefined) return { lateSeconds: 0 }
    return { goneSeconds: (gap.firstMs - startMs) / 1000, lateSeconds: Math.max(0, gap.lastMs - endMs) / 1000 }
  })
}

async function measureRun(run: Run) {
  const faults = []
  while (faults.length < options.faults) {
    const [troupe, metallb] = (await measureFault(run)) as [Outage, Outage]
    faults.push({ ...run, nth: faults.length + 1, troupe, metallb })
  }
  return faults
}

function formatOutages(outages: readonly Outage[]): string {
  const gone = outages.flatMap(({ goneSeconds }) => goneSeconds ?? [])
  if (gone.length === 0) return "kept"
  const late = Math.max(...outages.map(({ lateSeconds }) => lateSeconds))
  return `${gone.length} of ${outages.length} gone by ${Math.max(...gone).toFixed(1)} s, back after ${late.toFixed(1)} s`
}

try {
  await lab.processes.kill("router")
  if (options.metallb) {
    const node = layout.nodes[1] as Host
    await lab.processes.kill(node.name)
    lab.processes.start(defineMetallbSpeaker(lab, node, `${options.metallb}/speaker`))
  }
  for (const [i, router] of routers.entries()) await startRouter(router, i)
  await nft(`table bridge fault { set cut { type ipv4_addr; flags timeout; }
    chain forward { type filter hook forward priority 0; ip saddr @cut drop; ip daddr @cut drop; }; }`)
  for (const router of routers) void pollRoutes(router)
  await configure()
  await pollUntil("waiting for all routes", giveUpMs, async () => present.size === 2 * runs.length)

  const faults = (await Promise.all(runs.map(measureRun))).flat()
  console.log("The worst of each cell, from the fault's start (gone) and from its end (back):")
  for (const [title, some] of Map.groupBy(faults, (one) => `${one.router.id}, ${one.seconds} s, fault ${one.nth}`)) {
    const other = options.metallb ? `; MetalLB ${formatOutages(some.map(({ metallb }) => metallb))}` : ""
    console.log(`${title}: Troupe ${formatOutages(some.map(({ troupe }) => troupe))}${other}`)
  }
  for (const { router, seconds, nth, troupe, metallb } of options.metallb ? faults : []) {
    const behind = troupe.lateSeconds - metallb.lateSeconds
    if (behind <= toleranceSeconds + (router.hasShortHold ? routerPauseSeconds : 0)) continue
    console.log(`Too late: ${router.id}, ${seconds} s, fault ${nth}: ${behind.toFixed(1)} s after MetalLB`)
    process.exitCode = 1
  }
} finally {
  polling.abort()
  await lab.stop()
  for (const router of routers) await runProgram("ip", ["netns", "delete", getNamespace(router)])
}
