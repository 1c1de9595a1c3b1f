// Writes and watch events that are late, and failed writes that may still be applied.
import test from "ava"
import { describeEntry } from "../../../../actors/history/describe.ts"
import type { ServiceStatusWrite } from "../../../../config/cluster-api.ts"
import { startSimulatedController } from "../../../support/allocator/simulated.ts"
import { poolResourcesOf } from "../../../support/pools.ts"
import { service } from "../../../support/service.ts"

const addresses = ["10.0.0.1-10.0.0.4"]
const outage = { kind: "failed", message: "timeout", isOutage: true } as const

test("a new leader does not wait for a Service that the API server no longer finds", async (t) => {
  const { api, create, restart } = await startSimulatedController(t, { p: addresses })
  await create("orphan", { loadBalancerIP: "192.0.2.1" })
  api.beforeWrite = ({ key }) => (key === "ns/orphan" ? { kind: "gone" } : undefined)
  await restart()
  t.is(await create("new"), "10.0.0.1")
})

test("an outage of the API server does not end a new leader's wait for its predecessor's writes", async (t) => {
  const { api, create, restart, advance, addressOf } = await startSimulatedController(t, { p: addresses })
  await create("waiting", { loadBalancerIP: "192.0.2.1" })
  api.beforeWrite = ({ key }) => (key === "ns/waiting" ? outage : undefined)
  await restart()
  await create("new")
  await advance(20_000)
  t.is(addressOf("new"), "")
  api.beforeWrite = () => undefined
  await advance(40_000)
  t.is(addressOf("new"), "10.0.0.1")
})

test("the address of a write that timed out stays blocked when its Service loses the pool", async (t) => {
  const only = ["10.0.0.1/32"]
  const { api, create, advance, addresses: addressesOf } = await startSimulatedController(t, { p: only })
  const sent: ServiceStatusWrite[] = []
  api.beforeWrite = (write) => (write.key === "ns/slow" && sent.push(write) > 0 ? outage : undefined)
  await create("slow")
  api.configure({ pools: poolResourcesOf({ p: { addresses: only, serviceAllocation: { namespaces: ["other"] } } }) })
  await advance()
  api.putService(service("other/new"))
  await advance(1_000)
  t.deepEqual(sent[0]?.ingress, ["10.0.0.1"])
  t.is(addressesOf("other/new"), "")
  api.beforeWrite = () => undefined
  await advance(10_000)
  t.is(addressesOf("other/new"), "10.0.0.1")
})

for (const count of [1, 40])
  test(`a webhook that hangs for ${count} pending Services delays the other namespaces by 5 s`, async (t) => {
    const { api, create, restart, advance, addressOf, sleep } = await startSimulatedController(t, { p: addresses })
    for (let i = 0; i < count; i++) api.putService(service(`guarded/s${i}`, { loadBalancerIP: "192.0.2.1" }))
    await advance()
    api.beforeWrite = ({ key }) => (key.startsWith("guarded/") ? sleep(30_000).then(() => outage) : undefined)
    await restart()
    await create("new")
    await advance(4_500)
    t.is(addressOf("new"), "10.0.0.1")
  })

test("a slow API server does not end a new leader's wait for its predecessor's writes", async (t) => {
  const { api, create, restart, advance, addressOf, sleep, lease } = await startSimulatedController(t, { p: addresses })
  await create("old")
  lease.renewMs = 12_000
  api.beforeWrite = () => sleep(lease.renewMs)
  await restart(() => api.putService(service("ns/waiting")))
  await create("new", { loadBalancerIP: "10.0.0.2" })
  await advance(10_000)
  // The predecessor's write lands just before the barrier.
  api.changeService("ns/waiting", { ingress: [{ ip: "10.0.0.2" }] })
  await advance(60_000)
  t.deepEqual([addressOf("waiting"), addressOf("new")], ["10.0.0.2", ""])
})

test("Events and metrics show an address only once the API server has accepted it", async (t) => {
  const { api, create, advance, metrics } = await startSimulatedController(t, { p: addresses })
  const listReasons = () => api.events.map(({ reason }) => reason)
  api.beforeWrite = () => ({ kind: "failed", message: "denied" })
  await create("web")
  await advance(5_000)
  const refused = await metrics()
  t.deepEqual([listReasons(), refused.addresses.length, refused.services.waiting], [[], 0, 1])
  api.beforeWrite = () => undefined
  await advance(10_000)
  const accepted = await metrics()
  t.deepEqual([listReasons(), accepted.addresses.length, accepted.services.waiting], [["IPAllocated"], 1, 0])
  t.is(api.writes.filter(({ outcome }) => outcome === "written").length, 1)
})

test("a Service that arrives before its Namespace waits for it, and others do not", async (t) => {
  const labels = { network: "private" }
  const {
    api,
    create,
    advance,
    addresses: addressesOf,
  } = await startSimulatedController(t, {
    open: addresses,
    private: { addresses: ["10.2.0.0/24"], serviceAllocation: { namespaceSelectors: [{ matchLabels: labels }] } },
  })
  api.configure({ namespaces: [{ name: "ns", labels: {} }] })
  api.putService(service("team/web"))
  t.is(await create("other"), "10.0.0.1")
  api.configure({ namespaces: [...api.configuration.namespaces, { name: "team", labels }] })
  await advance()
  t.is(addressesOf("team/web"), "10.2.0.0")
})

test("a new Namespace gets its pool while another pool is invalid", async (t) => {
  const labels = { network: "private" }
  const pools = {
    open: addresses,
    private: { addresses: ["10.2.0.0/24"], serviceAllocation: { namespaceSelectors: [{ matchLabels: labels }] } },
  }
  const { api, create } = await startSimulatedController(t, pools)
  api.configure({ pools: poolResourcesOf({ ...pools, overlapping: addresses }), namespaces: [{ name: "ns", labels }] })
  t.is(await create("web"), "10.2.0.0")
})

test("a webhook that removes the barrier from a write does not stop a new leader", async (t) => {
  const { api, create, restart, advance, addressOf } = await startSimulatedController(t, { p: addresses })
  await create("pending", { loadBalancerIP: "192.0.2.1" })
  // The API server accepts a write that changes nothing, and sends no watch event.
  api.beforeWrite = ({ key, resourceVersion }) =>
    key === "ns/pending" ? { kind: "written", resourceVersion } : undefined
  await restart()
  t.is(await create("new"), "")
  await advance(5_000)
  t.is(addressOf("new"), "10.0.0.1")
})

test("a new leader does not say that the configuration has changed", async (t) => {
  const { history, restart, pools, advance } = await startSimulatedController(t, { a: ["10.0.0.0/30"] })
  await restart()
  pools({ a: ["10.0.0.0/29"] })
  await advance()
  t.deepEqual(
    history.recorded().map((entry) => describeEntry(entry, "it")),
    ["it loads the existing configuration", "it loads the existing configuration", "it activates a new configuration"],
  )
})

test("a refused write gives a Warning with the API server's words, and an outage gives none", async (t) => {
  const { api, create, warnings } = await startSimulatedController(t, { a: ["10.0.0.0/30"] })
  api.beforeWrite = ({ key }) => ({
    kind: "failed",
    ...(key === "ns/refused" ? { message: "no owner", isRefusal: true } : { message: "timeout", isOutage: true }),
  })
  for (const name of ["refused", "late"]) await create(name)
  t.deepEqual(warnings(), ["StatusWriteRefused: the API server refuses to write the Service's status: no owner"])
})
