// kube-vip as `kube-vip manifest pod --controlplane --arp --leaderElection` sets it up, but as a process of each server.
import fs from "node:fs"
import { pollUntil } from "../../../../lab/wait.ts"
import type { DevCluster } from "../../../dev-cluster/cluster.ts"
import { withParentDeathSignal } from "../../../dev-cluster/process.ts"
import { getHost, onNode, servers } from "./site.ts"

export const kubeVip = process.env["TROUPE_TEST_KUBE_VIP"]

function start(cluster: DevCluster, node: string, ip: string): void {
  const kubeconfig = `${cluster.layout.directory}/kube-vip.kubeconfig`
  fs.writeFileSync(kubeconfig, fs.readFileSync(cluster.kubeconfig, "utf8").replace(/localhost:\d+/, "localhost:6443"))
  const flags = ["--controlplane", "--arp", "--leaderElection", "--interface=eth0", `--address=${ip}`]
  const args = ["manager", ...flags, `--nodeName=${node}`, `--k8sConfigPath=${kubeconfig}`]
  const { namespace } = getHost(cluster, node)
  cluster.processes.start({ name: `${node}-kube-vip`, namespace, ...withParentDeathSignal(kubeVip ?? "", args) })
}

/** Starts it on all servers, so that `leader` has the address. */
export async function startKubeVip(cluster: DevCluster, ip: string, leader: string): Promise<void> {
  await cluster.kubectl(["--namespace=kube-system", "delete", "lease", "plndr-cp-lock", "--ignore-not-found"])
  start(cluster, leader, ip)
  const hasAddress = async () => (await onNode(cluster, leader, `ip address show to ${ip}`)) !== ""
  await pollUntil("waiting for kube-vip to add its address", 60_000, hasAddress)
  for (const node of servers) start(cluster, node, ip)
}

export async function stopKubeVip(cluster: DevCluster, ip: string): Promise<void> {
  await Promise.all(servers.map((node) => cluster.processes.kill(`${node}-kube-vip`)))
  for (const node of servers) await onNode(cluster, node, `ip address flush dev eth0 to ${ip}`)
}
