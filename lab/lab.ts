import fs from "node:fs"
import { startEmbeddedApi } from "./api-server/index.ts"
import { convertersByCrdName } from "../kubernetes/resources/convert.ts"
import { crds } from "../kubernetes/resources/definitions.ts"
import { lockLab, unlockLab } from "./lock.ts"
import { defineDhcpProgram } from "./dhcp.ts"
import { withFrrMode, defineFrrPrograms } from "./frr.ts"
import { startEndpointController } from "./endpoints.ts"
import { type KubeClient, createKubeClient } from "./kube.ts"
import { getApiSocketPath, getDebugSocketPath } from "../command/admin/connect/local-labs.ts"
import { type Host, getKubeconfigPath, type LabLayout, nodeApiPort } from "./layout.ts"
import { type LabNetwork, startRealNetwork } from "./network.ts"
import * as objects from "./objects.ts"
import { type Program, type ProcessSupervisor, createProcessSupervisor, buildTroupeCommand } from "./processes.ts"
import { locateProgram } from "./programs.ts"
import { isBirdInstalled, defineRouterProgram } from "./router.ts"
import { createCleanup } from "./run.ts"
import { noDebugSignalFlag } from "../common/debug-signal.ts"

/** A running lab: a local test cluster with an API server, a controller, speakers, a client and optionally a BGP router. */
export interface TestLab {
  readonly layout: LabLayout
  readonly kube: KubeClient
  readonly network: LabNetwork
  readonly processes: ProcessSupervisor
  /** True if BIRD is running. */
  readonly hasRouter: boolean
  /** True if the speakers run with connection draining. */
  readonly hasDraining: boolean
  readonly bgp: LabBgpBackend
  /** Node names by MAC address. */
  readonly macs: ReadonlyMap<string, string>
  /** Restarts a node's speaker after it was killed with `processes.kill`. */
  startSpeaker(node: string): void
  /** Ends all processes, and removes all namespaces and files. Idempotent. */
  stop(): Promise<void>
}

export interface LabEvents {
  /** Receives a progress message for the user. */
  report(line: string): void
}

/** The BGP implementation: the speaker's own, or an FRR on each node. */
type LabBgpBackend = "native" | "frr"

interface StartOptions {
  readonly speakerFlags?: readonly string[]
  readonly bgp?: LabBgpBackend
  readonly isSimulated?: boolean
  /** If true, the router runs a DHCP server. */
  readonly hasDhcp?: boolean
}

/**
 * Starts the network, the API server and the daemons.
 * @throws {UserError} if a step fails, after cleaning up.
 */
export async function startTestLab(
  layout: LabLayout,
  progress: LabEvents,
  { speakerFlags = [], bgp = "native", isSimulated = false, hasDhcp = false }: StartOptions = {},
): Promise<TestLab> {
  await lockLab(layout)
  const undo: (() => Promise<void> | void)[] = [() => unlockLab(layout)]
  const stop = createCleanup(undo)
  try {
    progress.report(
      `Starting a local test lab with ${layout.nodes.length} node${layout.nodes.length === 1 ? "" : "s"} …`,
    )
    const simulation = isSimulated ? await startSimulation(layout) : undefined
    undo.push(() => simulation?.network.stop())
    const network = simulation?.network ?? (await startRealNetwork(layout))

    const api = await startEmbeddedApi({
      listen: [{ host: "127.0.0.1", port: 0 }, { socket: getApiSocketPath(layout) }],
      definitions: crds,
      conversions: convertersByCrdName,
      serviceCidrs: ["10.96.0.0/16", "fd00:10:96::/112"],
    })
    undo.push(() => api.close())

    const cluster = createKubeClient(api.url)
    fs.writeFileSync(getKubeconfigPath(layout), formatKubeconfig(api.url))
    fs.writeFileSync(
      `${layout.directory}/node.kubeconfig`,
      formatKubeconfig(isSimulated ? api.url : `http://127.0.0.1:${nodeApiPort}`),
    )
    await seed(cluster, layout)

    const endpoints = new AbortController()
    undo.push(() => endpoints.abort())
    startEndpointController(cluster, layout.nodes, endpoints.signal)

    const processes = createLabSupervisor(layout, cluster, progress)
    undo.push(() => processes.stopAll())

    const hasRouter = !isSimulated && (await isBirdInstalled())
    if (hasRouter) processes.start(defineRouterProgram(layout))
    if (hasDhcp) processes.start(defineDhcpProgram(layout))
    if (!isSimulated) for (const node of layout.nodes) processes.start(defineNodeAgent(layout, node.name))
    processes.start(defineController(layout))
    if (bgp === "frr")
      for (const node of layout.nodes)
        for (const program of await defineFrrPrograms(layout, node)) processes.start(program)

    const startSpeaker = (node: string) => {
      const host = getTestLabNode(layout, node)
      const args = getSpeakerArguments(layout, host, speakerFlags)
      if (simulation !== undefined) return processes.start(simulation.speaker(host, args))
      const program = { name: node, namespace: host.namespace, ...buildTroupeCommand("speaker", ...args) }
      processes.start(bgp === "frr" ? withFrrMode(layout, program) : program)
    }
    for (const node of layout.nodes) startSpeaker(node.name)

    const hasDraining = speakerFlags.includes("--connection-draining")
    return {
      layout,
      kube: cluster,
      processes,
      hasRouter,
      hasDraining,
      bgp,
      network,
      macs: network.macs,
      startSpeaker,
      stop,
    }
  } catch (error) {
    await stop()
    throw error
  }
}

function createLabSupervisor(layout: LabLayout, cluster: KubeClient, progress: LabEvents): ProcessSupervisor {
  let lastStatusWrite = Promise.resolve()
  const processes: ProcessSupervisor = createProcessSupervisor(layout.directory, {
    exited: (name, exitStatus) => progress.report(`${name} exited (${exitStatus}) and is being restarted`),
    // Write the speaker Pod's status as a kubelet would, one write at a time. Writes fail only during shutdown.
    changed: (name, isRunning, terminated) => {
      const host = layout.nodes.find((node) => node.name === name)
      if (host === undefined) return
      lastStatusWrite = lastStatusWrite
        .then(() => cluster.status(objects.buildSpeakerPod(host, isRunning, processes.restarts(name), terminated)))
        .catch(() => {})
    },
  })
  return processes
}

/** Creates the test cluster's simulated network. Imports the speaker's code lazily, because only a simulation needs it. */
async function startSimulation(layout: LabLayout) {
  const { SimulatedNetwork } = await import("./simulated/network.ts")
  const { startSimulatedSpeaker } = await import("./simulated/speaker.ts")
  const network = new SimulatedNetwork(layout)
  const speaker = (host: Host, args: readonly string[]) => ({
    name: host.name,
    start: (logFile: string) => startSimulatedSpeaker(network, host, args, logFile),
  })
  return { network, speaker }
}

async function seed(cluster: KubeClient, layout: LabLayout): Promise<void> {
  for (const name of ["default", "kube-system", objects.systemNamespace])
    await cluster.apply(objects.buildNamespace(name))
  for (const host of layout.nodes) {
    const node = objects.buildNode(host)
    await cluster.apply(node)
    await cluster.status(node)
    const pod = objects.buildSpeakerPod(host, false, 0)
    await cluster.apply(pod)
    await cluster.status(pod)
  }
}

function defineController(layout: LabLayout): Program {
  return {
    name: "controller",
    ...buildTroupeCommand(
      "controller",
      `--kubeconfig=${getKubeconfigPath(layout)}`,
      `--namespace=${objects.systemNamespace}`,
      // Disable the metrics and health ports. The controller runs in the machine's network namespace, where they may be in use.
      "--port=0",
      "--health-probe-port=0",
      // The lab has one controller. With leader election, it would wait for its old Lease to expire after each restart.
      "--leader-elect=false",
      // The lab's API server calls no webhooks.
      "--webhook-mode=disabled",
      ...getCommonArguments(layout, "controller"),
    ),
  }
}

/** Returns the flags that a cluster's DaemonSet would give the speaker. */
function getSpeakerArguments(layout: LabLayout, host: Host, flags: readonly string[]): readonly string[] {
  return [
    `--kubeconfig=${layout.directory}/node.kubeconfig`,
    `--namespace=${objects.systemNamespace}`,
    `--node-name=${host.name}`,
    `--pod-name=${objects.buildSpeakerPod(host, true, 0).metadata.name}`,
    `--ml-bindaddr=${host.address}`,
    `--ml-labels=${objects.speakerSelector}`,
    // The host's uptime says nothing about a lab node.
    "--boot-window-seconds=0",
    // Signals stand in for the deletion of the Pod.
    "--assume-restart",
    // It would otherwise depend on whether this machine is a virtual one.
    "--detection-time=1.5s",
    ...flags,
    ...getCommonArguments(layout, host.name),
  ]
}

const getCommonArguments = (layout: LabLayout, name: string): string[] => [
  `--debug-socket=${getDebugSocketPath(layout, name)}`,
  "--debug-kill=true",
  "--address-sources",
  `--history-dir=${layout.directory}/${name}.history`,
  "--exit-with-stdin=true",
]

function defineNodeAgent(layout: LabLayout, node: string): Program {
  return {
    name: `${node}-agent`,
    namespace: getTestLabNode(layout, node).namespace,
    command: process.execPath,
    args: [
      noDebugSignalFlag,
      locateProgram("node-agent"),
      "--name",
      node,
      "--api-socket",
      getApiSocketPath(layout),
      "--api-port",
      String(nodeApiPort),
    ],
  }
}

/**
 * Returns the node with this name.
 * @throws {Error} if there is none.
 */
export function getTestLabNode(layout: LabLayout, node: string): LabLayout["nodes"][number] {
  const host = layout.nodes.find(({ name }) => name === node)
  if (!host) throw new Error(`the test lab has no node named ${node}`)
  return host
}

function formatKubeconfig(server: string): string {
  const content = {
    apiVersion: "v1",
    kind: "Config",
    "current-context": "lab",
    clusters: [{ name: "lab", cluster: { server } }],
    users: [{ name: "lab", user: {} }],
    contexts: [{ name: "lab", context: { cluster: "lab", user: "lab", namespace: "default" } }],
  }
  return `${JSON.stringify(content, null, 2)}\n`
}
