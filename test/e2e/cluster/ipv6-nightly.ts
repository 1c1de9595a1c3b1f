// An install, an upgrade and a failover in a cluster without IPv4, whose CA is an intermediate.
import assert from "node:assert/strict"
import { waitForArpReply, waitForEcmpRoute, waitForHttpResponse, waitForNodeReply } from "../../../lab/actions.ts"
import { setNeighborTimers } from "../../../lab/network.ts"
import { buildLabConfiguration, buildService, systemNamespace } from "../../../lab/objects.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { startCluster } from "../../dev-cluster/cluster.ts"
import { waitForService } from "../../dev-cluster/demo.ts"
import { listDenied } from "../../dev-cluster/firewall.ts"
import { runShellOnHost } from "../../dev-cluster/stacked.ts"
import { buildDemoDeployment, installTroupe, runTroupe } from "../../dev-cluster/troupe.ts"
import { createTroupeRunner, holdConnections } from "./client.ts"

const cluster = await startCluster({ name: `six${process.pid}`, isIpv6Only: true, onProgress: console.log })
process.once("SIGINT", () => void cluster.stop().then(() => process.exit(1)))
const { client, controlPlane, nodes, router } = cluster.layout
const names = nodes.map(({ name }) => name)
const inSystem = `--namespace=${systemNamespace}`
const run = createTroupeRunner(cluster)

async function addService(name: string, pool?: string): Promise<string> {
  await cluster.apply([buildService(name, pool)])
  const read = () => cluster.kubectl(["get", "service", name, "--output=jsonpath={.status.loadBalancer.ingress[*].ip}"])
  return pollUntil(`waiting for an address for Service ${name}`, 30_000, async () => (await read()) || undefined)
}

/** Calls each Pod's metrics port as Prometheus does, but without a token. */
async function checkMetricsPorts(): Promise<void> {
  const addresses = await cluster.kubectl([inSystem, "get", "pods", "--output=jsonpath={.items[*].status.podIP}"])
  for (const address of addresses.split(" ")) {
    const curl = `curl --noproxy '*' -gks -o /dev/null -w '%{http_code}' 'https://[${address}]:9120/metrics'`
    assert.equal(await runShellOnHost(controlPlane, curl), "401")
  }
}

async function checkCommands(): Promise<void> {
  for (const args of [
    ["status", "--wait"],
    ["diagnose", "web"],
    ["diagnose", "shop"],
  ])
    assert.equal((await run(...args)).code, 0)
  // In a Pod, the command connects with the ServiceAccount.
  assert.match(await runTroupe(cluster, "get", "services", "--all-namespaces"), /shop/)
}

try {
  for (const node of nodes) assert.equal(await runShellOnHost(node, "ip -4 address show scope global"), "")
  await setNeighborTimers(client, "linux")
  await Promise.all([installTroupe(cluster), cluster.apply([buildDemoDeployment(names.length, { movesPods: true })])])
  await cluster.apply(buildLabConfiguration({ ...cluster.layout, router: { ...router, address: router.address6 } }))
  const web = await addService("web")
  const shop = await addService("shop", "routed")
  await waitForEcmpRoute(cluster, `${shop}/128`, names)
  await cluster.kubectl(["rollout", "status", "deployment/hello"])
  for (const ip of [web, shop]) await waitForService(cluster, ip)
  await checkMetricsPorts()
  await checkCommands()
  const logs = await cluster.kubectl([inSystem, "logs", "--selector=component", "--tail=-1"])
  assert.match(logs, /Troupe speaker starting/)
  assert.equal(logs.match(/^.*"level":"(warn|error)".*$/gm), null)

  const leader = await waitForArpReply(cluster, web)
  // The new log level replaces each Pod.
  const upgrade = () => installTroupe(cluster, "--set=speaker.logLevel=debug,controller.logLevel=debug")
  for (const { broken } of await holdConnections(cluster, "an upgrade", [web, shop], upgrade)) assert.equal(broken, 0)
  await waitForNodeReply(cluster, web, leader)
  assert.deepEqual(await listDenied(cluster.layout), [])

  await cluster.powerOff(leader)
  console.log(`${web} has moved from ${leader} to ${await waitForArpReply(cluster, web, { not: leader })}`)
  for (const ip of [web, shop]) await waitForHttpResponse(cluster, ip, 60_000)
  console.log("passed")
} finally {
  await cluster.stop()
}
