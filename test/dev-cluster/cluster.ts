import { UserError } from "../../common/user-error.ts"
import { lockLab, unlockLab } from "../../lab/lock.ts"
import { getKubeconfigPath } from "../../lab/layout.ts"
import { readNodeMacs } from "../../lab/network.ts"
import { type ProcessSupervisor, type Program, createProcessSupervisor } from "../../lab/processes.ts"
import { defineRouterProgram } from "../../lab/router.ts"
import { type RunResult, runProgram, createCleanup } from "../../lab/run.ts"
import { abortable, pollUntil } from "../../lab/wait.ts"
import { getProgramPath, areProgramsBuilt } from "./programs/build.ts"
import { type AdminClient, createAdminClient, succeeds } from "./administrator.ts"
import { kubeProxyRoleBinding, startControlPlane } from "./control-plane.ts"
import { startNamespaceProxy } from "./proxy.ts"
import { installFirewalls } from "./firewall.ts"
import { type ImageOptions, writeImages } from "./images.ts"
import { type ClusterLayout, createClusterLayout, type NodeHost, type NodeSettings } from "./layout.ts"
import { buildClusterNetwork } from "./network.ts"
import { defineNodeProgram, removeNodeCgroups } from "./node.ts"
import { findFirstChildPid } from "./process.ts"
import { resetNetworkState, routeApiTraffic } from "./stacked.ts"

/** A running Kubernetes cluster, with a client host and a router. */
export interface DevCluster extends AdminClient {
  readonly layout: ClusterLayout
  /** The path of the administrator's kubeconfig. It works from outside the cluster's network namespaces. */
  readonly kubeconfig: string
  readonly processes: ProcessSupervisor
  /** Node names by MAC address. */
  readonly macs: ReadonlyMap<string, string>
  /** Runs a program inside a node, as a shell on that machine would. */
  inNode(node: string, command: string, args: readonly string[]): Promise<RunResult>
  /** Returns the Kubernetes control plane components, such as etcd and kube-apiserver, that run on a host. */
  listControlPlanePrograms(host: string): readonly Program[]
  /** Simulates a power loss: cuts the link, then kills all processes of the node. */
  powerOff(node: string): Promise<void>
  /** Starts a powered-off node again. The node loses all its files, except for etcd's data. */
  powerOn(node: string): Promise<void>
  /** Ends all processes, and removes all namespaces, cgroups and files. Idempotent. */
  stop(): Promise<void>
}

export interface DevClusterOptions extends Partial<NodeSettings>, ImageOptions {
  readonly name?: string
  readonly nodes?: number
  /** If true, etcd and the control plane run on each of the first three nodes. */
  readonly stacked?: boolean
  /** More flags for kube-apiserver. */
  readonly serverArguments?: readonly string[]
  /** Receives progress messages. */
  readonly onProgress?: (line: string) => void
  /** Aborts the startup. `startCluster` then cleans up, and throws the error "interrupted". */
  readonly stopped?: AbortSignal
}

/**
 * Starts a cluster and waits until its nodes are Ready.
 * @throws {UserError} if a step fails, after cleaning up.
 */
export async function startCluster(options: DevClusterOptions = {}): Promise<DevCluster> {
  const { name = "cluster", nodes = 3, stacked = false, onProgress = () => undefined } = options
  const awaitUnlessStopped = <T>(work: Promise<T>): Promise<T> => abortable(options.stopped, work)
  if (!areProgramsBuilt()) onProgress("building Go programs (first run only, up to ten minutes) …")
  const pause = await awaitUnlessStopped(getProgramPath("pause"))
  const programs = { pause, kubelet: await getProgramPath("kubelet") }

  const layout = createClusterLayout(name, nodes, options)
  await lockLab(layout)
  const undo: (() => Promise<void> | void)[] = [
    async () => {
      await unlockLab(layout)
      await removeNodeCgroups(layout)
    },
  ]
  const stop = createCleanup(undo)

  try {
    await removeNodeCgroups(layout)
    await buildClusterNetwork(layout)
    await installFirewalls(layout, stacked ? layout.nodes.slice(0, 3) : [layout.controlPlane])
    onProgress("created the virtual network with a switch, a client and a router")

    const processes = createProcessSupervisor(layout.directory, {
      exited: (name, exitStatus) => onProgress(`${name} exited (${exitStatus}) and is being restarted`),
    })
    undo.push(() => processes.stopAll())
    const proxy = await startNamespaceProxy(layout.controlPlane.namespace)
    undo.push(() => proxy.close())
    const controlPlane = await startControlPlane(layout, processes, proxy.port, stacked, options.serverArguments)
    proxy.open(controlPlane.server)
    processes.start(defineRouterProgram(layout, undefined, layout.isIpv6Only ? "address6" : "address"))

    const images = `${layout.directory}/images`
    await awaitUnlessStopped(writeImages(images, options))
    onProgress("built the images for Troupe and for the pause container")
    const boot = (host: NodeHost) => processes.start(defineNodeProgram(layout, host, programs, images))
    layout.nodes.forEach(boot)

    const kubeconfig = getKubeconfigPath(layout)
    const admin = createAdminClient(kubeconfig)
    await awaitUnlessStopped(
      pollUntil("waiting for the API server", 120_000, () => succeeds(admin.kubectl(["get", "--raw=/readyz"])), 500),
    )
    onProgress("the API server is now accepting requests")
    controlPlane.startControllers()
    await admin.apply([kubeProxyRoleBinding])
    for (const host of layout.nodes) controlPlane.writeNodeKubeconfigs(host)

    const waitForNodeReady = (host: string): Promise<unknown> =>
      pollUntil(
        `waiting for ${host} to be Ready`,
        180_000,
        () => succeeds(admin.kubectl(["wait", "--for=condition=Ready", `node/${host}`, "--timeout=5s"])),
        500,
      ).catch(async (error: Error) => {
        // The logs are removed with the cluster.
        const { out } = await runProgram("sh", ["-c", 'tail -n 12 "$0".log "$0"-*.log', `${layout.directory}/${host}`])
        throw new UserError(`${error.message}\n${out}`)
      })

    const readLeaseRenewTime = (host: string): Promise<string> =>
      admin.kubectl(["--namespace=kube-node-lease", "get", "lease", host, "--output=jsonpath={.spec.renewTime}"])

    for (const { name: host } of layout.nodes) await awaitUnlessStopped(waitForNodeReady(host))
    onProgress(`${nodes} nodes are Ready`)
    return {
      layout,
      kubeconfig,
      processes,
      macs: await readNodeMacs(layout),
      ...admin,

      async inNode(host, command, args) {
        const initPid = findFirstChildPid(processes.pid(host))
        if (initPid === undefined) return { code: 127, out: "", error: `${host} is not running` }
        return runProgram("nsenter", ["--target", String(initPid), "--all", "--", command, ...args], {
          timeoutMs: 60_000,
        })
      },

      listControlPlanePrograms: (host) => controlPlane.listPrograms(host),

      async powerOff(host) {
        await runProgram("ip", ["-n", layout.switch.namespace, "link", "set", host, "down"])
        const names = [host, ...controlPlane.listPrograms(host).map(({ name }) => name)]
        await Promise.all(names.map((name) => processes.kill(name)))
        const survivor = layout.nodes.find(({ name }) => processes.isRunning(`${name}-kube-apiserver`))
        if (survivor === undefined) return
        const workers = layout.apiAddresses.length > 0 ? [] : layout.nodes.slice(3)
        for (const client of [layout.controlPlane, ...workers]) await routeApiTraffic(layout, client, survivor)
      },

      async powerOn(host) {
        const bootedMs = Date.now()
        const hosts = layout.nodes.filter(({ name }) => name === host)
        await Promise.all(hosts.map(resetNetworkState))
        await runProgram("ip", ["-n", layout.switch.namespace, "link", "set", host, "up"])
        for (const program of controlPlane.listPrograms(host)) processes.start(program)
        hosts.forEach(boot)
        // A powered-off node stays Ready for 40 s, so only a renewal of the node's Lease proves that it is back. Ignore read
        // errors, which occur while etcd has no quorum.
        const hasRenewed = async () => Date.parse(await readLeaseRenewTime(host).catch(() => "")) > bootedMs
        await pollUntil(`waiting for ${host} to renew its Lease`, 120_000, hasRenewed, 1_000)
        await waitForNodeReady(host)
      },
      stop,
    }
  } catch (error) {
    await stop()
    throw error
  }
}
