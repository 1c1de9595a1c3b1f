// Counts the failed requests when a node of a real cluster loses power while a router sends traffic to it, for each BGPPeer
// setting and both values of `externalTrafficPolicy`. A layer 2 Service with `Local` is measured at the same time. Each
// setting gets its own cluster with three nodes, `deadNodes=fence` and BIRD as the router. Has the same prerequisites as
// `test/bench/dead-node.ts`:
//
//     node bin/with-node.mjs test/bench/dead-node-bgp.ts [--runs 3] [--seconds 60] [--peer default,hold-3s,bfd-300ms,bfd-50ms]
import * as actions from "../../command/lab/actions.ts"
import { systemNamespace } from "../../command/lab/objects.ts"
import { defineRouterProgram } from "../../command/lab/router.ts"
import type { DevCluster } from "../dev-cluster/cluster.ts"
import { addClusterService, installTroupe } from "../dev-cluster/troupe.ts"
import { lose, restore } from "./dead-node/loss.ts"
import { Results } from "./dead-node/results.ts"
import { parseBenchOptions } from "./support/arguments.ts"
import { addWeb, onClusters } from "./support/cluster.ts"

const settings: Readonly<Record<string, { readonly holdTime?: string; readonly bfdMs?: number }>> = {
  default: {},
  "hold-3s": { holdTime: "3s" },
  "bfd-300ms": { bfdMs: 300 },
  "bfd-50ms": { bfdMs: 50 },
}
const options = parseBenchOptions({ runs: 3, seconds: 60, peer: Object.keys(settings) })
const results = new Results()

async function setPeer(cluster: DevCluster, peer: string): Promise<void> {
  const { holdTime, bfdMs } = settings[peer] ?? {}
  const inSystem = (name: string) => ({ name, namespace: systemNamespace })
  if (bfdMs !== undefined) {
    const spec = { receiveInterval: bfdMs, transmitInterval: bfdMs }
    await cluster.apply([{ apiVersion: "metallb.io/v1beta1", kind: "BFDProfile", metadata: inSystem("fast"), spec }])
    await cluster.processes.kill("router")
    cluster.processes.start(defineRouterProgram(cluster.layout, bfdMs))
  }
  const theRouter = ["--namespace", systemNamespace, "bgppeer", "router"]
  const before = JSON.parse(await cluster.kubectl(["get", ...theRouter, "--output=jsonpath={.spec}"])) as object
  // `enableGracefulRestart` cannot be changed in an existing BGPPeer.
  await cluster.kubectl(["delete", ...theRouter])
  const spec = { ...before, enableGracefulRestart: false, holdTime, ...(bfdMs && { bfdProfile: "fast" }) }
  await cluster.apply([{ apiVersion: "metallb.io/v1beta2", kind: "BGPPeer", metadata: inSystem("router"), spec }])
}

async function addWithPolicy(cluster: DevCluster, pool: string, externalTrafficPolicy: string): Promise<string> {
  const name = `${pool}-${externalTrafficPolicy.toLowerCase()}`
  const { ipv4 } = await addClusterService(cluster, name, pool)
  await cluster.kubectl(["patch", "service", name, "--patch", JSON.stringify({ spec: { externalTrafficPolicy } })])
  return ipv4
}

/** Returns a function that performs one run. The run returns a function that restores the node. */
async function prepare(cluster: DevCluster, peer: string) {
  await installTroupe(cluster, "--set", "controller.deadNodes=fence")
  const web = await addWeb(cluster)
  await setPeer(cluster, peer)
  const routed = [await addWithPolicy(cluster, "routed", "Cluster"), await addWithPolicy(cluster, "routed", "Local")]
  const onSegment = await addWithPolicy(cluster, "segment", "Local")
  const cases = [`BGP, ${peer}, Cluster`, `BGP, ${peer}, Local`, "layer 2, Local"]
  const nodes = cluster.layout.nodes.map(({ name }) => name)
  return async () => {
    for (const ip of routed) await actions.waitForRoute(cluster, `${ip}/32`, nodes, 180_000)
    const choose = async () => ({ node: await actions.waitForArpReply(cluster, onSegment), loses: "power" })
    const { loss, outcomes } = await lose(cluster, choose, [...routed, onSegment], options.seconds)
    for (const [i, outcome] of outcomes.entries()) results.add(cases[i] ?? "", outcome)
    return () => restore(cluster, loss, web)
  }
}

const isDone = await onClusters({ names: options.peer, needs: { conntrack: "conntrack" } }, async (clusters) => {
  const runs = await Promise.all(clusters.map((cluster) => prepare(cluster, cluster.layout.name)))
  for (let round = 0; round < options.runs; round++) {
    const restorers = await Promise.all(runs.map((run) => run()))
    await Promise.all(restorers.map((bringBack) => bringBack()))
  }
})
results.print()
process.exit(isDone ? 0 : 1)
