// Ends that nobody planned, each on a cluster of its own. It needs root, and each takes about five minutes.
//
//     node test/e2e/cluster/recovery-nightly.ts [router] [reboots]
//
// With TROUPE_TEST_METALLB (test/README.md), MetalLB's speaker runs on the second node, and meets the same outage of the router.
import assert from "node:assert/strict"
import { setTimeout as sleep } from "node:timers/promises"
import { waitForHttpResponse } from "../../../lab/actions.ts"
import { nodeAsn, routerAsn } from "../../../lab/layout.ts"
import { systemNamespace } from "../../../lab/objects.ts"
import { defineRouterProgram } from "../../../lab/router.ts"
import { runProgram } from "../../../lab/run.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { type DevCluster, startCluster } from "../../dev-cluster/cluster.ts"
import {
  addClusterService,
  buildDemoDeployment,
  configureCluster,
  installTroupe,
  speakerDaemonSet,
} from "../../dev-cluster/troupe.ts"
import { createTroupeRunner } from "./client.ts"

const metallb = process.env["TROUPE_TEST_METALLB"]
const say = (line: string) => console.log(`${process.uptime().toFixed(0).padStart(4)} s  ${line}`)

const buildResource = (kind: string, name: string, spec: object) => ({
  apiVersion: `metallb.io/${kind === "BGPPeer" ? "v1beta2" : "v1beta1"}`,
  kind,
  metadata: { name, namespace: systemNamespace },
  spec,
})

/** Gives a node a routed address that no other node announces, and returns it. */
async function addOwnService(cluster: DevCluster, node: string, address: string): Promise<string> {
  const nodeSelectors = [{ matchLabels: { "kubernetes.io/hostname": node } }]
  await cluster.apply([
    buildResource("IPAddressPool", node, { addresses: [`${address}/32`] }),
    buildResource("BGPAdvertisement", node, { ipAddressPools: [node], nodeSelectors }),
    {
      apiVersion: "v1",
      kind: "Service",
      metadata: { name: node, namespace: "default", annotations: { "metallb.io/address-pool": node } },
      spec: { type: "LoadBalancer", selector: { app: "hello" }, ports: [{ port: 80 }] },
    },
  ])
  return address
}

/** Runs MetalLB's speaker with its native BGP, beside the kubelet of the second node. */
async function startMetallb(cluster: DevCluster, program: string): Promise<void> {
  const { layout, processes } = cluster
  // The speaker reads its own Pod, to name it as the owner of its status objects. No scheduler takes this one.
  const spec = { schedulerName: "none", containers: [{ name: "owner", image: "none" }] }
  await cluster.apply([
    { apiVersion: "v1", kind: "Pod", metadata: { name: "metallb", namespace: systemNamespace }, spec },
  ])

  const [, { name, namespace } = assert.fail()] = layout.nodes
  const flags = [`--namespace=${systemNamespace}`, `--node-name=${name}`, "--port=0"]
  const environment = [`KUBECONFIG=${layout.directory}/client.kubeconfig`, "METALLB_POD_NAME=metallb"]
  processes.start({ name: "metallb", namespace, command: "env", args: [...environment, program, ...flags] })
}

/** The router loses power for three minutes. The BGPPeer has neither BFD nor a connect time. */
async function switchRouterOff(cluster: DevCluster): Promise<void> {
  const { layout, processes } = cluster
  const affinity = "speaker.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution"
  const term = { matchExpressions: [{ key: "kubernetes.io/hostname", operator: "In", values: ["node-1"] }] }
  await installTroupe(cluster, `--set-json=${affinity}=${JSON.stringify({ nodeSelectorTerms: [term] })}`)
  await cluster.apply([
    buildResource("BGPPeer", "router", { myASN: nodeAsn, peerASN: routerAsn, peerAddress: layout.router.address }),
  ])

  const addresses = new Map([["Troupe", await addOwnService(cluster, "node-1", "198.51.100.1")]])
  if (metallb !== undefined) {
    addresses.set("MetalLB", await addOwnService(cluster, "node-2", "198.51.100.2"))
    // This writes the kubeconfig that works on the segment.
    createTroupeRunner(cluster)
    await startMetallb(cluster, metallb)
  }
  for (const ip of addresses.values()) await waitForHttpResponse(cluster, ip, 90_000)
  // The back-off starts anew only after a session has lasted.
  await sleep(15_000)

  const setLink = (state: string) => runProgram("ip", ["-n", layout.switch.namespace, "link", "set", "router", state])
  assert.equal((await setLink("down")).code, 0)
  await processes.kill("router")
  await runProgram("ip", ["-n", layout.router.namespace, "route", "flush", "proto", "bird"])
  for (const ip of addresses.values()) await assert.rejects(waitForHttpResponse(cluster, ip, 1_000))
  say("the router is off")
  await sleep(180_000)

  await setLink("up")
  processes.start(defineRouterProgram(layout))
  const returnedMs = performance.now()
  const measure = async ([name, ip]: readonly [string, string]) => {
    await waitForHttpResponse(cluster, ip, 150_000)
    const seconds = (performance.now() - returnedMs) / 1000
    say(`${name}: a client is served ${seconds.toFixed(1)} s after the router's return`)
    return seconds
  }
  const [troupe = Infinity] = await Promise.all([...addresses].map(measure))
  assert(troupe <= 20)
}

/** A second BGPPeer has a Secret of the wrong type. The nodes reboot one after the other, and then come two upgrades. */
async function rebootAndUpgrade(cluster: DevCluster): Promise<void> {
  const kubectl = (...args: readonly string[]) => cluster.kubectl([`--namespace=${systemNamespace}`, ...args])
  const upgrade = (value: string) =>
    cluster.helm(["upgrade", "metallb", "deploy/chart", `--namespace=${systemNamespace}`, "--reuse-values", value])
  const readRollout = () =>
    kubectl(
      "get",
      speakerDaemonSet,
      "--output=jsonpath={.status.updatedNumberScheduled} new, {.status.numberReady} ready",
    )

  // The nodes share this machine's uptime. With this window, each upgrade also starts just after a boot.
  await installTroupe(cluster, "--set=speaker.extraArgs={--boot-window-seconds=999999999}")
  await configureCluster(cluster)
  const ips = [
    (await addClusterService(cluster, "web")).ipv4,
    (await addClusterService(cluster, "shop", "routed")).ipv4,
  ]
  await kubectl("create", "secret", "generic", "second", "--from-literal=password=example")
  const spec = { myASN: nodeAsn, peerASN: 64514, peerAddress: "192.0.2.2", passwordSecret: { name: "second" } }
  await cluster.apply([buildResource("BGPPeer", "second", spec)])

  for (const { name } of cluster.layout.nodes) {
    const rebootedMs = Date.now()
    await cluster.powerOff(name)
    await cluster.powerOn(name)
    const selectors = ["--selector=app.kubernetes.io/component=speaker", `--field-selector=spec.nodeName=${name}`]
    const isReadyAgain = async () => {
      const output = "--output=jsonpath={..containerStatuses[0].ready} {..containerStatuses[0].state.running.startedAt}"
      const [isReady, startedAt = ""] = (await kubectl("get", "pods", ...selectors, output)).split(" ")
      return isReady === "true" && Date.parse(startedAt) > rebootedMs
    }
    await pollUntil(`waiting for the new speaker on ${name} to be ready`, 150_000, isReadyAgain, 2_000)
    say(`${name} has rebooted, and its speaker is ready`)
  }

  for (const value of ["--set=speaker.logLevel=debug", "--set=speaker.image.tag=missing"]) {
    await upgrade(value)
    // A speaker that waits for a BGP session becomes ready after 30 s. This one must not.
    await sleep(50_000)
    assert.equal(await readRollout(), "1 new, 1 ready")
    await runProgram("ip", ["-n", cluster.layout.client.namespace, "neigh", "flush", "all"])
    for (const ip of ips) await waitForHttpResponse(cluster, ip, 60_000)
    say(`an upgrade with ${value} stops at the first node, and the client is served in both modes`)
    say(await kubectl("get", "pods"))
  }
}

const scenarios = { router: switchRouterOff, reboots: rebootAndUpgrade }
const wanted = process.argv.slice(2)
for (const [name, run] of Object.entries(scenarios)) {
  if (wanted.length > 0 && !wanted.includes(name)) continue
  const cluster = await startCluster({ name: `recovery${process.pid}`, nodes: 2, onProgress: say })
  for (const signal of ["SIGINT", "SIGTERM"])
    process.once(signal, () => void cluster.stop().then(() => process.exit(1)))
  try {
    await cluster.apply([buildDemoDeployment(2)])
    await run(cluster)
    say(`${name} passed`)
  } finally {
    await cluster.stop()
  }
}
