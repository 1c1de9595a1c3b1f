// What one namespace can and cannot do to another. docs/reference/security.md cites these tests.
import ava, { type ExecutionContext } from "ava"
import { formatAddressRecords } from "../../../../config/address-records.ts"
import type { ParsedService } from "../../../../config/objects.ts"
import { parseService } from "../../../../kubernetes/client/watch/parse/service.ts"
import { ipFromNumber } from "../../../../protocols/ip.ts"
import { startSimulatedController } from "../../../support/allocator/simulated.ts"
import type { PoolSpecs } from "../../../support/pools.ts"
import { service } from "../../../support/service.ts"

const test = ava.serial
const shared = (port: number) => ({
  annotations: { "metallb.io/allow-shared-ip": "k" },
  ports: [{ protocol: "TCP", port }],
})

/** The victims are in the namespace `ns`, and the tenant is in `evil`. */
async function start(t: ExecutionContext, pools: PoolSpecs = { p: ["10.0.0.1-10.0.0.4"] }) {
  const controller = await startSimulatedController(t, pools)
  const { api, advance } = controller
  return {
    ...controller,
    attack: async (facts: Partial<ParsedService>, name = "a") => {
      api.putService(service(`evil/${name}`, facts))
      await advance()
    },
    /** As annotations of 256 KiB do, this makes all writes fail that add one. With "all", the others fail too. */
    refuseWrites: (which: "annotating" | "all") => {
      api.beforeWrite = ({ key, annotations }) =>
        key.startsWith("evil/") && (which === "all" || Object.keys(annotations).length > 0)
          ? { kind: "failed", message: "too long" }
          : undefined
    },
  }
}

for (const [how, facts] of [
  ["short-lived Services", {}],
  ["short-lived Services with a sharing key", shared(80)],
  ["a request for a retained address", { loadBalancerIP: "10.0.0.1" }],
] as const)
  test(`${how} cannot erase the retained addresses of another namespace`, async (t) => {
    const { api, create, remove, attack, advance } = await start(t)
    for (const name of ["a", "b", "c"]) await create(name)
    await remove("a", "b", "c")
    for (let i = 0; i < 10; i++) {
      await attack(facts, `s${i}`)
      api.deleteService(`evil/s${i}`)
      await advance()
    }
    t.deepEqual([await create("c"), await create("b"), await create("a")], ["10.0.0.3", "10.0.0.2", "10.0.0.1"])
  })

test("a third namespace takes the retained address of the namespace that has the most", async (t) => {
  const { api, create, remove, attack, advance, addresses } = await start(t)
  await create("old")
  await remove("old")
  for (const name of ["a", "b", "c"]) {
    await attack({}, name)
    api.deleteService(`evil/${name}`)
  }
  api.putService(service("third/web"))
  await advance()
  t.deepEqual([addresses("third/web"), await create("old")], ["10.0.0.2", "10.0.0.1"])
})

test("a namespace that fills the ConfigMap loses its own records", async (t) => {
  const { store, environment, create, remove, advance, metrics } = await start(t)
  await create("old")
  await remove("old")
  await advance(2_000)
  const releasedAtMs = environment.clock.wallMs()
  const flood = Array.from(
    { length: 7_000 },
    (_, i) =>
      [
        `${"e".repeat(60)}/${"s".repeat(50)}${i}`,
        { addresses: [ipFromNumber(BigInt(i), "ipv4")], releasedAtMs },
      ] as const,
  )
  store.replace({ assignments: `${store.stored?.data["assignments"]}${formatAddressRecords(new Map(flood))}` })
  await advance(40_000)
  t.true((await metrics()).retention.evictions > 0)
  t.true(store.stored?.data["assignments"]?.includes("ns/old 10.0.0.1"))
})

test("external IPs push nobody into another pool, and keep nobody from a retained address", async (t) => {
  const first = { addresses: ["10.0.0.1-10.0.0.3"], serviceAllocation: { priority: 1, namespaces: ["ns"] } }
  const { create, remove, attack } = await start(t, { first, public: ["192.0.2.0/30"] })
  await create("old")
  await remove("old")
  await attack({ type: "ClusterIP", externalIPs: ["10.0.0.1", "10.0.0.2"] })
  t.deepEqual([await create("old"), await create("a"), await create("b")], ["10.0.0.1", "10.0.0.3", "10.0.0.2"])
})

test("external IPs do not make others reuse a retained address", async (t) => {
  const { create, remove, attack } = await start(t)
  await create("old")
  await remove("old")
  await attack({ type: "ClusterIP", externalIPs: ["10.0.0.2", "10.0.0.3", "10.0.0.4"] })
  t.deepEqual([await create("new"), await create("old")], ["10.0.0.2", "10.0.0.1"])
})

for (const [how, first] of [
  ["short-lived Services", {}],
  ["a request for a retained address", { loadBalancerIP: "10.0.0.1" }],
] as const)
  test(`${how} cannot make a namespace reuse its own retained address`, async (t) => {
    const { api, create, remove, attack, advance } = await start(t)
    await create("old")
    await remove("old")
    for (const [i, facts] of [first, {}, {}, {}].entries()) {
      await attack(facts, `s${i}`)
      api.deleteService(`evil/s${i}`)
      await advance()
    }
    api.putService(service("third/web"))
    await advance()
    await create("new")
    t.is(await create("old"), "10.0.0.1")
  })

test("a short-lived Service does not get an address of a namespace that is being deployed again", async (t) => {
  const { api, create, remove, attack, advance, addresses } = await start(t)
  for (const name of ["a", "b", "c"]) await create(name)
  await remove("a", "b", "c")
  for (let i = 0; i < 4; i++) {
    await attack({}, `s${i}`)
    t.is(addresses(`evil/s${i}`), "10.0.0.4")
    api.deleteService(`evil/s${i}`)
    await advance()
  }
})

test("only the first external IPs of a Service are kept", (t) => {
  const externalIPs = Array.from({ length: 80_000 }, (_, i) => ipFromNumber(BigInt(i), "ipv4"))
  t.is(parseService({ spec: { externalIPs } }).externalIPs?.length, 256)
})

test("an address whose holder cannot be written goes to nobody else, until the write succeeds", async (t) => {
  const { api, create, attack, advance, refuseWrites, restart, addressOf } = await start(t)
  await attack({})
  refuseWrites("annotating")
  await attack({ loadBalancerIP: "10.0.0.4" })
  t.deepEqual([await create("any"), await create("named", { loadBalancerIP: "10.0.0.1" })], ["10.0.0.2", ""])
  await restart()
  t.is(addressOf("named"), "")
  api.beforeWrite = () => undefined
  await advance(40_000)
  t.is(addressOf("named"), "10.0.0.1")
})

test("a Service that cannot be written holds two addresses at most", async (t) => {
  const { create, attack, refuseWrites } = await start(t)
  await attack({})
  refuseWrites("all")
  for (const last of [2, 3, 4]) await attack({ loadBalancerIP: `10.0.0.${last}` })
  t.deepEqual([await create("a"), await create("b")], ["10.0.0.2", "10.0.0.3"])
})

test("a Service that cannot be written delays a new leader by less than 10 s", async (t) => {
  const { create, attack, advance, refuseWrites, restart, addressOf } = await start(t)
  await create("old")
  refuseWrites("all")
  await attack({ loadBalancerIP: "192.0.2.1" })
  await restart()
  t.is(await create("new"), "")
  await advance(8_000)
  t.is(addressOf("new"), "10.0.0.2")
})

test("a sharer that takes another's port and cannot be moved does not get the address at a restart", async (t) => {
  const { create, attack, refuseWrites, restart, addressOf } = await start(t)
  await create("web", shared(80))
  await attack(shared(81))
  refuseWrites("annotating")
  await attack(shared(80))
  await restart()
  t.is(addressOf("web"), "10.0.0.1")
})

for (const [what, change] of [
  ["takes another's port", { ports: shared(80).ports }],
  ["drops its sharing key", { annotations: {} }],
] as const)
  for (const when of ["it cannot be written", "no controller runs"])
    test(`a sharer that ${what} while ${when} does not win the address`, async (t) => {
      const { api, create, attack, advance, refuseWrites, restart, addressOf } = await start(t)
      await attack(shared(81))
      await create("web", shared(82))
      api.changeService("ns/web", { ports: shared(80).ports })
      await advance()
      if (when === "it cannot be written") {
        refuseWrites("all")
        api.changeService("evil/a", change)
        await advance()
      }
      await restart(() => api.changeService("evil/a", change))
      await advance(10_000)
      t.is(addressOf("web"), "10.0.0.1")
    })

test("20,000 ports are compared in linear time", async (t) => {
  const { api, create, attack, addresses } = await start(t)
  const ports = (from: number) => Array.from({ length: 20_000 }, (_, i) => ({ protocol: "TCP", port: from + i }))
  const includes = Array.prototype.includes
  let scanned = 0
  // oxlint-disable-next-line no-extend-native -- Counts the work.
  Array.prototype.includes = function (this: unknown[], ...args) {
    scanned += this.length
    return includes.apply(this, args)
  }
  try {
    await create("web", { ...shared(0), ports: ports(1) })
    await attack({ ...shared(0), ports: ports(30_000) })
    api.changeService("evil/a", { labels: { a: "b" } })
    await attack({ ...shared(0), ports: ports(30_001) })
  } finally {
    // oxlint-disable-next-line no-extend-native -- Restores the original.
    Array.prototype.includes = includes
  }
  t.is(addresses("evil/a"), "10.0.0.1")
  t.true(scanned < 100_000, `${scanned} entries scanned`)
})

test("huge annotations make no huge or countless Events, log lines or history entries", async (t) => {
  const { api, attack, log, history } = await start(t)
  const legacy = Array.from({ length: 5_000 }, (_, i) => [`metallb.universe.tf/${i}`, ""] as const)
  await attack({ annotations: Object.fromEntries(legacy) })
  await attack({ annotations: { "metallb.io/address-pool": "x".repeat(250_000) } })
  await attack({ annotations: { "metallb.io/loadBalancerIPs": "1.1.1.1,".repeat(30_000).slice(0, -1) } })
  await attack({ loadBalancerIP: "x".repeat(250_000) })
  const { length } = JSON.stringify([api.events, log.lines, history.recorded()])
  t.true(length < 40_000, `${length} bytes`)
})

test("a Service that changes all the time does not keep others waiting", async (t) => {
  const { api, environment, attack, advance, addressOf } = await start(t)
  await attack({ loadBalancerIP: "10.0.0.4" })
  let changes = 0
  const change = () => {
    api.changeService("evil/a", { labels: { n: String(changes++) } })
    if (changes === 10) api.putService(service("ns/web"))
    if (changes < 500 && addressOf("web") === "") environment.immediate(change)
  }
  change()
  await advance()
  t.true(changes < 100, `${changes} changes`)
})
