// Services move to a new subnet as pools.md says, and one with three addresses goes through a power loss and two upgrades.
import assert from "node:assert/strict"
import type { Service } from "../../../kubernetes/objects.ts"
import { waitForArpReply, waitForHttpResponse, waitForRoute } from "../../../lab/actions.ts"
import { buildLabConfiguration, buildService, systemNamespace } from "../../../lab/objects.ts"
import { getServiceIps } from "../../../lab/observe.ts"
import { readRouterRoutes } from "../../../lab/router.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { startCluster } from "../../dev-cluster/cluster.ts"
import { waitForService } from "../../dev-cluster/demo.ts"
import { setFrrImage } from "../../dev-cluster/frr-image.ts"
import { runShellOnHost } from "../../dev-cluster/stacked.ts"
import { buildDemoDeployment, installTroupe, waitForSpeakers } from "../../dev-cluster/troupe.ts"
import { createTroupeRunner, holdConnections } from "./client.ts"

const say = (line: string) => console.log(`${process.uptime().toFixed(0).padStart(4)} s  ${line}`)
const cluster = await startCluster({ name: "renumber", nodes: 3, frr: true, onProgress: say })
const { client, nodes, subnets } = cluster.layout
const troupe = createTroupeRunner(cluster)

const buildResource = (kind: string, name: string, spec: object, annotations = {}) => ({
  apiVersion: "metallb.io/v1beta1",
  kind,
  metadata: { name, namespace: systemNamespace, annotations },
  spec,
})
const buildPool = (name: string, addresses: readonly string[], annotations = {}) =>
  buildResource("IPAddressPool", name, { addresses }, annotations)

/** Requests addresses for a Service, and waits until its status has them. */
async function request(name: string, main: string, ...additional: readonly string[]): Promise<void> {
  const more = `troupe.dev/additional-ips${additional.length > 0 ? `=${additional.join()}` : "-"}`
  await cluster.kubectl(["annotate", "--overwrite", "service", name, `metallb.io/loadBalancerIPs=${main}`, more])
  await pollUntil(`waiting for the addresses of ${name}`, 30_000, async () => {
    const service = JSON.parse(await cluster.kubectl(["get", "service", name, "--output=json"])) as Service
    return getServiceIps(service).join() === [main, ...additional].join()
  })
}

async function expectNoFailure(title: string, ips: readonly string[], work: () => Promise<unknown>): Promise<void> {
  const reports = await holdConnections(cluster, title, ips, work)
  assert.deepEqual(
    reports.map(({ broken, failures }) => [broken, failures]),
    ips.map(() => [0, []]),
  )
  say(`${title}: ${reports.reduce((sum, { requests }) => sum + requests, 0)} requests on new connections, none failed`)
}

async function renumber(name: string, from: string, to: string): Promise<void> {
  const [old, next] = [`${from}.200`, `${to}.201`]
  await cluster.apply([buildPool(name, [`${old}/32`]), buildService(name, name)])
  await waitForService(cluster, old)
  const node = name === "lan" && (await waitForArpReply(cluster, old))

  await expectNoFailure(`${name}, ${old} becomes additional`, [old], async () => {
    await cluster.apply([buildPool(name, [`${old}/32`, `${to}.200/30`], { "troupe.dev/exclude": old })])
    await request(name, next, old)
    await waitForService(cluster, next)
    assert.match((await troupe("diagnose", "service", name)).out, new RegExp(`it also\\s+works\\s+at\\s+${old}`))
  })
  if (node) {
    assert.equal(await waitForArpReply(cluster, old), node)
    assert.notEqual(await waitForArpReply(cluster, next), node, "the test needs addresses that different nodes win")
  }

  await expectNoFailure(`${name}, ${old} is retired`, [next], async () => {
    await request(name, next)
    await pollUntil("waiting for the old route to go", 30_000, async () =>
      (await readRouterRoutes(cluster.layout)).every(({ prefix }) => prefix !== `${old}/32`),
    )
    await cluster.apply([buildPool(name, [`${to}.200/30`], { "troupe.dev/allow-additional-ips": "true" })])
  })
}

try {
  await installTroupe(cluster, setFrrImage())
  await runShellOnHost(
    client,
    `ip route add 10.30.0.0/24 dev eth0; ip route add 203.0.113.192/26 via ${subnets.wan.router}`,
  )
  await cluster.apply([
    buildDemoDeployment(3),
    ...buildLabConfiguration(cluster.layout).filter(({ kind }) => kind === "BGPPeer"),
    buildResource("L2Advertisement", "lan", { ipAddressPools: ["lan"] }),
    buildResource("BGPAdvertisement", "wan", { ipAddressPools: ["wan"] }),
  ])
  await renumber("lan", "192.0.2", "10.30.0")
  await renumber("wan", "198.51.100", "203.0.113")

  const three = ["10.30.0.201", "203.0.113.202", "10.30.0.200"] as const
  await request("lan", ...three)
  for (const ip of three) await waitForService(cluster, ip)
  for (const words of ["get services", "status layer2", "explain service lan", "history lan"]) {
    const { out } = await troupe(...words.split(" "))
    for (const ip of words.startsWith("status") ? [three[0], three[2]] : three) assert.ok(out.includes(ip), words)
  }

  const victim = await waitForArpReply(cluster, three[2])
  await cluster.powerOff(victim)
  const others = nodes.flatMap(({ name }) => (name === victim ? [] : name))
  await waitForRoute(cluster, `${three[1]}/32`, others, 300_000)
  for (const ip of three) await waitForHttpResponse(cluster, ip, 120_000)
  await cluster.powerOn(victim)
  await waitForSpeakers(cluster)
  await waitForRoute(cluster, `${three[1]}/32`, [...others, victim].sort(), 120_000)
  for (const ip of three) await waitForService(cluster, ip)
  say(`all three addresses answer after ${victim} has lost power`)

  const upgrade = (...values: readonly string[]) =>
    installTroupe(cluster, "--reset-then-reuse-values", ...values.map((value) => `--set=${value}`))
  await expectNoFailure("an upgrade", three, () =>
    upgrade("speaker.podAnnotations.v=next", "controller.podAnnotations.v=next"),
  )
  await upgrade("speaker.frr.enabled=true")
  await waitForRoute(cluster, `${three[1]}/32`, [...others, victim].sort(), 120_000)
  for (const ip of three) await waitForService(cluster, ip)
  assert.equal((await troupe("status", "--wait")).code, 0)
  say("all three addresses answer with FRR")
} finally {
  await cluster.stop()
}
