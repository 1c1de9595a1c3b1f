import { setTimeout } from "node:timers/promises"
import { succeeds } from "../../dev-cluster/administrator.ts"
import type { DevCluster } from "../../dev-cluster/cluster.ts"
import { freezeNode } from "../../dev-cluster/node.ts"
import { deleteProxyRules, runShellOnHost } from "../../dev-cluster/stacked.ts"
import { waitForSpeakers } from "../../dev-cluster/troupe.ts"
import { systemNamespace } from "../../../lab/objects.ts"
import { readRouterRoutes } from "../../../lab/router.ts"
import { pollUntil } from "../../../lab/wait.ts"
import type { Balancer } from "./programs.ts"

/** Where an event happens. `node` announces the layer 2 addresses, and is one of the router's three next hops. */
export interface Site {
  readonly cluster: DevCluster
  readonly balancer: Balancer
  readonly node: string
}

interface NodeObject {
  readonly status: { readonly conditions: readonly { readonly type: string }[] }
}

/** The time between the SIGTERM of a shutdown and the loss of the link. */
const shutdownMs = 3_000
/** How long a node or the API server stays off. */
const offMs = 10_000

/** Each event resolves when its cause is over. The load balancer may still be recovering then. */
export const events = {
  async upgrade({ cluster }) {
    const workloads = ["deployment/metallb-controller", "daemonset/metallb-speaker"]
    await cluster.kubectl(["--namespace", systemNamespace, "rollout", "restart", ...workloads])
    await waitForSpeakers(cluster)
  },
  async "local-roll-out"({ cluster }) {
    await cluster.kubectl(["rollout", "restart", "deployment/local"])
    await cluster.kubectl(["rollout", "status", "deployment/local"], { timeoutMs: 120_000 })
  },
  async crash(site) {
    const readPid = async () => /pid=(\d+)/.exec(await inNode(site, "ss -Hltnp 'sport = :7946'"))?.[1]
    const pid = await pollUntil("waiting for the speaker's gossip port", 10_000, readPid)
    await inNode(site, `kill -s KILL ${pid}`)
    await pollUntil("waiting for a new speaker", 120_000, async () => ((await readPid()) ?? pid) !== pid, 500)
  },
  pause: (site) => pause(site, 1),
  "long-pause": (site) => pause(site, 3),
  async flap(site) {
    await inSwitch(site, `ip link set ${site.node} down && sleep 0.7 && ip link set ${site.node} up`)
  },
  async "api-restart"({ cluster }) {
    const programs = cluster.listControlPlanePrograms(cluster.layout.controlPlane.name)
    await cluster.processes.kill("kube-apiserver")
    await setTimeout(offMs)
    for (const program of programs) if (program.name === "kube-apiserver") cluster.processes.start(program)
    const isReady = () => succeeds(cluster.kubectl(["get", "--raw=/readyz"]))
    await pollUntil("waiting for the API server", 120_000, isReady, 1_000)
  },
  async "troupe-drain"(site) {
    await moveAway(site)
    await site.balancer.drain(site.cluster, site.node, false)
  },
  async drain(site) {
    const { cluster, balancer, node } = site
    await cluster.kubectl(["drain", node, "--ignore-daemonsets", "--delete-emptydir-data", "--disable-eviction"])
    await moveAway(site)
    await reboot(site)
    await waitForSpeaker(site)
    await balancer.drain(cluster, node, false)
    await cluster.kubectl(["uncordon", node])
  },
  reboot,
  // kubelet learns of a shutdown from systemd-logind, which these nodes lack. So this writes the condition that kubelet would.
  async shutdown(site) {
    await inNode(site, signalProcesses("KILL", '[ "$name" = kubelet ]'))
    const ready = { type: "Ready", status: "False", reason: "KubeletNotReady", message: "node is shutting down" }
    const path = `/api/v1/nodes/${site.node}/status`
    const { status, ...object } = JSON.parse(await site.cluster.kubectl(["get", "--raw", path])) as NodeObject
    const conditions = status.conditions.map((old) => (old.type === "Ready" ? { ...old, ...ready } : old))
    const input = JSON.stringify({ ...object, status: { ...status, conditions } })
    await site.cluster.kubectl(["replace", "--raw", path, "--filename=-"], { input })
    await setTimeout(3_000)
    await reboot(site)
  },
  // What k3s-killall.sh does. The kernel goes on answering, but forwards nothing.
  async killall(site) {
    await inNode(site, `${signalProcesses("KILL", '[ "$name" != sh ]')}; ${deleteProxyRules}`)
    await setTimeout(2 * offMs)
    await powerCycle(site)
  },
  "power-loss": powerCycle,
} satisfies Record<string, (site: Site) => Promise<void>>

async function moveAway({ cluster, balancer, node }: Site): Promise<void> {
  await balancer.drain(cluster, node, true)
  // An administrator would wait for the router, and frr-k8s needs several seconds to withdraw a route.
  const isWithdrawn = async () => (await readRouterRoutes(cluster.layout)).every(({ nextHops }) => nextHops.length < 3)
  await pollUntil("waiting for the router to drop the node", 60_000, isWithdrawn, 500)
  await setTimeout(3_000)
}

async function pause(site: Site, seconds: number): Promise<void> {
  // The kernel of a paused machine does not answer either, but its link stays up. The set's timeout ends the silence on time.
  const rules = `add table bridge pause; delete table bridge pause; table bridge pause {
    set ports { type ifname; flags timeout; elements = { "${site.node}" timeout ${seconds}s }; }
    chain forward { type filter hook forward priority 0; iifname @ports drop; oifname @ports drop; }; }`
  await inSwitch(site, `echo '${rules}' | nft --file -`)
  freezeNode(site.cluster.layout, site.node, seconds * 1_000)
}

/** Sends SIGTERM as systemd does: to the services and the containers, but not yet to the containers' shims. */
async function reboot(site: Site): Promise<void> {
  await inNode(site, signalProcesses("TERM", '[ "$name" != containerd-shim ]'))
  await setTimeout(shutdownMs)
  await powerCycle(site)
}

async function powerCycle({ cluster, node }: Site): Promise<void> {
  await cluster.powerOff(node)
  await setTimeout(offMs)
  await cluster.powerOn(node)
}

/** Waits until the node's speaker is ready. Its Pod's status can be older than the boot, so this asks the speaker. */
export async function waitForSpeaker({ cluster, node }: Site): Promise<void> {
  const curl = ["--silent", "--fail", "--max-time", "2", "http://127.0.0.1:17472/readyz"]
  const isReady = async () => (await cluster.inNode(node, "curl", curl)).code === 0
  await pollUntil(`waiting for the speaker on ${node}`, 180_000, isReady, 500)
}

/** Returns a script that signals the processes of a node's PID namespace whose `$name` meets the condition. It spares init. */
const signalProcesses = (signal: string, condition: string): string => `for process in /proc/[0-9]*; do
  read name <$process/comm && ${condition} && [ $process != /proc/$$ -a $process != /proc/1 ] && kill -s ${signal} \${process#/proc/}
done; true`

async function inNode({ cluster, node }: Site, script: string): Promise<string> {
  const { code, out, error } = await cluster.inNode(node, "sh", ["-c", script])
  if (code !== 0) throw new Error(`${node}: ${script}: ${error}`)
  return out
}

const inSwitch = ({ cluster }: Site, script: string) => runShellOnHost(cluster.layout.switch, script)
