// What MetalLB and Troupe use at rest, each as its own instructions install it by default. Each runs on a real cluster of two nodes, one
// after the other, with 20 Services: first on layer 2, then on BGP with BFD. The figures are the kubelets', as in `kubectl top`.
//
//     node test/bench/as-installed.ts --metallb DIRECTORY --manifest metallb-frr-k8s.yaml [--samples 5] [--seconds 30]
//
// DIRECTORY has the programs of MetalLB and frr-k8s (test/README.md). Needs root.
import fs from "node:fs"
import { setTimeout } from "node:timers/promises"
import { formatTable } from "../../command/admin/table.ts"
import { buildLabConfiguration, systemNamespace } from "../../lab/objects.ts"
import { defineRouterProgram, getControlSocketPath } from "../../lab/router.ts"
import { runProgram } from "../../lab/run.ts"
import { pollUntil } from "../../lab/wait.ts"
import { getObjectAt } from "../../common/json.ts"
import { succeeds } from "../dev-cluster/administrator.ts"
import type { DevCluster } from "../dev-cluster/cluster.ts"
import { waitForAllBackends } from "../dev-cluster/demo.ts"
import { runShellOnHost } from "../dev-cluster/stacked.ts"
import { addClusterService, buildDemoDeployment, installTroupe } from "../dev-cluster/troupe.ts"
import { importMetallbImages, withOwnFrr } from "../e2e/cluster/metallb-images.ts"
import { exitWithUsageError, parseBenchOptions } from "./support/arguments.ts"
import { onClusters } from "./support/cluster.ts"

const options = parseBenchOptions({ metallb: "", manifest: "", samples: 5, seconds: 30, settle: 60 })
if (options.metallb === "" || options.manifest === "") exitWithUsageError("it needs --metallb and --manifest")
const [nodeCount, serviceCount, bfdMs] = [2, 20, 300]

async function installMetallb(cluster: DevCluster): Promise<void> {
  const manifest = withOwnFrr(fs.readFileSync(options.manifest, "utf8"))
  const kubectl = (...args: readonly string[]) =>
    cluster.kubectl(["-n", systemNamespace, ...args], { timeoutMs: 400_000 })
  for (const node of cluster.layout.nodes)
    await runShellOnHost(node, "nft insert rule inet firewall input tcp dport 19443 accept")
  await importMetallbImages(cluster, manifest, { programs: options.metallb })
  await cluster.kubectl(["apply", "--filename=-"], { input: manifest })
  await kubectl("rollout", "status", "daemonsets")
  // kubelet would take a minute to mount the new certificates, unless the Pods change.
  await kubectl("annotate", "pods", "--all", "sync=now")
  await kubectl("rollout", "status", "daemonsets,deployments")
}

const toResource = (kind: string, spec: object) => ({
  apiVersion: "metallb.io/v1beta1",
  kind,
  metadata: { name: "bench", namespace: systemNamespace },
  spec,
})

async function serveByLayer2(cluster: DevCluster): Promise<void> {
  await cluster.apply([buildDemoDeployment(nodeCount)])
  const configure = () => succeeds(cluster.apply(buildLabConfiguration(cluster.layout, false)))
  await pollUntil("waiting for the webhook", 200_000, configure, 1_000)
  let address = ""
  for (let i = 0; i < serviceCount; i++) address = (await addClusterService(cluster, `web-${i}`)).ipv4
  await waitForAllBackends(cluster, address)
}

/** Moves the same pool from layer 2 to BGP. */
async function serveByBgp(cluster: DevCluster): Promise<void> {
  const { layout, processes } = cluster
  const router = defineRouterProgram(layout, bfdMs)
  await processes.kill(router.name)
  processes.start(router)
  const peers = buildLabConfiguration(layout, true, false).filter(({ kind }) => kind === "BGPPeer")
  await cluster.apply([
    toResource("BFDProfile", { receiveInterval: bfdMs, transmitInterval: bfdMs }),
    toResource("BGPAdvertisement", {}),
    ...peers.map((peer) => ({ ...peer, spec: { ...getObjectAt(peer, "spec"), bfdProfile: "bench" } })),
  ])
  await cluster.kubectl(["-n", systemNamespace, "delete", "l2advertisements", "--all"])
  const count = async (pattern: RegExp, ...command: readonly string[]) =>
    (await runProgram("birdc", ["-s", getControlSocketPath(layout), ...command])).out.match(pattern)?.length ?? 0
  const isUp = async () =>
    (await count(/ Up /g, "show bfd sessions")) >= nodeCount &&
    (await count(/via 192\.0\.2\./g, "show route")) >= nodeCount * serviceCount
  await pollUntil("waiting for BFD and the routes", 120_000, isUp, 1_000)
}

interface Usage {
  readonly pod: string
  readonly container: string
  readonly bytes: number
  readonly cpuSeconds: number
  readonly atMs: number
}

async function readUsage(cluster: DevCluster): Promise<readonly Usage[]> {
  const read = ({ name }: { name: string }) =>
    cluster.kubectl(["get", `--raw=/api/v1/nodes/${name}/proxy/metrics/resource`])
  const text = (await Promise.all(cluster.layout.nodes.map(read))).join("")
  const list = (metric: string) => [
    ...text.matchAll(
      RegExp(`^container_${metric}{container="(.*)",namespace="${systemNamespace}",pod="(.*)"} (\\S+) (\\d+)`, "gm"),
    ),
  ]
  const memory = new Map(
    list("memory_working_set_bytes").map(([, container, pod, bytes]) => [`${pod} ${container}`, bytes]),
  )
  return list("cpu_usage_seconds_total").map(([, container = "", pod = "", seconds, atMs]) => ({
    pod,
    container,
    bytes: Number(memory.get(`${pod} ${container}`)),
    cpuSeconds: Number(seconds),
    atMs: Number(atMs),
  }))
}

const sum = (values: readonly number[]) => values.reduce((a, b) => a + b, 0)
const median = (values: readonly number[]) => values.toSorted((a, b) => a - b)[values.length >> 1] ?? Number.NaN

/** Returns the number of containers, and the medians of their working set and CPU share, each divided by `per`. */
function summarize(readings: readonly (readonly Usage[])[], selects: (usage: Usage) => boolean, per: number) {
  const samples = readings.slice(1).map((reading, i) => {
    const own = reading.filter(selects)
    const shares = own.map(({ pod, container, cpuSeconds, atMs }) => {
      const before = readings[i]?.find((one) => one.pod === pod && one.container === container)
      return before === undefined ? Number.NaN : (100_000 * (cpuSeconds - before.cpuSeconds)) / (atMs - before.atMs)
    })
    return { count: own.length, mib: sum(own.map(({ bytes }) => bytes)) / 2 ** 20, percent: sum(shares) }
  })
  const get = (key: "count" | "mib" | "percent") => median(samples.map((sample) => sample[key])) / per
  return [String(get("count")), `${get("mib").toFixed(0)} MiB`, `${get("percent").toFixed(1)} %`]
}

type Readings = readonly (readonly Usage[])[]

async function measure(cluster: DevCluster): Promise<Readings> {
  await setTimeout(options.settle * 1000)
  const readings = [await readUsage(cluster)]
  while (readings.length <= options.samples) {
    await setTimeout(options.seconds * 1000)
    readings.push(await readUsage(cluster))
  }
  return readings
}

function report(title: string, [theirs = [], ours = []]: readonly Readings[]): void {
  const isOnEachNode = ({ pod }: Usage) => /speaker|frr-k8s-daemon/.test(pod)
  const rows = [
    [title, "containers", "working set", "of one core"],
    ["each node: MetalLB as installed", ...summarize(theirs, isOnEachNode, nodeCount)],
    ["each node: Troupe", ...summarize(ours, isOnEachNode, nodeCount)],
    ["each node: MetalLB's speaker alone", ...summarize(theirs, ({ container }) => container === "speaker", nodeCount)],
    ["each node: frr-metrics alone", ...summarize(theirs, ({ container }) => container === "frr-metrics", nodeCount)],
    ["cluster: MetalLB as installed", ...summarize(theirs, () => true, 1)],
    ["cluster: Troupe", ...summarize(ours, () => true, 1)],
    ["cluster: MetalLB without frr-k8s", ...summarize(theirs, ({ pod }) => !pod.startsWith("frr-k8s"), 1)],
  ]
  console.log(`\n${formatTable(rows)}`)
}

const layer2: Readings[] = []
const bgp: Readings[] = []
for (const install of [installMetallb, installTroupe]) {
  const isDone = await onClusters({ names: ["installed"], nodes: nodeCount }, async ([cluster]) => {
    if (cluster === undefined) return
    await install(cluster)
    await serveByLayer2(cluster)
    layer2.push(await measure(cluster))
    await serveByBgp(cluster)
    bgp.push(await measure(cluster))
  })
  if (!isDone) process.exit(1)
}
report("layer 2", layer2)
report("BGP with BFD", bgp)
process.exit()
