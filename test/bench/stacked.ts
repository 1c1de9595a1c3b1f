// Three nodes each run etcd and the control plane, and the announcing node loses its power. Counts the failed requests with
// `fence`, by the other role that the node had. Needs Debian's `conntrack` and `etcd-client`. A run takes some two minutes:
//
//     node test/bench/stacked.ts [--runs 5] [--seconds 60] [--roles api-server,etcd,manager,controller]
//
// `api-server`: the API server of all surviving speakers and controllers. The other roles are the leaders of etcd,
// kube-controller-manager and Troupe's controller. Each run prints the roles that the node really had, and the controllers' log.
import { setTimeout } from "node:timers/promises"
import type { DevCluster } from "../dev-cluster/cluster.ts"
import { routeApiTraffic, runShellOnHost, stackedPackages } from "../dev-cluster/stacked.ts"
import { addClusterService, installTroupe } from "../dev-cluster/troupe.ts"
import { waitForArpReply } from "../../lab/actions.ts"
import type { Host } from "../../lab/layout.ts"
import { pollUntil } from "../../lab/wait.ts"
import { lose, restore } from "./dead-node/loss.ts"
import { Results } from "./dead-node/results.ts"
import { apiServersOf, findLeaders, moveEtcdLeader, moveManagerAway, pinApiServer } from "./dead-node/roles.ts"
import { parseBenchOptions } from "./support/arguments.ts"
import { addWeb, onClusters } from "./support/cluster.ts"

const options = parseBenchOptions({ runs: 5, seconds: 60, roles: ["api-server", "etcd", "manager", "controller"] })
const results = new Results()

/** Picks a node, and gives it this role and no other. */
async function prepare(cluster: DevCluster, role: string) {
  const { layout } = cluster
  const leaders = await pollUntil(
    "waiting for the leaders",
    60_000,
    () => findLeaders(cluster).catch(() => undefined),
    1_000,
  )
  const fits = (leader: keyof typeof leaders, { name }: Host) => (leaders[leader] === name) === (role === leader)
  const candidates = layout.nodes.filter((node) => fits("controller", node))
  const victim = candidates.find((node) => fits("manager", node)) ?? candidates[0]
  const survivors = layout.nodes.filter((node) => node !== victim)
  if (victim === undefined || survivors[0] === undefined) throw new Error("no controller leads")
  const unpins = await Promise.all(survivors.map((node) => pinApiServer(node, role === "api-server" ? victim : node)))
  await routeApiTraffic(layout, layout.controlPlane, survivors[0])
  if (!fits("etcd", victim)) await moveEtcdLeader(cluster, role === "etcd" ? victim : survivors[0])
  if (!fits("manager", victim)) await moveManagerAway(cluster, role === "manager" ? survivors : [victim])
  return { victim, survivors, unpins }
}

async function measure(cluster: DevCluster, role: string, ipByNode: ReadonlyMap<string, string>) {
  const { victim, survivors, unpins } = await prepare(cluster, role)
  const ip = ipByNode.get(victim.name) ?? ""
  const lost = Promise.withResolvers<number>()
  let actualRoles: string[] = []
  async function choose() {
    await pollUntil(
      `waiting for ${victim.name} to announce ${ip}`,
      60_000,
      async () => (await waitForArpReply(cluster, ip)) === victim.name,
      500,
    )
    actualRoles = Object.entries(await findLeaders(cluster)).flatMap(([name, node]) =>
      node === victim.name ? [name] : [],
    )
    for (const unpin of unpins) await unpin()
    if ((await Promise.all(survivors.map(apiServersOf))).flat().includes(victim.address)) actualRoles.push("api-server")
    for (const node of survivors)
      void printFirstUpdate(node, await countUpdates(node), lost.promise).catch(console.error)
    return { node: victim.name, loses: "power", onLoss: () => lost.resolve(Date.now()) }
  }
  const { loss, outcomes } = await lose(cluster, choose, [ip], options.seconds)
  for (const node of survivors) await printControllerLog(cluster, node, await lost.promise)
  for (const outcome of outcomes) results.add(actualRoles.join(" + ") || "no role", outcome)
  return () => restore(cluster, loss, ip)
}

const countUpdates = (node: Host) =>
  runShellOnHost(node, "curl --silent 127.0.0.1:17472/metrics | grep ^metallb_k8s_client_updates_total")

/** Prints an upper bound for the time that a speaker's watches were stalled: it includes the time until the EndpointSlices change. */
async function printFirstUpdate(node: Host, countBefore: string, lost: Promise<number>): Promise<void> {
  const lostMs = await lost
  // Scrapes cost CPU time, so none runs while the speakers detect the failure.
  await setTimeout(1_000)
  await pollUntil("waiting for a watch event", 60_000, async () => (await countUpdates(node)) !== countBefore, 250)
  console.log(`  ${Date.now() - lostMs} ms: the speaker of ${node.name} has received a watch event`)
}

async function printControllerLog(cluster: DevCluster, { name }: Host, lostMs: number): Promise<void> {
  const { out } = await cluster.inNode(name, "sh", ["-c", "cat /var/log/pods/*/controller/*.log"])
  for (const [, time = "", line = ""] of out.matchAll(/^(\S+) \w+ F (\{.*\})$/gm)) {
    const { msg, reason = "" } = JSON.parse(line) as { msg: string; reason?: string }
    const afterMs = Date.parse(time) - lostMs
    if (afterMs >= 0 && afterMs < 12_000) console.log(`  ${afterMs} ms: controller on ${name}: ${msg} (${reason})`)
  }
}

/** On a busy machine, a step that prepares a run can time out. That should not end the series. */
async function retry<T>(step: () => Promise<T>, attempts = 4): Promise<T> {
  try {
    return await step()
  } catch (error) {
    if (attempts === 1) throw error
    console.error(`retrying after: ${String(error)}`)
    return retry(step, attempts - 1)
  }
}

async function measureAll(cluster: DevCluster): Promise<void> {
  await retry(() => installTroupe(cluster, "--set", "controller.deadNodes=fence"))
  const web = await retry(() => addWeb(cluster))
  const ipByNode = new Map([[await waitForArpReply(cluster, web), web]])
  for (let i = 0; ipByNode.size < cluster.layout.nodes.length; i++) {
    const { ipv4 } = await addClusterService(cluster, `web-${i}`)
    ipByNode.set(await waitForArpReply(cluster, ipv4), ipv4)
  }
  let restoreNode = async () => {}
  for (let run = 0; run < options.runs; run++)
    for (const role of options.roles) {
      await retry(restoreNode)
      restoreNode = await retry(() => measure(cluster, role, ipByNode))
    }
}

const needs = { ...stackedPackages, etcdctl: "etcd-client" }
const isDone = await onClusters({ names: ["stacked"], stacked: true, needs }, (all) => Promise.all(all.map(measureAll)))
results.print()
process.exit(isDone ? 0 : 1)
