// The allocator while its actors crash, its writes are late, and its Services change under it. All on virtual time.
import ava from "ava"
import { orderAdoptions } from "../../../../actors/allocator/allocator-state.ts"
import { needsReconcile } from "../../../../actors/allocator/allocator.ts"
import type { ServiceStatusWrite } from "../../../../config/cluster-api.ts"
import type { ParsedService } from "../../../../config/objects.ts"
import { buildBarrier, barrierConditionType } from "../../../../decisions/allocation/barrier.ts"
import { isWritePending, listUnconfirmed, type PendingWrite } from "../../../../decisions/allocation/pending-write.ts"
import { getSharingConstraints } from "../../../../decisions/allocation/request.ts"
import { buildSharingCondition, sharingConditionType } from "../../../../decisions/allocation/sharing-condition.ts"
import { omitUndefined } from "../../../../common/omit-undefined.ts"
import { startSimulatedController as start } from "../../../support/allocator/simulated.ts"
import { ip } from "../../../support/announcer/objects.ts"
import { dualStack, holding, service } from "../../../support/service.ts"
import { expectCrashes } from "../../../support/crashes.ts"

expectCrashes(/^test$/)

const test = ava.serial
type Facts = Partial<ParsedService>
const one = { p: ["10.0.0.1/32"] }
const three = { p: ["10.0.0.1-10.0.0.3"] }
const poolAnnotation = "metallb.io/ip-allocated-from-pool"
const sharing = (port: number, key = "k"): Facts => ({
  annotations: { "metallb.io/allow-shared-ip": key },
  ports: [{ protocol: "TCP", port }],
})
const withBarrier = { conditions: buildBarrier([], "1").conditions }
const describeWrite = ({ ingress, conditions }: ServiceStatusWrite) =>
  [...(conditions?.[barrierConditionType] ? ["barrier"] : []), ...ingress].join(" ")
const failed = { kind: "failed", message: "busy" } as const

test("of two Services on one address, it stays with the one whose ports were accepted", (t) => {
  const accepted = (port: number): Facts => ({
    conditions: omitUndefined({ [sharingConditionType]: buildSharingCondition(service("ns/x", sharing(port))) }),
  })
  const shows = (facts: Facts) => ({
    service: service("ns/x", { ...sharing(80), ...holding("10.0.0.1"), ...facts }),
    last: undefined,
  })
  const { service: changed } = shows(accepted(81))
  // The pool knows it with its former ports, so it conflicts with nobody.
  const assignment = { terms: getSharingConstraints(changed), addresses: [ip("10.0.0.1")], byPool: new Map() }
  const order = orderAdoptions([
    ["ns/a-moving", shows({ conditions: { ...accepted(80).conditions, ...withBarrier.conditions } })],
    ["ns/b-changed", shows(accepted(81))],
    ["ns/c-from-metallb", shows({})],
    ["ns/e-known", { service: changed, last: { assignment } }],
    ["ns/d-accepted", shows(accepted(80))],
  ])
  t.deepEqual(order, ["ns/d-accepted", "ns/e-known", "ns/c-from-metallb", "ns/b-changed", "ns/a-moving"])
})

test("a write counts until the watch shows it, unless the Service was replaced or given another address", (t) => {
  const desired = { ingress: ["10.0.0.2"], annotations: {}, conditions: {} }
  const write: PendingWrite = {
    uid: "uid-of-ns/web",
    desired,
    isWritten: true,
    basedOn: ["1"],
    baseIngresses: [["10.0.0.1"]],
  }
  const unanswered = { ...write, isWritten: false }
  const web = (facts: Facts) => service("ns/web", { ...holding("10.0.0.1"), ...facts })
  t.true(isWritePending(write, web({})))
  t.false(isWritePending(write, web({ uid: "another" })))
  t.false(isWritePending(write, web({ resourceVersion: "2" })))
  t.true(isWritePending(unanswered, web({ resourceVersion: "2", ...holding("", "10.0.0.1") })))
  t.false(isWritePending(unanswered, web({ resourceVersion: "2", ...holding("10.0.0.3") })))
  t.deepEqual(listUnconfirmed(write, web({})), ["10.0.0.1", "10.0.0.2"])
})

test("a barrier does not stay on a Service that is no LoadBalancer any more", (t) =>
  t.true(needsReconcile(service("ns/web", { type: "ClusterIP", ...withBarrier }))))

for (const victim of ["allocator/pools/p", "allocator/services/ns/b", "allocator", "writer"])
  test(`after a crash of ${victim}, no address moves, is given twice or is lost`, async (t) => {
    const { api, system, create, remove, advance, addressOf } = await start(t, three, 0)
    for (const name of ["a", "b", "c", "waits"]) await create(name)
    void system.kill(`/controller/${victim}`, "test")
    api.putService(service("ns/waits", { labels: { a: "b" } }))
    await advance(2_000)
    t.deepEqual(["a", "b", "c", "waits"].map(addressOf), ["10.0.0.1", "10.0.0.2", "10.0.0.3", ""])
    await remove("b")
    t.is(addressOf("waits"), "10.0.0.2")
  })

for (const [what, change] of Object.entries<Facts>({
  port: sharing(81),
  address: { loadBalancerIP: "10.0.0.2" },
}))
  test(`a waiting Service gets the ${what} that another gives up`, async (t) => {
    const { api, create, advance, addressOf } = await start(t, three)
    await create("first", sharing(80))
    t.is(await create("waits", { ...sharing(80), loadBalancerIP: "10.0.0.1" }), "")
    api.changeService("ns/first", change)
    await advance()
    t.is(addressOf("waits"), "10.0.0.1")
  })

for (const [what, before] of Object.entries<Facts>({
  "sharing key": sharing(80, "other"),
  "traffic policy": { ...sharing(80), externalTrafficPolicy: "Local" },
}))
  test(`a waiting Service joins one whose ${what} has come to fit`, async (t) => {
    const { create, addressOf } = await start(t, one)
    await create("first", before)
    t.is(await create("waits", sharing(81)), "")
    await create("first", sharing(80))
    t.is(addressOf("waits"), "10.0.0.1")
  })

test("a removed pool annotation returns, and a Service without an address has no accepted ports", async (t) => {
  const { api, create, advance } = await start(t, one)
  await create("web", sharing(80))
  await create("waits", sharing(80))
  api.changeService("ns/web", sharing(80))
  await advance()
  t.is(api.services.get("ns/web")?.annotations[poolAnnotation], "p")
  const isAccepted = (name: string) => api.services.get(`ns/${name}`)?.conditions?.[sharingConditionType] !== undefined
  t.deepEqual(["web", "waits"].map(isAccepted), [true, false])
})

test("a second family from a pool that does not exist crashes nothing", async (t) => {
  const { create, log } = await start(t, one)
  const facts = { ...dualStack, ...holding("10.0.0.1"), annotations: { "metallb.io/address-pool": "p,missing" } }
  t.is(await create("web", facts), "10.0.0.1")
  t.notRegex(JSON.stringify(log.lines), /internal error/)
})

test("a Service that gets its second family when the pool grows does not need a change of its own", async (t) => {
  const { pools, create, advance, addressOf } = await start(t, one)
  await create("web", { ...dualStack, ...holding("10.0.0.1"), annotations: { "metallb.io/address-pool": "p,q" } })
  pools({ ...one, q: ["fc00::1/128"] })
  await advance()
  t.is(addressOf("web"), "10.0.0.1 fc00::1")
})

test("other Services cost nothing, and a former LoadBalancer is forgotten once it is clean", async (t) => {
  const { api, create, explain, advance, metrics } = await start(t, one)
  await create("plain", { type: "ClusterIP" })
  t.is((await metrics()).reconciles, 0)
  await create("web")
  api.changeService("ns/web", { type: "ClusterIP" })
  await advance()
  const explained = explain("ns/web")
  await advance()
  t.is(await explained, undefined)
})

test("an unchanged configuration causes no work, and a changed pool disturbs no other", async (t) => {
  const { pools, create, advance, metrics } = await start(t, one)
  await create("web")
  const { reconciles } = await metrics()
  for (const next of [one, { ...one, q: ["10.0.1.0/24"] }]) {
    pools(next)
    await advance()
    t.is((await metrics()).reconciles, reconciles)
  }
})

test("a Service that is deleted at any step of its reconcile leaves its address free", async (t) => {
  for (let steps = 0; steps < 4; steps++) {
    const { api, create, advance, sleep } = await start(t, one, 0)
    api.beforeWrite = ({ key }) => (key === "ns/short" ? sleep(steps) : undefined)
    api.putService(service("ns/short"))
    void (steps === 0 ? Promise.resolve() : sleep(steps - 1)).then(() => api.deleteService("ns/short"))
    await advance()
    t.is(await create("next"), "10.0.0.1", `${steps}`)
  }
})

test("an address that an unwritable Service still shows is free once that Service is deleted", async (t) => {
  const { api, create, remove, addressOf } = await start(t, one)
  await create("stuck")
  api.beforeWrite = ({ key }) => (key === "ns/stuck" ? failed : undefined)
  await create("stuck", { type: "ClusterIP" })
  t.is(await create("waits"), "")
  await remove("stuck")
  t.is(addressOf("waits"), "10.0.0.1")
})

test("a Service does not end up with an address that it has stopped requesting during the write", async (t) => {
  const { api, create, advance, sleep, addressOf } = await start(t, three)
  api.beforeWrite = () => sleep(200)
  for (const last of [3, 2, 1]) await create("web", { loadBalancerIP: `10.0.0.${last}` })
  await advance(2_000)
  t.is(addressOf("web"), "10.0.0.1")
  t.deepEqual(
    api.events.map(({ message }) => message),
    ['Assigned IP ["10.0.0.1"]'],
  )
})

test("a failed write is repeated with growing pauses, and not before the API server allows it", async (t) => {
  const { api, create, advance, pools } = await start(t, one)
  api.beforeWrite = () => ({ ...failed, retryAfterMs: 10_000 })
  await create("web")
  pools(three)
  await advance(9_000)
  t.is(api.writes.length, 1)
  await advance(1_500)
  t.is(api.writes.length, 2)
})

test("a move begins with a barrier, so that a late write of this leader cannot repeat it", async (t) => {
  const { api, create, log, metrics } = await start(t, three)
  await create("web")
  api.changeService("ns/web", { loadBalancerIP: "10.0.0.2" })
  await create("plain", { type: "ClusterIP" })
  t.deepEqual(api.writes.map(describeWrite), ["10.0.0.1", "barrier 10.0.0.1", "10.0.0.2"])
  t.is(api.writes[1]?.conditions?.[barrierConditionType]?.reason, "ChoosingAddresses")
  t.is(JSON.stringify(log.lines).match(/updated service object/g)?.length, 2)
  t.is((await metrics()).updateErrors, 0)
})

test("a move that is taken back after its write timed out is voided, because that write may still land", async (t) => {
  const { api, pools, create, advance, log } = await start(t, {})
  await create("web")
  api.beforeWrite = () => failed
  pools(one)
  await advance(6_000)
  const { resourceVersion } = api.services.get("ns/web") ?? {}
  api.beforeWrite = () => undefined
  pools({})
  await advance(31_000)
  t.not(api.services.get("ns/web")?.resourceVersion, resourceVersion)
  t.deepEqual(api.writes.slice(-2).map(describeWrite), ["barrier", ""])
  t.regex(JSON.stringify(log.lines), /failed to update service/)
})

test("a Service that is recreated during a write gets its own address and Event at once", async (t) => {
  const { api, create, advance, sleep, addressOf } = await start(t, three, 0)
  api.beforeWrite = () => sleep(200)
  await create("web")
  api.deleteService("ns/web")
  await create("web")
  await advance(320)
  t.is(addressOf("web"), "10.0.0.1")
  t.deepEqual(
    api.events.map(({ uid }) => uid),
    [api.services.get("ns/web")?.uid],
  )
  t.is(api.writes.length, 2)
})

test("a change of labels during a write costs a Service neither its address nor a pause", async (t) => {
  const { api, create, remove, advance, sleep, addressOf } = await start(t, three, 0)
  await create("first")
  api.beforeWrite = () => sleep(200)
  await create("web")
  await remove("first")
  await create("web", { labels: { a: "b" } })
  await advance(270)
  t.is(addressOf("web"), "10.0.0.2")
})

test("a Service that changes its ports during a write chooses anew, without a warning", async (t) => {
  const { api, create, advance, sleep, addressOf } = await start(t, three)
  await create("first", sharing(80))
  api.beforeWrite = () => sleep(200)
  await create("web", sharing(81))
  await create("web", sharing(80))
  await advance(1_000)
  t.is(addressOf("web"), "10.0.0.2")
  t.deepEqual(
    api.events.map(({ reason }) => reason),
    ["IPAllocated", "IPAllocated"],
  )
})

test("the write for a deleted Service is not repeated", async (t) => {
  const { api, create, remove, advance, sleep } = await start(t, one)
  api.beforeWrite = () => sleep(200).then(() => failed)
  await create("web")
  await remove("web")
  await advance(5_000)
  t.is(api.writes.length, 1)
})

for (const [namespaces, limit] of [
  [1, 16],
  [40, 32],
] as const)
  test(`${limit} writes at a time are sent for ${namespaces} namespaces`, async (t) => {
    const { api, advance, sleep } = await start(t, { p: ["10.0.0.0/24"] })
    const started: string[] = []
    api.beforeWrite = ({ key }) => sleep(1_000 + started.push(key))
    for (let i = 0; i < 40; i++) api.putService(service(`n${i % namespaces}/s${i}`))
    await advance()
    t.is(started.length, limit)
  })

for (const moment of ["first", "later", "adopting"] as const)
  test(`a Service whose actor crashes in a reconcile (${moment}) has its address, and nobody else`, async (t) => {
    const serviceAllocation = { serviceSelectors: [{ matchLabels: { team: "a" } }] }
    const { api, pools, create, advance, addressOf } = await start(t, { p: { addresses: one.p, serviceAllocation } })
    let crashes = moment === "first" ? 1 : 0
    const labels = {
      get team() {
        if (crashes-- > 0) throw new Error("test")
        return "a"
      },
    }
    await create("web", { labels })
    await create("a-waits", { labels: { team: "a" } })
    crashes = moment === "first" ? 0 : 1
    if (moment === "later") api.changeService("ns/web", {})
    if (moment === "adopting") pools({ p: { addresses: one.p, serviceAllocation, avoidBuggyIPs: true } })
    await advance(1_000)
    t.deepEqual([crashes <= 0, addressOf("web"), addressOf("a-waits")], [true, "10.0.0.1", ""])
  })

test("a Service whose actor crashes just after it got the last address keeps it, although the pool counts as full", async (t) => {
  const { api, log, create, advance, addressOf } = await start(t, one)
  let crashes = 1
  // The actor logs between the pool's grant and the write.
  Object.assign(log, {
    info(_: string, { event }: { event?: string } = {}) {
      if (event === "ipAllocated" && crashes-- > 0) throw new Error("test")
    },
  })
  api.putService(service("ns/web"))
  await create("a-waits")
  await advance(1_000)
  t.deepEqual([crashes <= 0, addressOf("web"), addressOf("a-waits")], [true, "10.0.0.1", ""])
})

test("a Service whose pool crashes during its request gets an address, and is not told of a failure", async (t) => {
  const serviceAllocation = { serviceSelectors: [{ matchLabels: { team: "a" } }] }
  const { system, create, advance, addressOf, warnings, log } = await start(t, {
    p: { addresses: one.p, serviceAllocation },
  })
  let kills = 1
  const labels = {
    get team() {
      if (kills-- > 0) void system.kill("/controller/allocator/pools/p", "test")
      return "a"
    },
  }
  await create("web", { labels })
  await advance(1_000)
  t.deepEqual([addressOf("web"), warnings()], ["10.0.0.1", []])
  t.notRegex(JSON.stringify(log.lines), /TypeError/)
})

test("a Service that is deleted while the watches restart gives its address back", async (t) => {
  const { api, system, create, advance, addressOf } = await start(t, one)
  for (const name of ["gone", "waits"]) await create(name)
  api.services.delete("ns/gone")
  void system.kill("/controller/api", "test")
  await advance(2_000)
  t.is(addressOf("waits"), "10.0.0.1")
})

test("a Service never has two writes in flight, which could overtake each other", async (t) => {
  const { api, create, advance, sleep, addressOf } = await start(t, three)
  let started = 0
  api.beforeWrite = () => sleep(1_000 + started++)
  await create("web")
  await create("web", { loadBalancerIP: "10.0.0.2" })
  api.deleteService("ns/web")
  await advance()
  await create("web", { loadBalancerIP: "10.0.0.3" })
  t.is(started, 1)
  await advance(2_000)
  t.is(addressOf("web"), "10.0.0.3")
})

test("a pool's status does not lag for as long as Services keep coming", async (t) => {
  const { api, create, advance } = await start(t, { p: ["10.0.0.0/24"] })
  for (const name of ["a", "b", "c"]) {
    await create(name)
    await advance(400)
  }
  t.true(api.poolStatuses.has("p"))
})

test("a Service that waits is not counted as a new failure whenever a pool restarts", async (t) => {
  const { system, create, advance, metrics } = await start(t, one)
  for (const name of ["first", "waits"]) await create(name)
  const { updateErrors } = await metrics()
  t.true(updateErrors > 0)
  void system.kill("/controller/allocator/pools/p", "test")
  await advance(1_000)
  t.is((await metrics()).updateErrors, updateErrors)
})

test("a program that overwrites the status is named, and a Service's own move is not blamed on it", async (t) => {
  const { api, create, advance, warnings, addressOf } = await start(t, three)
  await create("web")
  api.changeService("ns/web", { foreignStatusWriter: "other", loadBalancerIP: "10.0.0.2" })
  await advance()
  t.deepEqual(warnings(), [])
  api.changeService("ns/web", holding("192.0.2.1"))
  await advance()
  t.regex(warnings().join("\n"), /^StatusOverwritten: .*"other"[^\n]*$/)
  t.is(addressOf("web"), "10.0.0.2")
})

test("a Service that requests nothing gets its address back at once from a program that writes one of no pool", async (t) => {
  const { api, create, advance, addressOf } = await start(t, three)
  await create("web")
  const own = addressOf("web")
  api.changeService("ns/web", { foreignStatusWriter: "other", ...holding("192.0.2.1") })
  await advance()
  t.is(addressOf("web"), own)
})

test("a new leader waits a minute at most for a Service whose writes time out", async (t) => {
  const { api, create, restart, advance, addressOf } = await start(t, three)
  await create("waiting", { loadBalancerIP: "192.0.2.1" })
  api.beforeWrite = ({ key }) => (key === "ns/waiting" ? { ...failed, isOutage: true } : undefined)
  await restart()
  await create("new")
  await advance(100_000)
  t.is(addressOf("new"), "10.0.0.1")
})

test("a new leader voids the write that was about to move a Service", async (t) => {
  const { api, create, restart } = await start(t, three)
  await create("moving")
  api.beforeWrite = () => failed
  const conditions = { ...api.services.get("ns/moving")?.conditions, ...withBarrier.conditions }
  await restart(() => api.changeService("ns/moving", { conditions }))
  const before = api.writes.length
  await create("new")
  t.false(api.writes.slice(before).some(({ key }) => key === "ns/new"))
})

test("a ConfigMap that is slow to read does not cost a Service its retained address", async (t) => {
  const { api, store, create, remove, restart, advance, sleep, addressOf } = await start(t, three)
  await create("web", { loadBalancerIP: "10.0.0.3" })
  await remove("web")
  const read = store.read.bind(store)
  await restart(() => {
    store.read = () => sleep(500).then(read)
    api.putService(service("ns/web"))
  })
  await advance()
  t.is(addressOf("web"), "10.0.0.3")
})

test("an idle controller does not touch the ConfigMap, and a failing one backs off and warns once", async (t) => {
  const { store, create, advance, log } = await start(t, three)
  await create("web")
  await advance(5_000)
  const { requests } = store
  await advance(120_000)
  t.is(store.requests, requests)
  store.failure = "forbidden"
  await create("other")
  await advance(120_000)
  t.true(store.requests - requests < 20, `${store.requests - requests}`)
  t.is(JSON.stringify(log.lines).match(/cannot save the ConfigMap/g)?.length, 1)
  store.failure = undefined
  await advance(31_000)
  t.regex(store.stored?.data["assignments"] ?? "", /ns\/other/)
})

test("a controller without any valid configuration becomes ready, so that its webhook can accept the fix", async (t) => {
  const { metrics } = await start(t, { p: ["nonsense"] })
  t.true((await metrics()).isReady)
})
