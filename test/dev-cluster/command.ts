import path from "node:path"
import { Command, Option } from "commander"
import { UserError } from "../../common/user-error.ts"
import { waitForArpReply, type DualStackAddresses } from "../../lab/actions.ts"
import { runScript } from "../../lab/command.ts"
import { isLabName } from "../../command/admin/connect/local-labs.ts"
import { systemNamespace } from "../../lab/objects.ts"
import { abortable } from "../../lab/wait.ts"
import { watchKeys } from "../../command/ui/terminal/terminal.ts"
import { getProgramPath } from "./programs/build.ts"
import { type DevCluster, startCluster } from "./cluster.ts"
import { runClusterDemo } from "./demo.ts"
import { firewalls, type NodeSettings, proxyModes } from "./layout.ts"
import { findMissingRequirements } from "./requirements.ts"
import { stackedPackages } from "./stacked.ts"
import { addClusterService, buildDemoDeployment, configureCluster, installTroupe, speakerDaemonSet } from "./troupe.ts"

interface Options extends NodeSettings {
  readonly name: string
  readonly nodes: string
  readonly stacked?: boolean
  readonly script?: string
  /** Whether to install Troupe in the cluster. */
  readonly troupe: boolean
}

/** Runs `npm run cluster`, always cleans up, and returns the exit code. */
async function runClusterCommand(options: Options): Promise<number> {
  const { name, nodes, stacked = false, proxyMode, firewall, script, troupe } = options
  if (!isLabName(name))
    throw new UserError(`--name must start with a letter and have at most 31 lowercase letters, digits and dashes`)
  if (!/^[1-9]$/.test(nodes)) throw new UserError("--nodes must be a number from 1 to 9.")
  if (stacked && Number(nodes) < 3)
    throw new UserError("--stacked runs the control plane on 3 nodes, so --nodes must be at least 3.")
  if (script !== undefined && script !== "demo") {
    throw new UserError(`Unknown script "${script}". Available: demo.`)
  }
  if (script !== undefined && !troupe)
    throw new UserError("--script needs Troupe in the cluster, but --no-troupe skips its installation.")
  const missing = await findMissingRequirements(stacked ? stackedPackages : {})
  if (missing !== undefined) throw new UserError(`the cluster ${missing}`)

  const stopped = new AbortController()
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(signal, () => stopped.abort())
  const startMs = performance.now()
  const report = (line: string) =>
    console.log(`${((performance.now() - startMs) / 1000).toFixed(2).padStart(7)} s  ${line}`)

  try {
    const cluster = await startCluster({
      name,
      nodes: Number(nodes),
      stacked,
      proxyMode,
      firewall,
      onProgress: report,
      stopped: stopped.signal,
    })
    try {
      if (script === undefined) return await runInteractively(cluster, troupe, report, stopped)
      const scenario = async () => {
        await provision(cluster, report)
        await runClusterDemo(cluster, console.log)
      }
      return await runScript(scenario, console.log, cluster.layout.directory, stopped.signal)
    } finally {
      report("stopping the cluster …")
      await cluster.stop()
    }
  } catch (error) {
    // Ctrl-C while the cluster is starting is not an error.
    if (script === undefined && stopped.signal.aborted && error instanceof UserError) return 0
    throw error
  }
}

async function provision(cluster: DevCluster, report: (line: string) => void): Promise<void> {
  await installTroupe(cluster)
  report("Troupe is installed: a controller, and a speaker on each node")
  await cluster.apply([buildDemoDeployment(cluster.layout.nodes.length)])
  await configureCluster(cluster)
  await cluster.kubectl(["rollout", "status", "deployment/hello", "--timeout=60s"], { timeoutMs: 60_000 })
  report("created the demo's IPAddressPools and BGPPeer, and a demo web server on each node")
}

/** Keeps the development cluster running and handles key presses until the user quits. */
async function runInteractively(
  cluster: DevCluster,
  shouldInstall: boolean,
  report: (line: string) => void,
  stopped: AbortController,
): Promise<number> {
  const boots = { b: () => boot(cluster) }
  if (shouldInstall) {
    const web = await abortable(
      stopped.signal,
      provision(cluster, report).then(() => addClusterService(cluster, "web")),
    )
    console.log(formatHints(cluster, web))
    if (process.stdin.isTTY) {
      listenToKeys({ o: () => powerOff(cluster, web.ipv4), ...boots }, report, () => stopped.abort())
    }
  } else {
    console.log(await formatInstallHints(cluster))
    if (process.stdin.isTTY) listenToKeys(boots, report, () => stopped.abort())
  }
  await new Promise<void>((resolve) => stopped.signal.addEventListener("abort", () => resolve()))
  if (process.stdin.isTTY) process.stdin.setRawMode(false).pause()
  return 0
}

/** Maps each keyboard key to its action. An action can return a message to print. */
type Keys = Readonly<Record<string, () => Promise<string | undefined>>>

/** Runs the action of each pressed key, one after the other. q and Ctrl-C quit. */
function listenToKeys(keys: Keys, report: (line: string) => void, quit: () => void): void {
  let last: Promise<unknown> = Promise.resolve()
  const reportResult = (action: Promise<string | undefined>): Promise<void> =>
    action
      .catch((error: unknown) => (error instanceof UserError ? error.message : Promise.reject(error)))
      .then(
        (line) => (line === undefined ? undefined : report(line)),
        () => report("the action failed"),
      )
  process.stdin.setRawMode(true).resume()
  watchKeys(process.stdin, (key) => {
    if (key === "q" || key === "interrupt") return quit()
    const action = keys[key]
    if (action) last = last.then(() => reportResult(action()))
  })
}

async function powerOff(cluster: DevCluster, ip: string): Promise<string> {
  const leader = await waitForArpReply(cluster, ip)
  await cluster.powerOff(leader)
  const next = await waitForArpReply(cluster, ip, { not: leader })
  return `${leader} is powered off; ${next} now announces ${ip}`
}

async function boot(cluster: DevCluster): Promise<string> {
  const poweredOff = cluster.layout.nodes.map(({ name }) => name).filter((name) => !cluster.processes.isRunning(name))
  await Promise.all(poweredOff.map((name) => cluster.powerOn(name)))
  return poweredOff.length === 0 ? "all nodes are running" : `${poweredOff.join(", ")} is Ready again`
}

function formatHints({ layout, kubeconfig }: DevCluster, { ipv4, ipv6 }: DualStackAddresses): string {
  const client = `ip netns exec ${layout.client.namespace}`
  return `
export KUBECONFIG=${kubeconfig}

look around     kubectl get nodes,pods,services -A -o wide
ask a speaker   kubectl -n ${systemNamespace} exec ${speakerDaemonSet} -- /troupe status
be the client   ${client} curl http://${ipv4}/
                ${client} curl -g http://[${ipv6}]/
ask the router  birdc -s ${layout.directory}/bird.ctl show route
pull a cable    ip -n ${layout.switch.namespace} link set node-1 down
read logs       ${layout.directory}/*.log

keys  o  power off the node that announces ${ipv4}
      b  boot it again     q  end the cluster
`
}

async function formatInstallHints({ layout, kubeconfig }: DevCluster): Promise<string> {
  return `
Paste this into a root shell, in the same directory:

export KUBECONFIG=${kubeconfig}
export PATH="$PATH:${path.dirname(await getProgramPath("helm"))}"
troupe() { "${process.execPath}" bin/troupe.mjs "$@"; }
curl() { ip netns exec ${layout.client.namespace} curl "$@"; }

Then follow docs/tutorial.md from step 1. The nodes have the image.
${layout.subnets.layer2} and ${layout.subnets.layer2v6} are free for pools.

keys  b  boot nodes that have no power     q  end the cluster
`
}

const commandLine = new Command("npm run cluster --")
  .description("Run a Kubernetes cluster with Troupe, a client and a router on this machine. Needs Linux and root.")
  .option("--name <name>", "Name of the cluster. Clusters with different names can run at the same time", "cluster")
  .option("--nodes <n>", "Number of nodes, 1 to 9", "3")
  .option("--stacked", "Run etcd and the control plane on cluster nodes 1 to 3 instead of on a separate host")
  .addOption(new Option("--proxy-mode <mode>", "Mode of kube-proxy").choices(proxyModes).default("iptables"))
  .addOption(
    new Option("--firewall <policy>", "What a node does with packets to closed ports")
      .choices(firewalls)
      .default("drop"),
  )
  .option("--no-troupe", "Start the Kubernetes cluster without installing Troupe")
  .option("--script <name>", "Run a scenario unattended, and exit 0 if every step passes (available: demo)")
  .showHelpAfterError()

let code = 1
try {
  code = await runClusterCommand(commandLine.parse().opts<Options>())
} catch (error) {
  if (!(error instanceof UserError)) throw error
  process.stderr.write(`cluster: ${error.message}\n`)
}
// Exit explicitly, so that a build that is still running after Ctrl-C does not keep the process alive.
process.exit(code)
