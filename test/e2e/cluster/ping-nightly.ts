// Service addresses answer ping on a real cluster of one node, also on an interface without an address, until that is turned off.
// It needs root and takes about three minutes.
import assert from "node:assert/strict"
import { buildLayer2Pool } from "../../../lab/objects.ts"
import { startCluster } from "../../dev-cluster/cluster.ts"
import { waitForService } from "../../dev-cluster/demo.ts"
import { runShellOnHost } from "../../dev-cluster/stacked.ts"
import { addClusterService, buildDemoDeployment, configureCluster, installTroupe } from "../../dev-cluster/troupe.ts"
import { countTables, createPinger, createTroupeRunner } from "./client.ts"

const cluster = await startCluster({ name: `ping${process.pid}`, nodes: 1, onProgress: console.log })
process.once("SIGINT", () => void cluster.stop().then(() => process.exit(1)))
const { client, nodes } = cluster.layout
const troupe = createTroupeRunner(cluster)
const { isPinged, waitForPing } = createPinger(cluster)

try {
  const [node] = nodes
  assert.ok(node !== undefined)
  await runShellOnHost(
    node,
    `ip link add eth1 up type veth peer name eth1 netns ${client.namespace}
    ip route add 203.0.113.0/24 dev eth1; ip route add 2001:db8:7::/64 dev eth1`,
  )
  await runShellOnHost(
    client,
    "ip address add 203.0.113.1/24 dev eth1; ip address add 2001:db8:7::1/64 dev eth1 nodad; ip link set eth1 up",
  )
  await Promise.all([installTroupe(cluster), cluster.apply([buildDemoDeployment(1)])])
  await configureCluster(cluster)
  await cluster.apply(buildLayer2Pool("bare", ["203.0.113.200/32", "2001:db8:7::200/128"]))

  const services = []
  for (const pool of ["segment", "routed", "bare"]) services.push(await addClusterService(cluster, pool, pool))
  const ips = services.flatMap(({ ipv4, ipv6 }) => [ipv4, ipv6])
  for (const ip of ips) await waitForPing(ip, true)
  const [web = ""] = ips
  assert.match((await troupe("status", `--node=${node.name}`)).out, /answered for 6 addresses/)

  await installTroupe(cluster, "--set=speaker.answerPing=false")
  for (const ip of ips) await waitForPing(ip, false)
  assert.equal(await countTables(cluster, "troupe_ping"), 0)
  await waitForService(cluster, web)
  assert.ok(await isPinged(node.address))

  await installTroupe(cluster, "--set=speaker.answerPing=true")
  await waitForPing(web, true)
  await installTroupe(cluster, "--set=speaker.connectionDraining.enabled=false")
  assert.equal(await countTables(cluster, "troupe_ping"), 0, "a table is left that no speaker can delete")
  await waitForService(cluster, web)
  const { code, out } = await troupe("status")
  assert.equal(code, 0)
  assert.match(out, /ping +not answered because the speaker lacks the capability NET_ADMIN/)
  console.log("passed")
} finally {
  await cluster.stop()
}
