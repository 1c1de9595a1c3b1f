// The FRR sidecar on a real cluster: the smoke test, a first installation, an upgrade, and a switch that must stop at the first node.
import assert from "node:assert/strict"
import fs from "node:fs"
import path from "node:path"
import { waitForRoute } from "../../../lab/actions.ts"
import { systemNamespace } from "../../../lab/objects.ts"
import { runProgram } from "../../../lab/run.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { startCluster } from "../../dev-cluster/cluster.ts"
import { waitForAllBackends } from "../../dev-cluster/demo.ts"
import { readFrrVersion, setFrrImage } from "../../dev-cluster/frr-image.ts"
import { nginxImage } from "../../dev-cluster/host-image.ts"
import { startPollingClient } from "../../dev-cluster/polling-client.ts"
import { getProgramPath } from "../../dev-cluster/programs/build.ts"
import { apiPort, runShellOnHost } from "../../dev-cluster/stacked.ts"
import {
  addClusterService,
  buildDemoDeployment,
  configureCluster,
  installTroupe,
  restartSpeakers,
  speakerDaemonSet,
} from "../../dev-cluster/troupe.ts"
import { listRouteLosses } from "./migration-watch.ts"

const say = (line: string) => console.log(`${process.uptime().toFixed(0).padStart(4)} s  ${line}`)
const cluster = await startCluster({ name: "frr", nodes: 2, frr: true, nginx: true, onProgress: say })
const { layout } = cluster
const names = layout.nodes.map(({ name }) => name)
const inSystem = (...args: readonly string[]) => cluster.kubectl(["--namespace", systemNamespace, ...args])

/** Runs the smoke test on the client, and then removes all that it has installed. */
async function runSmokeTest(): Promise<void> {
  const kubeconfig = `${cluster.kubeconfig}.client`
  const server = `https://${layout.controlPlane.address}:${apiPort}`
  fs.writeFileSync(kubeconfig, fs.readFileSync(cluster.kubeconfig, "utf8").replace(/https:\/\/localhost:\d+/, server))
  const helm = path.dirname(await getProgramPath("helm"))
  const environment = ["env", `PATH=${helm}:${process.env["PATH"]}`, "no_proxy=*", "NO_PROXY=*"]
  const smoke = [
    process.execPath,
    "test/smoke/run.ts",
    kubeconfig,
    `--nginx-image=${nginxImage}`,
    `--helm=${setFrrImage()}`,
  ]
  const onClient = ["netns", "exec", layout.client.namespace, ...environment, ...smoke]
  const { code, out, error } = await runProgram("ip", onClient, { timeoutMs: 900_000 })
  say(out + error)
  assert.equal(code, 0)

  await cluster.kubectl(["delete", "services,deployments", "web", "web-bgp", "web-frr", "--ignore-not-found"])
  await inSystem("delete", "bgppeers,bgpadvertisements,l2advertisements,ipaddresspools", "--all")
  await cluster.helm(["uninstall", "metallb", "--namespace", systemNamespace, "--wait", "--cascade=foreground"])
}

async function expectServed(ip: string): Promise<void> {
  await waitForRoute(cluster, `${ip}/32`, names, 60_000)
  await waitForAllBackends(cluster, ip)
}

/** Switches to a sidecar whose reloader cannot write its log, as in a chart that forgot the volume. */
async function switchWithoutLogFolder(): Promise<void> {
  const chart = `${layout.directory}/chart`
  fs.cpSync("deploy/chart", chart, { recursive: true })
  const template = `${chart}/templates/_frr.tpl`
  fs.writeFileSync(template, fs.readFileSync(template, "utf8").replace("mountPath: /var/log/frr", "mountPath: /unused"))
  const values = ["--reset-then-reuse-values", "--set=speaker.frr.enabled=true"]
  await cluster.helm(["upgrade", "metallb", chart, "--namespace", systemNamespace, ...values])

  const askSpeakers = () =>
    Promise.all(
      layout.nodes.map((node) => runShellOnHost(node, "curl -s --noproxy '*' 127.0.0.1:17472/readyz || true")),
    )
  const reason = await pollUntil(
    "waiting for FRR to reject the configuration",
    120_000,
    async () => (await askSpeakers()).find((text) => text.includes("FRR has never loaded")),
    1_000,
  )
  say(reason.trim())

  // A speaker waits only 30 s for its router.
  await assert.rejects(inSystem("rollout", "status", speakerDaemonSet, "--timeout=45s"))
  const counts = "--output=jsonpath={.status.updatedNumberScheduled} new, {.status.numberReady} ready"
  assert.equal(await inSystem("get", speakerDaemonSet, counts), "1 new, 1 ready")
}

try {
  await runSmokeTest()

  // The nodes share this machine's uptime.
  const notBooted = "--set=speaker.extraArgs={--boot-window-seconds=0}"
  await installTroupe(cluster, setFrrImage(), notBooted, "--set=speaker.frr.enabled=true")
  await cluster.apply([buildDemoDeployment(names.length)])
  await configureCluster(cluster)
  const { ipv4 } = await addClusterService(cluster, "shop", "routed")
  await expectServed(ipv4)
  say(`an installation with FRR ${readFrrVersion()} serves ${ipv4}`)
  for (const node of layout.nodes)
    assert.doesNotMatch(await runShellOnHost(node, "ss -Hltnp"), /mgmtd|zebra|staticd|bgpd|bfdd/)

  const client = startPollingClient(layout.client.namespace, ipv4)
  try {
    await restartSpeakers(cluster)
    await expectServed(ipv4)
    say(`the Pods are replaced: ${client.summary()}; routes lost: ${listRouteLosses(cluster, ipv4).length}`)

    // Older versions write no log file.
    if (readFrrVersion().localeCompare("10.4", "en", { numeric: true }) >= 0) {
      await installTroupe(cluster, "--reset-then-reuse-values", "--set=speaker.frr.enabled=false")
      await expectServed(ipv4)
      await switchWithoutLogFolder()
      say(`the switch has stopped at the first node: ${client.summary()}`)
    }
  } finally {
    await client.stop()
  }
  assert.deepEqual(client.failed(), [])
} finally {
  await cluster.stop()
}
