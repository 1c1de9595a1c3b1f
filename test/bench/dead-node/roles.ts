// Finds and moves the roles of a stacked cluster, so that a run decides what fails together with the node.
import type { DevCluster } from "../../dev-cluster/cluster.ts"
import { apiPort, runShellOnHost } from "../../dev-cluster/stacked.ts"
import type { Host } from "../../../lab/layout.ts"
import { pollUntil } from "../../../lab/wait.ts"

const managerLease = ["--namespace=kube-system", "lease", "kube-controller-manager"]
const apiService = "10.96.0.1"

async function holderOf(cluster: DevCluster, lease: readonly string[]): Promise<string> {
  const identity = await cluster.kubectl([
    "get",
    ...lease,
    "--ignore-not-found",
    "--output=jsonpath={.spec.holderIdentity}",
  ])
  return identity.split("_")[0] ?? ""
}

const etcdctl = ({ layout }: DevCluster, command: string) =>
  runShellOnHost(
    layout.controlPlane,
    `etcdctl --endpoints=${layout.nodes.map(({ address }) => `${address}:2379`).join(",")} ${command}`,
  )

async function etcdMembers(cluster: DevCluster) {
  const rows = (await etcdctl(cluster, "endpoint status")).split("\n").map((line) => line.split(", "))
  return cluster.layout.nodes.map(({ name, address }) => {
    const row = rows.find(([endpoint]) => endpoint === `${address}:2379`)
    return { name, id: row?.[1], isLeader: row?.[4] === "true" }
  })
}

/** Returns the nodes of Troupe's leading controller, etcd's leader and the leading kube-controller-manager. */
export async function findLeaders(cluster: DevCluster) {
  const namespace = "--namespace=metallb-system"
  const pod = await holderOf(cluster, [namespace, "lease", "troupe-controller"])
  return {
    controller: await cluster.kubectl(["get", namespace, "pod", pod, "--output=jsonpath={.spec.nodeName}"]),
    etcd: (await etcdMembers(cluster)).find(({ isLeader }) => isLeader)?.name,
    manager: await holderOf(cluster, managerLease),
  }
}

export async function moveEtcdLeader(cluster: DevCluster, to: Host): Promise<void> {
  await etcdctl(cluster, `move-leader ${(await etcdMembers(cluster)).find(({ name }) => name === to.name)?.id}`)
}

/** Stops the kube-controller-managers of these hosts until another one leads. */
export async function moveManagerAway(cluster: DevCluster, from: readonly Host[]): Promise<void> {
  const names = from.map(({ name }) => name)
  const managers = names
    .flatMap((name) => cluster.listControlPlanePrograms(name))
    .filter(({ name }) => name.endsWith("manager"))
  for (const { name } of managers) await cluster.processes.kill(name)
  await cluster.kubectl(["delete", ...managerLease])
  await pollUntil(
    "waiting for a new leader",
    60_000,
    async () => !["", ...names].includes(await holderOf(cluster, managerLease)),
    1_000,
  )
  for (const manager of managers) cluster.processes.start(manager)
}

/** Returns, for each connection of a daemon on this host, the address of the API server that kube-proxy chose. */
export async function apiServersOf(host: Host): Promise<readonly string[]> {
  const entries = await runShellOnHost(
    host,
    `conntrack --dump --proto tcp --state ESTABLISHED --orig-dst ${apiService}`,
  )
  return [...entries.matchAll(/dport=443 src=(\S+)/g)].map(([, address = ""]) => address)
}

/** Makes the daemons on `host` reconnect to one API server. Returns a function that lets kube-proxy choose again. */
export async function pinApiServer(host: Host, server: Host): Promise<() => Promise<unknown>> {
  const rule = `ip daddr ${apiService} tcp dport 443 dnat to ${server.address}:${apiPort}`
  const chains = ["output", "prerouting"].map(
    (hook) => `chain ${hook} { type nat hook ${hook} priority -110; ${rule}; };`,
  )
  await runShellOnHost(host, `nft 'add table ip pin; flush table ip pin; table ip pin { ${chains.join(" ")} }'`)
  for (const other of new Set(await apiServersOf(host)))
    if (other !== server.address)
      await runShellOnHost(host, `conntrack --delete --orig-dst ${apiService} --reply-src ${other} || true`)
  return () => runShellOnHost(host, "nft delete table ip pin")
}
