// What the controller does about addresses that other hosts have.
import ava, { type ExecutionContext } from "ava"
import { tentativeMs } from "../../../../decisions/allocation/claim.ts"
import { startSimulatedController } from "../../../support/allocator/simulated.ts"
import { ip } from "../../../support/arp/frames.ts"
import type { PoolSpecs } from "../../../support/pools.ts"

const test = ava.serial
const mac = "02:00:00:00:00:99"

async function start(t: ExecutionContext, pools: PoolSpecs = { p: ["10.0.0.1-10.0.0.3"] }) {
  const running = await startSimulatedController(t, pools)
  const answerFor = async (...addresses: readonly string[]) => {
    const otherHosts = new Map(addresses.map((address) => [ip(address), mac]))
    running.api.configure({ gateways: [{ node: "n1", addresses: [], otherHosts }] })
    await running.advance(500)
  }
  return { ...running, answerFor }
}

test("an address that another host answers for is chosen last, and blocks nobody", async (t) => {
  const { answerFor, create, warnings } = await start(t)
  await answerFor("10.0.0.1")
  t.deepEqual([await create("a"), await create("b"), await create("c")], ["10.0.0.2", "10.0.0.3", "10.0.0.1"])
  t.deepEqual(warnings(), [`AddressInUse: 10.0.0.1 is also in use by the host with the MAC address ${mac}`])
})

test("a speaker's report pushes no Service out of the pool that selects it", async (t) => {
  const own = { addresses: ["10.0.0.1/32"], serviceAllocation: { namespaces: ["ns"] } }
  const { answerFor, create } = await start(t, { own, public: ["203.0.113.1/32"] })
  await answerFor("10.0.0.1")
  t.is(await create("a"), "10.0.0.1")
})

test("a Service moves if the address just chosen for it is taken, but not later, and not from a requested one", async (t) => {
  const { answerFor, create, addressOf, advance, warnings, api } = await start(t, { p: ["10.0.0.1-10.0.0.9"] })
  await create("old")
  await advance(tentativeMs)
  await create("new")
  await create("static", { loadBalancerIP: "10.0.0.3" })
  await answerFor("10.0.0.1", "10.0.0.2", "10.0.0.3")
  t.deepEqual(["old", "new", "static"].map(addressOf), ["10.0.0.1", "10.0.0.4", "10.0.0.3"])
  t.deepEqual(
    warnings()
      .map((text) => text.split(" is ")[0] ?? "")
      .sort(),
    ["AddressInUse: 10.0.0.1", "AddressInUse: 10.0.0.3"],
  )

  const why = () => api.services.get("ns/static")?.conditions?.["troupe.dev/AddressAssigned"]?.message ?? ""
  t.regex(why(), /in use by the host/)
  await answerFor()
  t.notRegex(why(), /in use by the host/)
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

test("the Service through which the API server is reached gets no warning", async (t) => {
  const { create, api, advance, warnings } = await start(t)
  api.configure({ apiAddresses: [ip("10.0.0.1")] })
  await advance()
  t.is(await create("api", { loadBalancerIP: "10.0.0.1", ports: [{ protocol: "TCP", port: 6443 }] }), "10.0.0.1")
  t.deepEqual(warnings(), [])
})
