// The order of a Service's wishes: slips, swaps, the addresses that it has left, and what a note may give.
import ava, { type ExecutionContext } from "ava"
import { omitUndefined } from "../../../../common/omit-undefined.ts"
import type { ParsedService } from "../../../../config/objects.ts"
import { claimMs, graceMs, noteWaitMs, restoreQuietMs } from "../../../../decisions/allocation/claim.ts"
import { startSimulatedController } from "../../../support/allocator/simulated.ts"
import { node } from "../../../support/configuration.ts"
import { ip } from "../../../support/arp/frames.ts"
import type { PoolSpecs } from "../../../support/pools.ts"
import { dualStack } from "../../../support/service.ts"

const test = ava.serial
type Annotations = Readonly<Record<string, string | undefined>>

async function start(t: ExecutionContext, pools: PoolSpecs) {
  const running = await startSimulatedController(t, pools, 24 * claimMs)
  const { api, advance, addressOf, create, environment } = running
  const find = (name: string) => api.services.get(`ns/${name}`)
  return {
    ...running,
    why: (name: string) => find(name)?.conditions?.["troupe.dev/AddressAssigned"]?.message ?? "",
    setPools: async (specs: PoolSpecs, ms = 50) => {
      running.pools(specs)
      await advance(ms)
    },
    annotate: async (name: string, changes: Annotations) => {
      const annotations = omitUndefined<Record<string, string>>({ ...find(name)?.annotations, ...changes })
      api.changeService(`ns/${name}`, { annotations })
      await advance()
      return addressOf(name)
    },
    restore: (name: string, note: string, more: Record<string, string> = {}, facts: Partial<ParsedService> = {}) =>
      create(name, {
        ...facts,
        createdAtMs: environment.clock.wallMs(),
        annotations: { "troupe.dev/last-addresses": `ns/${name} ${note}`, ...more },
      }),
  }
}

const at = (address: string) => ({ "metallb.io/loadBalancerIPs": address })
const inPool = (name: string) => ({ "metallb.io/address-pool": name })
const from = (name: string) => ({ "metallb.io/ip-allocated-from-pool": name })
const nine = ["10.0.0.1-10.0.0.9"]
const office = { office: nine }
const spare = { spare: ["203.0.113.1-203.0.113.9"] }
const manual = { addresses: ["198.51.100.1-198.51.100.3"], autoAssign: false }
const marked = (marks: Record<string, string>) => ({ office: { addresses: nine, marks } })

for (const [request, isKept] of [
  [at("10.0.0.2"), true],
  [at("10.0.0.9"), true],
  [at("10.0.200.1"), true],
  [inPool("ofice"), true],
  [inPool("Offise"), true],
  [at("10.1.0.1"), false],
  [at("10.0.1.1"), false],
  [inPool("hidden"), false],
  [inPool("office2"), false],
  [{ ...at("10.0.200.1"), ...inPool("office2") }, false],
] as const)
  test(`a running Service ${isKept ? "keeps" : "loses"} its address if it requests ${Object.values(request).join(" in ")} in vain`, async (t) => {
    const pools = { ...marked({ exclude: "10.0.0.9" }), office2: ["10.0.1.1/32"] }
    const { create, annotate, restart, addressOf, why, warnings, metrics } = await start(t, pools)
    for (const name of ["web", "other"]) await create(name)
    await create("full", { annotations: inPool("office2") })
    await annotate("web", request)
    await restart()
    t.is(addressOf("web"), isKept ? "10.0.0.1" : "")
    t.is(why("web").includes("the Service keeps 10.0.0.1 until the problem is fixed"), isKept)
    t.regex(warnings().join(), /AllocationFailed: Failed to allocate IP for "ns\/web"/)
    t.is((await metrics()).services.waiting, 1)
  })

test("a slip in an IPv6 address counts within the /48, and the Service moves when its request can be met", async (t) => {
  const pools = { p: [...nine, "fc00:0:1::1/128"] }
  const { create, annotate, setPools, addressOf } = await start(t, pools)
  await create("web", dualStack)
  t.is(await annotate("web", at("10.0.0.1,fc00:0:1:5::1")), "10.0.0.1 fc00:0:1::1")
  await setPools({ p: [...pools.p, "fc00:0:1:5::1/128"] })
  t.is(addressOf("web"), "10.0.0.1 fc00:0:1:5::1")
  t.is(await annotate("web", at("10.0.0.1,fc00:0:2::1")), "10.0.0.1")
})

const required = { ...dualStack, ipFamilyPolicy: "RequireDualStack" }
const lan6 = { lan6: ["fc00:6::/120"] }

for (const [what, request, facts] of [
  ["forgets the policy", at("10.0.0.1,fc00:6::5"), {}],
  ["mistypes the prefix, and prefers dual stack", at("10.0.0.1,fd00:6::5"), dualStack],
  ["mistypes the prefix, and requires dual stack", at("10.0.0.1,fd00:6::5"), required],
  ["mistypes the address, and requires dual stack", at("10.0.0.1,fc00:6:5"), required],
  ["mistypes the pool, and requires dual stack", inPool("office,lna6"), required],
] as const)
  test(`a Service that adds IPv6 keeps its IPv4 address if it ${what}`, async (t) => {
    const { api, create, annotate, advance, restart, setPools } = await start(t, { ...office, ...lan6 })
    await create("web")
    api.changeService("ns/web", { ...facts, annotations: { ...from("office"), ...request } })
    await advance()
    await restart()
    await setPools(lan6, graceMs / 2)
    await setPools({ ...office, ...lan6 }, graceMs)
    t.deepEqual(new Set(api.writes.map(({ ingress }) => ingress.join())), new Set(["10.0.0.1"]))

    api.changeService("ns/web", required)
    t.is(await annotate("web", { ...at("10.0.0.1,fc00:6::5"), ...inPool("office,lan6") }), "10.0.0.1 fc00:6::5")
  })

test("a Service keeps the requested address of one family while it drops the other, or that loses its range", async (t) => {
  const { api, create, advance, setPools, addressOf } = await start(t, { ...office, ...lan6 })
  await create("web", { ...required, annotations: at("10.0.0.1,fc00:6::5") })
  await setPools(office, 2 * graceMs)
  t.is(addressOf("web"), "10.0.0.1")
  await create("rival", { ...required, annotations: at("10.0.0.2,fc00:6::5") })
  await setPools({ ...office, ...lan6 })
  t.deepEqual(["web", "rival"].map(addressOf), ["10.0.0.1 fc00:6::5", ""])

  api.changeService("ns/web", { clusterIPs: ["10.96.0.1"], ipFamilies: ["IPv4"], ipFamilyPolicy: "SingleStack" })
  await advance()
  t.is(addressOf("web"), "10.0.0.1")
})

test("Services that swap their IPv6 addresses keep their IPv4 addresses throughout", async (t) => {
  const { api, create, annotate, addressOf } = await start(t, { ...office, ...lan6 })
  await create("a", { ...required, annotations: at("10.0.0.1,fc00:6::1") })
  await create("b", { ...required, annotations: at("10.0.0.2,fc00:6::2") })
  await annotate("a", at("10.0.0.1,fc00:6::2"))
  await annotate("b", at("10.0.0.2,fc00:6::1"))
  t.deepEqual(["a", "b"].map(addressOf), ["10.0.0.1 fc00:6::2", "10.0.0.2 fc00:6::1"])
  t.true(api.writes.every(({ ingress }) => ingress.length > 0))
})

for (const wish of ["request", "reservation"])
  test(`Services that each have a ${wish} for the next one's address are decided a few times each`, async (t) => {
    const names = Array.from({ length: 60 }, (_, i) => `s${i}`)
    const pool = (marks = {}) => ({ p: { addresses: ["10.0.0.0/24"], marks } })
    const { api, create, annotate, setPools, addressOf, advance, metrics } = await start(t, pool())
    for (const name of names) await create(name)
    api.onService = () => {}
    const before = (await metrics()).reconciles
    const wanted = names.map((_, i) => `10.0.0.${i + 1}`)
    if (wish === "request") for (const [i, name] of names.entries()) await annotate(name, at(wanted[i] ?? ""))
    else await setPools(pool({ reservations: names.map((name, i) => `ns/${name}=${wanted[i]}`).join() }))
    await advance(60_000)
    t.deepEqual(names.map(addressOf), wanted)
    const count = (await metrics()).reconciles - before
    t.true(count <= 10 * names.length, `${count} decisions`)
  })

test("a Service with a slip keeps its address through a restore and a renamed pool", async (t) => {
  const { store, advance, create, setPools, addressOf } = await start(t, office)
  store.replace({ assignments: "ns/web 10.0.0.5\n" })
  await advance(2_000)
  t.is(await create("web", { annotations: at("10.0.0.50") }), "10.0.0.5")
  await setPools(spare, graceMs / 2)
  t.is(addressOf("web"), "10.0.0.5")
  await setPools({ ...spare, renamed: nine }, graceMs)
  t.is(addressOf("web"), "10.0.0.5")
})

for (const names of [
  ["a", "b"],
  ["a", "b", "c"],
]) {
  const wanted = names.map((_, i) => `10.0.0.${((i + 1) % names.length) + 1}`)
  test(`${names.length} Services that request each other's addresses swap them`, async (t) => {
    const { create, annotate, addressOf } = await start(t, office)
    for (const name of names) await create(name)
    for (const [i, name] of names.entries()) await annotate(name, at(wanted[i] ?? ""))
    t.deepEqual(names.map(addressOf), wanted)
  })

  test(`${names.length} Services with reservations of each other's addresses swap them`, async (t) => {
    const { api, create, setPools, addressOf } = await start(t, office)
    for (const name of names) await create(name)
    await setPools(marked({ reservations: names.map((name, i) => `ns/${name}=${wanted[i]}`).join() }))
    t.deepEqual(names.map(addressOf), wanted)
    t.deepEqual(
      api.writes.flatMap(({ ingress }) => ingress).filter((address) => !wanted.includes(address)),
      [],
    )
  })
}

test("a new Service whose reserved address is taken gets a free one meanwhile", async (t) => {
  const { create, remove, setPools, addressOf, why } = await start(t, office)
  await create("old")
  await setPools(marked({ reservations: "ns/dns=10.0.0.1" }))
  t.is(await create("dns"), "10.0.0.2")
  t.regex(why("dns"), /cannot move to 10\.0\.0\.1 yet/)
  await remove("old")
  t.is(addressOf("dns"), "10.0.0.1")
})

test("Services that share can be named for one address, and one that cannot share is told so", async (t) => {
  const { create, why } = await start(t, marked({ reservations: "ns/tcp=10.0.0.5\nns/udp=10.0.0.5\nns/x=10.0.0.5" }))
  const on = (protocol: string) => ({
    annotations: { "metallb.io/allow-shared-ip": "dns" },
    ports: [{ protocol, port: 53 }],
  })
  t.deepEqual([await create("udp", on("UDP")), await create("tcp", on("TCP"))], ["10.0.0.5", "10.0.0.5"])
  t.notRegex(why("udp"), /reserved for Service/)
  t.is(await create("x"), "10.0.0.1")
  t.regex(why("x"), /cannot move to 10\.0\.0\.5 yet/)
})

test("an address that a Service has left is retained across a restart, and goes last", async (t) => {
  const { create, annotate, advance, restart } = await start(t, { p: ["10.0.0.1-10.0.0.4"] })
  await create("web")
  await annotate("web", { ...at("10.0.0.2"), "troupe.dev/additional-ips": "10.0.0.1" })
  await annotate("web", { "troupe.dev/additional-ips": undefined })
  await annotate("web", at("10.0.0.3"))
  await advance(2_000)
  await restart()
  t.deepEqual([await create("a"), await create("b"), await create("c")], ["10.0.0.4", "10.0.0.1", "10.0.0.2"])
})

test("a displaced Service that is created again gets its address back within the hour", async (t) => {
  const { create, remove, setPools, advance, restart, addressOf } = await start(t, office)
  await create("web")
  await setPools(spare, graceMs + 100)
  await remove("web")
  await advance(2_000)
  await restart()
  await create("web")
  await setPools({ ...spare, ...office })
  t.is(addressOf("web"), "10.0.0.1")
})

test("after the hour, a displaced Service stays, and its address is retained", async (t) => {
  const { create, setPools, restart, addressOf } = await start(t, office)
  await create("web")
  await setPools(spare, graceMs + claimMs + 2_000)
  await restart()
  await setPools({ ...spare, ...office })
  t.deepEqual([addressOf("web"), await create("new")], ["203.0.113.1", "10.0.0.2"])
})

type Running = Awaited<ReturnType<typeof start>>
const withdrawals: Readonly<Record<string, (running: Running) => Promise<unknown>>> = {
  "during the grace": ({ annotate }) => annotate("web", { "metallb.io/address-pool": undefined }),
  "after the grace": async ({ annotate, advance }) => {
    await advance(graceMs)
    await annotate("web", { "metallb.io/address-pool": undefined })
  },
  "while no controller runs": ({ api, restart }) =>
    restart(() => api.changeService("ns/web", { annotations: from("manual") })),
  "by creating it again under a new leader": async ({ api, advance, restart, create }) => {
    await advance(graceMs + 2_000)
    await restart(() => api.deleteService("ns/web"))
    await create("web")
  },
}
for (const [when, withdraw] of Object.entries(withdrawals))
  test(`a Service stays out of a manual pool if its request is removed ${when}`, async (t) => {
    const running = await start(t, { ...office, manual })
    await running.create("web", { annotations: inPool("manual") })
    await running.setPools(office, 2_000)
    await withdraw(running)
    await running.advance(graceMs + 2_000)
    await running.setPools({ ...office, manual })
    t.is(running.addressOf("web"), "10.0.0.1")
  })

test("a Service that is restored without its request stays out of a manual pool", async (t) => {
  const before = await start(t, { ...office, manual })
  await before.create("web", { annotations: inPool("manual") })
  await before.advance(2_000)
  const { store, advance, create } = await start(t, { ...office, manual })
  store.replace(before.store.stored?.data)
  await advance(2_000)
  t.is(await create("web"), "10.0.0.1")
})

for (const cause of ["excluded", "a node's"])
  test(`a displaced Service does not move back to an address that is now ${cause}`, async (t) => {
    const { api, create, setPools, addressOf } = await start(t, office)
    await create("web")
    await setPools({ office: ["10.0.0.2-10.0.0.9"] }, graceMs + 100)
    if (cause !== "excluded") api.putNode({ ...node("n1"), internalIPs: [ip("10.0.0.1")] })
    await setPools(cause === "excluded" ? marked({ exclude: "10.0.0.1" }) : office)
    t.is(addressOf("web"), "10.0.0.2")
  })

test("the undo of a slip in a pool needs no grace, and the mistaken range has no hold", async (t) => {
  const reserving = (addresses: readonly string[]) => ({ addresses, marks: { reservations: "ns/dns=10.0.0.5" } })
  const { create, setPools, addressOf } = await start(t, { office: reserving(nine) })
  for (const name of ["web", "dns"]) await create(name)
  await setPools({ office: reserving(spare.spare) }, graceMs + 100)
  await setPools({ office: reserving(nine) })
  t.deepEqual(["web", "dns"].map(addressOf), ["10.0.0.1", "10.0.0.5"])
  await setPools({ office: reserving(nine), ...spare })
  t.deepEqual(["web", "dns"].map(addressOf), ["10.0.0.1", "10.0.0.5"])
})

for (const [pool, waitMs] of [
  ["office", restoreQuietMs],
  ["late", noteWaitMs],
] as const)
  test(`a note from the pool ${pool} waits ${waitMs / 1_000} s, and a late pool still brings its address back`, async (t) => {
    const { restore, advance, restart, setPools, addressOf } = await start(t, office)
    await restore("web", "203.0.113.5", from(pool))
    await advance(waitMs - 1_000)
    t.is(addressOf("web"), "")
    await advance(3_000)
    t.is(addressOf("web"), "10.0.0.1")
    await restart()
    await setPools({ ...office, late: spare.spare })
    t.is(addressOf("web"), "203.0.113.5")
  })

test("a restored Service that was pending for an address leaves it to its owner", async (t) => {
  const { restore, advance, addressOf } = await start(t, office)
  await restore("legacy", "none:old", at("10.0.0.5"))
  await restore("web", "10.0.0.5", at("10.0.0.5"))
  await advance(2 * restoreQuietMs)
  t.deepEqual(["web", "legacy"].map(addressOf), ["10.0.0.5", ""])
})

test("a forged note gives no address of a manual pool, of the API server, or beyond a pool's consent", async (t) => {
  const { api, restore, advance, addressOf } = await start(t, { ...office, manual })
  api.configure({ apiAddresses: [ip("10.0.0.9")] })
  await restore("a", "198.51.100.1")
  await restore("b", "198.51.100.2", { ...inPool("office"), ...from("office") })
  await restore("c", "10.0.0.9")
  await restore("d", "10.0.0.7,10.0.0.8", { "troupe.dev/additional-ips": "10.0.0.8" })
  await advance(2 * restoreQuietMs)
  t.deepEqual(["a", "b", "c", "d"].map(addressOf).sort(), ["10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.7"])
})

for (const [type, waitMs] of [
  ["ClusterIP", restoreQuietMs],
  ["LoadBalancer", noteWaitMs],
] as const)
  test(`${type} Services with notes hold up a restored Service for ${waitMs / 1_000} s at most`, async (t) => {
    const { restore, remove, advance, addressOf } = await start(t, office)
    await restore("web", "none:old")
    for (let ms = 0; ms <= waitMs; ms += restoreQuietMs / 2) {
      await restore("forged", "none:old", {}, { type })
      await advance(restoreQuietMs / 2)
      await remove("forged")
    }
    t.is(addressOf("web"), "10.0.0.1")
  })

test("a Service whose IPv6 range returns keeps its IPv4 address in the first place", async (t) => {
  const { create, setPools, addressOf } = await start(t, { p: [...nine, "fc00::1/128"] })
  await create("web", dualStack)
  await setPools({ p: nine }, graceMs + 100)
  await setPools({ p: nine, six: ["fc00::1/128"] })
  t.is(addressOf("web"), "10.0.0.1 fc00::1")
})

const sharing = (port: number) => ({
  annotations: { "metallb.io/allow-shared-ip": "k" },
  ports: [{ protocol: "TCP", port }],
})

for (const [reservations, expected] of [
  ["ns/a=10.0.0.2, ns/b=10.0.0.1", ["10.0.0.1", "10.0.0.2", "10.0.0.1"]],
  ["ns/a=10.0.0.2, ns/b=10.0.0.1, ns/c=10.0.0.2", ["10.0.0.2", "10.0.0.1", "10.0.0.2"]],
] as const)
  test(`a Service swaps with two sharers only if both leave: ${reservations}`, async (t) => {
    const { create, setPools, addressOf } = await start(t, office)
    await create("a", sharing(80))
    await create("b")
    await create("c", sharing(81))
    await setPools(marked({ reservations }), 1_000)
    t.deepEqual(["a", "b", "c"].map(addressOf), [...expected])
  })

for (const reservations of ["ns/z=10.0.0.2", "ns/a=10.0.0.1"])
  test(`no Service lets go for a swap that the reservation ${reservations} would stop`, async (t) => {
    const { create, annotate, setPools, addressOf } = await start(t, office)
    for (const name of ["a", "b"]) await create(name)
    await setPools(marked({ reservations }))
    await annotate("a", at("10.0.0.2"))
    await annotate("b", at("10.0.0.1"))
    t.deepEqual(["a", "b"].map(addressOf), ["10.0.0.1", "10.0.0.2"])
  })

test("no Service lets go for a swap of which only one family can be met", async (t) => {
  const { create, annotate, addressOf } = await start(t, { p: [...nine, "fc00::1-fc00::9"] })
  for (const name of ["a", "b", "c"]) await create(name, dualStack)
  await annotate("a", at("10.0.0.2,fc00::3"))
  await annotate("b", at("10.0.0.1,fc00::2"))
  t.deepEqual(["a", "b"].map(addressOf), ["10.0.0.1 fc00::1", "10.0.0.2 fc00::2"])
})

for (const annotations of [{}, at("10.0.0.50")])
  test(`an awaited Service gets no node's address from a full pool: ${JSON.stringify(annotations)}`, async (t) => {
    const { api, store, advance, create } = await start(t, { p: ["10.0.0.1-10.0.0.2"] })
    api.putNode({ ...node("n1"), internalIPs: [ip("10.0.0.1")] })
    await create("other")
    store.replace({ assignments: "ns/other 10.0.0.2\nns/web 10.0.0.1\n" })
    await advance(2_000)
    t.is(await create("web", { annotations }), "")
  })

test("a Service whose owner keeps removing its pool's name survives the rename of the pool that it requests", async (t) => {
  const { create, annotate, setPools, addressOf } = await start(t, office)
  await create("web", { annotations: inPool("office") })
  for (let times = 0; times < 4; times++) await annotate("web", { "metallb.io/ip-allocated-from-pool": undefined })
  await setPools({ renamed: nine }, graceMs + 100)
  t.is(addressOf("web"), "10.0.0.1")
})

for (const isRecreated of [false, true])
  test(`without a request, a Service ${isRecreated ? "that is created again stays out of" : "returns to"} the manual pool that it was displaced from`, async (t) => {
    const { create, annotate, remove, setPools, restart, addressOf } = await start(t, { ...office, manual })
    await create("web", { annotations: inPool("manual") })
    await annotate("web", { "metallb.io/address-pool": undefined })
    await setPools(office, graceMs + 2_000)
    if (isRecreated) await remove("web").then(() => create("web"))
    await restart()
    await setPools({ ...office, manual })
    t.is(addressOf("web"), isRecreated ? "10.0.0.1" : "198.51.100.1")
  })
