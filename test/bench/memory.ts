// The working set of speakers and controllers in a real cluster of three nodes, from the kubelet metric that `kubectl top` shows.
// Needs what `npm run cluster` needs. Each run starts new Pods, and reads their working set after `--seconds`.
//
//   node bin/with-node.mjs test/bench/memory.ts [--runs 5] [--seconds 90] [--services 1] [--bgp]
//
// `scale.ts --only memory --metallb DIRECTORY` compares the working set with MetalLB's.
import { setTimeout } from "node:timers/promises"
import type { LabObject } from "../../command/lab/kube.ts"
import { buildLabConfiguration, buildLayer2Pool, buildService, systemNamespace } from "../../command/lab/objects.ts"
import { getServiceIps } from "../../command/lab/observe.ts"
import { pollUntil } from "../../command/lab/wait.ts"
import type { DevCluster } from "../dev-cluster/cluster.ts"
import { waitForAllBackends } from "../dev-cluster/demo.ts"
import { addClusterService, buildDemoDeployment, installTroupe, waitForSpeakers } from "../dev-cluster/troupe.ts"
import { describeMachine, formatMedianAndRange, printTable } from "./bgp/statistics.ts"
import { parseBenchOptions } from "./support/arguments.ts"
import { onCluster } from "./support/cluster.ts"

const options = parseBenchOptions({ runs: 5, seconds: 90, services: 1, bgp: false })
const inSystem = `--namespace=${systemNamespace}`
const controllers = "deployment/metallb-controller"
/** Working sets in MiB, by role. */
const results = new Map<string, number[]>()

/** Returns the working set of each running container of the release. */
async function readWorkingSets(cluster: DevCluster) {
  const running = (await cluster.kubectl([inSystem, "get", "pods", "--output=name"])).split("\n")
  const pages = await Promise.all(
    cluster.layout.nodes.map(({ name }) =>
      cluster.kubectl(["get", `--raw=/api/v1/nodes/${name}/proxy/metrics/resource`]),
    ),
  )
  const samples = pages
    .join("\n")
    .matchAll(/^container_memory_working_set_bytes\{container="(\w+)".*pod="(.+)"\} (\S+)/gm)
  return [...samples]
    .map(([, role = "", pod = "", bytes]) => ({ role, pod, mib: Number(bytes) / 2 ** 20 }))
    .filter(({ pod }) => running.includes(`pod/${pod}`))
}

async function measure(cluster: DevCluster, ip: string): Promise<void> {
  for (let run = 0; run < options.runs; run++) {
    await cluster.kubectl([inSystem, "delete", "pods", "--all"], { timeoutMs: 120_000 })
    await waitForSpeakers(cluster)
    await cluster.kubectl([inSystem, "rollout", "status", controllers], { timeoutMs: 120_000 })
    await Promise.all([waitForAllBackends(cluster, ip), setTimeout(options.seconds * 1000)])
    const lease = [inSystem, "get", "lease", "troupe-controller", "--output=jsonpath={.spec.holderIdentity}"]
    const holder = await cluster.kubectl(lease)
    for (const { role, pod, mib } of await readWorkingSets(cluster)) {
      const row = role === "controller" && !holder.startsWith(pod) ? "standby controller" : role
      results.set(row, [...(results.get(row) ?? []), mib])
      console.log(`${row}: ${mib.toFixed(1)} MiB`)
    }
  }
}

/** Adds Services with addresses from the range for benchmarks (RFC 2544), because the lab's own pool is small. */
async function addManyServices(cluster: DevCluster, count: number): Promise<void> {
  await cluster.apply(buildLayer2Pool("many", ["198.18.0.0/16"]))
  const more = Array.from({ length: count }, (_, i) => buildService(`more-${i}`, "many"))
  for (let i = 0; i < more.length; i += 100) await cluster.apply(more.slice(i, i + 100))
  await pollUntil("waiting for addresses for all", 300_000, async () => {
    const { items } = JSON.parse(await cluster.kubectl(["get", "services", "--output=json"])) as {
      items: LabObject[]
    }
    return items.filter((one) => getServiceIps(one).length > 0).length > count
  })
}

const isDone = await onCluster("memory", async (cluster) => {
  await installTroupe(cluster)
  await cluster.apply([buildDemoDeployment(cluster.layout.nodes.length)])
  await cluster.apply(buildLabConfiguration(cluster.layout).filter(({ kind }) => options.bgp || kind !== "BGPPeer"))
  const { ipv4 } = await addClusterService(cluster, "web")
  if (options.services > 1) await addManyServices(cluster, options.services - 1)
  await measure(cluster, ipv4)
})
console.log(`\n${describeMachine()}; median (minimum–maximum)`)
printTable(
  ["", "processes", "working set, MiB"],
  [...results].map(([row, samples]) => [row, String(samples.length), formatMedianAndRange(samples)]),
)
process.exit(isDone ? 0 : 1)
