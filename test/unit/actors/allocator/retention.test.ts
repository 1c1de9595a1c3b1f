import ava from "ava"
import { reconstructState } from "../../../../actors/history/historical-state.ts"
import { claimMs, graceMs } from "../../../../decisions/allocation/claim.ts"
import type { Ip } from "../../../../protocols/ip.ts"
import { startSimulatedController as start } from "../../../support/allocator/simulated.ts"
import { node } from "../../../support/configuration.ts"
import { dualStack, service } from "../../../support/service.ts"

const test = ava.serial
const small = { p: ["10.0.0.1-10.0.0.3"] }

test("addresses return when pools are deleted and recreated one by one", async (t) => {
  const [a, b] = [["10.0.0.0/30"], ["10.0.1.0/28"]]
  const { pools, create, advance, restart, addressOf, history } = await start(t, { a, b })
  const names = ["i", "h", "g", "f", "e", "d", "c", "b", "a"]
  for (const name of names) await create(name)
  const expected = names.map(addressOf)
  for (const remaining of [{ b }, {}]) {
    pools(remaining)
    await advance(graceMs + 1_000)
  }
  t.is(names.map(addressOf).join(""), "")
  await restart()
  for (const restored of [{ b }, { a, b }]) {
    pools(restored)
    await advance(1_000)
  }
  t.deepEqual(names.map(addressOf), expected)
  t.regex(JSON.stringify(history.recorded()), /the Service's previous address was restored/)
})

test("a Service whose pool does not return gets another address, which it then prefers", async (t) => {
  const { pools, create, remove, advance, addressOf } = await start(t, small, 2 * claimMs)
  await create("web")
  pools({})
  await advance()
  pools({ q: ["10.0.1.0/30"] })
  await advance(graceMs + 100)
  t.is(addressOf("web"), "10.0.1.0")
  await advance(claimMs)
  await remove("web")
  pools({ ...small, q: ["10.0.1.0/30"] })
  t.is(await create("web"), "10.0.1.0")
})

test("another Service gets a retained address on request, or the oldest one if no pool has a free address", async (t) => {
  const { create, remove, restart } = await start(t, { a: ["10.0.0.1-10.0.0.2"], b: ["10.0.0.3-10.0.0.5"] })
  for (const name of ["s1", "s2", "s3", "s4"]) await create(name)
  await remove("s3", "s2", "s1", "s4")
  await restart()
  t.is(await create("named", { loadBalancerIP: "10.0.0.4" }), "10.0.0.4")
  t.deepEqual([await create("x"), await create("y"), await create("z")], ["10.0.0.5", "10.0.0.3", "10.0.0.2"])
  await remove("y")
  t.is(await create("s3"), "10.0.0.1", "its old address is now retained for y")
})

const pinned = (priority: number, ...addresses: string[]) => ({
  addresses,
  serviceAllocation: { priority, namespaces: ["ns"] },
})
const prioritized = { first: pinned(1, "10.0.1.1/32"), second: pinned(2, "10.0.2.1/32"), open: ["10.0.3.1-10.0.3.2"] }

test("short-lived Services stay in the pool with the best priority", async (t) => {
  const { create, remove, history } = await start(t, { ...prioritized, equal: pinned(1, "10.0.4.1/32") })
  const addresses = []
  for (const name of ["a", "b", "c", "d"]) {
    addresses.push(await create(name))
    await remove(name)
  }
  t.deepEqual(addresses, ["10.0.4.1", "10.0.1.1", "10.0.4.1", "10.0.1.1"])
  t.regex(
    JSON.stringify(history.recorded()),
    /10\.0\.4\.1 is reassigned because no equally good address is free\. The address was retained for Service ns\/a,/,
  )
})

test("a Service gets its address back although a better pool has room", async (t) => {
  const { create, remove } = await start(t, prioritized)
  for (const name of ["s1", "s2"]) await create(name)
  await remove("s1", "s2")
  t.is(await create("s2"), "10.0.2.1")
})

test("with retention 0, a released address of the pool with the best priority goes first", async (t) => {
  const { create, remove } = await start(t, prioritized, 0)
  for (const name of ["s1", "s2", "s3"]) await create(name)
  await remove("s2", "s3", "s1")
  t.deepEqual([await create("s3"), await create("a"), await create("s1")], ["10.0.1.1", "10.0.2.1", "10.0.3.1"])
})

test("a node's address goes last, after the retained addresses of all pools", async (t) => {
  const { api, create, remove } = await start(t, prioritized)
  api.putNode({ ...node("n1"), internalIPs: ["10.0.1.1" as Ip] })
  t.is(await create("old"), "10.0.2.1")
  await remove("old")
  const addresses = [await create("a"), await create("b"), await create("c"), await create("d")]
  t.deepEqual(addresses, ["10.0.2.1", "10.0.3.1", "10.0.3.2", "10.0.1.1"])
})

test("a PreferDualStack Service whose pool loses IPv4 moves to a pool with both families", async (t) => {
  const b = ["10.0.2.1/32", "fc00:2::/126"]
  const { create, pools, advance, addressOf } = await start(t, { a: ["10.0.1.1/32", "fc00:1::/126"], b })
  t.is(await create("web", dualStack), "10.0.1.1 fc00:1::")
  pools({ a: ["fc00:1::/126"], b })
  await advance(graceMs + 100)
  t.is(addressOf("web"), "10.0.2.1 fc00:2::")
})

test("a Service that is created while another is deleted does not get the retained address", async (t) => {
  const { api, create, remove, advance, addressOf, environment } = await start(t, { p: ["10.0.0.0/26"] })
  t.is(await create("old"), "10.0.0.0")
  for (let steps = 0; steps < 12; steps++) {
    api.putService(service(`ns/new${steps}`))
    const deleteAfter = (left: number): unknown =>
      left === 0 ? api.deleteService("ns/old") : environment.immediate(() => deleteAfter(left - 1))
    deleteAfter(steps)
    await advance()
    t.deepEqual([addressOf(`new${steps}`), await create("old")], [`10.0.0.${steps + 1}`, "10.0.0.0"])
    await remove(`new${steps}`)
  }
})

test("retention does not override autoAssign", async (t) => {
  const { create, remove } = await start(t, { ...small, public: { addresses: ["192.0.2.1/32"], autoAssign: false } })
  t.is(await create("web", { annotations: { "metallb.io/address-pool": "public" } }), "192.0.2.1")
  await remove("web")
  t.is(await create("web"), "10.0.0.1")
})

test("a dual-stack Service gets one address back if the other was taken", async (t) => {
  const { create, remove } = await start(t, { p: ["10.0.0.0/29", "fc00::/125"] })
  const required = { ...dualStack, ipFamilyPolicy: "RequireDualStack" }
  t.is(await create("web", required), "10.0.0.0 fc00::")
  await remove("web")
  await create("named", { loadBalancerIP: "10.0.0.0" })
  t.is(await create("web", required), "fc00:: 10.0.0.1")
})

test("a retained address is free again after the retention period, also across a restart", async (t) => {
  const { create, remove, advance, restart, store } = await start(t, small, 600_000)
  await create("old")
  await remove("old")
  await advance(590_000)
  await restart()
  t.is(await create("early"), "10.0.0.2")
  await advance(45_000)
  t.notRegex(store.stored?.data["assignments"] ?? "", /old/)
  t.is(await create("late"), "10.0.0.1")
})

test("retention 0 assigns the lowest free address and stores no record", async (t) => {
  const { create, remove, advance, store } = await start(t, small, 0)
  for (const name of ["a", "b"]) await create(name)
  await remove("a", "b")
  t.is(await create("b"), "10.0.0.1")
  await advance(60_000)
  t.deepEqual(store.stored?.data, { retention: "0s", assignments: "" })
})

test("a running controller merges edits, and rebuilds a deleted or damaged ConfigMap", async (t) => {
  const { create, remove, advance, store, metrics } = await start(t, small)
  for (const name of ["old", "held"]) await create(name)
  await remove("old")
  await advance(2_000)
  const saved = store.stored?.data
  for (const damage of [undefined, { assignments: "\u0000garbage" }]) {
    store.replace(damage)
    await advance(2_000)
    t.deepEqual(store.stored?.data, saved)
  }
  t.is((await metrics()).retention.errors, 2)
  store.replace({ assignments: "ns/imported 10.0.0.3\n" })
  await advance(2_000)
  t.regex(store.stored?.data["assignments"] ?? "", /^ns\/held 10.0.0.2\nns\/imported 10.0.0.3 \S+\n$/)
  t.is(await create("imported"), "10.0.0.3")
})

test("a controller that stops just after an edit of the ConfigMap saves its records, and keeps the edit", async (t) => {
  const { api, create, advance, restart, store } = await start(t, small)
  await create("held")
  await advance(2_000)
  const address = await create("web")
  const saved = store.stored?.data["assignments"] ?? ""
  t.notRegex(saved, /web/)
  store.replace({ ...store.stored?.data, assignments: `${saved}ns/imported 10.0.0.3\n` })
  await restart(() => api.deleteService("ns/web"))
  t.regex(store.stored?.data["assignments"] ?? "", new RegExp(`ns/imported 10.0.0.3[^]*ns/web ${address}`))
})

for (const problem of ["missing", "damaged", "forbidden"])
  test(`allocation continues with a warning if the ConfigMap is ${problem} at start`, async (t) => {
    const { create, restart, store, log } = await start(t, small)
    await create("held")
    await restart(() => {
      store.replace(problem === "damaged" ? { assignments: "?" } : undefined)
      if (problem === "forbidden") store.failure = problem
    })
    t.is(await create("new"), "10.0.0.2")
    t.regex(JSON.stringify(log.lines), new RegExp(`"warn"[^}]*previous addresses[^}]*${problem}`))
  })

test("Services get back the addresses that they showed before the first pool existed", async (t) => {
  const { pools, create, advance, addressOf } = await start(t, {})
  await create("web", { ingress: [{ ip: "10.0.0.1" }] })
  await create("database", { ingress: [{ ip: "10.0.0.3" }] })
  pools(small)
  await advance(1_000)
  t.deepEqual(["web", "database"].map(addressOf), ["10.0.0.1", "10.0.0.3"])
})

test("a restored ConfigMap keeps the addresses of living Services before those of deleted ones, across a restart", async (t) => {
  const { create, advance, restart, store, environment } = await start(t, small)
  await advance(2_000)
  const deletedAt = new Date(environment.clock.wallMs()).toISOString()
  store.replace({ assignments: `ns/dns 10.0.0.1\nns/web 10.0.0.2\ntests/old 10.0.0.3 ${deletedAt}\n` })
  await advance(2_000)
  await restart()
  t.deepEqual([await create("new"), await create("web"), await create("dns")], ["10.0.0.3", "10.0.0.2", "10.0.0.1"])
})

test("a restore into a full pool shifts no address if all Services are created before the pool", async (t) => {
  const { create, advance, pools, store, addressOf } = await start(t, {})
  await advance(2_000)
  store.replace({ assignments: "ns/dns 10.0.0.1\nns/git 10.0.0.2\nns/web 10.0.0.3\n" })
  await advance(2_000)
  const names = ["added", "dns", "git", "web"]
  for (const name of names) await create(name)
  pools(small)
  await advance(6_000)
  t.deepEqual(names.map(addressOf), ["", "10.0.0.1", "10.0.0.2", "10.0.0.3"])
})

test("the history has the end of a Service that was deleted while no controller ran", async (t) => {
  const { api, create, advance, restart, history } = await start(t, small)
  const ip = await create("web")
  await create("other")
  await advance(5_000)
  await restart(() => api.deleteService("ns/web"))
  await create("heir", { loadBalancerIP: ip })
  const entries = history.recorded().map((entry) => ({ ...entry, by: "it", component: "controller" }) as const)
  t.deepEqual([...(reconstructState(entries, Infinity).addresses.get(ip)?.services ?? [])], ["ns/heir"])
})

test("a deleted pool leaves no status for a later one of its name, which the controller may ignore", async (t) => {
  const { api, pools, advance } = await start(t, { ...small, q: ["10.0.1.0/30"] })
  await advance(5_000)
  t.true(api.poolStatuses.has("q"))
  for (const next of [small, { ...small, q: small.p }]) {
    pools(next)
    await advance(5_000)
  }
  t.deepEqual([...api.poolStatuses.keys()], ["p"])
})
