// Runs two controllers against a real kube-apiserver, with slow and faulty writes, stale watches, and paused and killed leaders. It checks
// every revision of the Services: `node test/e2e/address-faults/nightly.ts [--minutes 10] [--rate 4]`.
import { randomInt } from "node:crypto"
import path from "node:path"
import { setTimeout as sleep } from "node:timers/promises"
import { parseArgs } from "node:util"
import { retentionConfigMap } from "../../../config/address-records.ts"
import { findApiServerBinaries, startKubeApiServer } from "../../dev-cluster/programs/api-server.ts"
import type { ApiRequest } from "../../../kubernetes/client/connection/api-client.ts"
import { serviceCollection } from "../../../kubernetes/client/connection/collections.ts"
import { loadApiClient } from "../../../kubernetes/client/connection/load.ts"
import { systemTime } from "../../../kubernetes/client/connection/time.ts"
import { startInformer } from "../../../kubernetes/client/watch/informer.ts"
import { parseService } from "../../../kubernetes/client/watch/parse/service.ts"
import { openConfigMapStore } from "../../../kubernetes/client/writers/config-map-store.ts"
import { crds } from "../../../kubernetes/resources/definitions.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { AddressChecker } from "../../support/allocator/address-checker.ts"
import { chooseKey, choosePools, chooseWish, privateLabels } from "../../support/allocator/workload.ts"
import { startDaemon } from "../../support/controller/daemon.ts"
import { memoryLog } from "../../support/kubernetes/client/fake-api.ts"
import { poolResourcesOf } from "../../support/pools.ts"
import { startFaultyProxy } from "./proxy.ts"

const { values } = parseArgs({
  options: { minutes: { type: "string", default: "10" }, rate: { type: "string", default: "4" } },
})
const namespace = "metallb-system"
const dice = (limit: number) => randomInt(limit)

const binaries = await findApiServerBinaries()
if (typeof binaries === "string") throw new Error(binaries)
const server = await startKubeApiServer(binaries)
const loaded = await loadApiClient({ kubeconfig: server.kubeconfig })
if (!loaded.ok) throw new Error(loaded.error)
const client = loaded.value
const send = async (verb: ApiRequest["verb"], to: string, body?: unknown) => {
  const contentType = verb === "patch" ? "application/merge-patch+json" : "application/json"
  return (await client.request({ verb, path: to, resource: "test", body, contentType })).ok
}

for (const crd of crds)
  await send("create", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", {
    ...crd,
    spec: { ...crd.spec, conversion: { strategy: "None" } },
  })
for (const name of [namespace, "tenant-0", "tenant-1"])
  await send("create", "/api/v1/namespaces", { metadata: { name } })

const poolsPath = `/apis/metallb.io/v1beta1/namespaces/${namespace}/ipaddresspools`
/** A pool cannot be renamed in one step here, so only `flapping` changes. */
async function changePools(): Promise<void> {
  const wanted = poolResourcesOf(choosePools(dice)).filter(({ name }) => name !== "a2")
  for (const { name, spec } of wanted)
    await send("create", poolsPath, {
      apiVersion: "metallb.io/v1beta1",
      kind: "IPAddressPool",
      metadata: { name },
      spec,
    })
  if (!wanted.some(({ name }) => name === "flapping")) await send("delete", `${poolsPath}/flapping`)
}
await pollUntil("waiting for the CRDs", 60_000, () => send("list", poolsPath))
await changePools()

let records = ""
const checker = new AddressChecker(() => records)
const log = memoryLog()
openConfigMapStore(client, namespace, retentionConfigMap, log).watch((stored) => {
  records = stored?.data["assignments"] ?? ""
})
const services = startInformer({
  cluster: client,
  collection: serviceCollection,
  keep: parseService,
  log,
  time: systemTime,
})
services.listen({ changed: (key, service) => checker.observe(key, service) })

async function changeService(): Promise<void> {
  const key = chooseKey(dice)
  const [tenant, name] = key.split("/")
  const collection = `/api/v1/namespaces/${tenant}/services`
  const { type, annotations, loadBalancerIP, port } = chooseWish(dice)
  const spec = { type, loadBalancerIP: loadBalancerIP ?? null, ports: [{ port }] }
  const choice = dice(20)
  const cleared = { "metallb.io/address-pool": null, "metallb.io/allow-shared-ip": null }
  if (!services.values.has(key)) await send("create", collection, { metadata: { name, annotations }, spec })
  else if (choice < 8) await send("delete", `${collection}/${name}`)
  else if (choice < 11) await send("patch", `${collection}/${name}`, { metadata: { labels: { roll: `${dice(999)}` } } })
  else await send("patch", `${collection}/${name}`, { metadata: { annotations: { ...cleared, ...annotations } }, spec })
}

let teams = 0
/** Creates a labeled Namespace and its Service at once. */
async function addTeam(): Promise<void> {
  const name = `private-${teams++}`
  await send("create", "/api/v1/namespaces", { metadata: { name, labels: privateLabels } })
  const spec = { type: "LoadBalancer", ports: [{ port: 80 }] }
  await send("create", `/api/v1/namespaces/${name}/services`, { metadata: { name: "web" }, spec })
}

const directory = path.dirname(server.kubeconfig)
const kubeconfig = path.join(directory, "proxy.kubeconfig")
const proxy = await startFaultyProxy(client, dice, kubeconfig)
let starts = 0
const args = [
  `--namespace=${namespace}`,
  `--kubeconfig=${kubeconfig}`,
  "--webhook-mode=disabled",
  "--leader-elect-lease-duration=10s",
]
const startController = () => startDaemon({ directory, name: `controller-${starts++}`, program: "controller", args })
const controllers = [startController(), startController()]
process.on("exit", () => controllers.forEach(({ child }) => child.kill("SIGKILL")))

const endMs = performance.now() + Number(values.minutes) * 60_000
let deposed = 0
async function disturbLeaders(): Promise<void> {
  for (await sleep(15_000); performance.now() < endMs; await sleep(15_000 + dice(20_000))) {
    const answers = await Promise.all(controllers.map(({ debugGet }) => debugGet("/metrics")))
    const index = answers.findIndex((text) => text?.includes("\ntroupe_leader 1"))
    const child = controllers[index]?.child
    if (child === undefined) continue
    deposed++
    if (dice(3) === 0) {
      child.kill("SIGKILL")
      controllers[index] = startController()
      continue
    }
    child.kill("SIGSTOP")
    await sleep(12_000 + dice(6_000))
    child.kill("SIGCONT")
  }
}

const disturbing = disturbLeaders()
while (performance.now() < endMs) {
  // In the last third of every three minutes, a write takes longer than the renew deadline.
  proxy.state.writeMs = (endMs - performance.now()) % 180_000 < 60_000 ? 7_000 : 0
  const change = [addTeam, changePools, changePools][dice(30)] ?? changeService
  await Promise.all([change(), sleep(dice(2_000) / Number(values.rate))])
}
await disturbing
proxy.state.isFaulty = false
proxy.state.writeMs = 0
await sleep(45_000)
checker.finish()

const { violations, counts } = checker
if (counts.assigned === 0 || counts.retained === 0) violations.push("the run put no promise to the test")
console.log(violations.join("\n") || "all promises held", { ...counts, deposed, teams, ...proxy.state })
await server.stop()
process.exit(violations.length > 0 ? 1 : 0)
