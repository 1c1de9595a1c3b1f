import fs from "node:fs"
import { fileURLToPath } from "node:url"
import { startEmbeddedApiServer } from "../api-server/index.ts"
import { convertersByCrdName } from "../kubernetes/resources/convert.ts"
import { customResourceDefinitions } from "../kubernetes/resources/definitions.ts"
import { acquireTestLabLock, tearDownTestLab } from "./lock.ts"
import { enableFrrModeForSpeaker, prepareFrrDaemonCommands } from "./frr.ts"
import { startEndpointSliceController } from "./endpoints.ts"
import { type KubeClient, createKubeClient } from "./kube.ts"
import { getTestLabApiSocketPath, getTestLabDebugSocketPath } from "../admin/connect/local-labs.ts"
import { type TestLabHost, getKubeconfigPath, type TestLabTopology, testLabNodeToApiServerProxyPort } from "./layout.ts"
import { type TestLabNetwork, startNetnsTestLabNetwork } from "./network.ts"
import * as objects from "./objects.ts"
import {
  type SupervisedProgram,
  type ProcessSupervisor,
  createProcessSupervisor,
  buildCommandLineToRunCli,
} from "./processes.ts"
import { isBirdInstalled, prepareBirdRouterCommand } from "./router.ts"
import { createCleanupFunction } from "./run.ts"

/** A running lab: a local test cluster with an API server, a controller, speakers, a client and optionally a BGP router. */
export interface TestLab {
  readonly layout: TestLabTopology
  readonly kube: KubeClient
  readonly network: TestLabNetwork
  readonly processes: ProcessSupervisor
  /** True if BIRD is running. */
  readonly hasRouter: boolean
  readonly bgp: LabBgpBackend
  /** Node names by MAC address. */
  readonly macs: ReadonlyMap<string, string>
  /** Restarts a node's speaker after it was killed with `processes.kill`. */
  startSpeaker(node: string): void
  /** Ends all processes, and removes all namespaces and files. Idempotent. */
  stop(): Promise<void>
}

export interface TestLabProgressReporter {
  /** Receives a progress message for the user. */
  report(line: string): void
}

/** The BGP implementation: the speaker's own, or an FRR on each node. */
type LabBgpBackend = "native" | "frr"

interface StartOptions {
  readonly speakerFlags?: readonly string[]
  readonly bgp?: LabBgpBackend
  readonly isSimulated?: boolean
}

/**
 * Starts the network, the API server and the daemons.
 * @throws {UserError} if a step fails, after cleaning up.
 */
export async function startTestLab(
  layout: TestLabTopology,
  progress: TestLabProgressReporter,
  { speakerFlags = [], bgp = "native", isSimulated = false }: StartOptions = {},
): Promise<TestLab> {
  await acquireTestLabLock(layout)
  const undo: (() => Promise<void> | void)[] = [() => tearDownTestLab(layout)]
  const stop = createCleanupFunction(undo)
  try {
    progress.report(
      `Starting a local test lab with ${layout.nodes.length} node${layout.nodes.length === 1 ? "" : "s"} …`,
    )
    const simulation = isSimulated ? await startSimulation(layout) : undefined
    undo.push(() => simulation?.network.stop())
    const network = simulation?.network ?? (await startNetnsTestLabNetwork(layout))
    const api = await startEmbeddedApiServer({
      listen: [{ host: "127.0.0.1", port: 0 }, { socket: getTestLabApiSocketPath(layout) }],
      definitions: customResourceDefinitions,
      conversions: convertersByCrdName,
      serviceCidrs: ["10.96.0.0/16", "fd00:10:96::/112"],
    })
    undo.push(() => api.close())
    const cluster = createKubeClient(api.url)
    fs.writeFileSync(getKubeconfigPath(layout), formatKubeconfig(api.url))
    fs.writeFileSync(
      `${layout.directory}/node.kubeconfig`,
      formatKubeconfig(isSimulated ? api.url : `http://127.0.0.1:${testLabNodeToApiServerProxyPort}`),
    )
    await seed(cluster, layout)
    const endpoints = new AbortController()
    undo.push(() => endpoints.abort())
    startEndpointSliceController(cluster, layout.nodes, endpoints.signal)

    let lastStatusWrite = Promise.resolve()
    const processes: ProcessSupervisor = createProcessSupervisor(layout.directory, {
      exited: (name, exitStatus) => progress.report(`${name} exited (${exitStatus}) and is being restarted`),
      // Write the speaker Pod's status as a kubelet would, one write at a time. Writes fail only during shutdown.
      changed: (name, isRunning) => {
        const host = layout.nodes.find((node) => node.name === name)
        if (host === undefined) return
        lastStatusWrite = lastStatusWrite
          .then(() => cluster.status(objects.buildSpeakerPod(host, isRunning, processes.restarts(name))))
          .catch(() => {})
      },
    })
    undo.push(() => processes.stopAll())
    const hasRouter = !isSimulated && (await isBirdInstalled())
    if (hasRouter) processes.start(prepareBirdRouterCommand(layout))
    if (!isSimulated) for (const node of layout.nodes) processes.start(defineNodeAgent(layout, node.name))
    processes.start(defineController(layout))
    if (bgp === "frr")
      for (const node of layout.nodes)
        for (const program of await prepareFrrDaemonCommands(layout, node)) processes.start(program)
    const startSpeaker = (node: string) => {
      const host = getTestLabNode(layout, node)
      const args = getSpeakerArguments(layout, host, speakerFlags)
      if (simulation !== undefined) return processes.start(simulation.speaker(host, args))
      const program = { name: node, namespace: host.namespace, ...buildCommandLineToRunCli("speaker", ...args) }
      processes.start(bgp === "frr" ? enableFrrModeForSpeaker(layout, program) : program)
    }
    for (const node of layout.nodes) startSpeaker(node.name)
    return { layout, kube: cluster, processes, hasRouter, bgp, network, macs: network.macs, startSpeaker, stop }
  } catch (error) {
    await stop()
    throw error
  }
}

/** Creates the test cluster's simulated network. Imports the speaker's code lazily, because only a simulation needs it. */
async function startSimulation(layout: TestLabTopology) {
  const { SimulatedNetwork } = await import("./simulated/network.ts")
  const { startSimulatedSpeaker } = await import("./simulated/speaker.ts")
  const network = new SimulatedNetwork(layout)
  const speaker = (host: TestLabHost, args: readonly string[]) => ({
    name: host.name,
    start: (logFile: string) => startSimulatedSpeaker(network, host, args, logFile),
  })
  return { network, speaker }
}

async function seed(cluster: KubeClient, layout: TestLabTopology): Promise<void> {
  for (const name of ["default", "kube-system", objects.testLabInstallNamespace])
    await cluster.apply(objects.buildNamespaceManifest(name))
  for (const host of layout.nodes) {
    const node = objects.buildNodeManifest(host)
    await cluster.apply(node)
    await cluster.status(node)
    const pod = objects.buildSpeakerPod(host, false, 0)
    await cluster.apply(pod)
    await cluster.status(pod)
  }
}

function defineController(layout: TestLabTopology): SupervisedProgram {
  return {
    name: "controller",
    ...buildCommandLineToRunCli(
      "controller",
      `--kubeconfig=${getKubeconfigPath(layout)}`,
      `--namespace=${objects.testLabInstallNamespace}`,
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
function getSpeakerArguments(layout: TestLabTopology, host: TestLabHost, flags: readonly string[]): readonly string[] {
  return [
    `--kubeconfig=${layout.directory}/node.kubeconfig`,
    `--namespace=${objects.testLabInstallNamespace}`,
    `--node-name=${host.name}`,
    `--pod-name=${objects.buildSpeakerPod(host, true, 0).metadata.name}`,
    `--ml-bindaddr=${host.address}`,
    `--ml-labels=${objects.speakerPodLabelSelector}`,
    ...flags,
    ...getCommonArguments(layout, host.name),
  ]
}

const getCommonArguments = (layout: TestLabTopology, name: string): string[] => [
  `--debug-socket=${getTestLabDebugSocketPath(layout, name)}`,
  "--debug-kill=true",
  `--history-dir=${layout.directory}/${name}.history`,
  "--exit-with-stdin=true",
]

function defineNodeAgent(layout: TestLabTopology, node: string): SupervisedProgram {
  const script = fileURLToPath(new URL("./node-agent.ts", import.meta.url))
  return {
    name: `${node}-agent`,
    namespace: getTestLabNode(layout, node).namespace,
    command: process.execPath,
    args: [
      script,
      "--name",
      node,
      "--api-socket",
      getTestLabApiSocketPath(layout),
      "--api-port",
      String(testLabNodeToApiServerProxyPort),
    ],
  }
}

/**
 * Returns the node with this name.
 * @throws {Error} if there is none.
 */
export function getTestLabNode(layout: TestLabTopology, node: string): TestLabTopology["nodes"][number] {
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
