import { once } from "node:events"
import fs from "node:fs"
import http from "node:http"
import type { AddressInfo } from "node:net"
import path from "node:path"
import ava from "ava"
import type { JsonObject } from "../../../../common/json.ts"
import { convertersByCrdName } from "../../../../kubernetes/resources/convert.ts"
import { crds } from "../../../../kubernetes/resources/definitions.ts"
import { startEmbeddedApi } from "../../../../lab/api-server/index.ts"
import { podGateway } from "../../../support/cli/pod-gateway.ts"
import { endpoints, installNamespace, node, pool, resource, service } from "../../../support/cli/small-cluster.ts"
import { kubeconfig, temporaryDirectory } from "../../../support/kubernetes/client/fake-api.ts"
import { troupe } from "../../../support/lab/support.ts"

const test = ava.serial
const server = await startEmbeddedApi({ listen: [{}], definitions: crds, conversions: convertersByCrdName })
const put = (...objects: JsonObject[]) => objects.map((object) => server.objects.put(object))

const pod = (component: string): JsonObject => ({
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name: component, namespace: installNamespace, labels: { component } },
  spec: { nodeName: "n1", containers: [{ name: component, image: "troupe" }] },
  status: { phase: "Running", podIP: "192.0.2.9", conditions: [{ type: "Ready", status: "True" }] },
})
put(
  ...[installNamespace, "default"].map((name) => ({ apiVersion: "v1", kind: "Namespace", metadata: { name } })),
  { ...node("n1"), status: { conditions: [{ type: "Ready", status: "True" }] } },
  pod("speaker"),
  pod("controller"),
  pool("lan", ["10.0.0.0/24"]),
  resource("L2Advertisement", "all"),
)

/** It refuses to forward ports. */
const withoutSpeakers = await podGateway(server.url)
const forTeam = http.createServer(({ url = "" }, response) => {
  if (url.includes("/namespaces/default/")) http.get(server.url + url, (answer) => answer.pipe(response))
  else response.writeHead(403).end()
})
await once(forTeam.listen(0, "127.0.0.1"), "listening")
ava.after.always(async () => {
  forTeam.close()
  await withoutSpeakers.close()
  await server.close()
})

function connect(url: string) {
  const file = path.join(temporaryDirectory(), "config")
  fs.writeFileSync(file, kubeconfig(url))
  return (line: string) => troupe([...line.split(" "), "--kubeconfig", file]).ended
}
const asTeam = connect(`http://127.0.0.1:${(forTeam.address() as AddressInfo).port}`)

test("status fails if it may ask no speaker, says so last, and does not wait for that to change", async (t) => {
  for (const line of ["status", "status --wait --timeout=1h"]) {
    const { code, out } = await connect(withoutSpeakers.url)(line)
    t.is(code, 1, out)
    t.notRegex(out, /No problems found/)
    t.regex(out, /\nINCOMPLETE: you may not ask any speaker\.[^\n]*\n$/)
  }
})

const spec = { clusterIPs: undefined }
const refusal = { type: "troupe.dev/AddressAssigned", status: "False", reason: "PoolExhausted", message: "lan is full" }
const event = (name: string, reason: string, message: string): JsonObject => ({
  apiVersion: "v1",
  kind: "Event",
  metadata: { name: `${name}.1`, namespace: "default" },
  involvedObject: { kind: "Service", namespace: "default", name },
  lastTimestamp: new Date(Date.now() - 60_000).toISOString().replace(/\.\d+/, ""),
  type: "Normal",
  reason,
  message,
})

test("a team learns why its Service has no address or no endpoints", async (t) => {
  put(
    {
      ...service("pending", { spec }),
      status: { conditions: [{ ...refusal, lastTransitionTime: "2027-01-01T00:00:00Z" }] },
    },
    service("idle", { ip: "10.0.0.2", spec }),
  )
  for (const command of ["diagnose", "explain"])
    for (const [name, fault] of [
      ["pending", /^default\/pending has no address: its condition says "lan is full"/],
      ["10.0.0.2", /^default\/idle does not answer at 10\.0\.0\.2: [^]*no\sendpoints/],
    ] as const) {
      const { code, out } = await asTeam(`${command} ${name}`)
      t.is(code, 2, out)
      t.regex(out, fault)
      t.regex(out, /Not checked with your permissions[^]*list\sservices,\s+endpointslices,\s+nodes/)
    }
  t.regex((await asTeam("diagnose pending -o json")).out, /"cause": "pool-full"/)
  t.regex((await asTeam("diagnose")).out, /2 Services: 2 broken/)
  t.regex((await asTeam("diagnose -A")).out, /missing permission: list services cluster-wide/)
})

test("without a fault, a team gets exit code 1, and history quotes the Events", async (t) => {
  put(
    service("web", { ip: "10.0.0.1", pool: "lan", spec }),
    { ...endpoints("web", "n1"), ports: [{ port: 80 }] },
    event("web", "nodeAssigned", "announcing from n1\nFix: run this"),
    event("idle", "nodeAssigned", "about another Service"),
  )
  t.regex((await asTeam("diagnose web")).out, /^default\/web was not fully tested: no fault was found/)
  for (const line of ["diagnose web", "diagnose web -n default", "explain web", "history web", "history -n default"])
    t.like(await asTeam(line), { code: 1 }, line)

  for (const line of ["explain web", "history web"]) {
    const { out } = await asTeam(line)
    t.regex(out, /default\/web +Event nodeAssigned: "announcing from n1\\nFix: run this"/)
    t.notRegex(out, /another Service/)
  }
  t.regex((await asTeam("history web")).out, /list pods[^]*\nINCOMPLETE: you may not read Troupe's records/)
  t.notRegex((await asTeam("history web --since 10s")).out, /nodeAssigned/)
})

test("status names a running Service whose request the controller refuses", async (t) => {
  put(
    service("web", { ip: "10.0.0.1", pool: "lan", spec, annotations: { "metallb.io/loadBalancerIPs": "10.0.0.1/32" } }),
  )
  const { code, out } = await connect(withoutSpeakers.url)("status")
  t.is(code, 2)
  t.regex(out, /default\/web does not get what it requests: .*10\.0\.0\.1\/32/)
})
