// The API server's address on a stacked cluster, through faults, changes and power cuts, and then on one node. It needs root, and
// takes about 40 minutes. The optional argument is the number of runs of each measured fault.
import assert from "node:assert/strict"
import fs from "node:fs"
import path from "node:path"
import type { DevCluster } from "../../dev-cluster/cluster.ts"
import { getProgramPath } from "../../dev-cluster/programs/build.ts"
import * as changes from "./api-address/changes.ts"
import { checkOtherFaults, checkReset, measureFault, measurePowerCut } from "./api-address/faults.ts"
import { kubeVip } from "./api-address/kube-vip.ts"
import { checkKubeadm } from "./api-address/kubeadm.ts"
import { readWorkerReady, startSite } from "./api-address/site.ts"

const runs = Number(process.argv[2] ?? 5)

async function withSite(nodes: number, work: (cluster: DevCluster) => Promise<void>): Promise<void> {
  const cluster = await startSite(nodes)
  process.once("SIGINT", () => void cluster.stop().then(() => process.exit(1)))
  await work(cluster).finally(() => cluster.stop())
}

/** The times depend on the machine, so they are printed beside their goals. */
const report = (what: string, ms: number, goalMs: number) =>
  console.log(
    `${what}: ${(ms / 1000).toFixed(1)} s, where the goal is ${(goalMs / 1000).toFixed(1)} s${ms > goalMs ? ": MISSED" : ""}`,
  )

const kubeadm = path.join(path.dirname(await getProgramPath("kubelet")), "kubeadm")
if (fs.existsSync(kubeadm)) checkKubeadm(kubeadm)
else console.log("kubeadm is not beside the kubelet, so its commands are not run")

await withSite(4, async (cluster) => {
  const readySince = await readWorkerReady(cluster)
  await changes.takeOver(cluster)
  await changes.checkCommands(cluster)
  await changes.checkDrain(cluster)
  await changes.checkUpgrades(cluster)
  await checkReset(cluster)
  for (const name of ["killed", "frozen", "etcd"] as const)
    report(name, (await measureFault(cluster, name, runs)).ownMs, 5_000)
  await changes.checkShutdown(cluster)
  await checkOtherFaults(cluster)
  const { ownMs, peerMs, detectionMs } = await measureFault(cluster, "power", runs)
  report("power", ownMs, Math.min(detectionMs + 500, kubeVip ? peerMs / 3 : Infinity))
  assert.equal(await readWorkerReady(cluster), readySince, "the worker has been Ready all the time")

  const orders = ["4321", "1234", "3142", "2413", "3421"].map((order) => Array.from(order, (n) => `node-${n}`))
  for (const order of orders.slice(0, runs)) report("a power cut", await measurePowerCut(cluster, order), 15_000)
  await changes.checkBgp(cluster)
})
await withSite(1, changes.checkOneNode)
console.log("passed")
