// Measures how many of 600 requests fail when a node of a real cluster loses power with one of a Service's Pods. Troupe has the
// defaults of its chart. Each loss is seen by several clients at once, one for each row. Needs the prerequisites of
// `npm run cluster` and Debian's `conntrack`. A run takes two minutes:
//
//     node test/bench/dead-pods.ts [--runs 5] [--clusters bfd,no-bfd,two-nodes,reboot,forwarding,metallb]
//                                                    [--metallb DIRECTORY]
//
// With `reboot`, the power returns after 12 s. With `forwarding`, the node only stops forwarding, and the count starts 25 s later.
// `no-bfd` has kube-proxy in nftables mode. MetalLB is measured only with `--metallb`, a folder with its `controller` and
// `speaker`. The exit code is 1 if a median of Troupe is above its limit.
import { waitForArpReply } from "../../lab/actions.ts"
import { buildCustomResource, systemNamespace } from "../../lab/objects.ts"
import { defineRouterProgram, readKernelNextHops } from "../../lab/router.ts"
import { pollUntil } from "../../lab/wait.ts"
import type { Service } from "../../kubernetes/objects.ts"
import type { DevCluster } from "../dev-cluster/cluster.ts"
import { waitForAllBackends } from "../dev-cluster/demo.ts"
import { addClusterService, buildDemoDeployment, configureCluster } from "../dev-cluster/troupe.ts"
import { runShellOnHost } from "../dev-cluster/stacked.ts"
import { lose, restore, type Target } from "./dead-node/loss.ts"
import { Results } from "./dead-node/results.ts"
import { metallb, troupe } from "./operations/programs.ts"
import { parseBenchOptions } from "./support/arguments.ts"
import { onClusters } from "./support/cluster.ts"

const options = parseBenchOptions({
  runs: 5,
  clusters: ["bfd", "no-bfd", "two-nodes", "reboot", "forwarding", "metallb"],
  metallb: "",
})

interface Row {
  readonly name: string
  readonly target: Target | (() => Promise<Target>)
  readonly maxFailed: number
  readonly maxSeconds: number
}

const results = new Results()
const overLimit: string[] = []

/** Adds Services until one has the wanted leader, and returns its address. */
async function addService(
  cluster: DevCluster,
  name: string,
  isWanted: (leader: string) => boolean,
  spec?: Service["spec"],
) {
  for (let attempt = 1; ; attempt++) {
    const { ipv4 } = await addClusterService(cluster, `${name}-${attempt}`, undefined, spec)
    if (isWanted(await waitForArpReply(cluster, ipv4))) return ipv4
  }
}

/** Returns a client whose affinity is with the node's Pod. */
async function bindClient({ layout }: DevCluster, ip: string, node: string): Promise<Target> {
  for (let host = 1; host < 255; host++) {
    const from = `10.9.0.${host}`
    const ask = `curl --silent --noproxy '*' --max-time 2 --interface ${from} http://${ip}/ || true`
    if ((await runShellOnHost(layout.client, ask)).trim() === node) return { ip, from }
  }
  throw new Error(`No client got the Pod of ${node}.`)
}

async function turnOnBfd(cluster: DevCluster): Promise<void> {
  await cluster.processes.kill("router")
  cluster.processes.start(defineRouterProgram(cluster.layout, 300))
  await cluster.apply([buildCustomResource("v1beta1", "BFDProfile", "default", {})])
  const patch = JSON.stringify({ spec: { bfdProfile: "default" } })
  await cluster.kubectl([
    "patch",
    "bgppeer",
    "router",
    "--namespace",
    systemNamespace,
    "--type=merge",
    "--patch",
    patch,
  ])
}

async function measure(cluster: DevCluster, shape: string): Promise<void> {
  const { nodes } = cluster.layout
  await (shape === "metallb" ? metallb(options.metallb, "native") : troupe(true)).install(cluster)
  await cluster.kubectl(["label", "nodes", "--all", "topology.kubernetes.io/zone=one"])
  await cluster.apply([buildDemoDeployment(nodes.length)])
  await configureCluster(cluster, { gracefulRestart: false, hasRouter: shape.endsWith("bfd") })
  if (shape === "bfd") await turnOnBfd(cluster)
  await runShellOnHost(cluster.layout.client, "ip route add local 10.9.0.0/16 dev lo")
  for (const host of nodes) await runShellOnHost(host, `ip route add 10.9.0.0/16 via ${cluster.layout.client.address}`)

  const ports = ["TCP", "UDP"].map((protocol) => ({ name: protocol.toLowerCase(), protocol, port: 80 }))
  const web = await addClusterService(cluster, "web", undefined, { ports })
  await waitForAllBackends(cluster, web.ipv4)
  const node = await waitForArpReply(cluster, web.ipv4)
  const row = (name: string, target: Row["target"], maxFailed = 15, maxSeconds = 4): Row => ({
    name: `${shape}: ${name}`,
    target,
    maxFailed,
    maxSeconds,
  })
  const rows = [
    row("announcing node", web.ipv4),
    row("announcing node, IPv6", web.ipv6),
    row("announcing node, UDP", { ip: web.ipv4, protocol: "udp" }, 25, 60),
    row("another node", await addService(cluster, "other", (leader) => leader !== node)),
  ]
  // The Pod is avoided all the time, so these show what new clients pay.
  if (shape === "forwarding")
    rows.push(
      row("a new client for each request", { ip: web.ipv4, from: "10.9.*.*" }),
      row("the same, UDP", { ip: web.ipv4, protocol: "udp", from: "10.9.*.*" }, 300, 60),
    )
  const routed = shape.endsWith("bfd") ? (await addClusterService(cluster, "routed", "routed")).ipv4 : undefined
  if (routed !== undefined) {
    const hinted = await addService(cluster, "hinted", (leader) => leader === node, {
      trafficDistribution: "PreferClose",
    })
    const sticky = await addService(cluster, "sticky", (leader) => leader !== node, { sessionAffinity: "ClientIP" })
    rows.push(
      row("a new client for each request", { ip: web.ipv4, from: "10.9.*.*" }),
      row("affinity", () => bindClient(cluster, sticky, node)),
    )
    rows.push(row("topology hints", hinted), shape === "bfd" ? row("BGP", routed) : row("BGP", routed, 50, 10))
  }

  async function choose() {
    const hasAllRoutes = async () =>
      routed === undefined || (await readKernelNextHops(cluster.layout, routed)).length === nodes.length
    await pollUntil("waiting for a route through each node", 120_000, hasAllRoutes, 1_000)
    // A node that has just booted is the last resort for a while.
    const isLeader = async () => (await waitForArpReply(cluster, web.ipv4)) === node
    await pollUntil(`waiting for ${node} to announce`, 180_000, isLeader, 1_000)
    return { node, loses: ["reboot", "forwarding"].includes(shape) ? shape : "power" }
  }
  for (let run = 1; run <= options.runs; run++) {
    const targets = await Array.fromAsync(rows, ({ target }) => (typeof target === "function" ? target() : target))
    const fromMs = shape === "forwarding" ? 25_000 : 0
    const { loss, outcomes } = await lose(cluster, choose, targets, 60, fromMs)
    for (const [index, outcome] of outcomes.entries()) results.add(rows[index]?.name ?? "", outcome)
    if (run < options.runs) await restore(cluster, loss, web.ipv4)
  }
  for (const { name, maxFailed, maxSeconds } of shape === "metallb" ? [] : rows) {
    const { failed, lastSeconds } = results.getMedians(name)
    if (failed > maxFailed || lastSeconds > maxSeconds)
      overLimit.push(`${name}: over ${maxFailed} requests or ${maxSeconds} s`)
  }
}

let isDone = true
for (const shape of options.clusters.filter((name) => name !== "metallb" || options.metallb !== ""))
  isDone &&= await onClusters(
    {
      names: ["pods"],
      nodes: shape === "two-nodes" ? 2 : 3,
      proxyMode: shape === "no-bfd" ? "nftables" : "iptables",
      needs: { conntrack: "conntrack" },
    },
    ([cluster]) => measure(cluster as DevCluster, shape),
  )
results.print()
for (const line of overLimit) console.error(line)
// After an interrupt, do not wait for running measurements.
process.exit(isDone && overLimit.length === 0 ? 0 : 1)
