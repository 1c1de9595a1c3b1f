import test, { type ExecutionContext } from "ava"
import { createClusterApi } from "../../../../kubernetes/client/cluster-api.ts"
import { systemTime, type Time } from "../../../../kubernetes/client/connection/time.ts"
import { connectTo, fakeApi, memoryLog } from "../../../support/kubernetes/client/fake-api.ts"
import { until } from "../../../support/until.ts"

const pod = (name: string, app: string, ...conditions: readonly object[]) => ({
  metadata: { name, namespace: "shop", labels: { app } },
  status: { conditions: [{ type: "ContainersReady", status: "True" }, ...conditions] },
})
const service = (name: string, type: string, app: string) => ({
  metadata: { name, namespace: "shop" },
  spec: { type, selector: { app } },
})

/** A node with four Pods. `web-1` is behind a Service of type LoadBalancer. */
async function nodeWithPods(t: ExecutionContext, time: Time) {
  const fake = await fakeApi()
  const isReady = { type: "Ready", status: "True" }
  for (const [name, app] of [
    ["cache-1", "cache"],
    ["web-1", "web"],
    ["cache-2", "cache"],
  ] as const)
    fake.put("/api/v1/pods", pod(name, app, isReady))
  fake.put("/api/v1/pods", pod("starting", "web", { type: "Ready", status: "False", reason: "ContainersNotReady" }))
  fake.put("/api/v1/services", service("inside", "ClusterIP", "cache"))
  fake.put("/api/v1/services", service("outside", "LoadBalancer", "web"))
  fake.put("/api/v1/services", { ...service("peers", "ClusterIP", "web"), spec: { publishNotReadyAddresses: true } })
  const cluster = await connectTo(fake)
  const api = createClusterApi(cluster, { namespace: "metallb-system", log: memoryLog(), time })
  t.teardown(async () => {
    await api.stop()
    await cluster.close()
    await fake.close()
  })
  const synced = Promise.withResolvers<void>()
  api.watch({ services: true }, { synced: synced.resolve })
  await synced.promise

  const writes = () => fake.requests.filter(({ method }) => method === "PATCH")
  const podsOf = (requests: ReturnType<typeof writes>) => requests.map(({ url }) => url.pathname.split("/").at(-2))
  return { fake, api, writes, podsOf }
}

test("a dead node's Pods behind a LoadBalancer Service are fenced first, and all are restored", async (t) => {
  const { fake, api, writes, podsOf } = await nodeWithPods(t, systemTime)
  api.setDesiredPodReadiness("node-1", "not-ready")
  await until(() => writes().length === 3, "three Pods are not ready")
  t.is(podsOf(writes())[0], "web-1")
  t.is(new Set(podsOf(writes())).size, 3)

  const [written] = JSON.parse(writes()[0]?.body ?? "").status.conditions
  t.like(written, { type: "Ready", status: "False", reason: "TroupeNodeIsDead" })
  for (const name of ["cache-1", "web-1", "cache-2"]) fake.put("/api/v1/pods", pod(name, "any", written))
  api.setDesiredPodReadiness("node-1", "restored")
  await until(() => writes().length === 6, "three Pods are ready")
  t.is(new Set(podsOf(writes().slice(3))).size, 3)
  t.like(JSON.parse(writes()[3]?.body ?? "").status.conditions[0], { type: "Ready", status: "True", reason: null })
})

test("other Pods are fenced later, even after another controller's write, and not at all if the node recovers", async (t) => {
  const pauses: (() => void)[] = []
  const after: Time["after"] = (delayMs, run) => {
    if (delayMs !== 250) return systemTime.after(delayMs, run)
    pauses.push(run)
    return () => undefined
  }
  const { fake, api, writes, podsOf } = await nodeWithPods(t, { ...systemTime, after })
  fake.put("/api/v1/pods", pod("web-1", "web", { type: "Ready", status: "False", reason: "TroupeNodeIsDead" }))
  api.setDesiredPodReadiness("node-1", "not-ready")
  await until(() => pauses.length > 0 || writes().length > 0, "the Pods are read")
  api.setDesiredPodReadiness("node-1", "restored")
  pauses[0]?.()
  await until(() => writes().length > 0, "a Pod is ready again")
  t.deepEqual(podsOf(writes()), ["web-1"])
})

test("a node that dies again while its Pods are restored is fenced again", async (t) => {
  const { fake, api, writes, podsOf } = await nodeWithPods(t, systemTime)
  fake.put("/api/v1/pods", pod("cache-1", "cache", { type: "Ready", status: "False", reason: "TroupeNodeIsDead" }))
  const dieDuringWrite = ({ body }: { body: string }) => {
    if (body.includes('"True"')) api.setDesiredPodReadiness("node-1", "not-ready")
    return false
  }
  fake.intercept(dieDuringWrite, () => {})
  api.setDesiredPodReadiness("node-1", "restored")
  await until(() => writes().length > 1, "a Pod is fenced")
  t.deepEqual(podsOf(writes()).slice(0, 2), ["cache-1", "web-1"])
})

test("a dead node's endpoints are updated without kube-controller-manager, except with publishNotReadyAddresses", async (t) => {
  const { fake, api, writes } = await nodeWithPods(t, systemTime)
  const slices = "/apis/discovery.k8s.io/v1/namespaces/shop/endpointslices"
  const patches = () => writes().filter(({ url }) => url.pathname.startsWith(slices))
  for (const [count, isReady] of [
    [1, false],
    [2, true],
  ] as const) {
    const conditions = { ready: !isReady, serving: !isReady }
    const endpoints = ["uid-elsewhere", "uid-web-1"].map((uid) => ({ targetRef: { uid }, conditions }))
    for (const name of ["peers", "outside"])
      fake.put(slices, { metadata: { name, labels: { "kubernetes.io/service-name": name } }, endpoints })
    api.setDesiredPodReadiness("node-1", isReady ? "restored" : "not-ready")
    await until(() => patches().length >= count, "a patch")
    t.deepEqual(JSON.parse(patches().at(-1)?.body ?? ""), [
      { op: "test", path: "/endpoints/1/targetRef/uid", value: "uid-web-1" },
      { op: "add", path: "/endpoints/1/conditions/ready", value: isReady },
      { op: "add", path: "/endpoints/1/conditions/serving", value: isReady },
    ])
  }
  t.true(patches().every(({ url }) => url.pathname.endsWith("/outside")))
})

test("a report of a silent node is repeated while the first write hangs", async (t) => {
  const { fake, api } = await nodeWithPods(t, systemTime)
  fake.intercept(
    ({ method }) => method === "PATCH",
    () => {},
  )
  api.reportSilentNodes({
    nodeName: "node-2",
    silentForMs: new Map([["node-1", 250]]),
    answered: [],
    wallMs: Date.now(),
  })
  await until(() => api.writeCounts().silentnodereports.writes === 1, "the report")
  t.is(api.writeCounts().silentnodereports.retries, 0, "no timeout was waited for")
})
