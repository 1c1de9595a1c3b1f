// A change from frr-k8s to the built-in BGP must stop at the first node if that node loses an unnumbered session.
import assert from "node:assert/strict"
import { systemNamespace } from "../../../lab/objects.ts"
import { nodeAsn, routerAsn } from "../../../lab/layout.ts"
import { readRouterRoutes } from "../../../lab/router.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { startCluster } from "../../dev-cluster/cluster.ts"
import { waitForService } from "../../dev-cluster/demo.ts"
import { startPollingClient } from "../../dev-cluster/polling-client.ts"
import { runShellOnHost } from "../../dev-cluster/stacked.ts"
import {
  addClusterService,
  buildDemoDeployment,
  configureCluster,
  installTroupe,
  speakerDaemonSet,
  waitForSpeakers,
} from "../../dev-cluster/troupe.ts"
import { frrK8sNamespace, installFrrK8s } from "./frr-k8s.ts"
import { editRouter, listRouteLosses } from "./migration-watch.ts"

const say = (line: string) => console.log(`${process.uptime().toFixed(0).padStart(4)} s  ${line}`)
const cluster = await startCluster({ name: "handover", nodes: 2, frr: true, onProgress: say })
const { layout } = cluster
const inSystem = (...args: readonly string[]) => cluster.kubectl(["--namespace", systemNamespace, ...args])
const patchPeer = (spec: object) =>
  inSystem("patch", "bgppeer/router", "--type=merge", `--patch=${JSON.stringify({ spec })}`)

/** Gives each node a cable to the router, which has only link-local addresses. The router accepts sessions nowhere else. */
async function addUplinks(): Promise<void> {
  const sessions: string[] = []
  for (const [i, node] of layout.nodes.entries()) {
    const port = `port${i}`
    await runShellOnHost(
      node,
      `ip link add uplink type veth peer name ${port} netns ${layout.router.namespace}
      ip link set uplink addrgenmode none; ip address add fe80::1${i}/64 dev uplink nodad; ip link set uplink up`,
    )
    await runShellOnHost(layout.router, `ip link set ${port} up`)
    sessions.push(`protocol bgp ${port} {
      local as ${routerAsn}; neighbor fe80::1${i} as ${nodeAsn}; interface "${port}"; passive on; error wait time 1, 5;
      graceful restart off; long lived graceful restart off;
      ipv4 { extended next hop on; import all; export none; };
    }`)
  }
  const advertisements = `protocol radv { interface "port*" { max ra interval 4; default lifetime 0; }; }`
  await editRouter(cluster, (text) => [text.split("protocol bgp")[0], advertisements, ...sessions].join("\n"))
}

const waitForRoutes = (ip: string, count: number) =>
  pollUntil(`waiting for ${count} routes to ${ip}`, 120_000, async () => {
    const route = (await readRouterRoutes(layout)).find(({ prefix }) => prefix === `${ip}/32`)
    return route?.nextHops.length === count
  })

const askSpeakers = () =>
  Promise.all(layout.nodes.map((node) => runShellOnHost(node, "curl -s --noproxy '*' 127.0.0.1:17472/readyz || true")))

try {
  await addUplinks()
  await installFrrK8s(cluster)
  await installTroupe(cluster, `--set=frrk8s.external=true,frrk8s.namespace=${frrK8sNamespace}`)
  await cluster.apply([buildDemoDeployment(2)])
  await configureCluster(cluster, { gracefulRestart: false })
  // frr-k8s does not get `localASN`. The built-in BGP uses it, and the router refuses that AS number.
  await patchPeer({ peerAddress: null, interface: "uplink", localASN: nodeAsn + 100 })
  const { ipv4 } = await addClusterService(cluster, "shop", "routed")
  await waitForRoutes(ipv4, 2)
  await waitForService(cluster, ipv4)
  say(`frr-k8s serves ${ipv4} over unnumbered sessions`)

  const client = startPollingClient(layout.client.namespace, ipv4)
  try {
    const values = ["--reset-then-reuse-values", "--set=frrk8s.external=false"]
    await cluster.helm(["upgrade", "metallb", "deploy/chart", "--namespace", systemNamespace, ...values])
    await waitForRoutes(ipv4, 1)
    // For a peer that frr-k8s did not have, a speaker waits only 30 s.
    await assert.rejects(inSystem("rollout", "status", speakerDaemonSet, "--timeout=60s"))
    const counts = "--output=jsonpath={.status.updatedNumberScheduled} new, {.status.numberReady} ready"
    assert.equal(await inSystem("get", speakerDaemonSet, counts), "1 new, 1 ready")
    const reasons = (await askSpeakers()).join("").trim()
    assert.match(reasons, /the BGP sessions that frr-k8s had: uplink\./)
    say(`the change has stopped at the first node: ${reasons}`)

    await patchPeer({ localASN: null })
    await waitForSpeakers(cluster)
    await waitForRoutes(ipv4, 2)
  } finally {
    await client.stop()
  }
  say(`with the mended BGPPeer, the change is complete: ${client.summary()}`)
  assert.deepEqual(listRouteLosses(cluster, ipv4), [])
  assert.deepEqual(client.failed(), [])
} finally {
  await cluster.stop()
}
