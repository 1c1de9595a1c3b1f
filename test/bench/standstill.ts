// Pauses a whole machine, as in a virtual machine migration, so that it looks like a dead node. Measures the cost of that
// false fence with `controller.deadNodes=fence`, until full recovery. There are three nodes with one Pod each, and ten
// requests a second. Needs the prerequisites of `npm run cluster` and an otherwise idle machine:
//
//     node bin/with-node.mjs test/bench/standstill.ts [--runs 3] [--seconds 1.5,3] [--after 0,5]
//
// `--seconds` is the length of the pause. `--after` is the controller's `--dead-node-after`, in seconds.
import { setTimeout } from "node:timers/promises"
import { runProgram } from "../../command/lab/run.ts"
import { pollUntil } from "../../command/lab/wait.ts"
import type { DevCluster } from "../dev-cluster/cluster.ts"
import { startPollingClient } from "../dev-cluster/polling-client.ts"
import { installTroupe } from "../dev-cluster/troupe.ts"
import { listDeadNodeEvents } from "./false-fences/deaths.ts"
import { stopProcesses } from "./false-fences/disturbances.ts"
import { parseBenchOptions } from "./support/arguments.ts"
import { addWeb, onCluster } from "./support/cluster.ts"

const options = parseBenchOptions({ runs: 3, seconds: [1.5, 3], after: [0, 5] })
/** The controller ignores reports for some seconds after its start, because they may be stale. */
const settledMs = 15_000
/** How long the requests are watched after the machine runs again. */
const healedMs = 15_000
const rows: object[] = []

const inSeconds = (ms: number): number => Number((ms / 1000).toFixed(1))

async function standStill(cluster: DevCluster, node: string, seconds: number): Promise<void> {
  const setLink = (is: "up" | "down") =>
    runProgram("ip", ["-n", cluster.layout.switch.namespace, "link", "set", node, is])
  await setLink("down")
  try {
    await stopProcesses(cluster, node, seconds)
  } finally {
    await setLink("up")
  }
}

async function measure(cluster: DevCluster, ip: string, after: number, seconds: number): Promise<void> {
  await setTimeout(settledMs)
  const node = cluster.layout.nodes.at(-1)?.name ?? ""
  const before = await listDeadNodeEvents(cluster)
  const client = startPollingClient(cluster.layout.client.namespace, ip, "ephemeral")
  try {
    const answers = () => client.results.filter(({ answer }) => answer === node)
    await pollUntil(`waiting for answers of ${node}`, 30_000, async () => answers().length > 5)
    const fromMs = performance.now()
    await standStill(cluster, node, seconds)
    await setTimeout(healedMs)
    const back = answers().find(({ atMs }) => atMs > fromMs + seconds * 1000)
    const failures = client.failed().map(({ atMs }) => atMs - fromMs)
    rows.push({
      "--dead-node-after": `${after}s`,
      "stands still, s": seconds,
      fenced: (await listDeadNodeEvents(cluster)).size > before.size,
      "requests failed": failures.length,
      "last failure after, s": inSeconds(Math.max(0, ...failures)),
      "its Pod answers again after, s": back === undefined ? "never" : inSeconds(back.atMs - fromMs),
    })
    console.log(JSON.stringify(rows.at(-1)))
  } finally {
    await client.stop()
  }
}

async function measureAll(cluster: DevCluster): Promise<void> {
  const install = (after: number) => {
    const late = `controller.extraArgs={--dead-node-after=${after}s}`
    return installTroupe(cluster, "--set", "controller.deadNodes=fence", "--set", late)
  }
  await install(0)
  const ip = await addWeb(cluster)
  for (const after of options.after) {
    await install(after)
    for (const seconds of options.seconds)
      for (let i = 0; i < options.runs; i++) await measure(cluster, ip, after, seconds)
  }
}

const isDone = await onCluster("standstill", measureAll)
console.table(rows)
process.exit(isDone ? 0 : 1)
