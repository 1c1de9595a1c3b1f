// Takes connection draining through its life on a real cluster, with kube-proxy's nftables mode, while a client holds
// connections open: on, a drain, an upgrade, chaos, off, and the uninstall.
import assert from "node:assert/strict"
import { setTimeout } from "node:timers/promises"
import { startCluster } from "../../dev-cluster/cluster.ts"
import { waitForService } from "../../dev-cluster/demo.ts"
import { listDenied } from "../../dev-cluster/firewall.ts"
import {
  addClusterService,
  buildDemoDeployment,
  configureCluster,
  installTroupe,
  restartSpeakers,
} from "../../dev-cluster/troupe.ts"
import { waitForArpReply, waitForEcmpRoute } from "../../../lab/actions.ts"
import { setNeighborTimers } from "../../../lab/network.ts"
import { systemNamespace } from "../../../lab/objects.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { countTables, createTroupeRunner, holdConnections } from "./client.ts"

const stopped = new AbortController()
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => stopped.abort())
const name = `draining${process.pid}`
const cluster = await startCluster({ name, proxyMode: "nftables", onProgress: console.log, stopped: stopped.signal })
const { client, nodes } = cluster.layout

const run = createTroupeRunner(cluster)

const turn = (isOn: boolean | "by default") =>
  installTroupe(
    cluster,
    "--set=chaos.enabled=true",
    ...(isOn === "by default" ? [] : [`--set=speaker.connectionDraining.enabled=${isOn}`]),
  )
const waitForActive = () =>
  pollUntil("waiting for connection draining", 60_000, async () => {
    const { out } = await run("status")
    return out.match(/ yes$/gm)?.length === nodes.length && !out.includes("connection draining")
  })

async function holding(title: string, ips: readonly string[], work: () => Promise<unknown>): Promise<void> {
  const reports = await holdConnections(cluster, title, ips, work)
  assert.deepEqual(
    reports.flatMap(({ failures }) => failures),
    [],
  )
  stopped.signal.throwIfAborted()
}

try {
  await setNeighborTimers(client, "linux")
  await Promise.all([turn(false), cluster.apply([buildDemoDeployment(nodes.length)])])
  await configureCluster(cluster)
  const web = await addClusterService(cluster, "web")
  const shop = await addClusterService(cluster, "shop", "routed")
  const ips = [web.ipv4, web.ipv6, shop.ipv4, shop.ipv6]
  for (const prefix of [`${shop.ipv4}/32`, `${shop.ipv6}/128`])
    await waitForEcmpRoute(
      cluster,
      prefix,
      nodes.map((node) => node.name),
    )
  for (const ip of ips) await waitForService(cluster, ip)
  const leader = await waitForArpReply(cluster, web.ipv4)
  assert.equal(await countTables(cluster), 0)

  await holding("on, a drain, an upgrade, chaos and an undrain", ips, async () => {
    await turn("by default")
    await waitForActive()
    const { code, out } = await run("drain", leader, "--wait", "--timeout=5s")
    assert.equal(code, 0, "connections fail a drain only if somebody has asked for draining")
    assert.match(out, /\d\d connections would break/)
    await restartSpeakers(cluster)
    assert.equal((await run("chaos", "web", "shop", "--namespace=default", "--duration=30s")).code, 0)
    assert.equal((await run("undrain", leader, "--wait")).code, 0)
    await waitForActive()
  })
  await run("status", `--node=${leader}`)
  assert.equal((await run("diagnose", "web")).code, 0)
  assert.equal((await run("drain", leader, "--wait")).code, 0)
  assert.equal((await run("undrain", leader, "--wait")).code, 0)
  await setTimeout(5_000)

  await holding("off", ips, () => turn(false))
  assert.equal(await countTables(cluster), 0, "a table is left after the feature was turned off")

  await turn(true)
  await waitForActive()
  assert.equal(await countTables(cluster), 2 * nodes.length)
  await cluster.helm(["uninstall", "metallb", `--namespace=${systemNamespace}`])
  await pollUntil(
    "waiting for the uninstall to remove the tables",
    60_000,
    async () => (await countTables(cluster)) === 0,
  )
  assert.deepEqual(await listDenied(cluster.layout), [])
  console.log("passed")
} finally {
  await cluster.stop()
}
