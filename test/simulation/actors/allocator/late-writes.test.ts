// Status writes that fail, and may still be applied later.
import test from "ava"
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
