// Measures how many requests to a Service fail, and for how long, when a node of a real cluster loses its power or its link.
// It compares Kubernetes' own handling (`report`) with `--dead-node-endpoints=fence`. Each node has one Pod, and a client
// opens ten connections a second. Needs the prerequisites of `npm run cluster` and Debian's `conntrack`. A run takes about two
// minutes:
//
//     node test/bench/dead-node.ts [--runs 3] [--nodes 3,5] [--seconds 60] [--nodes-at-once 3]
//         [--loses power,link] [--node announcing,another] [--dead-nodes report,fence]
//
// To save time, several clusters share the runs. `--nodes-at-once` limits their total number of nodes, but at least one
// cluster runs. No node boots during a measurement. Each run prints a line. The table is printed at the end, also after an
// interrupt or a failure.
import * as actions from "../../lab/actions.ts"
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

/** Returns a function that restores the node. */
async function measure({ cluster, ip }: Site, { deadNodes, node, loses }: Case) {
  const { nodes } = cluster.layout
  async function choose() {
    const leader = await actions.waitForArpReply(cluster, ip)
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
      await installTroupe(cluster, "--set", `controller.deadNodes=${deadNodes},speaker.avoidDeadNodes=false`)
      return { cluster, ip: await addWeb(cluster) }
    }),
  )
  // A link loss takes longer to heal than a power loss. Grouping runs by fault shortens the waits between clusters.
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
