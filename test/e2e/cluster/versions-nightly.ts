// An install that logs no warning, an upgrade and a failover with the Kubernetes and the Helm 4 of TROUPE_TEST_KUBERNETES (test/README.md).
// Helm applies on the server, as in Flux. To upgrade from an earlier build, pass the archive of its image.
import assert from "node:assert/strict"
import { buildImage } from "../../../deploy/image/image.ts"
import { waitForArpReply, waitForEcmpRoute, waitForHttpResponse, waitForNodeReply } from "../../../lab/actions.ts"
import { setNeighborTimers } from "../../../lab/network.ts"
import { systemNamespace } from "../../../lab/objects.ts"
import { runProgram } from "../../../lab/run.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { succeeds } from "../../dev-cluster/administrator.ts"
import { startCluster } from "../../dev-cluster/cluster.ts"
import { waitForService } from "../../dev-cluster/demo.ts"
import { getHostPlatform } from "../../dev-cluster/images.ts"
import { addClusterService, buildDemoDeployment, configureCluster, installTroupe } from "../../dev-cluster/troupe.ts"
import { createTroupeRunner, holdConnections } from "./client.ts"

const [earlierImage] = process.argv.slice(2)
const cluster = await startCluster({
  name: `versions${process.pid}`,
  onProgress: console.log,
  ...(earlierImage !== undefined && { image: earlierImage }),
})
process.once("SIGINT", () => void cluster.stop().then(() => process.exit(1)))
const { client, directory } = cluster.layout
const names = cluster.layout.nodes.map(({ name }) => name)
const inSystem = `--namespace=${systemNamespace}`
const run = createTroupeRunner(cluster)

/** The controller writes this resource while its own webhook is still starting. */
const firstPool = "--set=initialAddresses={203.0.113.0/30}"

/** Without `--force-conflicts`, it fails if the controller has changed a field of the chart. */
const apply = (...options: readonly string[]) => installTroupe(cluster, "--server-side=true", firstPool, ...options)

/** Compares a revision of the release with the cluster, as Flux's drift detection does. Returns the differences. */
async function diff(revision: number): Promise<string> {
  const input = await cluster.helm(["get", "manifest", "metallb", inSystem, `--revision=${revision}`])
  const args = [`--kubeconfig=${cluster.kubeconfig}`, "diff", "--server-side", "--force-conflicts", "--filename=-"]
  const { code, out, error } = await runProgram("kubectl", args, { input, timeoutMs: 60_000 })
  assert.equal(code, out === "" ? 0 : 1, error)
  return out
}

async function checkQuietStart(): Promise<void> {
  await pollUntil("waiting for the initial pool", 60_000, () =>
    succeeds(cluster.kubectl([inSystem, "get", "ipaddresspool", "initial"])),
  )
  for (const component of ["controller", "speaker"]) {
    const logs = await cluster.kubectl([inSystem, "logs", `--selector=component=${component}`, "--tail=-1"])
    assert.match(logs, new RegExp(`Troupe ${component} starting`))
    assert.equal(logs.match(/^.*"level":"(warn|error)".*$/gm), null)
  }
}

async function importCurrentImage(): Promise<void> {
  const file = `${directory}/current.tar`
  await buildImage(file, [getHostPlatform()])
  for (const name of names) {
    const { code, error } = await cluster.inNode(name, "ctr", ["--namespace", "k8s.io", "images", "import", file])
    assert.equal(code, 0, error)
  }
}

const listSpeakerImages = () =>
  cluster.kubectl([
    inSystem,
    "get",
    "pods",
    "--selector=app.kubernetes.io/component=speaker",
    "--output=jsonpath={..imageID}",
  ])

try {
  console.log(await cluster.kubectl(["get", "nodes"]), await cluster.helm(["version", "--short"]))
  await setNeighborTimers(client, "linux")
  await Promise.all([apply(), cluster.apply([buildDemoDeployment(names.length, { movesPods: true })])])
  await checkQuietStart()
  await cluster.kubectl([inSystem, "delete", "ipaddresspool,l2advertisement", "initial"])
  await configureCluster(cluster)
  const web = await addClusterService(cluster, "web")
  const shop = await addClusterService(cluster, "shop", "routed")
  const ips = [web.ipv4, web.ipv6, shop.ipv4]
  await waitForEcmpRoute(cluster, `${shop.ipv4}/32`, names)
  await cluster.kubectl(["rollout", "status", "deployment/hello"])
  for (const ip of ips) await waitForService(cluster, ip)
  assert.equal((await run("status", "--wait")).code, 0)
  assert.equal((await run("diagnose", "web")).code, 0)
  assert.equal(await diff(1), "")

  const leader = await waitForArpReply(cluster, web.ipv4)
  const imagesBefore = await listSpeakerImages()
  if (earlierImage !== undefined) await importCurrentImage()
  // The new log level replaces each Pod.
  const upgrade = () => apply("--set=speaker.logLevel=debug,controller.logLevel=debug")
  for (const { broken } of await holdConnections(cluster, "an upgrade", ips, upgrade)) assert.equal(broken, 0)
  if (earlierImage !== undefined) assert.notEqual(await listSpeakerImages(), imagesBefore)
  await waitForNodeReply(cluster, web.ipv4, leader)
  assert.equal(await diff(2), "")
  assert.match(await diff(1), /--log-level/)

  await cluster.powerOff(leader)
  for (const ip of [web.ipv4, web.ipv6]) {
    console.log(`${ip} has moved from ${leader} to ${await waitForArpReply(cluster, ip, { not: leader })}`)
    await waitForHttpResponse(cluster, ip, 60_000)
  }
  console.log("passed")
} finally {
  await cluster.stop()
}
