import test, { type ExecutionContext } from "ava"
import type { WatchSelection } from "../../../../config/cluster-api.ts"
import type { ConfigResources } from "../../../../config/objects.ts"
import { createClusterApi } from "../../../../kubernetes/client/cluster-api.ts"
import { clock } from "../../../support/kubernetes/client/clock.ts"
import {
  connectTo,
  type FakeApi,
  fakeApi,
  accelerated,
  memoryLog,
  status,
} from "../../../support/kubernetes/client/fake-api.ts"
import { until } from "../../../support/until.ts"

const services = "/api/v1/services"
const slices = "/apis/discovery.k8s.io/v1/endpointslices"
const nodes = "/api/v1/nodes"
const pods = "/api/v1/namespaces/metallb-system/pods"
const custom = (plural: string, version = "v1beta1") =>
  `/apis/metallb.io/${version}/namespaces/metallb-system/${plural}`
const pools = custom("ipaddresspools")
const peers = custom("bgppeers", "v1beta2")

const service = (name: string, more: object = {}) => ({ metadata: { name, namespace: "shop" }, spec: {}, ...more })
const slice = (name: string, of: string, ...addresses: string[]) => ({
  metadata: { name, namespace: "shop", labels: { "kubernetes.io/service-name": of } },
  endpoints: addresses.map((address) => ({ addresses: [address] })),
})
const pool = (name: string, ...addresses: string[]) => ({
  metadata: { name, namespace: "metallb-system" },
  spec: { addresses },
})
const node = (name: string, more: object = {}) => ({ metadata: { name, labels: { n: name } }, ...more })

async function start(t: ExecutionContext, prepare: (api: FakeApi) => void = () => {}, time = accelerated(20)) {
  const fake = await fakeApi()
  prepare(fake)
  const cluster = await connectTo(fake, { time })
  const log = memoryLog()
  const api = createClusterApi(cluster, { namespace: "metallb-system", log, time })
  t.teardown(async () => {
    await api.stop()
    await until(() => fake.watches() === 0, "no watch open after stop")
    await cluster.close()
    await fake.close()
  })

  /** Starts a watch and records its notifications. */
  const listen = (wanted: WatchSelection) => {
    const calls: string[] = []
    const configurations: ConfigResources[] = []
    const watch = api.watch(wanted, {
      service: (key, facts) =>
        calls.push(`${key} ${facts === undefined ? "gone" : facts.ingress.map(({ ip }) => ip).join()}`),
      endpoints: (key, { endpoints }) =>
        calls.push(`${key} -> ${endpoints.flatMap(({ addresses }) => addresses).join()}`),
      node: (name, facts) => calls.push(`node ${name} ${facts === undefined ? "gone" : facts.networkUnavailable}`),
      configuration(facts) {
        configurations.push(facts)
        calls.push(`pools ${facts.pools.map(({ name, spec }) => `${name}=${spec.addresses.join()}`).join(" ")}`)
      },
      speakerPods: (pods) => calls.push(`speakers ${pods.map(({ podIP }) => podIP).join()}`),
      synced: () => calls.push("synced"),
      connection: (connected, reason) => calls.push(connected ? "connected" : `lost: ${reason}`),
    })
    const synced = () => until(() => calls.includes("synced"), "synced")
    const waitFor = (line: string) => until(() => calls.includes(line), line)
    return { calls, configurations, watch, synced, waitFor }
  }

  return { fake, api, log, listen }
}

test("a watcher gets the current state, then synced once, then every change", async (t) => {
  const { fake, listen } = await start(t, (fake) => {
    fake.put(services, service("a", { status: { loadBalancer: { ingress: [{ ip: "192.168.1.1" }] } } }))
    fake.put(services, service("b"))
    fake.put(nodes, node("n1"))
  })
  const { calls, synced, waitFor } = listen({ services: true, nodes: true })
  t.deepEqual(calls, [])
  await synced()
  t.deepEqual(calls.filter((line) => line !== "connected").sort(), [
    "node n1 false",
    "shop/a 192.168.1.1",
    "shop/b ",
    "synced",
  ])
  fake.put(services, service("c"))
  fake.remove(services, "b")
  fake.put(nodes, node("n1", { status: { conditions: [{ type: "NetworkUnavailable", status: "True" }] } }))
  fake.remove(nodes, "n1")
  for (const line of ["shop/c ", "shop/b gone", "node n1 true", "node n1 gone"]) await waitFor(line)
  t.is(calls.filter((line) => line === "synced").length, 1)
  t.is(calls.filter((line) => line === "connected").length, 1)
})

test("2,000 Services are delivered before synced", async (t) => {
  const { listen } = await start(t, (fake) => {
    for (let i = 0; i < 2000; i++) fake.put(services, service(`s${i}`))
  })
  const { calls, synced } = listen({ services: true })
  await synced()
  t.is(new Set(calls.slice(0, calls.indexOf("synced")).filter((line) => line.startsWith("shop/"))).size, 2000)
})

test("a later watcher is served from the cache, and a stopped one gets nothing", async (t) => {
  const { fake, listen } = await start(t, (fake) => fake.put(services, service("a")))
  const first = listen({ services: true })
  await first.synced()
  first.watch.stop()
  const lists = fake.requests.length
  const second = listen({ services: true })
  await second.synced()
  t.deepEqual(second.calls, ["shop/a ", "connected", "synced"])
  fake.put(services, service("b"))
  await second.waitFor("shop/b ")
  t.false(first.calls.includes("shop/b "))
  t.is(fake.requests.filter(({ url }) => !url.searchParams.has("watch")).length, 1)
  t.true(fake.requests.length <= lists + 1)
})

test("the slices of a Service are merged, and deleting the last one leaves no endpoints", async (t) => {
  const { fake, listen } = await start(t, (fake) => {
    fake.put(slices, slice("a-2", "a", "10.0.0.2"))
    fake.put(slices, slice("a-1", "a", "10.0.0.1"))
    fake.put(slices, slice("b-1", "b", "10.0.0.9"))
  })
  const { calls, synced, waitFor } = listen({ endpoints: true })
  await synced()
  t.deepEqual(calls.filter((line) => line.startsWith("shop")).sort(), [
    "shop/a -> 10.0.0.1,10.0.0.2",
    "shop/b -> 10.0.0.9",
  ])
  // The slice moves to another Service, so both are updated.
  fake.put(slices, slice("a-2", "b", "10.0.0.2"))
  await waitFor("shop/a -> 10.0.0.1")
  await waitFor("shop/b -> 10.0.0.2,10.0.0.9")
  fake.remove(slices, "a-1")
  await waitFor("shop/a -> ")
  const late = listen({ endpoints: true })
  await late.synced()
  t.deepEqual(
    late.calls.filter((line) => line.startsWith("shop")),
    ["shop/b -> 10.0.0.2,10.0.0.9"],
  )
})

test("the configuration is delivered whole after all its kinds are listed, and once per burst", async (t) => {
  const { fake, listen } = await start(t, (fake) => {
    fake.put(pools, pool("blue", "10.1.0.0/24"))
    fake.put(nodes, node("n1"))
    fake.put(peers, { metadata: { name: "tor", namespace: "metallb-system" }, spec: { myASN: 64512, peerASN: 64513 } })
    // This list is the slowest.
    fake.intercept(
      ({ url }) => url.pathname === custom("communities"),
      status(503, "ServiceUnavailable", "not yet", { "retry-after": "5" }),
    )
  })
  const { calls, configurations, synced, waitFor } = listen({ configuration: true })
  await synced()
  t.deepEqual(
    calls.filter((line) => line.startsWith("pools")),
    ["pools blue=10.1.0.0/24"],
  )
  t.like(configurations[0], {
    peers: [{ name: "tor", spec: { myASN: 64512, peerASN: 64513 } }],
    nodes: [{ name: "n1" }],
    l2Advertisements: [],
  })
  for (let i = 0; i < 10; i++) fake.put(pools, pool(`p${i}`, "10.2.0.0/24"))
  fake.remove(pools, "blue")
  await waitFor(`pools ${Array.from({ length: 10 }, (_, i) => `p${i}=10.2.0.0/24`).join(" ")}`)
  t.true(configurations.length <= 4, `${configurations.length} calls`)
})

test("Node heartbeats and pool counters cause no notification", async (t) => {
  const { fake, listen } = await start(t, (fake) => {
    fake.put(pools, pool("blue", "10.1.0.0/24"))
    fake.put(nodes, node("n1"))
  })
  const { calls, synced, waitFor } = listen({ configuration: true, nodes: true })
  await synced()
  const before = calls.length
  fake.put(nodes, node("n1", { status: { conditions: [{ type: "Ready", status: "True", lastHeartbeatTime: "now" }] } }))
  fake.put(pools, { ...pool("blue", "10.1.0.0/24"), status: { assignedIPv4: 1 } })
  fake.put(nodes, node("n2"))
  await waitFor("node n2 false")
  await until(() => calls.length >= before + 2, "the new node in the configuration")
  t.deepEqual(calls.slice(before).sort(), ["node n2 false", "pools blue=10.1.0.0/24"])
})

test("a missing CRD is logged, counts as empty, and does not block the sync", async (t) => {
  let installed = false
  const missing = ({ url }: { readonly url: URL }) => !installed && url.pathname === peers
  const { log, listen } = await start(t, (fake) => {
    fake.put(pools, pool("blue", "10.1.0.0/24"))
    // Each interceptor handles one request.
    for (let i = 0; i < 100; i++) fake.intercept(missing, status(404, "NotFound", "the server could not find it"))
    fake.put(peers, { metadata: { name: "tor", namespace: "metallb-system" }, spec: { myASN: 64512 } })
  })
  const { configurations, synced } = listen({ configuration: true })
  await synced()
  t.like(configurations[0], { pools: [{ name: "blue" }], peers: [] })
  t.deepEqual(
    log.lines.filter((line) => line.startsWith("warn The cluster has no")),
    [
      'warn The cluster has no CRD for BGPPeer (metallb.io/v1beta2). Apply the CRDs of this release. {"resource":"bgppeers"}',
    ],
  )
  installed = true
  await until(() => configurations.at(-1)?.peers.length === 1, "the peer once the kind is there")
})

test("an object that fails its schema is delivered with its violations, and without a field of the wrong type", async (t) => {
  const { fake, listen } = await start(t, (fake) => fake.put(pools, pool("blue", "10.1.0.0/24")))
  const { configurations, synced, waitFor } = listen({ configuration: true })
  await synced()
  fake.put(pools, { ...pool("blue"), spec: { addresses: "10.3.0.0/24" } })
  await waitFor("pools blue=")
  t.like(configurations.at(-1)?.pools, [{ violations: [{ message: "spec.addresses must be a list" }] }])
})

test("speaker Pods are selected by label and delivered as one set once they have an address", async (t) => {
  const pod = (name: string, podIP?: string) => ({
    metadata: { name, namespace: "metallb-system" },
    status: podIP === undefined ? {} : { podIP },
  })
  const { fake, listen } = await start(t, (fake) => {
    fake.put(pods, pod("speaker-a", "10.0.0.1"))
    fake.put(pods, pod("speaker-b"))
  })
  const { calls, synced, waitFor } = listen({ speakerPods: { labelSelector: "app=metallb,component=speaker" } })
  await synced()
  t.deepEqual(
    calls.filter((line) => line.startsWith("speakers")),
    ["speakers 10.0.0.1"],
  )
  t.is(fake.requests[0]?.url.searchParams.get("labelSelector"), "app=metallb,component=speaker")
  fake.put(pods, pod("speaker-b", "10.0.0.2"))
  await waitFor("speakers 10.0.0.1,10.0.0.2")
  fake.remove(pods, "speaker-a")
  await waitFor("speakers 10.0.0.2")
})

test("an outage and its end are each reported once, and the cache stays", async (t) => {
  const { fake, listen } = await start(t, (fake) => fake.put(services, service("a")))
  const { calls, synced, waitFor } = listen({ services: true, nodes: true })
  await synced()
  await waitFor("connected")
  await until(() => fake.watches() === 2, "both watches")
  for (let i = 0; i < 2; i++)
    fake.intercept(({ url }) => url.searchParams.has("watch"), status(500, "InternalError", "etcd is away"))
  fake.endWatches(services, "end")
  await waitFor("lost: services: etcd is away")
  fake.put(services, service("b"))
  await waitFor("shop/b ")
  await until(() => calls.filter((line) => line === "connected").length === 2, "the return")
  t.is(calls.filter((line) => line.startsWith("lost")).length, 1)
  t.false(calls.includes("shop/a gone"))
})

test("an API server that is down at the start is reported, and synced when it is up", async (t) => {
  const { calls, synced } = (
    await start(t, (fake) => {
      fake.put(services, service("a"))
      fake.intercept(() => true, status(503, "ServiceUnavailable", "starting"))
    })
  ).listen({ services: true })
  await synced()
  t.is(calls[0], "lost: services: starting")
  t.regex(calls[1] ?? "", /^connected/)
  t.deepEqual(calls.slice(2), ["shop/a ", "synced"])
})

test("an EndpointSlice without a Service label is logged and ignored", async (t) => {
  const { log, listen } = await start(t, (fake) => {
    fake.put(slices, { ...slice("x", "a", "10.0.0.1"), metadata: { name: "x", namespace: "shop" } })
  })
  const { calls, synced } = listen({ endpoints: true })
  await synced()
  t.deepEqual(calls, ["connected", "synced"])
  t.deepEqual(log.lines, ["error EndpointSlice shop/x has no label kubernetes.io/service-name and is ignored {}"])
})

test("a handler that throws is logged and does not stop the others", async (t) => {
  const { api, fake, log, listen } = await start(t, (fake) => fake.put(services, service("a")))
  api.watch(
    { services: true },
    {
      service: () => {
        throw new Error("broken handler")
      },
      synced: () => {},
    },
  )
  const { synced, waitFor } = listen({ services: true })
  await synced()
  fake.put(services, service("b"))
  await waitFor("shop/b ")
  t.true(log.lines.some((line) => line.startsWith("error a handler of Kubernetes watch events threw an error")))
})

test("a Service does not overtake the pool that arrived before it", async (t) => {
  const { time, delays } = clock()
  const { fake, listen } = await start(t, undefined, time)
  const { calls, synced, waitFor } = listen({ services: true, configuration: true })
  await synced()
  fake.put(pools, pool("new", "10.0.0.0/24"))
  await until(() => delays.has(25), "the pool has arrived")
  fake.put(services, service("web", { spec: { type: "LoadBalancer" } }))
  await waitFor("shop/web ")
  t.deepEqual(calls.slice(-2), ["pools new=10.0.0.0/24", "shop/web "])
})

test("a new leader starts with the pools of its fresh list", async (t) => {
  const { fake, listen } = await start(t, undefined, clock().time)
  await listen({ configuration: true }).synced()
  fake.putUnseen(pools, pool("new", "10.0.0.0/24"))
  const { calls, synced } = listen({ configuration: true, fresh: true })
  await synced()
  t.is(calls[0], "pools new=10.0.0.0/24")
})

test("after an outage, the Services wait for the pools", async (t) => {
  const { time, pass, delays } = clock()
  const { fake, listen } = await start(t, undefined, time)
  const { calls, synced } = listen({ services: true, configuration: true })
  await synced()
  await until(
    () => fake.requests.some(({ url }) => url.pathname === pools && url.searchParams.has("watch")),
    "the watch",
  )
  fake.endWatches(pools, "reset")
  await until(() => calls.some((line) => line.startsWith("lost")), "the outage")
  fake.putUnseen(pools, pool("new", "10.0.0.0/24"))
  fake.putUnseen(services, service("web", { spec: { type: "LoadBalancer" } }))
  // The Services are listed at once, while the pools wait out their back-off.
  listen({ services: true, fresh: true })
  await until(() => delays.has(100) || calls.includes("shop/web "), "the list of Services")
  await pass(400)
  await until(() => calls.lastIndexOf("connected") > calls.indexOf("synced"), "the list of pools")
  await pass(200)
  t.deepEqual(calls.slice(-2), ["pools new=10.0.0.0/24", "shop/web "])
})

test("the Services also wait for the pools if their watch could resume without a list", async (t) => {
  const { time, pass, delays } = clock()
  const { fake, listen } = await start(t, undefined, time)
  const { calls, synced, waitFor } = listen({ services: true, configuration: true })
  await synced()
  fake.put(services, service("old"))
  await waitFor("shop/old ")
  await until(
    () => fake.requests.some(({ url }) => url.pathname === pools && url.searchParams.has("watch")),
    "the watch",
  )
  fake.endWatches(pools, "reset")
  await until(() => calls.some((line) => line.startsWith("lost")), "the outage")
  fake.endWatches(services, "end")
  fake.put(pools, pool("new", "10.0.0.0/24"))
  fake.put(services, service("web", { spec: { type: "LoadBalancer" } }))
  await until(() => delays.has(100) || calls.includes("shop/web "), "the return of the Services")
  await pass(300)
  await until(() => delays.has(25), "the pool has arrived")
  await pass(200)
  t.deepEqual(calls.slice(-2), ["pools new=10.0.0.0/24", "shop/web "])
})
