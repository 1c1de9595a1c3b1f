// Replaces MetalLB with frr-k8s while BGP runs, and goes back. It installs MetalLB's own chart and manifest, unchanged. The router
// has no graceful restart. CONTRIBUTING.md explains the variables.
//
//     node bin/with-node.mjs test/e2e/cluster/real-metallb.ts [manifest] [chart]

import assert from "node:assert/strict"
import { readFileSync, writeFileSync } from "node:fs"
import path from "node:path"
import { setTimeout } from "node:timers/promises"
import { renderManifests } from "../../../deploy/release/files.ts"
import { succeeds } from "../../dev-cluster/administrator.ts"
import { type DevCluster, startCluster } from "../../dev-cluster/cluster.ts"
import { waitForAllBackends } from "../../dev-cluster/demo.ts"
import { startPollingClient } from "../../dev-cluster/polling-client.ts"
import { runShellOnHost } from "../../dev-cluster/stacked.ts"
import { addClusterService, buildDemoDeployment, configureCluster } from "../../dev-cluster/troupe.ts"
import { systemNamespace } from "../../../command/lab/objects.ts"
import { readKernelNextHops } from "../../../command/lab/router.ts"
import { runProgram } from "../../../command/lab/run.ts"
import { pollUntil } from "../../../command/lab/wait.ts"
import { importMetallbImages } from "./metallb-images.ts"
import { listRouteLosses, watchControllers } from "./migration-watch.ts"

const { TROUPE_TEST_METALLB: speaker, TROUPE_TEST_METALLB_SOURCE: source } = process.env
assert(speaker && source, "Set TROUPE_TEST_METALLB and TROUPE_TEST_METALLB_SOURCE (CONTRIBUTING.md).")
const project = path.resolve(import.meta.dirname, "../../..")
const manifest = readFileSync(`${source}/config/manifests/metallb-frr-k8s.yaml`, "utf8")
const timeoutMs = 240_000

let cluster: DevCluster
let address: string

const say = (line: string) => console.log(`${process.uptime().toFixed(0).padStart(4)} s  ${line}`)
const kubectl = (...args: string[]) => cluster.kubectl(["--namespace", systemNamespace, ...args], { timeoutMs })
const apply = (input: string, ...args: string[]) => cluster.kubectl(["apply", "--filename=-", ...args], { input })
const helm = (command: string, ...args: string[]) =>
  cluster.helm([command, "metallb", ...args, "--namespace", systemNamespace], { timeoutMs })
const upgrade = (...args: string[]) => helm("upgrade", `${project}/deploy/chart`, "--reset-then-reuse-values", ...args)
const waitForRollouts = () => kubectl("rollout", "status", "daemonsets,deployments")
const listFrrPods = () => kubectl("get", "pods", "--selector=app=frr-k8s", "--output=name")

const waitForRoutes = (ip: string, count = 2) =>
  pollUntil(
    `waiting for ${count} routes to ${ip}`,
    90_000,
    async () => (await readKernelNextHops(cluster.layout, `${ip}/32`)).length === count,
    500,
  )

async function expectCheck(exitCode: number): Promise<void> {
  const args = [`${project}/command/cli/main.ts`, "migrate", "check", `--kubeconfig=${cluster.kubeconfig}`]
  const { code, out, error } = await runProgram(process.execPath, args, { timeoutMs })
  say(out + error)
  assert.equal(code, exitCode)
}

async function configure(): Promise<void> {
  // kubelet would take a minute to mount the new certificates, unless the Pods change.
  await kubectl("rollout", "status", "daemonsets")
  await kubectl("annotate", "pods", "--all", "sync=now")
  await waitForRollouts()
  await pollUntil(
    "waiting for the webhook",
    90_000,
    () => succeeds(configureCluster(cluster, { gracefulRestart: false })),
    1_000,
  )
  address = (await addClusterService(cluster, "web", "routed")).ipv4
  await waitForRoutes(address)
  await waitForAllBackends(cluster, address)
}

/** MetalLB's speakers are ready before FRR has a session, so the guide slows their rollout. */
async function paceSpeakers(name: string, minReadySeconds = 30): Promise<void> {
  await kubectl("patch", `daemonset/${name}`, `--patch=${JSON.stringify({ spec: { minReadySeconds } })}`)
  await setTimeout(minReadySeconds * 1000)
}

/** FRR offers graceful restart even if the BGPPeer does not ask for it, and stale routes would hide a gap. */
async function disableGracefulRestart({ layout: { directory } }: DevCluster): Promise<void> {
  const file = `${directory}/bird.conf`
  writeFileSync(
    file,
    readFileSync(file, "utf8").replaceAll(
      "graceful restart aware;",
      "graceful restart off; long lived graceful restart off;",
    ),
  )
  assert.match((await runProgram("birdc", ["-s", `${directory}/bird.ctl`, "configure"])).out, /Reconfigur/)
}

let stepCount = 0

/** Runs `work` under a polling client. Afterwards a new Service must get a route from `speakers` nodes. */
async function step(name: string, work: () => Promise<unknown>, speakers = 2): Promise<void> {
  const client = startPollingClient(cluster.layout.client.namespace, address)
  const controllers = watchControllers(cluster)
  let mostControllers: number
  try {
    await work()
    if (speakers === 2) await waitForRollouts()
    await waitForRoutes((await addClusterService(cluster, `new-${++stepCount}`, "routed")).ipv4, speakers)
  } finally {
    await client.stop()
    mostControllers = await controllers.stop()
  }
  say(`${name}: ${client.summary()}; controllers of MetalLB: ${mostControllers}`)
  assert.deepEqual(listRouteLosses(cluster, address), [])
  assert.deepEqual(client.failed(), [])
  assert(mostControllers <= 1)
}

const scenarios: Record<string, () => Promise<void>> = {
  async manifest() {
    await apply(manifest)
    await configure()
    await expectCheck(0)
    await step("kubectl apply, which halts until the peer is mended", async () => {
      // MetalLB ignores the annotation, and no node has the label.
      await kubectl("annotate", "bgppeers", "--all", "troupe.dev/peer-address-from=label:router")
      await apply(renderManifests(project))
      await waitForRoutes(address, 1)
      const pods = await kubectl("get", "pods", "--selector=component=speaker", "--sort-by=.status.startTime", "-oname")
      await kubectl("delete", pods.trim().split("\n").at(-1) ?? "")
      await assert.rejects(kubectl("rollout", "status", "daemonset/speaker", "--timeout=60s"))
      assert.equal(await kubectl("get", "daemonset/speaker", "--output=jsonpath={.status.updatedNumberScheduled}"), "1")
      await kubectl("annotate", "bgppeers", "--all", "troupe.dev/peer-address-from-")
    })
    assert.equal(await kubectl("get", "frrconfigurations", "--output=name"), "")
    const frrK8s = "--selector=app.kubernetes.io/part-of=frr-k8s"
    await step("frr-k8s is removed", () => kubectl("delete", "daemonsets,deployments", frrK8s, "--cascade=foreground"))
    await step("frr-k8s is restored", () => apply(manifest, frrK8s))
    await step("back to MetalLB", () => paceSpeakers("speaker").then(() => apply(manifest)))
  },

  async chart() {
    await helm("install", `${source}/charts/metallb`, "--create-namespace")
    await configure()
    await expectCheck(0)
    const frrPods = await listFrrPods()
    await step("an upgrade that stalls", () => upgrade("--set=speaker.image.tag=none,controller.image.tag=none"), 1)
    await assert.rejects(upgrade("--set=frrk8s.enabled=false"), /would stop frr-k8s while it announces/)
    await step("back from there", () => helm("rollback", "1", "--wait"))
    await step("helm upgrade", () => upgrade("--wait").then(say))
    assert.equal(await listFrrPods(), frrPods)
    await step("frr-k8s is removed", () => upgrade("--set=frrk8s.enabled=false", "--wait"))
    await pollUntil("waiting for frr-k8s to go", 60_000, async () => (await listFrrPods()) === "", 500)
    await step("frr-k8s is restored", () => helm("rollback", "4", "--wait"))
    await step("back to MetalLB", () => paceSpeakers("metallb-speaker").then(() => helm("rollback", "1", "--wait")))

    const spec = { nodeSelectors: [{ matchLabels: { "kubernetes.io/hostname": "node-1" } }] }
    await kubectl("patch", "bgpadvertisement/routed", "--type=merge", `--patch=${JSON.stringify({ spec })}`)
    await waitForRoutes(address, 1)
    await expectCheck(2)
    await assert.rejects(upgrade(), /only node-1 announces/)
    await paceSpeakers("metallb-speaker", 0)
    await step("frr-k8s keeps the sessions", () => upgrade("--set=frrk8s.external=true").then(waitForRollouts), 1)
  },
}

for (const name of process.argv.length > 2 ? process.argv.slice(2) : Object.keys(scenarios)) {
  const scenario = scenarios[name]
  assert(scenario, `The scenarios are ${Object.keys(scenarios).join(", ")}.`)
  cluster = await startCluster({ name: "metallb", nodes: 2, onProgress: say })
  try {
    // The webhook of frr-k8s listens in the host network.
    for (const node of cluster.layout.nodes)
      await runShellOnHost(node, "nft insert rule inet firewall input tcp dport 19443 accept")
    await disableGracefulRestart(cluster)
    await importMetallbImages(cluster, manifest, path.dirname(speaker))
    await cluster.apply([buildDemoDeployment(2)])
    await scenario()
    // The absence of losses means something only if this one shows.
    await cluster.kubectl(["delete", "service", "web"])
    await pollUntil("waiting for BIRD to log a loss", 60_000, async () => listRouteLosses(cluster, address).length > 0)
    say(`${name}: passed`)
  } finally {
    await cluster.stop()
  }
}
