// What the controller does about addresses that other hosts have.
import ava, { type ExecutionContext } from "ava"
import { startSimulatedController } from "../../../support/allocator/simulated.ts"
import { ip } from "../../../support/arp/frames.ts"
import { node } from "../../../support/configuration.ts"
import type { PoolSpecs } from "../../../support/pools.ts"

const test = ava.serial
const mac = "02:00:00:00:00:99"

async function start(t: ExecutionContext, pools: PoolSpecs = { p: ["10.0.0.1-10.0.0.3"] }) {
  const running = await startSimulatedController(t, pools)
  const report =
    (suffix: string) =>
    async (...addresses: readonly string[]) => {
      const otherHosts = new Map(addresses.map((address) => [ip(address), mac + suffix]))
      running.api.configure({ gateways: [{ node: "n1", addresses: [], otherHosts }] })
      await running.advance(500)
    }
  const why = (name: string) =>
    running.api.services.get(`ns/${name}`)?.conditions?.["troupe.dev/AddressAssigned"]?.message ?? ""
  return { ...running, why, answerFor: report(""), withhold: report(" withheld"), proxy: report(" proxied") }
}

test("an address that another host answers for is assigned only on request, or once the host is gone", async (t) => {
  const { answerFor, create, addressOf, why } = await start(t, { p: ["10.0.0.1-10.0.0.4"] })
  await answerFor("10.0.0.1", "10.0.0.4")
  t.deepEqual([await create("a"), await create("b"), await create("c")], ["10.0.0.2", "10.0.0.3", ""])
  t.is(await create("d", { annotations: { "metallb.io/address-pool": "p" } }), "")
  for (const name of ["c", "d"]) t.regex(why(name), /is also in use by the host .*, and is assigned only on request/)
  t.is(await create("static", { loadBalancerIP: "10.0.0.4" }), "10.0.0.4")
  t.regex(why("static"), /in use by the host/)
  await answerFor()
  t.is(addressOf("c"), "10.0.0.1")
  t.notRegex(why("static"), /in use by the host/)
})

test("a node's address is chosen only from a pool that has no other", async (t) => {
  const { api, create, why } = await start(t, { mixed: ["10.0.0.1-10.0.0.2"], nodes: ["10.0.1.1/32"] })
  api.configure({ nodes: ["10.0.0.1", "10.0.1.1"].map((text) => ({ ...node(text), internalIPs: [ip(text)] })) })
  t.deepEqual([await create("a"), await create("b"), await create("c")], ["10.0.0.2", "10.0.1.1", ""])
  t.regex(why("c"), /10.0.0.1 is also the address of node/)
})

test("a host's answer pushes no Service into a pool of lower rank, but into one of the same", async (t) => {
  const own = (address: string, priority: number) => ({
    addresses: [address],
    serviceAllocation: { namespaces: ["ns"], priority },
  })
  const pools = { a: own("10.0.0.1/32", 1), b: own("10.0.0.2/32", 1), c: own("10.0.0.3/32", 2), d: ["10.0.0.4/32"] }
  const { answerFor, create } = await start(t, pools)
  await answerFor("10.0.0.1")
  t.deepEqual([await create("a"), await create("b")], ["10.0.0.2", ""])
})

test("a host that answers for the whole pool blocks nothing, and earns a warning", async (t) => {
  const { proxy, create, warnings } = await start(t)
  await proxy("10.0.0.1", "10.0.0.2")
  t.is(await create("a"), "10.0.0.1")
  t.regex(warnings().join(), /^AddressInUse: 10.0.0.1 /)
})

test("a withheld address is replaced however late, and again, until none is left", async (t) => {
  const { withhold, answerFor, create, addressOf, advance, why } = await start(t, { p: ["10.0.0.1-10.0.0.2"] })
  await create("new")
  await advance(7_200_000)
  await answerFor("10.0.0.1")
  t.is(addressOf("new"), "10.0.0.1")
  await withhold("10.0.0.1")
  t.is(addressOf("new"), "10.0.0.2")
  await withhold("10.0.0.1", "10.0.0.2")
  await answerFor("10.0.0.1", "10.0.0.2")
  t.is(addressOf("new"), "")
  t.regex(why("new"), /in use by the host/)
  await answerFor("10.0.0.2")
  t.is(addressOf("new"), "10.0.0.1")
})

type Running = Awaited<ReturnType<typeof start>>
const doubts: Readonly<Record<string, (running: Running) => Promise<unknown>>> = {
  "was requested": ({ create }) => create("web", { loadBalancerIP: "10.0.0.1" }),
  "may be shared": ({ create }) => create("web", { annotations: { "metallb.io/allow-shared-ip": "key" } }),
  "an earlier leader chose": async ({ create, restart }) => {
    await create("web")
    await restart()
  },
  "the Service had before it was created again": async ({ create, remove }) => {
    await create("web")
    await remove("web")
    await create("web")
  },
}

for (const [title, prepare] of Object.entries(doubts))
  test(`a withheld address that ${title} stays, with a warning`, async (t) => {
    const running = await start(t)
    await prepare(running)
    await running.advance()
    await running.withhold("10.0.0.1")
    t.is(running.addressOf("web"), "10.0.0.1")
    t.regex(running.why("web"), /in use by the host/)
  })

test("a Service gets its previous address back although a host answers, as the old cluster may", async (t) => {
  const { answerFor, create, store, advance } = await start(t)
  store.replace({ assignments: "ns/web 10.0.0.2\n" })
  await advance(2_000)
  await answerFor("10.0.0.2")
  t.is(await create("web"), "10.0.0.2")
})

test("the API server's address is avoided, is given on request with a warning, and is reported", async (t) => {
  const own = { addresses: ["10.0.0.1/32"], serviceAllocation: { namespaces: ["ns"] } }
  const { create, api, advance, warnings } = await start(t, { own, open: ["10.0.1.1/32"] })
  api.configure({ apiAddresses: [ip("10.0.0.1"), ip("127.0.0.1")] })
  await advance()
  t.is(await create("a"), "10.0.1.1")
  t.is(await create("b", { loadBalancerIP: "10.0.0.1" }), "10.0.0.1")
  t.deepEqual(warnings(), ["AddressInUse: 10.0.0.1 is also an address of the API server"])
  t.deepEqual(api.otherHosts.get("controller"), new Map([[ip("10.0.0.1"), "api-server"]]))
})

test("the address that the speakers give the API server goes to no Service, even on request", async (t) => {
  const { create, api, advance } = await start(t, { own: ["10.0.0.1-10.0.0.2"] })
  api.configure({ ownApiAddress: ip("10.0.0.1") })
  await advance()
  t.is(await create("greedy", { loadBalancerIP: "10.0.0.1", ports: [{ protocol: "TCP", port: 6443 }] }), "")
  t.is(await create("a"), "10.0.0.2")
  t.is(await create("b"), "")
  t.deepEqual(api.otherHosts.get("controller"), new Map([[ip("10.0.0.1"), "api-server announced"]]))
})

test("the Service through which the API server is reached gets no warning", async (t) => {
  const { create, api, advance, warnings } = await start(t)
  api.configure({ apiAddresses: [ip("10.0.0.1")] })
  await advance()
  t.is(await create("api", { loadBalancerIP: "10.0.0.1", ports: [{ protocol: "TCP", port: 6443 }] }), "10.0.0.1")
  t.deepEqual(warnings(), [])
})
