// A node of a real cluster loses its power, or its link: how many requests to a Service fail, and for how long, with Kubernetes'
// own order of events (`report`) and with `--dead-node-endpoints=fence`. Ten requests a second, each by a new connection; one Pod
// on each node. Needs what `npm run cluster` needs, and Debian's `conntrack`. A run takes some two minutes:
//
//     node bin/with-node.mjs bench/dead-node.ts [--runs 3] [--nodes 3,5] [--seconds 60] [--clusters 1]
//         [--loses power,link] [--node announcing,another] [--dead-nodes report,fence]
//
// `--clusters`: so many clusters share the runs, to save time. No node boots while any cluster is measured.
// Each run prints a line. The table comes at the end, and also when it is interrupted or fails before.
import { setTimeout } from "node:timers/promises"
import * as actions from "../lab/actions.ts"
import type { Cluster } from "../test/cluster/cluster.ts"
import { installTroupe } from "../test/cluster/troupe.ts"
import { apartMs, lose, restore, settledMs } from "./dead-node/loss.ts"
import { Results } from "./dead-node/results.ts"
import { refuse, takeOptions } from "./support/arguments.ts"
import { addWeb, onClusters } from "./support/cluster.ts"

const options = takeOptions({
  runs: 3,
  nodes: [3],
  seconds: 60,
  clusters: 1,
  loses: ["power", "link"],
  node: ["announcing", "another"],
  "dead-nodes": ["report", "fence"],
})
if (options.clusters < 1) refuse("--clusters: at least 1")

interface Case {
  readonly deadNodes: string
  readonly node: string
  readonly loses: string
}

const results = new Results()

/** Gives a function that brings the node back. */
async function measure(cluster: Cluster, { deadNodes, node, loses }: Case, afterMs: number) {
  const { nodes } = cluster.layout
  const ip = await addWeb(cluster)
  await setTimeout(afterMs)
  const leader = await actions.arpAnswerer(cluster, ip)
  const victim = node === "announcing" ? leader : nodes.find(({ name }) => name !== leader)?.name
  if (victim === undefined) throw new Error("there is no other node")
  const loss = { node: victim, loses }
  for (const outcome of await lose(cluster, loss, [ip], options.seconds))
    results.add(`${nodes.length} nodes, ${deadNodes}, ${node} node, ${loses}`, outcome)
  return () => restore(cluster, loss, ip)
}

async function measureAll(clusters: readonly Cluster[]): Promise<void> {
  for (const deadNodes of options["dead-nodes"]) {
    await Promise.all(clusters.map((cluster) => installTroupe(cluster, "--set", `controller.deadNodes=${deadNodes}`)))
    // A lost link takes longer to heal than lost power. Clusters wait less for each other if they lose the same.
    const waiting = options.loses.flatMap((loses) =>
      Array.from({ length: options.runs }, () => options.node.map((node) => ({ deadNodes, node, loses }))).flat(),
    )
    while (waiting.length > 0) {
      const runs = clusters.flatMap((cluster, i) => {
        const next = waiting.shift()
        return next === undefined ? [] : [measure(cluster, next, settledMs + i * apartMs)]
      })
      const restorers = await Promise.all(runs)
      await Promise.all(restorers.map((bringBack) => bringBack()))
    }
  }
}

let isDone = true
for (const nodes of options.nodes) {
  const names = Array.from({ length: options.clusters }, (_, i) => `dead-${nodes}-${i + 1}`)
  isDone &&= await onClusters({ names, nodes, needs: { conntrack: "conntrack" } }, measureAll)
}
results.print()
// What was under way when somebody interrupted it is not waited for.
process.exit(isDone ? 0 : 1)
