// Counts how often `controller.deadNodes=fence` declares a live node dead in a disturbed real cluster. The count should be
// zero. There are three nodes with one Pod each, and ten requests a second. Needs the prerequisites of `npm run cluster` and
// Debian's `etcd-client`:
//
//     node test/bench/false-fences.ts [--minutes 60] [--seed 1] [--busy 2]
//         [--disturbances nothing,processes,api-server,speakers,controller]
//
// The seed selects each disturbance, its node and its duration. During every third one, the switch also drops 5 % of all
// frames. `--busy` is the number of busy-loop processes. Runs with different seeds can run concurrently.
//
// Each disturbance prints a line. A false fence also prints the logs and Events of the controllers, the speakers and
// Kubernetes. The table is printed at the end, also after an interrupt. Exit code 0 means that there was no false fence.
//
// As a control, one node really loses power at the end. The run fails unless that node is fenced.
import os from "node:os"
import { setTimeout } from "node:timers/promises"
import { uniformInt } from "pure-rand/distribution/uniformInt"
import { xoroshiro128plus } from "pure-rand/generator/xoroshiro128plus"
import { systemNamespace } from "../../lab/objects.ts"
import { pollUntil } from "../../lab/wait.ts"
import type { DevCluster } from "../dev-cluster/cluster.ts"
import { withParentDeathSignal } from "../dev-cluster/process.ts"
import { type PollingClient, startPollingClient } from "../dev-cluster/polling-client.ts"
import { installTroupe } from "../dev-cluster/troupe.ts"
import {
  type SeededChoices,
  type Disturbance,
  disturbances,
  loseFrames,
  waitForRecovery,
} from "./false-fences/disturbances.ts"
import { listDeadNodeEvents } from "./false-fences/deaths.ts"
import { watchFencedPods } from "./false-fences/pod-writes.ts"
import { parseBenchOptions } from "./support/arguments.ts"
import { addWeb, onClusters } from "./support/cluster.ts"

const all = Object.keys(disturbances) as Disturbance[]
const options = parseBenchOptions({ minutes: 60, seed: 1, busy: 0, disturbances: all })
const chosen = all.filter((kind) => options.disturbances.includes(kind))

interface Row {
  times: number
  requests: number
  failed: number
  fenced: number
}

const rows = new Map<string, Row>()
const lossPercent = 5
/** A request times out after two seconds. */
const lastAnswerMs = 2_500
/** After a restart of the API server, the controller accepts reports again within this time. */
const reconnectedMs = 60_000

function chanceOf(seed: number): SeededChoices {
  const generator = xoroshiro128plus(seed)
  const between = (low: number, high: number) => uniformInt(generator, low, high)
  return { between, of: <T>(all: readonly T[]) => all[between(0, all.length - 1)] as T }
}

/** Prints the latest logs and Events of controllers, speakers and Kubernetes, to explain a false fence. */
async function explain(cluster: DevCluster): Promise<void> {
  const inSystem = ["--namespace", systemNamespace]
  const logs = ["--selector=app.kubernetes.io/name", "--all-containers", "--prefix", "--max-log-requests=50"]
  for (const query of [
    ["get", "events", "--sort-by=.lastTimestamp"],
    ["get", "pods", "--all-namespaces", "--output=wide"],
    ["get", "pods", '--output=jsonpath={range .items[*]}{.spec.nodeName} {.status.conditions}{"\\n"}{end}'],
    [...inSystem, "get", "silentnodereports", "--output=yaml"],
    [...inSystem, "logs", "--since=2m", "--tail=-1", ...logs],
  ])
    console.log(await cluster.kubectl(query).catch(String))
}

async function disturb(cluster: DevCluster, client: PollingClient, chance: SeededChoices): Promise<void> {
  const kind = chance.of(chosen)
  const isLossy = chance.between(1, 3) === 1
  const [requestsBefore, failed, dead] = [
    client.results.length,
    client.failed().length,
    await listDeadNodeEvents(cluster),
  ]

  if (isLossy) await loseFrames(cluster, lossPercent)
  const { done, description } = await disturbances[kind](cluster, chance).then(
    (text) => ({ done: kind, description: text }),
    (error: unknown) => ({ done: `${kind}, not completed`, description: String(error) }),
  )
  if (isLossy) await loseFrames(cluster, 0)
  await waitForRecovery(cluster)
  await setTimeout(lastAnswerMs + chance.between(0, 15_000))

  const newlyDead = [...(await listDeadNodeEvents(cluster))].filter(([id]) => !dead.has(id))
  const what = isLossy ? `${done}, ${lossPercent} % loss` : done
  const row = rows.get(what) ?? { times: 0, requests: 0, failed: 0, fenced: 0 }
  rows.set(what, row)
  const requests = client.results.length - requestsBefore
  const lost = client.failed().length - failed
  row.times++
  row.requests += requests
  row.failed += lost
  row.fenced += newlyDead.length

  const load = os.loadavg()[0]?.toFixed(1)
  const loss = isLossy ? `, ${lossPercent} % loss` : ""
  console.log(`${new Date().toISOString()} load ${load}: ${description}${loss}: ${lost} of ${requests} requests failed`)
  for (const [, death] of newlyDead) console.log(`FALSE FENCE ${death}`)
  if (newlyDead.length > 0) await explain(cluster)
}

async function disturbAll(cluster: DevCluster): Promise<void> {
  await installTroupe(cluster, "--set", "controller.deadNodes=fence")
  const fencedPods = watchFencedPods(cluster)
  const ip = await addWeb(cluster)
  for (let i = 0; i < options.busy; i++)
    cluster.processes.start({ name: `busy-${i}`, ...withParentDeathSignal("sh", ["-c", "while :; do :; done"]) })
  const client = startPollingClient(cluster.layout.client.namespace, ip, "ephemeral")
  const chance = chanceOf(options.seed)
  console.log(`seed ${options.seed}, for ${options.minutes} minutes`)
  try {
    const endMs = performance.now() + options.minutes * 60_000
    while (performance.now() < endMs) await disturb(cluster, client, chance)
    console.log(client.summary())
  } finally {
    await client.stop()
  }
  if (fencedPods() > 0) throw new Error(`Pods of living nodes were stored as fenced ${fencedPods()} times`)
  console.log("no Pod was fenced")
  await loseNode(cluster, fencedPods)
}

async function loseNode(cluster: DevCluster, fencedPods: () => number): Promise<void> {
  await setTimeout(reconnectedMs)
  await cluster.powerOff("node-1")
  const isSeen = async () => fencedPods() > 0 && (await listDeadNodeEvents(cluster)).size > 0
  await pollUntil("waiting for a fenced Pod and an Event for a node without power", 40_000, isSeen)
  console.log("node-1 lost its power, and was fenced")
}

const wanted = { names: [`false-fences-${options.seed}`], needs: { etcdctl: "etcd-client" } }
const isDone = await onClusters(wanted, (clusters) => Promise.all(clusters.map(disturbAll)))
console.table(Object.fromEntries([...rows].toSorted(([a], [b]) => (a < b ? -1 : 1))))
process.exit(isDone && [...rows.values()].every(({ fenced }) => fenced === 0) ? 0 : 1)
