import { writeFileSync } from "node:fs"
import path from "node:path"
import test from "ava"
import type { DesiredSessionStates, SessionState } from "../../../../config/cluster-api.ts"
import { getObjectAt } from "../../../../common/json.ts"
import { type EmbeddedApi, startEmbeddedApi } from "../../../../lab/api-server/index.ts"
import { crds } from "../../../../kubernetes/resources/definitions.ts"
import { loadApiClient } from "../../../../kubernetes/client/connection/load.ts"
import { createClusterApi } from "../../../../kubernetes/client/cluster-api.ts"
import { embeddedCluster, ours, send } from "../../../support/kubernetes/client/embedded-cluster.ts"
import { accelerated, kubeconfig, memoryLog, temporaryDirectory } from "../../../support/kubernetes/client/fake-api.ts"
import { until } from "../../../support/until.ts"

const group = "troupe.dev/v1beta1"
const kind = "BGPSessionState"
const down: SessionState = { peer: "10.0.0.1", bgpStatus: "Active", bfdStatus: "N/A", lastError: "refused" }
const up: SessionState = {
  peer: "10.0.0.1",
  bgpStatus: "Established",
  bfdStatus: "up",
  establishedSinceMs: Date.UTC(2026, 0, 2, 3, 4, 5),
}
const desired = (nodeName: string, sessions: Record<string, SessionState>): DesiredSessionStates => ({
  nodeName,
  sessions: new Map(Object.entries(sessions)),
})
const objects = ({ objects }: EmbeddedApi) => objects.list(group, kind, ours)
const summarize = (server: EmbeddedApi): string =>
  objects(server)
    .map((object) => `${object.metadata.name} ${String(getObjectAt(object, "status")["bgpStatus"])}`)
    .sort()
    .join("; ")

test("each session has one object with its owner and state, which is deleted with its peer", async (t) => {
  const { server, client, pod } = await embeddedCluster(t)
  const own = pod("speaker-1")
  const { api } = await client("speaker-1")
  api.setDesiredSessionStates(desired("node-1", { router: down, "ha.pair": { ...down, vrf: "red" } }))
  await until(() => /^node-1\.ha\.pair-[0-9a-f]{10} Active; node-1\.router Active$/.test(summarize(server)), "both")
  const find = () => objects(server).find(({ metadata }) => metadata.name === "node-1.router")
  t.deepEqual(find()?.metadata.labels, { "troupe.dev/node": "node-1", "troupe.dev/peer": "router" })
  t.deepEqual(getObjectAt(find(), "metadata")["ownerReferences"], [
    { apiVersion: "v1", kind: "Pod", name: "speaker-1", uid: own.metadata.uid },
  ])
  t.deepEqual(find()?.["status"], {
    bgpStatus: "Active",
    bfdStatus: "N/A",
    node: "node-1",
    peer: "10.0.0.1",
    peerName: "router",
    lastError: "refused",
  })

  const { uid } = find()?.metadata ?? {}
  api.setDesiredSessionStates(desired("node-1", { router: up }))
  await until(() => summarize(server) === "node-1.router Established", "the other one gone, this one up")
  t.is(find()?.metadata.uid, uid)
  t.deepEqual(find()?.["status"], {
    bgpStatus: "Established",
    bfdStatus: "up",
    node: "node-1",
    peer: "10.0.0.1",
    peerName: "router",
    establishedSince: "2026-01-02T03:04:05Z",
  })
})

test("an edited or deleted object is restored, and those of other nodes are ignored", async (t) => {
  const { server, client } = await embeddedCluster(t)
  const [one, two] = [(await client()).api, (await client()).api]
  one.setDesiredSessionStates(desired("node-1", { router: up }))
  two.setDesiredSessionStates(desired("node-2", { router: down }))
  const both = "node-1.router Established; node-2.router Active"
  await until(() => summarize(server) === both, "both")
  const at = `/apis/${group}/namespaces/${ours}/bgpsessionstates/node-1.router`
  await send(server, "PATCH", `${at}/status`, { status: { bgpStatus: "Idle", lastError: "by hand" } })
  await until(() => summarize(server) === both, "as it was")
  const { uid } = objects(server)[0]?.metadata ?? {}
  server.objects.delete(group, kind, "node-1.router", ours)
  await until(() => summarize(server) === both && objects(server)[0]?.metadata.uid !== uid, "there again")
  one.setDesiredSessionStates(desired("node-1", {}))
  await until(() => summarize(server) === "node-2.router Active", "only its own gone")
  t.pass()
})

test("stale objects of removed peers are deleted after a restart", async (t) => {
  const { server, client } = await embeddedCluster(t)
  server.objects.put({
    apiVersion: group,
    kind,
    metadata: {
      name: "node-1.old",
      namespace: ours,
      labels: { "troupe.dev/node": "node-1", "troupe.dev/peer": "old" },
    },
    spec: {},
  })
  const { api } = await client()
  api.setDesiredSessionStates(desired("node-1", { router: up }))
  await until(() => summarize(server) === "node-1.router Established", "the new one alone")
  t.pass()
})

test("a missing CRD is logged once, and writes start when it is installed", async (t) => {
  const without = crds.filter(({ spec }) => spec.names.kind !== kind)
  const server = await startEmbeddedApi({ listen: [{}], definitions: without })
  server.objects.put({ apiVersion: "v1", kind: "Namespace", metadata: { name: ours } })
  const file = path.join(temporaryDirectory(), "config")
  writeFileSync(file, kubeconfig(server.url))
  const [log, time] = [memoryLog(), accelerated(1000)]
  const cluster = await loadApiClient({ kubeconfig: file, time })
  if (!cluster.ok) throw new Error(cluster.error)
  const api = createClusterApi(cluster.value, { namespace: ours, log, time })
  t.teardown(async () => {
    await api.stop()
    await cluster.value.close()
    await server.close()
  })
  const warnings = () => log.lines.filter((line) => line.includes("The cluster has no CRD for BGPSessionState"))
  api.setDesiredSessionStates(desired("node-1", { router: down }))
  await until(() => warnings().length > 0, "it is logged")
  await until(() => api.writeCounts().bgpsessionstates.rounds >= 3, "repeated reconciles")
  t.is(warnings().length, 1)
  t.is(api.writeCounts().bgpsessionstates.retries, 0)
  const definition = crds.find(({ spec }) => spec.names.kind === kind)
  await send(server, "POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", definition, "application/json")
  await until(() => summarize(server) === "node-1.router Active", "written")
})

test("names that are too long for a label get their objects, which are found again and deleted", async (t) => {
  const { server, client, pod } = await embeddedCluster(t)
  pod("speaker-1")
  const { api } = await client("speaker-1")
  const [node, peer] = [`worker.${"n".repeat(60)}.example`, `rack.${"p".repeat(60)}`]
  api.setDesiredSessionStates(desired(node, { [`${peer}-a`]: down, [`${peer}-b`]: down }))
  api.setServiceStatuses({ kind: "bgp", nodeName: node, services: new Map([["shop/web", [`${peer}-a`]]]) })
  const condition = { status: "True", reason: "Reconciled", message: "" } as const
  api.reportConfiguration({ component: "speaker", nodeName: node, condition })
  const listOthers = () =>
    ["ServiceBGPStatus", "ConfigurationState"].flatMap((kind) => server.objects.list("metallb.io/v1beta1", kind, ours))
  await until(() => summarize(server).match(/Active/g)?.length === 2 && listOthers().length === 2, "all objects")
  const labels = [...objects(server), ...listOthers()].flatMap(({ metadata }) => Object.values(metadata.labels ?? {}))
  t.true(labels.every((label) => label.length <= 63))
  t.is(new Set(objects(server).map(({ metadata }) => metadata.labels?.["troupe.dev/peer"])).size, 2)

  api.setDesiredSessionStates(desired(node, {}))
  api.setServiceStatuses({ kind: "bgp", nodeName: node, services: new Map() })
  await until(() => objects(server).length === 0 && listOthers().length === 1, "only the ConfigurationState is left")
})
