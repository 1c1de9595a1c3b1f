import ava, { type ExecutionContext } from "ava"
import * as actions from "../../../lab/actions.ts"
import { setNeighborTimers } from "../../../lab/network.ts"
import { systemNamespace } from "../../../lab/objects.ts"
import { buildTroupeCommand } from "../../../lab/processes.ts"
import { runProgram } from "../../../lab/run.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { UserError } from "../../../common/user-error.ts"
import { succeeds } from "../../dev-cluster/administrator.ts"
import { type DevCluster, startCluster } from "../../dev-cluster/cluster.ts"
import { waitForAllBackends } from "../../dev-cluster/demo.ts"
import { listDenied } from "../../dev-cluster/firewall.ts"
import { setFrrImage } from "../../dev-cluster/frr-image.ts"
import { addIngress, rollOutIngress, startDownloads } from "../../dev-cluster/ingress.ts"
import { frrK8sBuild, frrSidecar, kubernetesBuild } from "../../support/prerequisites.ts"
import { probe } from "../../support/lab/arp-watch.ts"
import { isNightly, requires } from "../../support/requires.ts"
import { checkChaos } from "./chaos.ts"
import { assertExitCode, checkForwardingOff, checkRefusedWrite, diagnoseHealthyServices } from "./diagnose.ts"
import { frrK8sNamespace, installFrrK8s } from "./frr-k8s.ts"
import { checkPods, checkUserRoles, runNotes, userRoleOptions } from "./operator.ts"
import { findMissingRequirements } from "../../dev-cluster/requirements.ts"
import { expectAlerts, expectCleanRecord, expectQuiet, startMonitoring, watchFailover } from "./monitoring.ts"
import type { Prometheus } from "./prometheus.ts"
import { type PollingClient, startPollingClient } from "../../dev-cluster/polling-client.ts"
import {
  addClusterService,
  buildDemoDeployment,
  configureCluster,
  installTroupe,
  restartSpeakers,
  runTroupe,
  waitForSpeakers,
} from "../../dev-cluster/troupe.ts"
import type { SessionView } from "../../../command/admin/status/bgp.ts"

// All tests share one cluster and run in order. Each depends on the state that the previous one left.

const missing = await findMissingRequirements()
const withCluster = requires(frrSidecar, "prometheus", "nginx", "tini", kubernetesBuild, frrK8sBuild, () => missing)
let cluster: DevCluster
let web: { readonly ipv4: string; readonly ipv6: string }
let shop: typeof web
let prometheus: Prometheus

function test(name: string, minutes: number, body: (t: ExecutionContext) => Promise<void>): void {
  withCluster.serial(name, async (t) => {
    t.timeout(minutes * 60_000)
    await body(t)
  })
}

/** Sends requests to the addresses during `work`, and returns their results. */
async function underLoad(
  ips: readonly string[],
  work: (clients: readonly PollingClient[]) => Promise<unknown>,
): Promise<readonly PollingClient[]> {
  const clients = ips.map((ip) => startPollingClient(cluster.layout.client.namespace, ip))
  try {
    for (const { results } of clients)
      await pollUntil("waiting for the first answer", 10_000, async () => results.length > 0)
    await work(clients)
    return clients
  } finally {
    for (const client of clients) await client.stop()
  }
}

ava.after.always("the cluster is taken down", async () => {
  await prometheus?.stop()
  await cluster?.stop()
})

test("on a real cluster, the Pods of every node serve a Service over IPv4 and IPv6", 5, async (t) => {
  const began = performance.now()
  const log = (line: string) => t.log(`${((performance.now() - began) / 1000).toFixed(1)} s  ${line}`)
  cluster = await startCluster({ name: `test${process.pid}`, frr: true, onProgress: log })
  await installTroupe(cluster, "--set", "controller.deadNodes=fence,chaos.enabled=true", ...userRoleOptions)
  log("Troupe is installed")
  t.regex(await runNotes(t, cluster), /first created\n.*first created/)
  await cluster.kubectl(["--namespace", systemNamespace, "delete", "l2advertisement,ipaddresspool", "first"])
  await cluster.apply([buildDemoDeployment(cluster.layout.nodes.length)])
  await configureCluster(cluster)
  web = await addClusterService(cluster, "web")
  for (const ip of [web.ipv4, web.ipv6]) await waitForAllBackends(cluster, ip)
  log(`${web.ipv4} and ${web.ipv6} are answered`)
  await checkPods(t, cluster)
})

test("the webhook rejects a pool that overlaps another", 1, async (t) => {
  const pool = {
    apiVersion: "metallb.io/v1beta1",
    kind: "IPAddressPool",
    metadata: { name: "twice", namespace: systemNamespace },
    spec: { addresses: ["192.0.2.200/32"] },
  }
  const refused = await t.throwsAsync(cluster.apply([pool]), { instanceOf: UserError })
  t.regex(refused?.message ?? "", /denied the request.*overlaps/)
})

test("the router has a route to each node, and `troupe status` in a speaker's Pod shows the session", 2, async (t) => {
  const names = cluster.layout.nodes.map(({ name }) => name)
  shop = await addClusterService(cluster, "shop", "routed")
  await actions.waitForRoute(cluster, `${shop.ipv4}/32`, names)
  await actions.waitForRoute(cluster, `${shop.ipv6}/128`, names)
  for (const ip of [shop.ipv4, shop.ipv6]) await waitForAllBackends(cluster, ip)
  t.regex(await runTroupe(cluster, "status", "bgp"), /192\.0\.2\.1\b.*established/i)
})

test("the roles for people allow the commands that they are for, and no more", 3, (t) =>
  checkUserRoles(t, cluster, web.ipv4),
)

test("a speaker's token writes only its own node's report, and capture needs an RBAC permission", 2, async (t) => {
  const kubectl = async (line: string) =>
    (await cluster.kubectl([`--namespace=${systemNamespace}`, ...line.split(" ")])).trim()
  const pod = await kubectl(
    "get pods -l app.kubernetes.io/component=speaker --field-selector=spec.nodeName=node-1 -o jsonpath={.items[0].metadata.name}",
  )
  const token = await kubectl(`create token metallb-speaker --bound-object-kind=Pod --bound-object-name=${pod}`)
  const report = (name: string, node: string) => {
    const spec = { node, renewTime: new Date().toISOString(), silent: [], answered: [] }
    const input = JSON.stringify({
      apiVersion: "troupe.dev/v1beta1",
      kind: "SilentNodeReport",
      metadata: { name, namespace: systemNamespace },
      spec,
    })
    return cluster
      .kubectl([`--token=${token}`, "create", "--dry-run=server", "--validate=false", "--filename=-"], { input })
      .catch(String)
  }
  t.regex(await report("node-1", "node-1"), /created|already exists/)
  t.regex(await report("node-2", "node-1"), /may write only the report of its own node/)
  t.regex(await report("node-1", "node-2"), /may write only the report of its own node/)

  const url = `http://127.0.0.1:17472/debug/capture?id=a&address=${web.ipv4}`
  for (const wrong of ["", await kubectl("create token default")])
    t.regex(
      (await cluster.inNode("node-1", "curl", ["-sXPOST", `-HAuthorization: Bearer ${wrong}`, url])).out,
      /^Unauthorized/,
    )
  const capture = ["capture", web.ipv4, "--packets=1", "--write=/dev/null"]
  await runTroupe(cluster, ...capture)
  const { command, args } = buildTroupeCommand(...capture, "--nodes=node-1", `--kubeconfig=${cluster.kubeconfig}`)
  const captured = await runProgram(command, args, { timeoutMs: 60_000 })
  t.is(captured.code, 0, captured.error)
})

test("`troupe diagnose` raises no alarm for healthy Services, and finds a closed UDP port", 4, (t) =>
  diagnoseHealthyServices(t, cluster),
)

test("`troupe diagnose` and `explain` quote the API server when it refuses a status", 2, (t) =>
  checkRefusedWrite(t, cluster),
)

test(
  "no view is green while the announcing node does not forward, another takes over, and the printed fix repairs it",
  3,
  (t) => checkForwardingOff(t, cluster, web.ipv4),
)

/** Opens 12 connections, kills a process, completes the requests 1.5 s later, and prints how many were answered. */
const openConnections = `
const [host, pid] = process.argv.slice(1)
const { once } = require("node:events")
const sockets = Array.from({ length: 12 }, () => require("node:net").connect(80, host).setTimeout(10_000, () => process.exit(1)))
Promise.all(sockets.map((socket) => once(socket, "connect"))).then(async () => {
  process.kill(Number(pid), "SIGKILL")
  await require("node:timers/promises").setTimeout(1500)
  const replies = sockets.map((socket) => (socket.write("GET / HTTP/1.0\\r\\n\\r\\n"), once(socket, "data")))
  console.log((await Promise.allSettled(replies)).filter(({ status }) => status === "fulfilled").length)
  process.exit()
})`

test("open connections survive a crash of the announcing speaker", 2, async (t) => {
  const leader = await actions.waitForArpReply(cluster, web.ipv4)
  const inNamespace = (namespace: string, ...command: readonly string[]) =>
    runProgram("ip", ["netns", "exec", namespace, ...command], { timeoutMs: 30_000 })
  const namespace = cluster.layout.nodes.find(({ name }) => name === leader)?.namespace ?? ""
  const findSpeaker = async () =>
    /pid=(\d+)/.exec((await inNamespace(namespace, "ss", "-Hltnp", "sport = :7946")).out)?.[1]
  const pid = await pollUntil("waiting for the speaker's gossip port", 10_000, findSpeaker)
  const client = [process.execPath, "-e", openConnections, web.ipv4, pid]
  const { out, error } = await inNamespace(cluster.layout.client.namespace, ...client)
  t.is(out.trim(), "12", error)
  await pollUntil("waiting for a new speaker", 60_000, async () => ((await findSpeaker()) ?? pid) !== pid)
  // A stand-in replies with the same MAC, and `troupe status` may run in another Pod.
  await waitForSpeakers(cluster)
  await actions.waitForNodeReply(cluster, web.ipv4, leader)
  await pollUntil("waiting for a healthy cluster", 60_000, () => succeeds(runTroupe(cluster, "status")))
})

test("`troupe chaos` needs its Role, which capture's token does not replace", 3, (t) => checkChaos(t, cluster))

// Prometheus starts after `troupe chaos`, whose crashes rightly raise an alert.
test("metrics require authorization by the API server, and a healthy cluster raises no alert", 2, async (t) => {
  prometheus = await startMonitoring(t, cluster)
  await expectQuiet(t, prometheus)
})

test("replacing all speakers loses no request, and moves no layer 2 address", 4, async (t) => {
  // A client that asks every few seconds would end the stand-in.
  await setNeighborTimers(cluster.layout.client, "linux")
  t.teardown(() => setNeighborTimers(cluster.layout.client, "short"))
  const prober = probe(cluster, web.ipv4, "passive")
  t.teardown(prober.stop)
  const clients = await underLoad([web.ipv4, web.ipv6, shop.ipv4, shop.ipv6], () => restartSpeakers(cluster))
  for (const client of clients) t.log(client.summary())
  for (const client of clients) t.deepEqual(client.failed(), [])
  t.is(prober.changes.length, 1, JSON.stringify(prober.changes))
})

test("no alert fired during the upgrade, and the dashboard has data", 3, async (t) => {
  // The speakers have just been replaced, and export the ARP counters of an address only after its first request.
  await actions.waitForArpReply(cluster, web.ipv4)
  await expectCleanRecord(t, prometheus)
})

test(
  "a failed scrape, a lost session, a missing speaker and missing controllers each raise their alert",
  6,
  async (t) => expectAlerts(t, cluster, prometheus, await actions.waitForArpReply(cluster, web.ipv4)),
)

/** Switches to another BGP backend node by node, and then back to native BGP. */
async function switchBackendAndBack(t: ExecutionContext, ...values: readonly [string, string]): Promise<void> {
  const names = cluster.layout.nodes.map(({ name }) => name)
  for (const value of values) {
    const [client] = await underLoad([shop.ipv4], async () => {
      await installTroupe(cluster, "--reset-then-reuse-values", setFrrImage(), "--set", value)
      for (const prefix of [`${shop.ipv4}/32`, `${shop.ipv6}/128`])
        await actions.waitForRoute(cluster, prefix, names, 60_000)
    })
    t.log(`${value}: ${client?.summary()}`)
    t.deepEqual(client?.failed(), [])
    // FRR reports its routes to frr-k8s every 30 seconds.
    await pollUntil("waiting for a session with all its routes", 60_000, () =>
      succeeds(runTroupe(cluster, "status", "bgp")),
    )
  }
}

if (isNightly)
  test("switching BGP to an FRR sidecar and back loses no request", 5, (t) =>
    switchBackendAndBack(t, "speaker.frr.enabled=true", "speaker.frr.enabled=false"),
  )

if (isNightly)
  test("switching BGP to frr-k8s and back loses no request", 6, async (t) => {
    await installFrrK8s(cluster)
    const namespace = `frrk8s.namespace=${frrK8sNamespace}`
    await switchBackendAndBack(t, `frrk8s.external=true,${namespace}`, "frrk8s.external=false")
    const { command, args } = buildTroupeCommand("status", "bgp", "--output=json", `--kubeconfig=${cluster.kubeconfig}`)
    const views = JSON.parse((await runProgram(command, args, { timeoutMs: 60_000 })).out) as readonly SessionView[]
    // The alert for a flapping session fires above three losses.
    for (const { node, session } of views) t.true(session.downs <= 3, `${node} lost its session ${session.downs} times`)
    const configurations = ["get", "frrconfigurations", "--all-namespaces", "--output=name"]
    await pollUntil(
      "waiting for frr-k8s to forget the router",
      30_000,
      async () => (await cluster.kubectl(configurations)) === "",
    )
    await cluster.kubectl(["--namespace", frrK8sNamespace, "delete", "daemonset", "--all"])
  })

test(
  "after a power loss of the announcing node, clients recover quickly and new Services get addresses",
  3,
  async (t) => {
    const leader = await actions.waitForArpReply(cluster, web.ipv4)
    const expectCountedOnce = await watchFailover(t, cluster, prometheus, leader)
    let offMs = 0
    const [client] = await underLoad([web.ipv4], async ([client]) => {
      offMs = performance.now()
      await cluster.powerOff(leader)
      t.teardown(() => cluster.powerOn(leader))
      await actions.waitForArpReply(cluster, web.ipv4, { not: leader })
      // A third of the requests fail while the dead Pod gets its share.
      await pollUntil("waiting for 50 answers in a row", 60_000, async () => {
        const later = (client?.results ?? []).filter(({ atMs }) => atMs > offMs)
        return later.length >= 50 && later.slice(-50).every(({ error }) => error === undefined)
      })
    })
    const lastFailureMs = Math.max(0, ...(client?.failed() ?? []).map(({ atMs }) => atMs - offMs))
    t.log(`${client?.summary()}, the last one ${lastFailureMs.toFixed(0)} ms after the power went`)
    const ready = ["get", "node", leader, '--output=jsonpath={.status.conditions[?(@.type=="Ready")].status}']
    t.is(await cluster.kubectl(ready), "True", "the requests succeed before Kubernetes has noticed the loss")
    await expectCountedOnce()

    const began = performance.now()
    const ips = await addClusterService(cluster, "late")
    t.log(`a new Service had ${ips.ipv4} after ${((performance.now() - began) / 1000).toFixed(1)} s`)
    await assertExitCode(t, cluster, 0, "diagnose", "web")
  },
)

test("a roll-out of nginx with policy Local cuts no download", 5, async (t) => {
  const ips = await addIngress(cluster, "one")
  const listNodes = () => Promise.all(ips.map((ip) => actions.waitForHttpResponse(cluster, ip)))
  const before = await listNodes()
  const stopDownloads = await startDownloads(cluster, ips)
  await rollOutIngress(cluster, "one")
  for (const { whole, cut } of await stopDownloads()) t.true(whole >= 5 && cut === 0, `${whole} are whole, ${cut} cut`)
  for (const node of await listNodes()) t.false(before.includes(node), "the addresses have not moved")
})

test("a drained node gets a new speaker", 3, async (t) => {
  const node = await actions.waitForArpReply(cluster, web.ipv4)
  const selectors = ["--selector=component=speaker", `--field-selector=spec.nodeName=${node}`, "--output=name"]
  const speakers = (verb: string) => cluster.kubectl([`--namespace=${systemNamespace}`, verb, "pods", ...selectors])
  await cluster.kubectl(["taint", "nodes", node, "troupe.dev/drain=:NoSchedule"])
  await speakers("delete")
  t.regex(await pollUntil("waiting for a new Pod", 60_000, async () => (await speakers("get")) || undefined), /speaker/)
})

test("in all of this, Troupe sent nothing that the nodes' firewalls deny", 1, async (t) => {
  t.deepEqual(await listDenied(cluster.layout), [])
  await cluster.inNode("node-1", "curl", ["--max-time", "0.5", `http://${cluster.layout.nodes[1]?.address}:10250`])
  t.regex(String(await listDenied(cluster.layout)), /^node-2: \d+ packets to tcp port 10250$/)
})
