import ava, { type ExecutionContext } from "ava"
import type { ParsedService } from "../../../../config/objects.ts"
import type { Ip } from "../../../../protocols/ip.ts"
import { startSimulatedController } from "../../../support/allocator/simulated.ts"
import { node } from "../../../support/configuration.ts"
import { poolResourcesOf, type PoolSpecs } from "../../../support/pools.ts"
import { dualStack, service } from "../../../support/service.ts"

const test = ava.serial
const ipv6 = { clusterIPs: ["fd00::1"], ipFamilies: ["IPv6"] }
const requesting = (addresses: string, more = {}) => ({
  annotations: { "metallb.io/loadBalancerIPs": addresses, ...more },
})
const lan = (prefix: string, last = "1ff") => ({ lan: ["10.0.0.0/26", `${prefix}::100-${prefix}::${last}`] })

async function start(t: ExecutionContext, specs: PoolSpecs, retentionMs = 3_600_000) {
  const controller = await startSimulatedController(t, {}, retentionMs)
  const annotations = { "troupe.dev/keep-host-bits": "ipv6=64,ipv4=8" }
  const pools = (next: PoolSpecs) =>
    controller.api.configure({ pools: poolResourcesOf(next).map((pool) => ({ ...pool, annotations })) })
  const renumber = async (next: PoolSpecs) => {
    pools(next)
    await controller.advance(1_000)
  }
  await renumber(specs)
  return { ...controller, pools, renumber }
}

for (const retentionMs of [3_600_000, 0])
  for (const state of ["running", "stopped", "killed half-way"])
    test(`50 Services keep their host parts: controller ${state}, retention ${retentionMs} ms`, async (t) => {
      const { api, environment, pools, create, restart, advance, addressOf } = await start(
        t,
        lan("fc00:a"),
        retentionMs,
      )

      const names = Array.from({ length: 50 }, (_, i) => ({ name: `s${i}`, rank: environment.random.u32() }))
        .sort((a, b) => a.rank - b.rank)
        .map(({ name }) => name)
      for (const [port, name] of names.entries()) {
        const shared = { annotations: { "metallb.io/allow-shared-ip": "k" }, ports: [{ protocol: "TCP", port }] }
        await create(name, { ...(name.length === 2 ? ipv6 : dualStack), ...(name.endsWith("7") && shared) })
      }
      await create("z-shares", { ...ipv6, ...requesting("::1f0", { "metallb.io/allow-shared-ip": "l" }) })

      const before = names.map(addressOf)
      const listIpv4 = () => names.map((name) => addressOf(name).match(/10\.\S+/)?.[0]).join()
      const seen = new Set([listIpv4()])
      const check = api.onService
      api.onService = (...event) => {
        check(...event)
        seen.add(listIpv4())
      }

      const change = () => {
        api.putService(service("ns/a-new", ipv6))
        pools(lan("fc00:b"))
      }
      const countMoved = () => names.filter((name) => addressOf(name).includes(":b:")).length
      if (state === "stopped") await restart(change)
      else change()
      if (state === "killed half-way") {
        api.beforeWrite = () => (countMoved() >= 10 ? { kind: "failed", message: "killed" } : undefined)
        await advance()
        t.true(countMoved() >= 10 && countMoved() < 50, `${countMoved()} moved`)
        await restart(() => {
          api.beforeWrite = () => undefined
          api.putService(service("ns/a-newer", ipv6))
        })
      }
      await advance(1_000)

      t.deepEqual(
        names.map(addressOf),
        before.map((addresses) => addresses.replace(":a:", ":b:")),
      )
      t.is(seen.size, 1, "no revision changes an IPv4 address")
      t.is(addressOf("z-shares"), "fc00:b::1f0")
      t.regex(addressOf("a-new"), /^fc00:b::1/)
    })

test("a waiting Service does not take the host part of one that is renumbered in a full pool", async (t) => {
  const { create, remove, renumber, addressOf } = await start(t, { p: ["10.0.0.1-10.0.0.2"] })
  await create("a")
  await create("c")
  await remove("a")
  await create("b")
  t.is(await create("a"), "")
  await create("named", requesting("10.0.1.2"))
  await renumber({ p: ["10.0.1.1-10.0.1.2"] })
  t.deepEqual(["a", "b", "c", "named"].map(addressOf), ["", "10.0.1.1", "10.0.1.2", ""])
})

test("a retained address is renumbered, and stays reserved", async (t) => {
  const { create, remove, renumber, restart } = await start(t, lan("fc00:a"))
  for (const name of ["web", "admin"]) await create(name, ipv6)
  await remove("web", "admin")
  await renumber(lan("fc00:b"))
  t.is(await create("new", ipv6), "fc00:b::102")
  await restart()
  t.deepEqual([await create("newer", ipv6), await create("admin", ipv6)], ["fc00:b::103", "fc00:b::101"])
})

test("Services keep their host parts if the pool is deleted and another is created", async (t) => {
  const { create, renumber, addressOf } = await start(t, { old: ["10.0.0.0/29"] })
  for (const name of ["web", "admin"]) await create(name)
  await renumber({})
  await renumber({ new: ["10.0.1.0/29"] })
  t.deepEqual(["web", "admin"].map(addressOf), ["10.0.1.0", "10.0.1.1"])
})

test("a host part that the new range lacks or a node has is replaced with a warning, and displaces no other", async (t) => {
  const { api, create, renumber, addressOf, warnings, metrics } = await start(t, lan("fc00:a"), 0)
  for (const name of ["c", "b", "a"]) await create(name, dualStack)
  api.putNode({ ...node("n1"), internalIPs: ["fc00:b::101" as Ip] })
  await renumber({ lan: ["10.0.0.0/26", "fc00:b::fe-fc00:b::101"] })
  t.deepEqual(["c", "b", "a"].map(addressOf), ["10.0.0.0 fc00:b::100", "10.0.0.1 fc00:b::ff", "10.0.0.2 fc00:b::fe"])
  t.deepEqual((await metrics()).renumbered, { kept: 1, changed: 2 })
  t.deepEqual(warnings(), [
    "HostPartChanged: fc00:a::102 is renumbered to fc00:b::fe, because its host part is not available in the pool",
    "HostPartChanged: fc00:a::101 is renumbered to fc00:b::ff, because its host part is not available in the pool",
  ])
})

test("of two Services with the same host part, one keeps it", async (t) => {
  const { create, renumber, addressOf } = await start(t, { a: ["10.0.0.5/32"], b: ["10.0.1.5/32"] })
  for (const name of ["one", "two"]) await create(name)
  await renumber({ c: ["10.0.2.0/29"] })
  t.deepEqual(["one", "two"].map(addressOf), ["10.0.2.5", "10.0.2.0"])
})

test("the Services of a deleted pool go to the best pool, not to the one that has their host part", async (t) => {
  const rank = (priority: number, range: string) => ({
    addresses: [range],
    serviceAllocation: { priority, namespaces: ["ns"] },
  })
  const others = { private: rank(2, "10.0.1.100/30"), public: rank(3, "192.0.2.0/29") }
  const { create, renumber, addressOf } = await start(t, { ...others, old: rank(1, "10.0.0.5/32") })
  await create("web")
  await renumber(others)
  t.is(addressOf("web"), "10.0.1.100")
  await renumber({ ...others, private: rank(2, "10.0.2.96/29"), best: rank(1, "10.0.3.0/30") })
  t.is(addressOf("web"), "10.0.2.100", "a Service stays in its own pool")
})

const twoLans = { a: ["10.0.0.0/24", "fc00:a::/120"], b: ["10.0.1.0/24", "fc00:b::/112"] }
for (const [facts, expected] of [
  [{ ...dualStack, ...requesting("10.0.1.53,::53") }, "10.0.1.53 fc00:b::53"],
  [{ ...ipv6, ...requesting("::53", { "metallb.io/address-pool": "b" }) }, "fc00:b::53"],
  [{ ...ipv6, ...requesting("::1053") }, "fc00:b::1053"],
  [{ ...dualStack, ...requesting("0.0.0.53,::1053") }, "10.0.1.53 fc00:b::1053"],
  [{ ...dualStack, ...requesting("10.0.0.53,::1053") }, "10.0.0.53 fc00:b::1053"],
  [{ ...ipv6, ...requesting("::1053", { "metallb.io/address-pool": "a" }) }, "InvalidRequest"],
  [{ ...ipv6, ...requesting("::1:53") }, "AddressNotInPool"],
  [{ ...ipv6, ...requesting("fc00:c::53") }, "AddressNotInPool"],
  [{ loadBalancerIP: "0.0.0.53" }, "AmbiguousPool"],
] satisfies [Partial<ParsedService>, string][])
  test(`the request ${JSON.stringify("annotations" in facts ? facts.annotations : facts)} gives ${expected}`, async (t) => {
    const { api, create } = await start(t, twoLans)
    const addresses = await create("web", facts)
    t.is(addresses || api.services.get("ns/web")?.conditions?.["troupe.dev/AddressAssigned"]?.reason, expected)
  })

test("a second pool that fits a requested host part leaves the Service alone, and is named to a new one", async (t) => {
  const { api, create, renumber, restart, addressOf } = await start(t, { b: twoLans.b })
  await create("dns", { ...ipv6, ...requesting("::53") })
  await renumber(twoLans)
  await restart()
  t.deepEqual([addressOf("dns"), await create("web", { ...ipv6, ...requesting("::80") })], ["fc00:b::53", ""])
  t.is(
    api.services.get("ns/web")?.conditions?.["troupe.dev/AddressAssigned"]?.message,
    "the requested host part ::80 fits the pools a, b. Name one of them in metallb.io/address-pool",
  )
})
