// What the allocator waits for, and for how long: barriers, its own actors and the ConfigMap. All on virtual time.
import ava, { type ExecutionContext } from "ava"
import { poolActor } from "../../../../actors/allocator/pool.ts"
import { serviceAllocationActor } from "../../../../actors/allocator/service.ts"
import { err } from "../../../../common/result.ts"
import type { Actor } from "../../../../supervision/actor.ts"
import { startSimulatedController as start } from "../../../support/allocator/simulated.ts"
import { holding, service } from "../../../support/service.ts"

const test = ava.serial
const one = { p: ["10.0.0.1/32"] }
const three = { p: ["10.0.0.1-10.0.0.3"] }
/** No pool has this address, so the Service stays pending and a new leader must write a barrier to it. */
const pending = { loadBalancerIP: "192.0.2.1" }
const refused = { kind: "failed", message: "denied" } as const
const outage = { ...refused, isOutage: true } as const

test("a crash of the allocator does not erase an address that the watch has not shown yet", async (t) => {
  const { api, system, create, advance, addressOf } = await start(t, three)
  await create("old")
  api.beforeWrite = ({ key }) => (key === "ns/web" ? { kind: "written", resourceVersion: "unseen" } : undefined)
  await create("web")
  void system.kill("/controller/allocator", "test")
  await create("new")
  await advance(10_000)
  const written = api.writes.flatMap(({ key, ingress }) => (key === "ns/web" ? ingress.join() : []))
  t.deepEqual([written, addressOf("new")], [["10.0.0.2"], ""])
  api.changeService("ns/web", holding("10.0.0.2"))
  await advance()
  t.is(addressOf("new"), "10.0.0.3")
})

test("a webhook that empties a Service's writes does not stop all assignments after a crash of the allocator", async (t) => {
  const { api, system, create, advance, addressOf } = await start(t, three)
  await create("old")
  api.beforeWrite = ({ key, resourceVersion }) =>
    key === "ns/pending" ? { kind: "written", resourceVersion } : undefined
  await create("pending", pending)
  void system.kill("/controller/allocator", "test")
  await create("new")
  await advance(6_000)
  t.is(addressOf("new"), "10.0.0.2")
})

test("a new leader that must write many barriers assigns nothing before the last one", async (t) => {
  const { api, create, restart, advance, sleep, addressOf } = await start(t, three)
  for (let i = 0; i < 40; i++) api.putService(service(`slow/s${i}`, pending))
  await advance()
  // The writes go in three rounds.
  api.beforeWrite = ({ key }) => (key === "ns/new" ? undefined : sleep(3_000))
  await restart()
  await create("new")
  await advance(7_500)
  t.is(addressOf("new"), "")
  await advance(20_000)
  t.is(addressOf("new"), "10.0.0.1")
})

test("a tenant whose webhook lets one barrier pass now and then delays a new leader by 5 s, and no less", async (t) => {
  const { api, create, restart, advance, environment, addressOf } = await start(t, three)
  for (const name of ["soon", "never"]) await create(name, pending)
  const soonMs = environment.clock.monotonicMs() + 2_000
  api.beforeWrite = ({ key }) =>
    key === "ns/never" || (key === "ns/soon" && environment.clock.monotonicMs() < soonMs) ? refused : undefined
  await restart()
  await create("new")
  await advance(3_500)
  t.is(addressOf("new"), "")
  await advance(1_000)
  t.is(addressOf("new"), "10.0.0.1")
})

test("timeouts of a write that is no barrier do not keep new Services waiting", async (t) => {
  const { api, system, create, advance, addressOf } = await start(t, three)
  await create("old")
  await create("pending", pending)
  api.beforeWrite = ({ key }) => ({ "ns/old": outage, "ns/pending": refused })[key]
  api.changeService("ns/old", { annotations: {} })
  await advance()
  void system.kill("/controller/allocator", "test")
  await create("new")
  await advance(6_000)
  t.is(addressOf("new"), "10.0.0.2")
})

test("a renewal of the Lease from before an outage does not end a new leader's wait", async (t) => {
  const { api, create, restart, advance, sleep, lease, addressOf } = await start(t, three)
  await create("pending", pending)
  // The second renewal lasts from 7 s to 9 s.
  lease.renewMs = 2_000
  api.beforeWrite = ({ key }) => (key === "ns/pending" ? sleep(8_000).then(() => outage) : undefined)
  await restart()
  await create("new")
  await advance(10_000)
  t.is(addressOf("new"), "")
})

/** Makes an actor ignore the first message that matches, so that its sender times out. */
function loseOnce<C, S, M>(t: ExecutionContext, actor: Actor<C, S, M>, matches: (message: M) => boolean): void {
  const original = { ...actor }
  let isLost = false
  const receive: typeof actor.receive = (state, message, context) => {
    if (isLost || !matches(message)) return original.receive(state, message, context)
    isLost = true
    return state
  }
  Object.assign(actor, { receive })
  t.teardown(() => void Object.assign(actor, original))
}

test("a Service whose actor does not answer gets its address after a minute, and so do those behind it", async (t) => {
  const { create, advance, addressOf } = await start(t, three)
  loseOnce(t, serviceAllocationActor, ({ mode }) => mode === "converge")
  t.deepEqual([await create("stuck"), await create("next")], ["", ""])
  await advance(61_000)
  t.deepEqual(["stuck", "next"].map(addressOf).sort(), ["10.0.0.1", "10.0.0.2"])
})

test("a Service whose actor does not answer at a start keeps its address, and the leader is not ready meanwhile", async (t) => {
  const { api, create, restart, advance, addressOf, metrics } = await start(t, one, 0)
  await create("web")
  loseOnce(t, serviceAllocationActor, ({ mode, service: { key } }) => mode === "adopt" && key === "ns/web")
  await restart(() => api.putService(service("ns/rival", { loadBalancerIP: "10.0.0.1" })))
  t.false((await metrics()).isReady)
  await advance(61_000)
  t.deepEqual([addressOf("web"), addressOf("rival"), (await metrics()).isReady], ["10.0.0.1", "", true])
})

test("a Service whose pool does not answer gets its address without a change of its own", async (t) => {
  const { create, advance, addressOf } = await start(t, one)
  loseOnce(t, poolActor, (message) => "replyTo" in message)
  t.is(await create("web"), "")
  await advance(11_000)
  t.is(addressOf("web"), "10.0.0.1")
})

test("addresses are saved while Services keep coming", async (t) => {
  const { create, advance, store } = await start(t, { p: ["10.0.0.0/24"] })
  for (let i = 0; i < 5; i++) {
    await create(`s${i}`)
    await advance(400)
  }
  t.regex(store.stored?.data["assignments"] ?? "", /ns\/s0 /)
})

test("a leader that has not seen to all Services does not save their addresses as released", async (t) => {
  const { api, create, restart, advance, store } = await start(t, three)
  await create("web")
  await create("pending", pending)
  await advance(2_000)
  const { stored } = store
  api.beforeWrite = () => outage
  await restart()
  await advance(35_000)
  t.deepEqual(store.stored, stored)
})

for (const durationMs of [3_600_000, 0])
  test(`a fresh install and a restart report no lost records, with a retention of ${durationMs} ms`, async (t) => {
    const { create, restart, log } = await start(t, three, durationMs)
    await create("web")
    await restart()
    t.notRegex(JSON.stringify(log.lines), /previous addresses/)
  })

test("the ConfigMap names the retention in force, although no record has changed", async (t) => {
  const { create, advance, restart, store } = await start(t, three)
  await create("web")
  await advance(2_000)
  const saved = store.stored?.data
  await restart(() => store.replace({ ...saved, retention: "5m" }))
  await advance(2_000)
  t.deepEqual(store.stored?.data, saved)
})

for (const write of ["first", "second"])
  test(`records that arrive just before the ${write} write are kept, and are no error`, async (t) => {
    const { create, advance, store, metrics } = await start(t, three)
    if (write === "second") await advance(2_000)
    const apply = store.apply.bind(store)
    store.apply = (data, version) => {
      store.apply = apply
      store.replace({ assignments: "ns/imported 10.0.0.3\n" })
      return apply(data, version)
    }
    await create("web")
    await advance(3_000)
    t.regex(store.stored?.data["assignments"] ?? "", /ns\/imported [^]*ns\/web /)
    t.is((await metrics()).retention.errors, 0)
  })

test("a controller that may read the ConfigMap but not create it says why", async (t) => {
  const { create, advance, store, log } = await start(t, three)
  store.apply = async () => err("forbidden")
  await create("web")
  await advance(2_000)
  t.regex(JSON.stringify(log.lines), /cannot save the ConfigMap[^}]*forbidden/)
})
