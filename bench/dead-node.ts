// A node of a real cluster loses its power, or its link: how many requests to a Service fail, and for how long, with Kubernetes'
// own order of events (`report`) and with `--dead-node-endpoints=fence`. Ten requests a second, each by a new connection; one Pod
// on each node. Needs what `npm run cluster` needs, and Debian's `conntrack`. A run takes some two minutes:
//
//     node bin/with-node.mjs bench/dead-node.ts [--runs 3] [--nodes 3,5] [--seconds 60] [--nodes-at-once 3]
//         [--loses power,link] [--node announcing,another] [--dead-nodes report,fence]
//
// `--nodes-at-once`: several clusters share the runs, to save time, with at most so many nodes together. At least one cluster runs.
// No node boots while any cluster is measured.
// Each run prints a line. The table comes at the end, and also when it is interrupted or fails before.
import * as actions from "../lab/actions.ts"
import type { DevCluster } from "../dev-cluster/cluster.ts"
import { installTroupe } from "../dev-cluster/troupe.ts"
import { lose, restore } from "./dead-node/loss.ts"
import { Results } from "./dead-node/results.ts"
import { parseBenchOptions } from "./support/arguments.ts"
import { addWeb, onClusters } from "./support/cluster.ts"

const options = parseBenchOptions({
  runs: 3,
  nodes: [3],
  seconds: 60,
  "nodes-at-once": 3,
  loses: ["power", "link"],
  node: ["announcing", "another"],
  "dead-nodes": ["report", "fence"],
})

interface Case {
  readonly deadNodes: string
  readonly node: string
  readonly loses: string
}

/** A cluster, and the address of its Service. */
interface Site {
  readonly cluster: DevCluster
  readonly ip: string
}

const results = new Results()

/** Gives a function that brings the node back. */
async function measure({ cluster, ip }: Site, { deadNodes, node, loses }: Case) {
  const { nodes } = cluster.layout
  async function choose() {
    const leader = await actions.arpAnswerer(cluster, ip)
    const victim = node === "announcing" ? leader : nodes.find(({ name }) => name !== leader)?.name
    if (victim === undefined) throw new Error("there is no other node")
    return { node: victim, loses }
  }
  const { loss, outcomes } = await lose(cluster, choose, [ip], options.seconds)
  for (const outcome of outcomes) results.add(`${nodes.length} nodes, ${deadNodes}, ${node} node, ${loses}`, outcome)
  return () => restore(cluster, loss, ip)
}

async function measureAll(clusters: readonly DevCluster[], deadNodes: string): Promise<void> {
  const sites = await Promise.all(
    clusters.map(async (cluster) => {
      await installTroupe(cluster, "--set", `controller.deadNodes=${deadNodes}`)
      return { cluster, ip: await addWeb(cluster) }
    }),
  )
  // A lost link takes longer to heal than lost power. Clusters wait less for each other if they lose the same.
  const waiting = options.loses.flatMap((loses) =>
    Array.from({ length: options.runs }, () => options.node.map((node) => ({ deadNodes, node, loses }))).flat(),
  )
  while (waiting.length > 0) {
    const runs = sites.flatMap((site) => {
      const next = waiting.shift()
      return next === undefined ? [] : [measure(site, next)]
    })
    const restorers = await Promise.all(runs)
    if (waiting.length > 0) await Promise.all(restorers.map((bringBack) => bringBack()))
  }
}

let isDone = true
for (const deadNodes of options["dead-nodes"])
  for (const nodes of options.nodes) {
    const length = Math.max(1, Math.floor(options["nodes-at-once"] / nodes))
    const names = Array.from({ length }, (_, i) => `dead-${nodes}-${i + 1}`)
    isDone &&= await onClusters({ names, nodes, needs: { conntrack: "conntrack" } }, (clusters) =>
      measureAll(clusters, deadNodes),
    )
  }
results.print()
// After an interrupt, do not wait for running measurements.
process.exit(isDone ? 0 : 1)
