import { mkdtemp, rm } from "node:fs/promises"
import { request } from "node:http"
import { tmpdir } from "node:os"
import path from "node:path"
import test from "ava"
import { configMap, configMaps, definition, server } from "../../../support/api-server/client.ts"

async function directory(t: { teardown(end: () => Promise<void>): void }): Promise<string> {
  const created = await mkdtemp(path.join(tmpdir(), "troupe-embedded-"))
  t.teardown(() => rm(created, { recursive: true }))
  return created
}

test("a Unix socket and a TCP address show the same cluster", async (t) => {
  const socket = path.join(await directory(t), "api.sock")
  const { http } = await server(t, { listen: [{ socket }, {}] })
  await http.post(configMaps, configMap("a"))
  const text = await new Promise<string>((resolve, reject) => {
    const outgoing = request({ socketPath: socket, path: `${configMaps}/a` }, (answer) => {
      let all = ""
      answer.on("data", (chunk: Buffer) => (all += chunk.toString()))
      answer.on("end", () => resolve(all))
    })
    outgoing.on("error", reject)
    outgoing.end()
  })
  t.is((JSON.parse(text) as { metadata: { name: string } }).metadata.name, "a")
})

test("chaos injects errors, resets and delays only where configured", async (t) => {
  const { api, http } = await server(t)
  await http.post(configMaps, configMap("a"))
  Object.assign(api.chaos, {
    errorRate: 1,
    errors: ["too-many-requests"],
    applies: (method: string) => method === "PATCH",
  })
  const busy = await http.merge(`${configMaps}/a`, { data: { x: "1" } })
  t.is(busy.status, 429)
  t.is(busy.headers.get("retry-after"), "1")
  t.is((await http.get(`${configMaps}/a`)).body.data, undefined, "a request that failed did nothing")
  api.chaos.errors = ["internal-error"]
  t.is((await http.merge(`${configMaps}/a`, {})).status, 500)
  api.chaos.errors = ["reset"]
  await t.throwsAsync(http.merge(`${configMaps}/a`, {}))
  api.chaos.errors = ["lost-response"]
  await t.throwsAsync(http.merge(`${configMaps}/a`, { data: { x: "2" } }))
  t.is((await http.get(`${configMaps}/a`)).body.data?.x, "2", "applied, although the response was lost")
  Object.assign(api.chaos, { errorRate: 0, delayMs: 50 })
  const before = performance.now()
  t.is((await http.merge(`${configMaps}/a`, {})).status, 200)
  t.true(performance.now() - before >= 49)
})

test("a full store rejects new objects", async (t) => {
  const { http } = await server(t, { maxObjects: 6 })
  t.is((await http.post(configMaps, configMap("a"))).status, 201)
  const { status, body } = await http.post(configMaps, configMap("b"))
  t.is(status, 507)
  t.is(body.reason, "InsufficientStorage")
})

test("objects can be seeded and accessed without HTTP", async (t) => {
  const seeds = [
    { apiVersion: "v1", kind: "Namespace", metadata: { name: "lab" } },
    configMap("a", { x: "1" }, { namespace: "lab" }),
  ]
  const { api, http } = await server(t, { seeds })
  t.is((await http.get("/api/v1/namespaces/lab/configmaps/a")).body.data?.x, "1")

  const node = {
    apiVersion: "v1",
    kind: "Node",
    metadata: { name: "node-1" },
    status: {
      conditions: [{ type: "Ready", status: "True" }],
      addresses: [{ type: "InternalIP", address: "192.0.2.11" }],
    },
  }
  api.objects.put(node)
  const table = await http.get("/api/v1/nodes", { accept: "application/json;as=Table;v=v1;g=meta.k8s.io" })
  t.deepEqual(table.body.rows[0].cells.slice(0, 3), ["node-1", "Ready", "<none>"])
  t.is(table.body.rows[0].cells[5], "192.0.2.11")

  api.objects.put({ ...node, metadata: { name: "node-1", labels: { a: "b" } } })
  t.deepEqual(api.objects.get("v1", "Node", "node-1")?.metadata.labels, { a: "b" })
  t.deepEqual(
    api.objects.list("v1", "ConfigMap").map((object) => object.metadata.name),
    ["a"],
  )

  const copy = api.objects.get("v1", "ConfigMap", "a", "lab")
  if (copy !== undefined) copy["data"] = {}
  t.deepEqual(api.objects.get("v1", "ConfigMap", "a", "lab")?.["data"], { x: "1" }, "the returned object is a copy")

  api.objects.delete("v1", "ConfigMap", "a", "lab")
  t.is(api.objects.get("v1", "ConfigMap", "a", "lab"), undefined)
})

test("of two concurrent writes, one succeeds and one conflicts", async (t) => {
  const { http } = await server(t)
  const { body } = await http.post(configMaps, configMap("a"))
  const { resourceVersion } = body.metadata
  const answers = await Promise.all(
    ["1", "2", "3"].map((x) => http.put(`${configMaps}/a`, configMap("a", { x }, { resourceVersion }))),
  )
  t.deepEqual(
    answers.map((answer) => answer.status).sort((a, b) => a - b),
    [200, 409, 409],
  )
})

test("legacy discovery agrees with aggregated discovery", async (t) => {
  const { http } = await server(t, { definitions: [definition("things", "Thing", {})] })
  const aggregated = await http.get("/apis", {
    accept: "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList",
  })
  const groups = await http.get("/apis")
  t.deepEqual(
    groups.body.groups.map((group: { name: string }) => group.name),
    aggregated.body.items.map((item: { metadata: { name: string } }) => item.metadata.name),
  )
  const list = await http.get("/apis/example.org/v1")
  t.deepEqual(
    list.body.resources.map((resource: { name: string }) => resource.name),
    ["things", "things/status"],
  )
  t.is((await http.get("/apis/example.org")).body.preferredVersion.version, "v1")
  t.is((await http.get("/api")).body.versions[0], "v1")
})
