// Who gets an address when it is reserved, when its pool is edited, and when the cluster is restored.
import ava, { type ExecutionContext } from "ava"
import type { ParsedService } from "../../../../config/objects.ts"
import { claimMs, graceMs, restoreQuietMs } from "../../../../decisions/allocation/claim.ts"
import { startSimulatedController } from "../../../support/allocator/simulated.ts"
import type { PoolSpecs } from "../../../support/pools.ts"
import { dualStack, service } from "../../../support/service.ts"

const test = ava.serial
type Facts = Partial<ParsedService>

async function start(t: ExecutionContext, pools: PoolSpecs) {
  const running = await startSimulatedController(t, pools, 24 * claimMs)
  const { api, store, advance, create, environment } = running
  return {
    ...running,
    setPools: async (specs: PoolSpecs, ms = 50) => {
      running.pools(specs)
      await advance(ms)
    },
    why: (name: string) => api.services.get(`ns/${name}`)?.conditions?.["troupe.dev/AddressAssigned"]?.message ?? "",
    importRecords: async (assignments: string) => {
      store.replace({ assignments })
      await advance(2_000)
    },
    /** Creates a Service as a backup tool does: with its annotations, and without its status. */
    restore: (name: string, note: string, facts: Facts = {}) =>
      create(name, {
        ...facts,
        createdAtMs: environment.clock.wallMs(),
        annotations: { "troupe.dev/last-addresses": note },
      }),
  }
}

const three = ["10.0.0.1-10.0.0.3"]
const open = { public: ["203.0.113.1-203.0.113.9"] }
const reserving = (reservations: string, addresses = three, more = {}) => ({
  addresses,
  marks: { reservations },
  ...more,
})
const inPool = (name: string): Facts => ({ annotations: { "metallb.io/address-pool": name } })
const sharing = (port: number): Facts => ({
  annotations: { "metallb.io/allow-shared-ip": "k" },
  ports: [{ protocol: "TCP", port }],
})

test("a reserved address goes to its Service alone, also on request and when the pool is full", async (t) => {
  const { create, why } = await start(t, { p: reserving("ns/dns=10.0.0.1") })
  t.deepEqual([await create("a"), await create("b"), await create("c")], ["10.0.0.2", "10.0.0.3", ""])
  t.is(await create("thief", { loadBalancerIP: "10.0.0.1" }), "")
  for (const name of ["c", "thief"]) t.regex(why(name), /10\.0\.0\.1 is reserved for Service ns\/dns/)
  t.is(await create("dns"), "10.0.0.1")
  t.regex(why("dns"), /the pool reserves the address for this Service/)
})

test("a reservation holds in a pool that is manual or for others, and without retention", async (t) => {
  const closed = { autoAssign: false, serviceAllocation: { namespaces: ["other"] } }
  const { create } = await startSimulatedController(t, { ...open, p: reserving("ns/dns=10.0.0.2", three, closed) }, 0)
  t.is(await create("dns"), "10.0.0.2")
})

test("a Service's own request wins over its reservation", async (t) => {
  const { create } = await start(t, { ...open, p: reserving("ns/a=10.0.0.1, ns/b=10.0.0.2") })
  t.is(await create("a", { loadBalancerIP: "10.0.0.3" }), "10.0.0.3")
  t.is(await create("b", inPool("public")), "203.0.113.1")
})

test("a dual-stack Service gets its reservations from two pools, or a free address beside one", async (t) => {
  const { create } = await start(t, {
    four: reserving("ns/both=10.0.0.3, ns/half=10.0.0.2"),
    six: reserving("ns/both=fc00::3", ["fc00::1-fc00::3"]),
  })
  const required = { ...dualStack, ipFamilyPolicy: "RequireDualStack" }
  t.deepEqual(
    [await create("both", required), await create("half", required)],
    ["10.0.0.3 fc00::3", "10.0.0.2 fc00::1"],
  )
})

test("a reserved address is shared by the usual rules, once its Service has it", async (t) => {
  const { create, addressOf } = await start(t, { p: reserving("ns/tcp=10.0.0.2") })
  t.is(await create("udp", { ...sharing(2), loadBalancerIP: "10.0.0.2" }), "")
  await create("tcp", sharing(1))
  t.deepEqual(["tcp", "udp"].map(addressOf), ["10.0.0.2", "10.0.0.2"])
})

test("a Service keeps an address that is then reserved, with a warning, and the owner moves in after it", async (t) => {
  const { create, remove, setPools, addressOf, warnings, why } = await start(t, { p: three })
  for (const name of ["old", "dns"]) await create(name)
  await setPools({ p: reserving("ns/dns=10.0.0.1") })
  t.deepEqual(["old", "dns"].map(addressOf), ["10.0.0.1", "10.0.0.2"])
  t.regex(warnings().join(), /AddressReserved: 10\.0\.0\.1 is reserved for Service ns\/dns/)
  t.regex(why("dns"), /cannot move to 10\.0\.0\.1 yet: the address is already in use by Service ns\/old/)
  await remove("old")
  t.is(addressOf("dns"), "10.0.0.1")
})

test("a bad reservation is skipped with a warning, and the others hold", async (t) => {
  const { create, log, metrics } = await start(t, {
    p: reserving("nonsense, ns/a=192.0.2.1,\nns/b=10.0.0.3, ns/b=10.0.0.2"),
  })
  t.deepEqual([await create("a"), await create("c"), await create("b")], ["10.0.0.1", "10.0.0.2", "10.0.0.3"])
  t.false((await metrics()).configuration.stale)
  t.is(log.lines.filter(({ message }) => message.endsWith("and is skipped")).length, 3)
})

for (const [kind, facts] of Object.entries({
  automatic: {},
  static: { loadBalancerIP: "10.0.0.1" },
  pool: inPool("old"),
}))
  for (const others of [{}, open])
    test(`a pool is renamed without a move: ${kind}, ${Object.keys(others).length} other pools`, async (t) => {
      const { api, create, setPools, advance, restart } = await start(t, { old: three })
      await create("db", facts)
      await setPools(others, graceMs - 1_000)
      await setPools({ ...others, renamed: three })
      await restart()
      await advance(2 * graceMs)
      t.deepEqual(new Set(api.writes.flatMap(({ ingress }) => ingress.join())), new Set(["10.0.0.1"]))
    })

test("a Service that requests a renamed pool is warned until it requests the new name", async (t) => {
  const { api, create, setPools, advance, addressOf, why } = await start(t, { old: three })
  for (const name of ["first", "db"]) await create(name, inPool("old"))
  await setPools({ renamed: three })
  t.regex(why("db"), /requests pool old, but its address is now in pool renamed/)
  const { annotations } = api.services.get("ns/db") ?? {}
  api.changeService("ns/db", { annotations: { ...annotations, ...inPool("renamed").annotations } })
  await advance()
  t.is(addressOf("db"), "10.0.0.2")
  t.notRegex(why("db"), /pool old/)
})

for (const [edit, first] of Object.entries({ renamed: open, split: { old: ["10.0.1.1/32"] } }))
  for (const facts of [{}, { loadBalancerIP: "10.0.0.2" }])
    test(`a backup tool restores a Service whose requested pool was ${edit}: ${JSON.stringify(facts)}`, async (t) => {
      const { create, setPools, advance, addressOf, environment } = await start(t, first)
      const annotations = {
        ...inPool("old").annotations,
        "metallb.io/ip-allocated-from-pool": "old",
        "troupe.dev/last-addresses": "ns/db 10.0.0.2",
      }
      await create("db", { ...facts, annotations, createdAtMs: environment.clock.wallMs() })
      await advance(2 * restoreQuietMs)
      await setPools({ ...first, other: three }, 2 * graceMs)
      t.is(addressOf("db"), "10.0.0.2")
    })

test("a Service that asks for another pool leaves at once, also while its range is gone", async (t) => {
  const { api, create, setPools, advance, addressOf } = await start(t, { old: three })
  await create("db", inPool("old"))
  await setPools(open)
  const { annotations } = api.services.get("ns/db") ?? {}
  api.changeService("ns/db", { annotations: { ...annotations, ...inPool("public").annotations } })
  await advance()
  t.is(addressOf("db"), "203.0.113.1")
})

test("the Services of a pool that keeps host bits move at once when it is deleted", async (t) => {
  const { create, setPools, addressOf } = await start(t, {
    p: { addresses: three, marks: { "keep-host-bits": "ipv4=8" } },
  })
  await create("web")
  await setPools(open)
  t.is(addressOf("web"), "203.0.113.1")
})

test("a range that returns within an hour goes back to its Services, across a restart, and to nobody else", async (t) => {
  const { create, setPools, advance, restart, addressOf } = await start(t, { p: three })
  await create("gone")
  await create("web")
  await create("static", { loadBalancerIP: "10.0.0.3" })
  await setPools(open, graceMs + 100)
  t.deepEqual(["web", "static"].map(addressOf), ["203.0.113.2", ""])
  await create("a-thief", { loadBalancerIP: "10.0.0.2" })
  await advance(claimMs - 60_000)
  await restart()
  await setPools({ ...open, p: three })
  t.deepEqual(["gone", "web", "static", "a-thief"].map(addressOf), ["10.0.0.1", "10.0.0.2", "10.0.0.3", ""])
})

test("a displaced Service stays after an hour, or if its owner pins the new address, and frees the old one", async (t) => {
  const { api, create, setPools, advance, addressOf } = await start(t, { p: three })
  for (const name of ["pinned", "late"]) await create(name)
  await setPools(open, graceMs + 100)
  const before = ["pinned", "late"].map(addressOf)
  api.changeService("ns/pinned", { loadBalancerIP: addressOf("pinned") })
  await setPools({ ...open, p: ["10.0.0.1/32"] })
  t.is(await create("a", { loadBalancerIP: "10.0.0.1" }), "10.0.0.1")
  await advance(claimMs)
  await setPools({ ...open, p: three })
  t.deepEqual(["pinned", "late"].map(addressOf), before)
})

for (const serviceAllocation of [{ namespaces: ["team"] }, { namespaceSelectors: [{ matchLabels: { a: "b" } }] }])
  test(`a range that returns for others ends the claim of its Service: ${Object.keys(serviceAllocation).join()}`, async (t) => {
    const { api, create, setPools, advance, addressOf } = await start(t, { p: three })
    api.configure({
      namespaces: [
        { name: "ns", labels: {} },
        { name: "team", labels: {} },
      ],
    })
    await create("web")
    await setPools(open, graceMs + 100)
    await setPools({ ...open, team: { addresses: three, serviceAllocation } })
    await advance(2_000)
    t.is(addressOf("web"), "203.0.113.1")
    api.configure({
      namespaces: [
        { name: "ns", labels: {} },
        { name: "team", labels: { a: "b" } },
      ],
    })
    api.putService(service("team/db", { loadBalancerIP: "10.0.0.1" }))
    await advance()
    t.deepEqual(api.services.get("team/db")?.ingress, [{ ip: "10.0.0.1" }])
  })

test("a sharing key spares the holder of a reserved address the warning only once the owner shares it", async (t) => {
  const { create, setPools, why } = await start(t, { p: three })
  await create("old", sharing(1))
  await setPools({ p: reserving("ns/dns=10.0.0.1") })
  t.regex(why("old"), /reserved for Service ns\/dns/)
  t.is(await create("dns", sharing(2)), "10.0.0.1")
  t.notRegex(why("old"), /reserved/)
})

test("a pool whose namespace selectors match nothing is closed, but takes no address away", async (t) => {
  const { api, create, setPools, restart, addressOf, why } = await start(t, { team: three })
  api.configure({ namespaces: [{ name: "ns", labels: {} }] })
  await create("old", inPool("team"))
  await setPools({
    team: { addresses: three, serviceAllocation: { namespaceSelectors: [{ matchLabels: { a: "b" } }] } },
  })
  await restart()
  t.is(addressOf("old"), "10.0.0.1")
  t.deepEqual([await create("a", inPool("team")), await create("b", { loadBalancerIP: "10.0.0.2" })], ["", ""])
  t.regex(why("a"), /match its namespaceSelectors, and none does/)
})

test("nobody takes an awaited address for an hour, and the reason names its owner", async (t) => {
  const { create, importRecords, advance, restart, addressOf, why } = await start(t, { p: ["10.0.0.1-10.0.0.2"] })
  await importRecords("ns/dns 10.0.0.1\nns/never 10.0.0.2\n")
  t.deepEqual([await create("new"), await create("static", { loadBalancerIP: "10.0.0.1" })], ["", ""])
  t.regex(why("static"), /10\.0\.0\.1 is kept for Service ns\/dns, which is awaited/)
  t.is(await create("dns"), "10.0.0.1")
  t.regex(why("new"), /10\.0\.0\.2 is kept for Service ns\/never, which is awaited/)
  await restart()
  await advance(claimMs - 10_000)
  t.is(addressOf("new"), "")
  await advance(10_000)
  t.is(addressOf("new"), "10.0.0.2")
})

test("a restored Service whose address is taken does not take that of a second", async (t) => {
  const { create, importRecords } = await start(t, { p: ["10.0.0.1-10.0.0.2"] })
  await create("early")
  await importRecords("ns/a 10.0.0.1\nns/b 10.0.0.2\n")
  t.deepEqual([await create("a"), await create("b")], ["", "10.0.0.2"])
})

test("an awaited Service waits for its pool, for an hour", async (t) => {
  const { create, importRecords, setPools, advance, addressOf, why } = await start(t, open)
  await importRecords("ns/db 10.0.0.2\nns/lost 10.9.0.1\n")
  t.deepEqual([await create("db"), await create("lost")], ["", ""])
  t.regex(why("db"), /had 10\.0\.0\.2 before a restore/)
  await advance(claimMs - 10_000)
  await setPools({ ...open, p: three })
  t.deepEqual(["db", "lost"].map(addressOf), ["10.0.0.2", ""])
  await advance(10_000)
  t.is(addressOf("lost"), "10.0.0.1")
})

test("an excluded address returns to its awaited owner, but not after an ordinary deletion", async (t) => {
  const { create, remove, importRecords } = await start(t, {
    p: { addresses: three, marks: { exclude: "10.0.0.1-10.0.0.2" } },
  })
  const pinned = { loadBalancerIP: "10.0.0.2" }
  await importRecords("ns/web 10.0.0.1\nns/static 10.0.0.2\n")
  t.deepEqual([await create("web"), await create("static", pinned)], ["10.0.0.1", "10.0.0.2"])
  await remove("web", "static")
  t.deepEqual([await create("web"), await create("static", pinned)], ["10.0.0.3", ""])
})

test("a Service that was deleted while no controller ran is not awaited", async (t) => {
  const { api, create, advance, restart } = await start(t, { p: three })
  for (const name of ["stays", "old"]) await create(name)
  await advance(2_000)
  await restart(() => api.deleteService("ns/old"))
  t.is(await create("new", { loadBalancerIP: "10.0.0.2" }), "10.0.0.2")
})

test("there is no ConfigMap for a backup tool to skip until a Service has an address", async (t) => {
  const { create, advance, restart, store, metrics } = await start(t, {})
  await create("pending")
  await advance(60_000)
  await restart()
  t.deepEqual([store.stored, (await metrics()).retention.errors], [undefined, 0])
})

test("without records, restored Services get the addresses in their notes, and the others wait for them", async (t) => {
  const { create, restore, setPools, advance, addressOf } = await start(t, { p: ["10.0.0.1-10.0.0.5"] })
  await create("early")
  t.deepEqual([await restore("was-pending", "ns/was-pending none:old"), await restore("a", "ns/a 10.0.0.1")], ["", ""])
  await advance(restoreQuietMs - 1_000)
  t.deepEqual([await restore("b", "ns/b 10.0.0.2"), await restore("db", "ns/db 10.1.0.7")], ["10.0.0.2", ""])
  await advance(restoreQuietMs - 1_000)
  t.is(await restore("c", "ns/c 10.0.0.3"), "10.0.0.3")
  await advance(restoreQuietMs)
  t.deepEqual(["a", "was-pending"].map(addressOf).sort(), ["10.0.0.4", "10.0.0.5"])
  await setPools({ p: ["10.0.0.1-10.0.0.5"], q: ["10.1.0.0/28"] })
  t.is(addressOf("db"), "10.1.0.7")
})

test("a note beats no other claim, and that of a copy is ignored", async (t) => {
  const { api, create, remove, restore, advance, addressOf } = await start(t, {
    p: reserving("ns/dns=10.0.0.9", ["10.0.0.1-10.0.0.9"]),
  })
  await create("web")
  const note = api.services.get("ns/web")?.annotations["troupe.dev/last-addresses"] ?? ""
  t.is(note, "ns/web 10.0.0.1")
  await remove("web")
  t.is(await restore("copy", note), "10.0.0.2")
  await restore("x", "ns/x 10.0.0.1")
  await restore("y", "ns/y 10.0.0.9")
  await advance(restoreQuietMs)
  t.deepEqual(["x", "y"].map(addressOf).sort(), ["10.0.0.3", "10.0.0.4"])
  t.is(await create("web"), "10.0.0.1")
})

const bothFamilies = { ...dualStack, ipFamilyPolicy: "RequireDualStack" }
const fixed = reserving("ns/dns=10.0.0.2", [...three, "fc00::1-fc00::3"], { autoAssign: false })

for (const facts of [dualStack, bothFamilies])
  test(`a Service with one reserved address gets its other one back: ${facts.ipFamilyPolicy}`, async (t) => {
    const { create, remove } = await start(t, { fixed })
    t.is(await create("dns", facts), "10.0.0.2 fc00::1")
    await remove("dns")
    t.is(await create("dns", facts), "10.0.0.2 fc00::1")
  })

test("a restore without records gives a Service its noted address beside the reserved one", async (t) => {
  const { restore, advance, addressOf } = await start(t, { fixed })
  await restore("dns", "ns/dns 10.0.0.2,fc00::3", bothFamilies)
  await advance(2 * restoreQuietMs)
  t.is(addressOf("dns"), "10.0.0.2 fc00::3")
})

test("a restored Service with one reserved address waits for the pool of its other one", async (t) => {
  const { create, importRecords, setPools, addressOf } = await start(t, { fixed })
  await importRecords("ns/dns 10.0.0.2,fc01::3\n")
  t.is(await create("dns", bothFamilies), "")
  await setPools({ fixed, late: { addresses: ["fc01::1-fc01::3"], autoAssign: false } })
  t.is(addressOf("dns"), "10.0.0.2 fc01::3")
})

for (const names of [["old"], ["old", "new"], ["new", "old"]])
  test(`a restore of ${names.join(" and ")} moves no Service for a reservation that was waiting`, async (t) => {
    const { create, remove, importRecords, addressOf } = await start(t, { p: reserving("ns/new=10.0.0.1") })
    await importRecords("ns/old 10.0.0.1\nns/new 10.0.0.3\n")
    for (const name of names) t.is(await create(name), name === "old" ? "10.0.0.1" : "10.0.0.3")
    await remove("old")
    if (!names.includes("new")) await create("new")
    t.is(addressOf("new"), "10.0.0.1")
  })
