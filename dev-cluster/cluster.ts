import path from "node:path"
import { lock, unlock } from "../lab/lock.ts"
import { kubeconfigPath } from "../lab/layout.ts"
import { nodeMacs } from "../lab/network.ts"
import { type ProcessTable, processTable } from "../lab/processes.ts"
import { router } from "../lab/router.ts"
import { type Ran, run } from "../lab/run.ts"
import { unlessStopped, until } from "../lab/wait.ts"
import { program, programsBuilt } from "./programs/build.ts"
import { type Administrator, administrator, succeeds } from "./administrator.ts"
import { proxyBinding, startControlPlane } from "./control-plane.ts"
import { door } from "./proxy.ts"
import { writeImages } from "./images.ts"
import { type ClusterLayout, clusterLayout, type NodeHost } from "./layout.ts"
import { buildClusterNetwork } from "./network.ts"
import { firstProcess, node, removeCgroups } from "./node.ts"

/** A running Kubernetes of several nodes, with a client and a router beside them. */
export interface Cluster extends Administrator {
  readonly layout: ClusterLayout
  /** Path; of an administrator. It works from the machine's own shell. */
  readonly kubeconfig: string
  readonly processes: ProcessTable
  /** MAC address → node. */
  readonly macs: ReadonlyMap<string, string>
  /** Runs a program inside a node, as a shell on that machine would. */
  inNode(node: string, command: string, args: readonly string[]): Promise<Ran>
  /** Takes the power away: no packet leaves the node any more, no process has time for anything. */
  powerOff(node: string): Promise<void>
  /** Boots it again, with empty disks. */
  powerOn(node: string): Promise<void>
  /** Ends every process, removes every namespace, cgroup and file. Safe to call twice. */
  stop(): Promise<void>
}

export interface ClusterOptions {
  readonly name?: string
  readonly nodes?: number
  /** The nodes have an image of FRR, from the machine's Debian packages. */
  readonly frr?: boolean
  /** One line for people, about what was done or seen. */
  readonly said?: (line: string) => void
  /** Stops a start that is under way: what was built is taken down, and the error says "interrupted". */
  readonly stopped?: AbortSignal
}

/** Builds it all; when anything fails, what was built is taken down again before the error is thrown. */
export async function startCluster(options: ClusterOptions = {}): Promise<Cluster> {
  const { name = "cluster", nodes = 3, said = () => undefined } = options
  const unless = <T>(work: Promise<T>): Promise<T> => unlessStopped(options.stopped, work)
  if (!programsBuilt()) said("building Kubernetes, once on this machine: this takes some ten minutes …")
  const programs = path.dirname(await unless(program("kubelet")))
  const layout = clusterLayout(name, nodes)
  await lock(layout)
  const undo: (() => Promise<void> | void)[] = [
    async () => {
      await unlock(layout)
      removeCgroups(layout)
    },
  ]
  let stopping: Promise<void> | undefined
  const stop = () => {
    stopping ??= (async () => {
      for (const step of undo.reverse()) await step()
    })()
    return stopping
  }
  try {
    removeCgroups(layout)
    await buildClusterNetwork(layout)
    said("a switch, a client, a router")

    const processes = processTable(layout.directory, {
      exited: (name, how) => said(`${name} ended (${how}); it is started again`),
    })
    undo.push(() => processes.stopAll())
    const entrance = await door(layout.controlPlane.namespace)
    undo.push(() => entrance.close())
    const controlPlane = await startControlPlane(layout, processes, entrance.port)
    entrance.open(controlPlane.server)
    processes.start(router(layout))

    const images = `${layout.directory}/images`
    await unless(writeImages(images, { frr: options.frr === true }))
    said("the images of Troupe and of the Pods' first process")
    const boot = (host: NodeHost) => processes.start(node(layout, host, programs, images))
    layout.nodes.forEach(boot)

    const kubeconfig = kubeconfigPath(layout)
    const admin = administrator(kubeconfig)
    await unless(until("the API server", 120_000, () => succeeds(admin.kubectl(["get", "--raw=/readyz"]))))
    said("the API server answers")
    await controlPlane.startControllers()
    await admin.apply([proxyBinding])
    for (const host of layout.nodes) controlPlane.writeNodeKubeconfigs(host)

    const nodeReady = (host: string): Promise<unknown> =>
      until(`${host} to be Ready`, 180_000, () =>
        succeeds(admin.kubectl(["wait", "--for=condition=Ready", `node/${host}`, "--timeout=5s"])),
      )
    const lastWord = (host: string): Promise<string> =>
      admin.kubectl(["--namespace=kube-node-lease", "get", "lease", host, "--output=jsonpath={.spec.renewTime}"])
    for (const { name: host } of layout.nodes) await unless(nodeReady(host))
    said(`${nodes} nodes are Ready`)
    return {
      layout,
      kubeconfig,
      processes,
      macs: await nodeMacs(layout),
      ...admin,
      async inNode(host, command, args) {
        const first = firstProcess(processes.pid(host))
        if (first === undefined) return { code: 127, out: "", error: `${host} is not running` }
        return run("nsenter", ["--target", String(first), "--all", "--", command, ...args], { timeoutMs: 60_000 })
      },
      async powerOff(host) {
        await run("ip", ["-n", layout.switch.namespace, "link", "set", host, "down"])
        await processes.kill(host)
      },
      async powerOn(host) {
        const before = await lastWord(host)
        await run("ip", ["-n", layout.switch.namespace, "link", "set", host, "up"])
        layout.nodes.filter(({ name }) => name === host).forEach(boot)
        // For 40 s the API server takes a silent node for a Ready one.
        await until(`${host} to be heard again`, 60_000, async () => (await lastWord(host)) !== before)
        await nodeReady(host)
      },
      stop,
    }
  } catch (error) {
    await stop()
    throw error
  }
}
