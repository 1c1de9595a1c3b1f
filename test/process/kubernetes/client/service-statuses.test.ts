import test from "ava"
import type { DesiredServiceStatuses } from "../../../../config/cluster-api.ts"
import type { ServiceKey } from "../../../../config/objects.ts"
import { asArray, getObjectAt } from "../../../../common/json.ts"
import type { EmbeddedApi, KubeObject } from "../../../../lab/api-server/index.ts"
import { custom, customPath, embeddedCluster, ours, send } from "../../../support/kubernetes/client/embedded-cluster.ts"
import { until } from "../../../support/until.ts"

const desired = (
  kind: DesiredServiceStatuses["kind"],
  nodeName: string,
  services: Record<ServiceKey, readonly string[]>,
): DesiredServiceStatuses => ({ kind, nodeName, services: new Map(Object.entries(services)) })

/** Formats each object as `shop/web@node-1 eth0,eth1`, sorted. */
const summarize = (server: EmbeddedApi, kind = "ServiceL2Status") => custom(server, kind).map(describe).sort()

function describe(object: KubeObject): string {
  const { node, serviceNamespace, serviceName, interfaces, peers } = getObjectAt(object, "status")
  const list = asArray(peers ?? interfaces).map((entry) =>
    typeof entry === "string" ? entry : getObjectAt(entry)["name"],
  )
  return `${String(serviceNamespace)}/${String(serviceName)}@${String(node)} ${list.join()}`
}
const show = (server: EmbeddedApi, kind?: string) => summarize(server, kind).join("; ")

test("layer 2: one object has labels, owner and a sorted status, is updated in place, and is deleted on withdrawal", async (t) => {
  const { server, client, pod } = await embeddedCluster(t)
  const own = pod("speaker-1")
  const { api } = await client("speaker-1")
  api.setServiceStatuses(desired("layer2", "node-1", { "shop/web": ["eth1", "eth0"], "shop/all": [] }))
  await until(() => show(server) === "shop/all@node-1 ; shop/web@node-1 eth0,eth1", "both")
  const web = custom(server, "ServiceL2Status").find((object) => describe(object).startsWith("shop/web"))
  t.regex(web?.metadata.name ?? "", /^l2-/)
  t.deepEqual(web?.metadata.labels, {
    "metallb.io/node": "node-1",
    "metallb.io/service-name": "web",
    "metallb.io/service-namespace": "shop",
  })
  t.deepEqual(getObjectAt(web, "metadata")["ownerReferences"], [
    { apiVersion: "v1", kind: "Pod", name: "speaker-1", uid: own.metadata.uid },
  ])

  await until(() => api.writeCounts().servicel2statuses.writes === 2, "two rounds that wrote")
  api.setServiceStatuses(desired("layer2", "node-1", { "shop/web": ["eth0", "eth1"], "shop/all": [] }))
  api.setServiceStatuses(desired("layer2", "node-1", { "shop/web": ["eth1"], "shop/all": [] }))
  await until(() => show(server) === "shop/all@node-1 ; shop/web@node-1 eth1", "changed")
  t.is(
    custom(server, "ServiceL2Status").find((object) => describe(object).startsWith("shop/web"))?.metadata.uid,
    web?.metadata.uid,
  )
  api.setServiceStatuses(desired("layer2", "node-1", { "shop/all": [] }))
  await until(() => show(server) === "shop/all@node-1 ", "given up")
  const idle = () => {
    const { depth, delayed, active } = api.writeCounts().servicel2statuses
    return depth + delayed + active === 0
  }
  await until(idle, "idle")
  t.is(api.writeCounts().servicel2statuses.writes, 4)
})

test("layer 2: only the new announcer deletes the previous announcer's object", async (t) => {
  const { server, client } = await embeddedCluster(t)
  const [entry, two] = [(await client()).api, (await client()).api]
  entry.setServiceStatuses(desired("layer2", "node-1", { "shop/web": [], "shop/db": [] }))
  await until(() => show(server) === "shop/db@node-1 ; shop/web@node-1 ", "the first holder")
  two.setServiceStatuses(desired("layer2", "node-2", {}))
  two.setServiceStatuses(desired("layer2", "node-2", { "shop/web": [] }))
  entry.clearDesiredState()
  await until(() => summarize(server).includes("shop/web@node-2 "), "the second holder")
  await until(() => show(server) === "shop/db@node-1 ; shop/web@node-2 ", "the first one's leftover gone")
  entry.setServiceStatuses(desired("layer2", "node-1", {}))
  await until(() => show(server) === "shop/web@node-2 ", "own leftovers removed, the other's kept")
  t.pass()
})

test("BGP: each node writes its own object, and none without peers", async (t) => {
  const { server, client } = await embeddedCluster(t)
  const [entry, two] = [(await client()).api, (await client()).api]
  const show = () => summarize(server, "ServiceBGPStatus").join("; ")
  entry.setServiceStatuses(desired("bgp", "node-1", { "shop/web": ["tor-b", "tor-a"] }))
  two.setServiceStatuses(desired("bgp", "node-2", { "shop/web": ["tor-a"], "shop/db": [] }))
  await until(() => show() === "shop/web@node-1 tor-a,tor-b; shop/web@node-2 tor-a", "both nodes")
  t.regex(custom(server, "ServiceBGPStatus")[0]?.metadata.name ?? "", /^bgp-/)
  entry.setServiceStatuses(desired("bgp", "node-1", { "shop/web": [] }))
  await until(() => show() === "shop/web@node-2 tor-a", "the first one's gone")
  t.pass()
})

test("deleted or edited objects are restored, and unlabelled ones are ignored", async (t) => {
  const { server, client, pod } = await embeddedCluster(t)
  const own = pod("speaker-1")
  const { api } = await client("speaker-1")
  api.setServiceStatuses(desired("layer2", "node-1", { "shop/web": ["eth0"] }))
  const right = "shop/web@node-1 eth0"
  await until(() => show(server) === right, "written")
  const first = () => custom(server, "ServiceL2Status")[0]
  const at = () => customPath("servicel2statuses", first()?.metadata.name ?? "")

  server.objects.delete("metallb.io/v1beta1", "ServiceL2Status", first()?.metadata.name ?? "", ours)
  await until(() => show(server) === right, "made again")
  await send(server, "PATCH", `${at()}/status`, { status: { interfaces: [{ name: "eth9" }] } })
  await until(() => show(server) === right, "interfaces restored")
  await send(server, "PATCH", at(), { metadata: { ownerReferences: null } })
  await until(() => asArray(getObjectAt(first(), "metadata")["ownerReferences"]).length === 1, "owner restored")
  t.like(asArray(getObjectAt(first(), "metadata")["ownerReferences"])[0], { uid: own.metadata.uid })
  await send(server, "PATCH", at(), { metadata: { labels: { "metallb.io/node": "node-7" } } })
  await until(
    () => show(server) === right && first()?.metadata.labels?.["metallb.io/node"] === "node-1",
    "an own object again, and the one with the foreign node deleted",
  )

  server.objects.create({
    apiVersion: "metallb.io/v1beta1",
    kind: "ServiceL2Status",
    metadata: { name: "stray", namespace: ours, labels: { "metallb.io/node": "node-1" } },
  })
  server.objects.create({
    apiVersion: "metallb.io/v1beta1",
    kind: "ServiceL2Status",
    metadata: { name: "l2-twin", namespace: ours, labels: { ...first()?.metadata.labels } },
  })
  await until(() => custom(server, "ServiceL2Status").length === 2, "the twin gone")
  t.deepEqual(custom(server, "ServiceL2Status").map(describe).sort(), [right, "undefined/undefined@undefined "])
})

test("an object with the wrong node is recreated, because the field is immutable", async (t) => {
  const { server, client } = await embeddedCluster(t)
  server.objects.put({
    apiVersion: "metallb.io/v1beta1",
    kind: "ServiceL2Status",
    metadata: {
      name: "l2-old",
      namespace: ours,
      labels: { "metallb.io/node": "node-1", "metallb.io/service-name": "web", "metallb.io/service-namespace": "shop" },
    },
    status: { node: "node-9", serviceName: "web", serviceNamespace: "shop" },
  })
  const { api } = await client()
  api.setServiceStatuses(desired("layer2", "node-1", { "shop/web": [] }))
  await until(() => show(server) === "shop/web@node-1 ", "recreated")
  t.pass()
})

test("a restarted speaker adopts existing objects and deletes stale ones", async (t) => {
  const { server, client, pod } = await embeddedCluster(t)
  pod("speaker-1")
  const next = pod("speaker-2")
  const { api: before } = await client("speaker-1")
  before.setServiceStatuses(desired("layer2", "node-1", { "shop/web": [], "shop/old": [] }))
  await until(() => summarize(server).length === 2 && !show(server).includes("undefined"), "the predecessor's")
  const uids = () => custom(server, "ServiceL2Status").map(({ metadata }) => metadata.uid)
  const known = uids()
  await before.stop()
  const { api } = await client("speaker-2")
  api.setServiceStatuses(desired("layer2", "node-1", { "shop/web": [] }))
  await until(() => show(server) === "shop/web@node-1 ", "adopted")
  t.true(known.includes(uids()[0]))
  const owners = () => asArray(getObjectAt(custom(server, "ServiceL2Status")[0], "metadata")["ownerReferences"])
  await until(() => getObjectAt(owners()[0])["uid"] === next.metadata.uid, "owned by the new Pod")
  t.is(owners().length, 1)
})

test("200 Services converge despite failed requests, broken watches and foreign edits", async (t) => {
  const { server, client } = await embeddedCluster(t)
  const { api } = await client()
  server.chaos.errorRate = 0.33
  const all = (round: number) =>
    Object.fromEntries(
      Array.from({ length: 200 }, (_, i) => i)
        .filter((i) => (i + round) % 5 !== 0)
        .map((i) => [`shop/s${i}`, i % 3 === round % 3 ? ["eth0"] : []]),
    )

  for (let round = 0; round < 6; round++) {
    api.setServiceStatuses(desired("layer2", "node-1", all(round)))
    server.closeWatches()
    if (round % 2 === 0) server.compact()
    await new Promise((resolve) => setTimeout(resolve, 30))
    const [some] = custom(server, "ServiceL2Status")
    if (some) server.objects.delete("metallb.io/v1beta1", "ServiceL2Status", some.metadata.name ?? "", ours)
  }

  const wanted = Object.entries(all(5))
    .map(([service, list]) => `${service}@node-1 ${list.join()}`)
    .sort()
    .join("; ")
  await until(() => show(server) === wanted, "as desired")

  server.chaos.errorRate = 0
  const idle = () => {
    const { depth, delayed, active } = api.writeCounts().servicel2statuses
    return depth + delayed + active === 0
  }
  await until(idle, "nothing left to do")
  t.is(show(server), wanted)
})

test("two nodes that both consider themselves the announcer do not flood the API server", async (t) => {
  const { server, client } = await embeddedCluster(t)
  const [entry, two] = [(await client()).api, (await client()).api]
  entry.setServiceStatuses(desired("layer2", "node-1", { "shop/web": [] }))
  two.setServiceStatuses(desired("layer2", "node-2", { "shop/web": [] }))
  const writes = () => entry.writeCounts().servicel2statuses.writes + two.writeCounts().servicel2statuses.writes
  await until(() => entry.writeCounts().servicel2statuses.writes >= 12, "a dispute")
  // Without backoff there would be hundreds of writes a second. The delays here are a twentieth of the real ones.
  const before = writes()
  await new Promise((resolve) => setTimeout(resolve, 1000))
  t.true(writes() - before < 60, `${writes() - before} writes in a second`)
  two.setServiceStatuses(desired("layer2", "node-2", {}))
  await until(() => show(server) === "shop/web@node-1 ", "the dispute over")
})

test("without the watch nothing is written twice, and deletions are found by direct reads", async (t) => {
  const { server, client } = await embeddedCluster(t)
  const { api } = await client()
  api.setServiceStatuses(desired("layer2", "node-1", { "shop/first": [] }))
  await until(() => show(server) === "shop/first@node-1 ", "the first one, so the list was read")
  server.chaos.applies = (method, path) => method === "GET" && path.endsWith("/servicel2statuses")
  server.chaos.errorRate = 1
  server.closeWatches()
  api.setServiceStatuses(desired("layer2", "node-1", { "shop/first": [], "shop/web": ["eth0"] }))
  const both = "shop/first@node-1 ; shop/web@node-1 eth0"
  await until(() => show(server) === both, "written")
  for (const list of [["eth1"], ["eth2"], ["eth0"]])
    api.setServiceStatuses(desired("layer2", "node-1", { "shop/first": [], "shop/web": list }))
  await until(() => api.writeCounts().servicel2statuses.active === 0 && show(server) === both, "as it was")
  const web = custom(server, "ServiceL2Status").find((object) => describe(object).startsWith("shop/web"))
  server.objects.delete("metallb.io/v1beta1", "ServiceL2Status", web?.metadata.name ?? "", ours)
  await until(() => show(server) === both, "made again")
  server.chaos.errorRate = 0
  const idle = () => {
    const { depth, delayed, active } = api.writeCounts().servicel2statuses
    return depth + delayed + active === 0
  }
  await until(idle, "the watch has caught up")
  t.is(show(server), both)
})

test("reading the own Pod is retried on server errors, and skipped if the Pod does not exist", async (t) => {
  const { server, client, pod, log } = await embeddedCluster(t)
  pod("speaker-1")
  server.chaos.applies = (_, path) => path.endsWith("/pods/speaker-1")
  server.chaos.errorRate = 1
  const { api } = await client("speaker-1")
  api.setServiceStatuses(desired("bgp", "node-1", { "shop/web": ["tor"] }))
  await until(() => api.writeCounts().servicebgpstatuses.retries >= 3, "repeated retries")
  t.deepEqual(custom(server, "ServiceBGPStatus"), [])
  server.chaos.errorRate = 0
  await until(() => show(server, "ServiceBGPStatus") === "shop/web@node-1 tor", "written")
  t.is(asArray(getObjectAt(custom(server, "ServiceBGPStatus")[0], "metadata")["ownerReferences"]).length, 1)

  const { api: withoutPod } = await client("missing")
  withoutPod.setServiceStatuses(desired("bgp", "node-2", { "shop/web": ["tor"], "shop/db": ["tor"] }))
  await until(() => custom(server, "ServiceBGPStatus").length === 3, "written without an owner")
  t.is(log.lines.filter((line) => line.includes("Pod metallb-system/missing was not found")).length, 1)
})
