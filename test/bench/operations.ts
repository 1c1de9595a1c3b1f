// A month of a cluster's life in minutes: upgrade, roll-out, crash, pauses, carrier flap, API server restart, three kinds of reboot, and a
// power loss. Counts what a client with open connections sees, for layer 2 and BGP at the same time. docs/reference/comparison.md has the
// method. Needs the prerequisites of `npm run cluster` and Debian's `conntrack` and `nginx-light`. One run of one program takes about 6 minutes:
//
//     node test/bench/operations.ts [--runs 1] [--programs troupe,no-draining,metallb] [--metallb DIRECTORY] [--logs DIRECTORY]
//         [--events upgrade,local-roll-out,crash,pause,long-pause,flap,api-restart,troupe-drain,drain,reboot,shutdown,killall,power-loss,ingress-roll-out]
//
// `no-draining` is Troupe without connection draining. MetalLB is measured only with `--metallb`, a folder with its `controller` and `speaker`. It also needs
// Debian's `frr`. `--logs` keeps the first failures of each event and the logs of the speakers.
import fs from "node:fs"
import { setTimeout } from "node:timers/promises"
import type { TrafficReport } from "../../command/admin/chaos/traffic.ts"
import { formatTable } from "../../command/admin/table.ts"
import type { DevCluster } from "../dev-cluster/cluster.ts"
import { addClusterService, buildDemoDeployment, configureCluster } from "../dev-cluster/troupe.ts"
import * as actions from "../../lab/actions.ts"
import { createNamespaceClient } from "../../lab/client.ts"
import { setNeighborTimers } from "../../lab/network.ts"
import { systemNamespace } from "../../lab/objects.ts"
import { readKernelNextHops } from "../../lab/router.ts"
import { trafficInNamespace } from "../../command/admin/chaos/namespace.ts"
import { pollUntil } from "../../lab/wait.ts"
import { median } from "./bgp/statistics.ts"
import { events, type Site, waitForSpeaker } from "./operations/events.ts"
import { formatIngressTable, type IngressResult, measureIngress } from "./operations/ingress.ts"
import { type Balancer, metallb, troupe } from "./operations/programs.ts"
import { exitWithUsageError, parseBenchOptions } from "./support/arguments.ts"
import { onClusters } from "./support/cluster.ts"

const ingressEvent = "ingress-roll-out"
const options = parseBenchOptions({
  runs: 1,
  programs: ["troupe", "no-draining", "metallb"],
  metallb: "",
  logs: "",
  events: [...Object.keys(events), ingressEvent],
})
const programs = options.programs.filter((name) => name !== "metallb" || options.metallb !== "")
if (programs.length === 0) exitWithUsageError("--programs metallb needs --metallb DIRECTORY")
const nodeEvents = options.events.filter((event) => event !== ingressEvent)

const protocols = ["layer 2", "layer 2, IPv6", "BGP"]
/** How long the client goes on after the recovery, to see late effects such as a second move. */
const afterMs = 5_000
const results: { event: string; protocol: string; program: string; report: TrafficReport }[] = []
const ingressResults: IngressResult[] = []

/** A site, and one address for each of `protocols`. */
interface Services extends Site {
  readonly ips: readonly [string, string, string]
  /** The same for Services with `externalTrafficPolicy: Local`. */
  readonly localIps: readonly string[]
}

async function addLocalServices(cluster: DevCluster): Promise<readonly string[]> {
  await cluster.apply([buildDemoDeployment(2, { name: "local", graceSeconds: 5, movesPods: true })])
  const web = await addClusterService(cluster, "local-web")
  const shop = await addClusterService(cluster, "local-shop", "routed")
  const patch = JSON.stringify({ spec: { selector: { app: "local" }, externalTrafficPolicy: "Local" } })
  await cluster.kubectl(["patch", "service", "local-web", "local-shop", "--patch", patch])
  await cluster.kubectl(["rollout", "status", "deployment/local"])
  return [web.ipv4, web.ipv6, shop.ipv4]
}

async function prepare(cluster: DevCluster, balancer: Balancer): Promise<Services> {
  await setNeighborTimers(cluster.layout.client, "linux")
  // Without a CPU request, the Pods would starve whenever their kubelet is busy.
  await Promise.all([balancer.install(cluster), cluster.apply([buildDemoDeployment(3)])])
  await configureCluster(cluster)
  const web = await addClusterService(cluster, "web")
  const shop = await addClusterService(cluster, "shop", "routed")
  const node = await actions.waitForArpReply(cluster, web.ipv4, { limitMs: 60_000 })
  // A Pod that dies with its node breaks connections whatever the load balancer does. test/bench/dead-node.ts measures that.
  await cluster.kubectl(["cordon", node])
  await cluster.kubectl(["delete", "pods", `--field-selector=spec.nodeName=${node}`])
  await cluster.kubectl(["scale", "deployment/hello", "--replicas=2"])
  await cluster.kubectl(["rollout", "status", "deployment/hello"])
  await cluster.kubectl(["uncordon", node])
  const localIps = await addLocalServices(cluster)
  const services = { cluster, balancer, node, localIps, ips: [web.ipv4, web.ipv6, shop.ipv4] } as const
  for (const ip of services.ips) await actions.waitForHttpResponse(cluster, ip, 60_000)
  await waitForRecovery(services)
  return services
}

/** Waits until the client and the router use the node again. It only reads their tables, so it does not help them. */
async function waitForRecovery(services: Services): Promise<void> {
  const { cluster, node, ips } = services
  const client = createNamespaceClient(cluster.layout)
  await waitForSpeaker(services)
  const hasAllHops = async () => (await readKernelNextHops(cluster.layout, `${ips[2]}/32`)).length === 3
  await pollUntil("waiting for the router to have three next hops", 180_000, hasAllHops, 500)
  for (const ip of ips.slice(0, 2)) {
    const isBack = async () => cluster.macs.get((await client.getLearnedMac(ip)) ?? "") === node
    await pollUntil(`waiting for ${ip} to be on ${node}`, 180_000, isBack, 500)
  }
}

async function measure(services: Services, program: string, event: string): Promise<void> {
  const { cluster, node } = services
  const ips = event === "local-roll-out" ? services.localIps : services.ips
  // A node that booted may have had requests before kube-proxy's rules. For two minutes, their source ports would fail in later events.
  await cluster.inNode(node, "conntrack", ["--delete", "--reply-src", services.ips[2]])
  // A node sends no reset for a port that it remembers from the previous event, which in real life is hours ago.
  for (const { name } of cluster.layout.nodes)
    await cluster.inNode(name, "conntrack", ["--delete", "--proto", "tcp", "--state", "TIME_WAIT"])
  const traffic = await trafficInNamespace(cluster.layout.client.namespace)(ips.map((ip) => ({ ip, port: 80 })))
  await setTimeout(1_000)
  const startMs = Date.now()
  await events[event as keyof typeof events](services)
  await waitForRecovery(services)
  await setTimeout(afterMs)
  // An address may have left the node only now.
  await waitForRecovery(services)
  const reports = await traffic.stop()
  for (const [i, report] of reports.entries()) results.push({ event, protocol: protocols[i] ?? "", program, report })
  const cells = reports.map((report, i) => `${protocols[i]}: ${formatCell([report])}`)
  console.log(`${program}, ${event} (${Math.round((Date.now() - startMs) / 1000)} s): ${cells.join("; ")}`)
  if (options.logs !== "") await keepLogs(cluster, `${program}-${event}-${startMs}`, reports)
}

async function keepLogs(cluster: DevCluster, name: string, reports: readonly TrafficReport[]): Promise<void> {
  const speakers = ["--namespace", systemNamespace, "--selector=app.kubernetes.io/component=speaker"]
  const logs = await cluster.kubectl(["logs", ...speakers, "--prefix", "--tail=300"]).catch(String)
  fs.mkdirSync(options.logs, { recursive: true })
  fs.writeFileSync(`${options.logs}/${name}.json`, JSON.stringify(reports))
  fs.writeFileSync(`${options.logs}/${name}.log`, logs)
}

/** Reduces the values of one figure in all runs to one. */
type Summary = (values: readonly number[]) => number
const worst: Summary = (values) => Math.max(...values)

function formatCell(reports: readonly TrafficReport[], summarize = worst): string {
  if (reports.length === 0) return "-"
  const figure = (key: "broken" | "failed" | "longestGapMs") => summarize(reports.map((one) => one[key] ?? Number.NaN))
  const resetsMs = reports.flatMap(({ slowestResetMs }) => slowestResetMs ?? [])
  const reset = !(figure("broken") > 0) ? "" : ` (${(summarize(resetsMs) / 1000).toFixed(1)} s)`
  return `${figure("broken")}${reset} / ${figure("failed")} / ${(figure("longestGapMs") / 1000).toFixed(2)} s`
}

function printTable(title: string, summarize: Summary): void {
  const columns = protocols.flatMap((protocol) => programs.map((program) => ({ protocol, program })))
  const rows = nodeEvents.map((event) => [
    event,
    ...columns.map(({ protocol, program }) => {
      const runs = results.filter((one) => one.event === event && one.protocol === protocol && one.program === program)
      return formatCell(
        runs.map(({ report }) => report),
        summarize,
      )
    }),
  ])
  const titles = (["protocol", "program"] as const).map((key) => ["", ...columns.map((column) => column[key])])
  const caption = "Broken connections (longest wait for the reset) / failed new connections / longest gap"
  if (rows.length > 0) console.log(`\n${caption}, ${title} of all runs:\n${formatTable([...titles, ...rows])}`)
  if (ingressResults.length === 0) return
  console.log(
    `\nnginx rolls out. New connections fail for / cut downloads / failed keep-alive requests, ${title} of all runs:`,
  )
  console.log(formatIngressTable(ingressResults, protocols, summarize))
}

let isDone = true
for (const program of programs) {
  const isMetallb = program === "metallb"
  const needs = { conntrack: "conntrack", nginx: "nginx-light", ...(isMetallb && { vtysh: "frr" }) }
  isDone &&= await onClusters({ names: ["operations"], frr: isMetallb, needs }, async (clusters) => {
    for (const cluster of clusters) {
      const services = await prepare(cluster, isMetallb ? metallb(options.metallb) : troupe(program !== "no-draining"))
      for (let run = 0; run < options.runs; run++)
        for (const event of nodeEvents) await measure(services, program, event)
      // Its Pods run on each node, so it comes last.
      if (options.events.includes(ingressEvent))
        ingressResults.push(...(await measureIngress(cluster, program, options.runs)))
    }
  })
}
printTable("the median", median)
printTable("the worst", worst)
process.exit(isDone ? 0 : 1)
