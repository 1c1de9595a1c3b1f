import { setTimeout } from "node:timers/promises"
import { systemNamespace } from "../../../lab/objects.ts"
import { runProgram } from "../../../lab/run.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { succeeds } from "../../dev-cluster/administrator.ts"
import type { DevCluster } from "../../dev-cluster/cluster.ts"
import { restartSpeakers } from "../../dev-cluster/troupe.ts"

/** Random choices. The same seed gives the same choices. */
export interface SeededChoices {
  between(low: number, high: number): number
  of<T>(all: readonly T[]): T
}

/** Runs a disturbance to its end, and returns its description. */
type Disturb = (cluster: DevCluster, chance: SeededChoices) => Promise<string>

/** An API server takes a minute to start where the processors are busy. */
const startMs = 300_000

const inSystem = ["--namespace", systemNamespace]
/** The chart's default. */
const controllerReplicas = 2

/** None of these disturbances kills a node. */
export const disturbances = {
  async nothing(_, chance) {
    const seconds = chance.between(5, 30)
    await setTimeout(seconds * 1000)
    return `nothing for ${seconds} s`
  },
  async processes(cluster, chance) {
    const { name } = chance.of(cluster.layout.nodes)
    const seconds = chance.between(10, 50) / 10
    await stopProcesses(cluster, name, seconds)
    return `all processes of ${name} stopped for ${seconds} s`
  },
  async "api-server"(cluster, chance) {
    const { processes } = cluster
    const signal = chance.of(["SIGTERM", "SIGKILL"] as const)
    const pid = processes.pid("kube-apiserver")
    if (pid === undefined) throw new Error("the API server does not run")
    const before = processes.restarts("kube-apiserver")
    process.kill(pid, signal)
    await pollUntil(
      "waiting for another API server",
      startMs,
      async () => processes.restarts("kube-apiserver") > before,
    )
    await pollUntil(
      "waiting for the API server",
      startMs,
      () => succeeds(cluster.kubectl(["get", "--raw=/readyz"])),
      500,
    )
    return `API server restarted by ${signal}`
  },
  async speakers(cluster) {
    await restartSpeakers(cluster)
    return "all speakers replaced, one after the other"
  },
  async controller(cluster, chance) {
    const pod = chance.of(await readyControllers(cluster))
    await cluster.kubectl([...inSystem, "delete", pod, "--force", "--grace-period=0"])
    return `${pod} killed`
  },
} satisfies Record<string, Disturb>

export type Disturbance = keyof typeof disturbances

/** Throws if there is no controller, or if a controller does not get ready. */
async function readyControllers(cluster: DevCluster): Promise<string[]> {
  const selector = "--selector=app.kubernetes.io/component=controller"
  const names = await cluster.kubectl([...inSystem, "wait", "pods", selector, "--for=condition=Ready", "--output=name"])
  return names.trim().split("\n")
}

/**
 * Waits until all controllers and nodes are ready. Otherwise the next disturbance would prove nothing, because only a running
 * controller fences, and only Ready nodes. After a minute without an API server, Kubernetes can mark all nodes NotReady.
 */
export async function waitForRecovery(cluster: DevCluster): Promise<void> {
  const isReady = async () =>
    (await succeeds(cluster.kubectl(["wait", "nodes", "--all", "--for=condition=Ready"]))) &&
    (await readyControllers(cluster).catch(() => [])).length === controllerReplicas
  await pollUntil("waiting for all controllers and nodes to be ready", startMs, isReady, 2_000)
}

/** Stops all processes of a node. Its network namespace keeps responding, like the kernel of a real node. */
async function stopProcesses(cluster: DevCluster, node: string, seconds: number): Promise<void> {
  // PID -1 means all processes except init and this shell.
  const script = `kill -s STOP -- -1; sleep ${seconds}; kill -s CONT -- -1`
  const { code, error } = await cluster.inNode(node, "sh", ["-c", script])
  if (code !== 0) throw new Error(`the processes of ${node} cannot be stopped: ${error}`)
}

/** Makes the switch drop `percent` of all frames between the hosts. */
export async function loseFrames(cluster: DevCluster, percent: number): Promise<void> {
  const rules =
    percent === 0
      ? "delete table bridge loss"
      : `add table bridge loss
add chain bridge loss forwarded { type filter hook forward priority 0; }
add rule bridge loss forwarded numgen random mod 100 < ${percent} drop`
  // npm puts the programs of packages first on the PATH, and one of them is called nft too.
  const nft = ["netns", "exec", cluster.layout.switch.namespace, "/usr/sbin/nft", "--file", "-"]
  const { code, error } = await runProgram("ip", nft, { input: `${rules}\n` })
  if (code !== 0) throw new Error(`the switch cannot lose frames: ${error}`)
}
