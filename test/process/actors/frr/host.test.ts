import test, { type ExecutionContext } from "ava"
import { buildFrrConfiguration } from "../../../../actors/frr/neighbors.ts"
import type { DesiredBgpPeer } from "../../../../actors/session/messages.ts"
import type { FrrStatus } from "../../../../config/frr-host.ts"
import { getObjectAt } from "../../../../common/json.ts"
import { embeddedCluster, ours, send } from "../../../support/kubernetes/client/embedded-cluster.ts"
import { until } from "../../../support/until.ts"
import { exampleRouter, withSession } from "../../../support/frr/examples.ts"
import { frrK8sDefinitions } from "../../../support/frr/kinds.ts"

const group = "frrk8s.metallb.io/v1beta1"
const at = `/apis/${group}/namespaces/${ours}/frrconfigurations`
const configurationOf = (...peers: DesiredBgpPeer[]) => buildFrrConfiguration(peers).configuration

async function frrK8s(t: ExecutionContext, { installed = true } = {}) {
  const cluster = await embeddedCluster(t)
  const { server, client } = cluster
  const install = async () => {
    for (const one of frrK8sDefinitions)
      await send(server, "POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", one, "application/json")
  }
  if (installed) await install()
  const start = async () => {
    const { api, cluster } = await client()
    const host = api.frrK8s({ namespace: ours, nodeName: "node-a" })
    const seen: FrrStatus[] = []
    host.follow((one) => seen.push(one))
    return { host, seen, api, cluster }
  }
  const find = (name = "metallb-node-a") =>
    server.objects.list(group, "FRRConfiguration", ours).find((one) => one.metadata.name === name)
  const asns = () =>
    find() && (getObjectAt(find(), "spec", "bgp")["routers"] as { asn: number }[] | undefined)?.map(({ asn }) => asn)
  return { ...cluster, install, start, find, asns }
}

test("the FRRConfiguration is written once per burst, not rewritten if unchanged, and restored if edited or deleted", async (t) => {
  const { start, find, asns, server } = await frrK8s(t)
  const { host, cluster } = await start()
  for (let asn = 64512; asn <= 64600; asn++) host.desire(configurationOf(withSession(exampleRouter, { myASN: asn })))
  host.desire(configurationOf(exampleRouter))
  await until(() => asns()?.[0] === 64512, "written")
  const first = find()?.metadata
  t.is(first?.labels, undefined)
  t.is(first?.["ownerReferences"], undefined)
  host.desire(configurationOf({ ...exampleRouter, name: "renamed" }))
  await send(server, "PATCH", `${at}/metallb-node-a`, { metadata: { labels: { by: "hand" } } })
  await send(server, "PATCH", `${at}/metallb-node-a`, { spec: { bgp: { routers: [] } } })
  await until(() => asns()?.[0] === 64512, "mended")
  t.deepEqual(find()?.metadata.labels, { by: "hand" }, "what others add to it stays")
  server.objects.delete(group, "FRRConfiguration", "metallb-node-a", ours)
  await until(() => asns()?.[0] === 64512, "there again")
  const writes = () =>
    cluster
      .counters()
      .filter(({ resource, verb }) => resource === "frrconfigurations" && (verb === "create" || verb === "update"))
      .reduce((sum, { count }) => sum + count, 0)
  await until(() => writes() >= 3, "the last one is answered")
  t.is(writes(), 3)
})

test("the FRRConfiguration survives a restart, and a stale one is deleted if the node has no peer", async (t) => {
  const { start, find } = await frrK8s(t)
  const before = await start()
  before.host.desire(configurationOf(exampleRouter))
  await until(() => find() !== undefined, "written")
  const { uid, resourceVersion } = find()?.metadata ?? {}
  const after = await start()
  after.host.desire(configurationOf(exampleRouter))
  await until(
    () => after.cluster.counters().some(({ resource }) => resource === "frrnodestates"),
    "the node states are read",
  )
  t.like(find()?.metadata, { uid, resourceVersion })
  await before.api.stop()
  await after.api.stop()
  const third = await start()
  third.host.desire(undefined)
  await until(() => find() === undefined, "gone")
  t.pass()
})

test("without frr-k8s, an error is reported only if there is a peer, and the object is written once frr-k8s is installed", async (t) => {
  const { start, install, find, log } = await frrK8s(t, { installed: false })
  const { host, seen, cluster } = await start()
  host.desire(undefined)
  await until(() => cluster.counters().some(({ resource }) => resource === "frrconfigurations"), "the first request")
  t.deepEqual(
    seen.flatMap(({ problem }) => problem ?? []),
    [],
  )
  host.desire(configurationOf(exampleRouter))
  await until(() => seen.at(-1)?.problem !== undefined, "the problem")
  t.regex(seen.at(-1)?.problem ?? "", /^The FRRConfiguration CRD .* does not exist\. Install frr-k8s, or /)
  t.true(seen.at(-1)?.isUnloaded)
  await install()
  await until(() => find() !== undefined && seen.at(-1)?.problem === undefined, "written")
  t.deepEqual(
    log.lines.filter((line) => line.startsWith("error")),
    [],
  )
})

test("sessions, routes and errors are read from frr-k8s, and conflicting FRRConfigurations are named", async (t) => {
  const { start, server } = await frrK8s(t)
  const { host, seen } = await start()
  host.desire(configurationOf(exampleRouter))

  const state = (name: string, node: string, status: object) =>
    server.objects.put({
      apiVersion: group,
      kind: "BGPSessionState",
      metadata: { name, namespace: ours, labels: { "frrk8s.metallb.io/node": node } },
      status,
    })
  const node = (status: object) =>
    server.objects.put({ apiVersion: group, kind: "FRRNodeState", metadata: { name: "node-a" }, status })
  await until(() => seen.at(-1)?.isUnloaded === true, "a node on which frr-k8s has never run")
  node({ runningConfig: "router bgp 64512\n" })
  await until(() => seen.at(-1)?.isUnloaded === undefined, "an FRR with a router")
  node({ runningConfig: "frr version 10.7.1\n" })
  await until(() => seen.at(-1)?.isUnloaded === true, "an FRR without a router")

  state("a", "node-a", { peer: "192.0.2.254", vrf: "", bgpStatus: "Established", bfdStatus: "N/A" })
  state("b", "node-a", {
    peer: "fd00-0000-0000-0000-0000-0000-0000-0001",
    vrf: "red",
    bgpStatus: "Active",
    bfdStatus: "down",
  })
  state("c", "node-b", { peer: "192.0.2.253", bgpStatus: "Idle" })
  await until(() => seen.at(-1)?.isUnloaded === undefined, "a session shows that there is a router")
  node({
    runningConfig: "router bgp 64512\n address-family ipv4 unicast\n  network 198.51.100.7/32\n exit-address-family\n",
    lastConversionResult: "success",
    lastReloadResult: "success",
  })

  await until(() => seen.at(-1)?.announced.size === 1 && seen.at(-1)?.sessions.size === 2, "both sessions")
  t.deepEqual(seen.at(-1), {
    sessions: new Map([
      ["192.0.2.254", { state: "established" }],
      ["fd00::1-red", { state: "active", bfd: "down" }],
    ]),
    announced: new Set(["198.51.100.7/32"]),
  })

  const bgp = { routers: [{ asn: 64512, neighbors: [{ address: "192.0.2.254", asn: 64999 }] }] }
  const other = { apiVersion: group, kind: "FRRConfiguration", metadata: { namespace: ours } }
  server.objects.put({ ...other, metadata: { ...other.metadata, name: "of-another-team" }, spec: { bgp } })
  server.objects.put({ ...other, metadata: { ...other.metadata, name: "harmless" }, spec: {} })
  node({ lastConversionResult: "failed: multiple asns specified for 192.0.2.254" })
  await until(() => seen.at(-1)?.problem?.includes("of-another-team") === true, "the problem")
  t.regex(
    seen.at(-1)?.problem ?? "",
    /failed: multiple asns specified for 192\.0\.2\.254\. The speaker's FRRConfiguration conflicts with FRRConfiguration of-another-team$/,
  )
})
