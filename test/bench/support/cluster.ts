import { abortable } from "../../../lab/wait.ts"
import { type DevCluster, startCluster } from "../../dev-cluster/cluster.ts"
import { waitForAllBackends } from "../../dev-cluster/demo.ts"
import type { NodeSettings } from "../../dev-cluster/layout.ts"
import { findMissingRequirements } from "../../dev-cluster/requirements.ts"
import { addClusterService, buildDemoDeployment, configureCluster } from "../../dev-cluster/troupe.ts"
import { exitWithUsageError } from "./arguments.ts"

interface Wanted {
  /** The names of the clusters to start. */
  readonly names: readonly string[]
  readonly nodes?: number
  readonly stacked?: boolean
  readonly frr?: boolean
  readonly proxyMode?: NodeSettings["proxyMode"]
  /** Further programs that the work needs, with their Debian packages. */
  readonly needs?: Readonly<Record<string, string>>
}

/** Starts real clusters, runs the work, and always stops them. Returns false after a failure or an interrupt. */
export async function onClusters(
  { names, nodes = 3, stacked = false, frr = false, proxyMode = "iptables", needs }: Wanted,
  work: (clusters: readonly DevCluster[]) => Promise<unknown>,
): Promise<boolean> {
  const missing = await findMissingRequirements(needs)
  if (missing !== undefined) exitWithUsageError(`it ${missing}`)
  const stopped = new AbortController()
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(signal, () => stopped.abort())
  const clusters: DevCluster[] = []
  try {
    for (const name of names)
      clusters.push(
        await startCluster({ name, nodes, stacked, frr, proxyMode, onProgress: console.log, stopped: stopped.signal }),
      )
    await abortable(stopped.signal, work(clusters))
    return true
  } catch (error) {
    console.error(error)
    return false
  } finally {
    await Promise.all(clusters.map((cluster) => cluster.stop()))
  }
}

/** Adds a Service with a Pod on each node. Returns its IPv4 address once all Pods have responded. Troupe must be installed. */
export async function addWeb(cluster: DevCluster): Promise<string> {
  await cluster.apply([buildDemoDeployment(cluster.layout.nodes.length)])
  await configureCluster(cluster)
  const { ipv4 } = await addClusterService(cluster, "web")
  await waitForAllBackends(cluster, ipv4)
  return ipv4
}
