import test from "ava"
import type { ActorTreeNode } from "../../../../supervision/introspection.ts"
import type { ControllerCommand } from "../../../../actors/controller.ts"
import type { ActorRef } from "../../../../supervision/reference.ts"
import { simulate } from "../../../../supervision/simulator/environment.ts"
import { createActorRef } from "../../../../supervision/system.ts"
import { dualStack, holding, service } from "../../../support/service.ts"
import { until } from "../../../support/until.ts"
import type { PoolSpecs } from "../../../support/pools.ts"
import { graceMs } from "../../../../decisions/allocation/claim.ts"
import { type RunOptions, startController } from "../../../support/allocator/running.ts"

const one = { p: ["10.0.0.0/30"] }

test("a Service gets an address, an annotation and an event, in one write", async (t) => {
  const { api, addresses, system } = startController(one)
  api.putService(service("ns/web"))
  await until(() => addresses("ns/web") === "10.0.0.0" && api.events.length > 0)
  t.is(api.services.get("ns/web")?.annotations["metallb.io/ip-allocated-from-pool"], "p")
  t.deepEqual(
    api.events.map(({ reason, message, component, type }) => [type, reason, message, component]),
    [["Normal", "IPAllocated", 'Assigned IP ["10.0.0.0"]', "metallb-controller"]],
  )
  await system.stop()
  t.is(api.writes.length, 1)
})

test("nothing is written when nothing changes", async (t) => {
  const { api, metrics, system } = startController(one, {
    before: (api) =>
      api.putService(
        service("ns/web", { ...holding("10.0.0.2"), annotations: { "metallb.io/ip-allocated-from-pool": "p" } }),
      ),
  })
  await until(async () => (await metrics()).isReady)
  api.changeService("ns/web", { labels: { a: "b" } })
  api.putService(service("ns/other"))
  await until(() => api.writes.length > 0)
  await system.stop()
  t.deepEqual(
    api.writes.map(({ key, ingress }) => [key, ingress]),
    [["ns/other", ["10.0.0.0"]]],
  )
})

/** Starts a controller on virtual time, for a test that waits until a Service has lost an address that is in no pool. */
function startInVirtualTime(pools: PoolSpecs, options: RunOptions = {}) {
  const simulator = simulate(1)
  const running = startController(pools, { ...options, environment: simulator.environment("controller") })
  const advance = async (ms = 50) => {
    await Promise.resolve() // The watches deliver changes in a microtask.
    await simulator.runFor(ms)
  }
  return { ...running, advance, stop: () => simulator.settle(running.system.stop(), { withinMs: 60_000 }) }
}

test("existing addresses are adopted before any new one is assigned", async (t) => {
  const { addresses, advance, stop } = startInVirtualTime(one, {
    before: (api) => {
      api.putService(service("ns/a-new"))
      api.putService(service("ns/b-homeless", holding("192.0.2.1")))
      api.putService(service("ns/c", holding("10.0.0.0")))
      api.putService(service("ns/d", holding("10.0.0.1")))
    },
  })
  await advance(graceMs + 100)
  t.deepEqual(["ns/c", "ns/d", "ns/a-new", "ns/b-homeless"].map(addresses), [
    "10.0.0.0",
    "10.0.0.1",
    "10.0.0.2",
    "10.0.0.3",
  ])
  await stop()
})

test("a waiting Service gets an address released by a deletion or a change of type, class or pool", async (t) => {
  for (const free of [
    (api: ReturnType<typeof startController>["api"]) => api.deleteService("ns/first"),
    (api: ReturnType<typeof startController>["api"]) => api.changeService("ns/first", { type: "ClusterIP" }),
    (api: ReturnType<typeof startController>["api"]) =>
      api.changeService("ns/first", { loadBalancerClass: "other", ingress: [] }),
    (api: ReturnType<typeof startController>["api"]) => api.changeService("ns/first", { loadBalancerIP: "10.0.1.1" }),
  ]) {
    const { api, addresses, system } = startController({
      p: ["10.0.0.0/32"],
      q: { addresses: ["10.0.1.1/32"], autoAssign: false },
    })
    api.putService(service("ns/first"))
    await until(() => addresses("ns/first") === "10.0.0.0")
    api.putService(service("ns/second"))
    await until(() => api.events.some(({ reason }) => reason === "AllocationFailed"))
    t.is(addresses("ns/second"), "")
    free(api)
    await until(() => addresses("ns/second") === "10.0.0.0")
    await system.stop()
  }
})

test("extending a pool serves waiting Services", async (t) => {
  const { api, addresses, pools, system } = startController({ p: ["10.0.0.0/32"] })
  for (const key of ["ns/a", "ns/b", "ns/c"]) api.putService(service(key))
  await until(() => api.events.filter(({ reason }) => reason === "AllocationFailed").length === 2)
  pools(one)
  const all = () => ["ns/a", "ns/b", "ns/c"].map(addresses).toSorted().join(" ")
  await until(() => all() === "10.0.0.0 10.0.0.1 10.0.0.2")
  await system.stop()
  t.pass()
})

test("Services follow a pool that is renamed, split or removed", async (t) => {
  const { api, addresses, pools, log, advance, stop } = startInVirtualTime({ p: ["10.0.0.0/29"] })
  api.putService(service("ns/low"))
  api.putService(service("ns/high", { loadBalancerIP: "10.0.0.4" }))
  await advance()
  const from = (key: string) => api.services.get(key)?.annotations["metallb.io/ip-allocated-from-pool"]
  const both = ["ns/low", "ns/high"]

  pools({ low: ["10.0.0.0/30"], high: ["10.0.0.4/30"] })
  await advance()
  t.deepEqual(both.map(from), ["low", "high"])
  t.deepEqual(both.map(addresses), ["10.0.0.0", "10.0.0.4"])

  pools({ high: ["10.0.0.4/30"] })
  await advance(graceMs + 100)
  t.deepEqual(both.map(addresses), ["10.0.0.5", "10.0.0.4"])

  pools({})
  await advance(graceMs + 100)
  t.deepEqual(both.map(addresses), ["", ""])
  t.is(from("ns/low"), undefined)
  const removed = "removed loadbalancer from service, services will be reprocessed"
  const reported = log.lines.filter(({ message }) => message === removed).map(({ fields }) => String(fields["service"]))
  t.deepEqual(reported.toSorted(), ["ns/high", "ns/low"])
  await stop()
})

test("an invalid configuration changes nothing, and all its errors are reported", async (t) => {
  const { api, addresses, pools, metrics, log, system } = startController(one)
  api.putService(service("ns/web"))
  await until(() => addresses("ns/web") !== "")
  pools({ p: [], q: ["nonsense"] })
  await until(async () => (await metrics()).configuration.stale)
  const line = log.lines.find(({ message }) => message === "failed to parse the configuration")
  t.is(line?.fields["error"], "parsing address pool p: pool has no prefixes defined")
  t.deepEqual(line?.fields["errors"], [
    "IPAddressPool p: parsing address pool p: pool has no prefixes defined",
    'IPAddressPool q: parsing address pool q: invalid CIDR "nonsense" in pool "q": invalid CIDR "nonsense"',
  ])
  api.putService(service("ns/other"))
  await until(() => addresses("ns/other") === "10.0.0.1")
  t.is(addresses("ns/web"), "10.0.0.0")
  pools(one)
  await until(async () => !(await metrics()).configuration.stale)
  await system.stop()
})

test("without a valid configuration no status is touched", async (t) => {
  const { api, pools, addresses, metrics, system } = startController(
    { p: [] },
    { before: (api) => api.putService(service("ns/web", holding("192.0.2.9"))) },
  )
  await until(async () => (await metrics()).configuration.stale)
  api.changeService("ns/web", { labels: { a: "b" } })
  await until(async () => (await metrics()).services.undecided === 1)
  t.is(addresses("ns/web"), "192.0.2.9")
  t.is(api.writes.length, 0)
  pools({ p: ["192.0.2.8/30"] })
  await until(() => api.writes.length > 0)
  t.is(addresses("ns/web"), "192.0.2.9")
  await system.stop()
})

test("a write conflict leads to a new decision on the current Service", async (t) => {
  // In real time, the retry of the old write could come before the new decision.
  const simulator = simulate(1)
  const { api, addresses, system } = startController(one, { environment: simulator.environment("controller") })
  let interfere = true
  api.beforeWrite = () => {
    // Another client changes the Service between the read and the write.
    if (interfere) api.changeService("ns/web", { labels: { touched: "yes" } })
    interfere = false
    return undefined
  }
  api.putService(service("ns/web"))
  await simulator.runUntil(() => addresses("ns/web") === "10.0.0.0", { withinMs: 60_000 })
  await simulator.settle(system.stop(), { withinMs: 60_000 })
  t.deepEqual(
    api.writes.map(({ outcome }) => outcome),
    ["conflict", "written"],
  )
  t.deepEqual(api.services.get("ns/web")?.labels, { touched: "yes" })
})

test("a failed write is retried without blocking other Services", async (t) => {
  const { api, addresses, system } = startController(one)
  let left = 2
  api.beforeWrite = ({ key }) =>
    key === "ns/bad" && left-- > 0 ? { kind: "failed", message: "the server is busy" } : undefined
  api.putService(service("ns/bad"))
  api.putService(service("ns/good"))
  await until(() => addresses("ns/good") === "10.0.0.1")
  await until(() => addresses("ns/bad") === "10.0.0.0")
  await system.stop()
  t.deepEqual(
    api.writes.filter(({ key }) => key === "ns/bad").map(({ outcome }) => outcome),
    ["failed", "failed", "written"],
  )
})

test("the latest decision replaces a write in flight", async (t) => {
  const { api, addresses, explain, system } = startController(one)
  let release = () => {}
  const held = new Promise<void>((resolve) => (release = resolve))
  let first = true
  let waiting = false
  api.beforeWrite = async () => {
    if (!first) return undefined
    first = false
    waiting = true
    await held
    return undefined
  }
  api.putService(service("ns/web"))
  await until(() => waiting)
  api.changeService("ns/web", { loadBalancerIP: "10.0.0.3" })
  await until(async () => (await explain("ns/web"))?.assignment?.addresses[0] === "10.0.0.3")
  release()
  await until(() => addresses("ns/web") === "10.0.0.3")
  await system.stop()
  t.false(api.writes.some(({ outcome, ingress }) => outcome === "written" && ingress[0] !== "10.0.0.3"))
})

test("an API server outage moves no address, and allocation resumes afterwards", async (t) => {
  const { api, addresses, log, system, duplicates } = startController(one)
  api.putService(service("ns/web"))
  await until(() => addresses("ns/web") !== "")
  api.disconnect("ECONNREFUSED")
  api.putService(service("ns/late"))
  await until(() => log.lines.some(({ level, fields }) => level === "info" && fields["reason"] === "ECONNREFUSED"))
  t.is(addresses("ns/web"), "10.0.0.0")
  t.is(addresses("ns/late"), "")
  api.connect()
  await until(() => addresses("ns/late") === "10.0.0.1")
  await system.stop()
  t.deepEqual(duplicates, [])
})

test("only Services of the controller's class are managed", async (t) => {
  const { api, addresses, system } = startController(one, { loadBalancerClass: "ours" })
  api.putService(service("ns/none"))
  api.putService(service("ns/theirs", { loadBalancerClass: "theirs" }))
  api.putService(service("ns/ours", { loadBalancerClass: "ours" }))
  await until(() => addresses("ns/ours") === "10.0.0.0")
  await system.stop()
  t.deepEqual(
    api.writes.map(({ key }) => key),
    ["ns/ours"],
  )
})

test("the allocator reports metrics and explanations", async (t) => {
  const { api, addresses, metrics, explain, system } = startController({ p: ["10.0.0.0/30"], q: ["fc00::/64"] })
  api.putService(service("ns/web"))
  api.putService(service("ns/odd", { loadBalancerIP: "192.0.2.1" }))
  await until(() => addresses("ns/web") !== "" && api.events.some(({ reason }) => reason === "AllocationFailed"))
  const seen = await metrics()
  t.deepEqual(
    seen.pools.map(({ pool, total, inUse }) => [pool, total, inUse]),
    [
      ["p", 4n, 1n],
      ["q", 9223372036854775807n, 0n],
    ],
  )
  t.like(seen.services, { assigned: 1, waiting: 1 })
  t.deepEqual((await explain("ns/odd"))?.verdict?.reasons, [
    { kind: "not-assigned", refusal: { kind: "not-in-a-pool", addresses: ["192.0.2.1"] } },
  ] as never)
  t.is(await explain("ns/missing"), undefined)
  await system.stop()
})

test("the actor tree has one actor per pool and per Service", async (t) => {
  const { api, addresses, system } = startController(one)
  api.putService(service("ns/web"))
  await until(() => addresses("ns/web") !== "")
  const paths: string[] = []
  const walk = (node: ActorTreeNode) => {
    paths.push(node.path)
    for (const child of node.children) walk(child)
  }
  walk(await system.snapshot())
  t.deepEqual(paths, [
    "/",
    "/controller",
    "/controller/writer",
    "/controller/allocator",
    "/controller/allocator/pools/p",
    "/controller/allocator/services/ns/web",
    "/controller/api",
    "/controller/service-conditions",
    "/controller/service-conditions/api",
  ])
  await system.stop()
})

test("the condition is written with the status, and lists once why each pool was skipped", async (t) => {
  const { api, addresses, metrics, system } = startController({
    p: ["10.0.0.0/32"],
    q: { addresses: ["10.0.1.0/30"], autoAssign: false },
  })
  api.putService(service("ns/web"))
  await until(() => addresses("ns/web") !== "" && api.events.length > 0)
  api.putService(service("ns/late"))
  const condition = (key: string) => api.services.get(key)?.conditions?.["troupe.dev/AddressAssigned"]
  await until(() => condition("ns/late") !== undefined)

  t.deepEqual(condition("ns/web"), {
    status: "True",
    reason: "AutomaticPool",
    message: "10.0.0.0 from pool p: assigned automatically",
  })
  t.deepEqual(condition("ns/late"), {
    status: "False",
    reason: "NoAddressAvailable",
    message: "no pool can serve this Service. p: no free IPv4 address; q: autoAssign is false",
  })

  // A second reconcile writes nothing.
  const { reconciles } = await metrics()
  api.changeService("ns/late", { labels: { a: "b" } })
  await until(async () => (await metrics()).reconciles > reconciles)
  t.deepEqual(
    api.writes.map(({ key }) => key),
    ["ns/web", "ns/late"],
  )
  t.deepEqual(
    api.events.map(({ key, reason }) => `${key} ${reason}`),
    ["ns/web IPAllocated", "ns/late AllocationFailed"],
  )

  api.changeService("ns/web", { type: "ClusterIP" })
  await until(() => condition("ns/web") === undefined && condition("ns/late")?.status === "True")
  await system.stop()
})

test("after a restart, only Services without an address are written, and they end as they were", async (t) => {
  const first = startController({ p: ["10.0.0.0/31"], q: ["fc00::/127"] })
  const keys = Array.from({ length: 6 }, (_, i) => `ns/s${i}`)
  for (const [i, key] of keys.entries()) first.api.putService(service(key, i % 2 === 0 ? dualStack : {}))
  const reported = () => keys.every((key) => first.api.services.get(key)?.conditions !== undefined)
  await until(reported)
  await until(async () => (await first.metrics()).isReady)
  await first.system.stop()
  const second = startController(
    { p: ["10.0.0.0/31"], q: ["fc00::/127"] },
    {
      before: (api) => {
        for (const facts of first.api.services.values()) api.putService(facts)
      },
    },
  )
  await until(async () => (await second.metrics()).isReady)
  await until(() => second.api.writes.length >= 4)
  await second.system.stop()
  t.deepEqual(second.api.writes.map(({ key }) => key).sort(), ["ns/s3", "ns/s3", "ns/s5", "ns/s5"])
  for (const key of keys) t.deepEqual(second.api.services.get(key)?.conditions, first.api.services.get(key)?.conditions)
  t.deepEqual(second.api.events, [])
})

test("a pool change reconciles only its own Services and waiting ones", async (t) => {
  const specs = (first: string) => ({
    p: [first],
    ...Object.fromEntries(Array.from({ length: 20 }, (_, i) => [`q${i}`, [`10.1.${i}.0/24`]])),
  })
  const keys = Array.from({ length: 200 }, (_, i) => `ns/s${String(i).padStart(3, "0")}`)
  const requesting = (pool: string) => ({ annotations: { "metallb.io/address-pool": pool } })
  const { api, addresses, pools, metrics, system } = startController(specs("10.0.0.0/29"), {
    before: (api) => {
      for (const [i, key] of keys.entries()) api.putService(service(key, requesting(i < 8 ? "p" : `q${i % 20}`)))
      api.putService(service("ns/waits", requesting("p")))
    },
  })
  await until(() => keys.every((key) => addresses(key) !== ""))
  await until(() => api.events.some(({ key }) => key === "ns/waits"))
  // Each Service was adopted, decided, and reconciled after its write.
  await until(async () => (await metrics()).reconciles >= 3 * 201)
  const { reconciles } = await metrics()
  const before = keys.map(addresses)
  pools(specs("10.0.0.0/28"))
  await until(() => addresses("ns/waits") === "10.0.0.8")
  await until(async () => (await metrics()).pools[0]?.inUse === 9n)
  // Eight Services are adopted and decided. One is decided, reconciled after its write, and possibly adopted.
  t.true((await metrics()).reconciles - reconciles <= 20, `${(await metrics()).reconciles - reconciles} reconciles`)
  t.deepEqual(keys.map(addresses), before)
  await system.stop()
})

test("pool counters and the configuration's validity are reported", async (t) => {
  const { api, pools, system } = startController({ p: ["10.0.0.0/30", "fc00::/64"] })
  api.putService(service("ns/web"))
  await until(() => api.poolStatuses.get("p")?.assignedIPv4 === 1n)
  t.deepEqual(api.poolStatuses.get("p"), {
    name: "p",
    assignedIPv4: 1n,
    assignedIPv6: 0n,
    availableIPv4: 3n,
    availableIPv6: 9223372036854775807n,
  })
  const reported = () => api.configurationReports.get("controller")?.condition
  t.deepEqual(reported(), { status: "True", reason: "Reconciled", message: "" })
  pools({ p: [], q: ["nonsense"] })
  await until(() => reported()?.status === "False")
  t.deepEqual(reported(), {
    status: "False",
    reason: "ConfigurationError",
    message:
      "configuration error: parsing address pool p: pool has no prefixes defined\n" +
      'parsing address pool q: invalid CIDR "nonsense" in pool "q": invalid CIDR "nonsense"',
  })
  await system.stop()
})

test("a label change on a Namespace or Service updates pool eligibility", async (t) => {
  const forRed = { namespaceSelectors: [{ matchLabels: { team: "red" } }] }
  const forBlue = { serviceSelectors: [{ matchLabels: { color: "blue" } }] }
  const { api, addresses, system } = startController({
    red: { addresses: ["10.0.0.0/30"], serviceAllocation: forRed },
    blue: { addresses: ["10.0.1.0/30"], serviceAllocation: forBlue },
  })
  api.configure({ namespaces: [{ name: "ns", labels: {} }] })
  api.putService(service("ns/web"))
  await until(() => api.events.some(({ reason }) => reason === "AllocationFailed"))
  api.configure({ namespaces: [{ name: "ns", labels: { team: "red" } }] })
  await until(() => addresses("ns/web") === "10.0.0.0")
  api.changeService("ns/web", { labels: { color: "blue" } })
  // A Service moves when its pool no longer admits it, not when a better pool appears.
  const others = { name: "other", labels: { team: "red" } }
  api.configure({ namespaces: [{ name: "ns", labels: {} }, others] })
  await until(() => addresses("ns/web") === "10.0.1.0")
  api.changeService("ns/web", { labels: {} })
  await until(() => addresses("ns/web") === "")
  await system.stop()
  t.pass()
})

test("invalid Communities, advertisements and peers block no change of a pool", async (t) => {
  const { api, addresses, pools, metrics, system } = startController({ p: ["10.0.0.0/32"] })
  api.putService(service("ns/a"))
  api.putService(service("ns/b"))
  await until(() => api.events.some(({ reason }) => reason === "AllocationFailed"))
  const waiting = () => ["ns/a", "ns/b"].filter((key) => addresses(key) === "").length
  api.configure({
    bgpAdvertisements: [{ name: "a", labels: {}, spec: { peers: ["x", "x"] } }],
    peers: [{ name: "p", labels: {}, spec: { myASN: 0 } }],
  })
  api.configure({ communities: [{ name: "c", labels: {}, spec: { communities: [{ name: "n", value: "1:2:3" }] } }] })
  pools({ p: ["10.0.0.0/31"] })
  await until(() => waiting() === 0)
  t.false((await metrics()).configuration.stale)
  await system.stop()
})

test("a controller that becomes a standby at any step of a reconcile logs no error", async (t) => {
  const controller = createActorRef<ControllerCommand>("/controller")
  const standBy = (replyTo: ActorRef<"standing by">) => ({ kind: "stand-by", replyTo }) as const
  for (let steps = 0; steps < 40; steps++) {
    const simulator = simulate(steps)
    const environment = simulator.environment("controller")
    const { api, system, log } = startController(one, { environment })
    const interrupt = async () => {
      for (let step = 0; step < steps; step++) await new Promise<void>((resolve) => environment.immediate(resolve))
      await system.ask(controller, standBy, 30_000)
      await system.stop()
    }
    await Promise.resolve() // The watches deliver changes in a microtask.
    await simulator.runFor(50)
    for (const name of ["a", "b", "c"]) api.putService(service(`ns/${name}`))
    await simulator.settle(interrupt(), { withinMs: 60_000 })
    const problems = log.lines.filter(({ level }) => level === "warn" || level === "error")
    t.deepEqual(problems, [], `after ${steps} steps`)
  }
})

test("a status entry with another writer's fields is written again, with the same address", async (t) => {
  const { api, addresses, system } = startController(one)
  api.putService(service("ns/web"))
  await until(() => addresses("ns/web") !== "")
  api.changeService("ns/web", { hasStrayFields: true })
  await until(() => api.services.get("ns/web")?.hasStrayFields === undefined)
  await system.stop()
  t.deepEqual(
    api.writes.map(({ ingress }) => ingress.join()),
    ["10.0.0.0", "10.0.0.0"],
  )
})

test("a new leader voids its predecessor's write before it gives that address to another Service", async (t) => {
  const late = { key: "ns/b", ingress: ["10.0.0.0"], annotations: {} }
  const { api, addresses, system, duplicates } = startController(one, {
    hasPredecessor: () => true,
    before: (api) => ["ns/a", "ns/b"].forEach((key) => api.putService(service(key))),
  })
  const { uid = "", resourceVersion = "" } = api.services.get("ns/b") ?? {}
  let outcome = ""
  api.beforeWrite = async ({ key, ingress }) => {
    if (key === "ns/b" && ingress[0] === "10.0.0.1")
      outcome = (await api.writeServiceStatus({ ...late, uid, resourceVersion })).kind
    return undefined
  }
  await until(() => addresses("ns/b") === "10.0.0.1")
  await system.stop()
  t.deepEqual([outcome, addresses("ns/a"), duplicates], ["conflict", "10.0.0.0", []])
})

test("the metrics follow each change of a Service, and are not counted again without one", async (t) => {
  const { api, system, metrics } = startController({ p: ["10.0.0.1/32"] })
  const shows = (expected: string) =>
    until(async () => {
      const { addresses, services, pools } = await metrics()
      const assigned = addresses.map(({ service, ip }) => `${service} ${ip}`)
      return [...assigned, `waiting ${services.waiting}`, `in p ${pools[0]?.services}`].join(", ") === expected
    })
  await shows("waiting 0, in p 0")
  const written = Promise.withResolvers<undefined>()
  api.beforeWrite = () => written.promise
  api.putService(service("ns/a"))
  // Some of these scrapes arrive between the Service and its decision.
  for (let i = 0; i < 20; i++) await metrics()
  await shows("waiting 1, in p 1")
  written.resolve(undefined)
  await shows("ns/a 10.0.0.1, waiting 0, in p 1")
  api.putService(service("ns/b"))
  await shows("ns/a 10.0.0.1, waiting 1, in p 1")
  api.deleteService("ns/a")
  await shows("ns/b 10.0.0.1, waiting 0, in p 1")
  await until(async () => (await metrics()).deciding.active === 0)
  api.deleteService("ns/b")
  await shows("waiting 0, in p 0")
  t.is((await metrics()).addresses, (await metrics()).addresses)
  await system.stop()
})
