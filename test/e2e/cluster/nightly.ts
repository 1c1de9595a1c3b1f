// Two slow events on a real cluster: a node boots with its Pod routes late, and the speakers are replaced while the router
// accepts sessions late. `node test/e2e/cluster/nightly.ts` needs root and takes about five minutes.
import assert from "node:assert/strict"
import { setTimeout as sleep } from "node:timers/promises"
import { startCluster } from "../../dev-cluster/cluster.ts"
import { waitForAllBackends } from "../../dev-cluster/demo.ts"
import { setPodRoutes } from "../../dev-cluster/network.ts"
import { startPollingClient } from "../../dev-cluster/polling-client.ts"
import { addClusterService, buildDemoDeployment, installTroupe, restartSpeakers } from "../../dev-cluster/troupe.ts"
import { waitForArpReply, waitForEcmpRoute, waitForNodeReply, waitForRoute } from "../../../lab/actions.ts"
import type { Host } from "../../../lab/layout.ts"
import { buildLabConfiguration } from "../../../lab/objects.ts"
import { readKernelNextHops } from "../../../lab/router.ts"
import { runProgram } from "../../../lab/run.ts"
import { pollUntil } from "../../../lab/wait.ts"

const log = (line: string) => console.log(`${(performance.now() / 1000).toFixed(0).padStart(4)} s  ${line}`)
const cluster = await startCluster({ name: `late${process.pid}`, onProgress: log })
process.once("SIGINT", () => void cluster.stop().then(() => process.exit(1)))
const { layout } = cluster
const names = layout.nodes.map(({ name }) => name)

/** Fails if a request to one of the addresses fails during `work`. */
async function expectNoLoss(ips: readonly string[], work: () => Promise<void>): Promise<void> {
  const clients = ips.map((ip) => startPollingClient(layout.client.namespace, ip))
  try {
    await pollUntil("waiting for the first answers", 30_000, async () => clients.every(({ results }) => results[0]))
    await work()
  } finally {
    for (const client of clients) await client.stop()
    for (const client of clients) log(client.summary())
  }
  assert.deepEqual(
    clients.flatMap((client) => client.failed()),
    [],
  )
}

async function bootLate(web: string, shop: string): Promise<void> {
  const leader = await waitForArpReply(cluster, web)
  const host = layout.nodes.find(({ name }) => name === leader)
  assert(host)
  const others = layout.nodes.filter((node) => node !== host)

  await cluster.kubectl(["cordon", leader])
  await cluster.kubectl(["delete", "pods", "--selector=app=hello", `--field-selector=spec.nodeName=${leader}`])
  await cluster.powerOff(leader)
  await setPodRoutes(layout, host, "del")
  await waitForArpReply(cluster, web, { not: leader })
  await waitForEcmpRoute(
    cluster,
    `${shop}/32`,
    others.map(({ name }) => name),
  )

  await expectNoLoss([web, shop], async () => {
    await cluster.powerOn(leader)
    await waitForRoute(cluster, `${shop}/32`, names, 120_000)
    log(`${leader} has booted and advertises its route, but reaches no Pod`)
    for (const untilMs = performance.now() + 20_000; performance.now() < untilMs; await sleep(1_000)) {
      assert(!(await readKernelNextHops(layout, `${shop}/32`)).includes(host.address))
      assert.notEqual(await waitForArpReply(cluster, web), leader)
    }

    await setPodRoutes(layout, host, "add")
    await waitForEcmpRoute(cluster, `${shop}/32`, names)
    await waitForNodeReply(cluster, web, leader)
    log(`${leader} has its Pod routes, and serves both addresses again`)
    await sleep(3_000)
  })
}

async function rollOutLate(shop: string): Promise<void> {
  const readHops = () => readKernelNextHops(layout, `${shop}/32`)
  const birdc = (verb: string, { name }: Host) =>
    runProgram("birdc", ["-s", `${layout.directory}/bird.ctl`, verb, name.replace("-", "")])
  const findSpeaker = async ({ namespace }: Host) =>
    /pid=(\d+)/.exec((await runProgram("ip", ["netns", "exec", namespace, "ss", "-Hltnp", "sport = :7946"])).out)?.[1]
  let fewest = names.length
  /** Refuses the node from the end of its session until its new speaker has run for 10 s. */
  async function acceptLate(host: Host): Promise<void> {
    const before = await findSpeaker(host)
    await pollUntil(`waiting for ${host.name} to leave`, 180_000, async () => {
      const hops = await readHops()
      fewest = Math.min(fewest, hops.length)
      return !hops.includes(host.address)
    })
    await birdc("disable", host)
    await pollUntil("waiting for a new speaker", 60_000, async () => ((await findSpeaker(host)) ?? before) !== before)
    await sleep(10_000)
    await birdc("enable", host)
    log(`the router accepts ${host.name} again`)
  }
  await expectNoLoss([shop], async () => {
    await Promise.all([...layout.nodes.map(acceptLate), restartSpeakers(cluster)])
    await waitForEcmpRoute(cluster, `${shop}/32`, names)
    log(`the router always had at least ${fewest} of ${names.length} nodes`)
    assert.equal(fewest, names.length - 1)
  })
}

try {
  // The nodes share this machine's uptime.
  await installTroupe(cluster, "--set", "speaker.extraArgs={--boot-window-seconds=999999999}")
  const withoutRestart = { enableGracefulRestart: false, holdTime: "9s" }
  await cluster.apply([
    buildDemoDeployment(names.length),
    ...buildLabConfiguration(layout).map((object) =>
      object.kind === "BGPPeer" ? { ...object, spec: { ...(object["spec"] as object), ...withoutRestart } } : object,
    ),
  ])
  await cluster.kubectl(["rollout", "status", "deployment/hello"], { timeoutMs: 120_000 })
  const web = await addClusterService(cluster, "web")
  const shop = await addClusterService(cluster, "shop", "routed")
  await waitForEcmpRoute(cluster, `${shop.ipv4}/32`, names)
  // The route can precede kube-proxy's rules.
  await waitForAllBackends(cluster, shop.ipv4)
  log("Troupe is installed")
  for (const check of [() => rollOutLate(shop.ipv4), () => bootLate(web.ipv4, shop.ipv4)])
    await check().catch((error: unknown) => {
      console.error(error)
      process.exitCode = 1
    })
} finally {
  await cluster.stop()
}
