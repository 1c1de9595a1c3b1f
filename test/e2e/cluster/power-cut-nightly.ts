// A second BGPPeer has a Secret of the wrong type. Then come an upgrade, a power cut of all nodes, and the repair.
// The optional argument is a BGP backend: frr or frr-k8s. It needs root and takes about five minutes.
import assert from "node:assert/strict"
import { setTimeout as sleep } from "node:timers/promises"
import { waitForArpReply, waitForEcmpRoute, waitForHttpResponse, waitForNodeReply } from "../../../lab/actions.ts"
import { setNeighborTimers } from "../../../lab/network.ts"
import { systemNamespace } from "../../../lab/objects.ts"
import { setFrrImage } from "../../dev-cluster/frr-image.ts"
import { runProgram } from "../../../lab/run.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { startCluster } from "../../dev-cluster/cluster.ts"
import { waitForService } from "../../dev-cluster/demo.ts"
import {
  addClusterService,
  buildDemoDeployment,
  configureCluster,
  installTroupe,
  speakerDaemonSet,
  waitForSpeakers,
} from "../../dev-cluster/troupe.ts"
import { createTroupeRunner, holdConnections } from "./client.ts"
import { frrK8sNamespace, installFrrK8s } from "./frr-k8s.ts"

const [backend = "native"] = process.argv.slice(2)
const cluster = await startCluster({
  name: `power${process.pid}`,
  frr: backend !== "native",
  onProgress: console.log,
})
process.once("SIGINT", () => void cluster.stop().then(() => process.exit(1)))
const { layout } = cluster
const names = layout.nodes.map(({ name }) => name)
const troupe = createTroupeRunner(cluster)
const kubectl = (...args: readonly string[]) => cluster.kubectl([`--namespace=${systemNamespace}`, ...args])

const createSecret = (type: string) =>
  kubectl("create", "secret", "generic", "second", `--type=${type}`, "--from-literal=password=example")
const readRollout = () =>
  kubectl(
    "get",
    speakerDaemonSet,
    "--output=jsonpath={.status.updatedNumberScheduled} new, {.status.numberReady} ready",
  )

/** Waits until `troupe status` reports one problem, the Secret, with this cost. */
const waitForCost = (cost: RegExp) =>
  pollUntil(
    `waiting for status to say ${cost}`,
    180_000,
    async () => {
      const text = (await troupe("status")).out.replaceAll(/\s+/g, " ")
      return /\b1 problem\b.*secret type mismatch.*the session to BGPPeer second/.test(text) && cost.test(text)
    },
    5_000,
  )

async function makeMistake(): Promise<void> {
  await createSecret("Opaque")
  const spec = { myASN: 64512, peerASN: 64514, peerAddress: "192.0.2.2", passwordSecret: { name: "second" } }
  const metadata = { name: "second", namespace: systemNamespace }
  await cluster.apply([{ apiVersion: "metallb.io/v1beta2", kind: "BGPPeer", metadata, spec }])
  await waitForCost(/until it restarts/)
}

async function upgrade(): Promise<void> {
  await cluster.helm([
    "upgrade",
    "metallb",
    "deploy/chart",
    `--namespace=${systemNamespace}`,
    "--reuse-values",
    "--set=speaker.logLevel=debug",
  ])
  await waitForCost(/On node-\d, the speaker has started/)
  // A speaker that waits for a BGP session becomes ready after 30 s. This one must not.
  await sleep(45_000)
  assert.equal(await readRollout(), "1 new, 2 ready")
}

async function cutPower(): Promise<void> {
  await Promise.all(names.map((name) => cluster.powerOff(name)))
  // The router and the client have lost power too, and with it all that they had learned.
  await runProgram("birdc", ["-s", `${layout.directory}/bird.ctl`, "restart", "all"])
  await runProgram("ip", ["-n", layout.client.namespace, "neigh", "flush", "all"])
  await Promise.all(names.map((name) => cluster.powerOn(name)))
}

try {
  await setNeighborTimers(layout.client, "linux")
  await cluster.apply([buildDemoDeployment(names.length)])
  if (backend === "frr-k8s") await installFrrK8s(cluster)
  const external = `frrk8s.external=true,frrk8s.namespace=${frrK8sNamespace}`
  const sidecar = backend === "frr" ? [setFrrImage(), "--set=speaker.frr.enabled=true"] : []
  await installTroupe(cluster, ...(backend === "frr-k8s" ? [`--set=${external}`] : sidecar))
  await configureCluster(cluster)
  await cluster.kubectl(["rollout", "status", "deployment/hello"], { timeoutMs: 120_000 })
  const shop = await addClusterService(cluster, "shop", "routed")
  await waitForEcmpRoute(cluster, `${shop.ipv4}/32`, names)

  // The upgrade may begin with any node, so each one must lead an address.
  const leaders = new Map<string, string>()
  for (let i = 0; leaders.size < names.length; i++) {
    const { ipv4 } = await addClusterService(cluster, `web-${i}`)
    leaders.set(await waitForArpReply(cluster, ipv4), ipv4)
  }
  const ips = [...leaders.values(), shop.ipv4]
  for (const ip of ips) await waitForService(cluster, ip)

  await makeMistake()
  const reports = await holdConnections(cluster, "an upgrade (layer 2, and last BGP)", ips, upgrade)
  for (const { broken } of reports.slice(0, leaders.size)) assert.equal(broken, 0)

  await cutPower()
  for (const ip of ips) await waitForHttpResponse(cluster, ip, 240_000)
  await waitForCost(/On node-1, node-2\S* (and )?node-3, the speaker has started/)
  await waitForEcmpRoute(cluster, `${shop.ipv4}/32`, names)
  for (const [leader, ip] of leaders) await waitForNodeReply(cluster, ip, leader)
  await pollUntil("waiting for `get` to see the restarted speakers announce", 60_000, async () => {
    const { code, out } = await troupe("get", "services")
    return code === 0 && !out.includes("Unannounced")
  })
  assert.doesNotMatch((await troupe("diagnose", "web-0")).out, /FAIL|not ready/)
  console.log(`after the power cut, the client is served in both modes: ${await readRollout()}`)

  const repair = async () => {
    await kubectl("delete", "secret", "second")
    await createSecret("kubernetes.io/basic-auth")
    await waitForSpeakers(cluster)
  }
  for (const { broken } of await holdConnections(cluster, "the repair", ips, repair)) assert.equal(broken, 0)
  console.log("passed")
} finally {
  await cluster.stop()
}
