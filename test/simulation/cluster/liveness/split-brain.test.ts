// The SplitBrain condition of a Service, with whole speakers and the controller's condition actor.
import test from "ava"
import { noLog } from "../../../../common/log.ts"
import { serviceConditionsActor } from "../../../../actors/service-conditions/service-conditions.ts"
import { splitBrainCondition } from "../../../../decisions/service-conditions.ts"
import { reportTtlMs } from "../../../../config/cluster-api.ts"
import type { ServiceCondition } from "../../../../config/objects.ts"
import { startActorSystem } from "../../../../supervision/system.ts"
import { MemoryWitness } from "../../../support/witness/memory-store.ts"
import { ip } from "../../../support/announcer/objects.ts"
import { type Cluster, cluster as speakers, type Options, web } from "../../../support/liveness/cluster.ts"

function cluster(seed: number, options?: Options): Cluster {
  const it = speakers(seed, options)
  const environment = it.sim.environment("controller", { addresses: ["10.0.0.200"] })
  const system = startActorSystem({ name: "controller", environment, log: noLog })
  system.spawn({ id: "service-conditions", actor: serviceConditionsActor, config: { api: it.api } })
  return it
}

const key = "default/web-0"
const condition = ({ api }: Cluster): ServiceCondition | undefined =>
  api.services.get(key)?.conditions?.[splitBrainCondition.type]
const events = ({ api }: Cluster) => api.events.filter(({ reason }) => reason === "splitBrain")
/** Returns the statuses in chronological order. */
function history({ api }: Cluster): readonly string[] {
  const all = api.conditionSets.flatMap(({ services }) => services.get(key)?.condition.status ?? [])
  return all.filter((status, i) => status !== all[i - 1])
}
const other: ServiceCondition = { status: "True", reason: "Fine", message: "from another controller" }

for (const seed of [1, 2]) {
  test(`a gossip partition sets the condition with the Event's message until it heals (seed ${seed})`, async (t) => {
    const it = cluster(seed)
    await it.settled()
    await it.answeredBy("charlie", 1000)
    it.api.changeService(key, { conditions: { Other: other } })
    await it.sim.runFor(60_000)
    t.deepEqual(it.api.conditionSets, [], "without a split nothing is written")
    it.cutGossip("charlie")
    await it.sim.runFor(40_000)
    const reported = condition(it)
    t.like(reported, { status: "True", reason: "GossipSplit" })
    t.true(
      events(it).some(({ message }) => message === reported?.message),
      reported?.message,
    )
    await it.sim.runFor(150_000)
    t.deepEqual(history(it), ["True"], "it does not come and go")
    t.is(condition(it)?.status, "True")
    it.mendGossip()
    await it.sim.runFor(120_000)
    t.like(condition(it), { status: "False", reason: "Healed" })
    t.deepEqual(history(it), ["True", "False"])
    t.deepEqual(it.api.services.get(key)?.conditions?.["Other"], other)
    const sets = it.api.conditionSets.length
    await it.sim.runFor(60_000)
    t.is(it.api.conditionSets.length, sets)
  })

  test(`the condition clears if the previous holder dies during the partition (seed ${seed})`, async (t) => {
    const it = cluster(seed)
    await it.settled()
    await it.answeredBy("charlie", 1000)
    it.cutGossip("charlie")
    await it.sim.runFor(60_000)
    t.is(condition(it)?.status, "True")
    it.sim.network.killProcess("charlie")
    await it.answeredBy("bravo", 2000)
    await it.sim.runFor(75_000)
    t.like(condition(it), { status: "False", reason: "Healed" })
  })

  test(`when both halves of a cut segment announce, the split is reported until it heals (seed ${seed})`, async (t) => {
    const it = cluster(seed, {
      witness: (nowMs) => new MemoryWitness(nowMs).store(),
    })
    await it.settled()
    await it.answeredBy("charlie", 1000)
    for (const name of ["alpha", "bravo"]) it.sim.network.partition("charlie", name)
    await it.sim.runFor(120_000)
    const reported = condition(it)
    t.like(reported, { status: "True", reason: "BothAnnounce" })
    t.true(events(it).some(({ message }) => message === reported?.message))
    it.sim.network.heal()
    await it.sim.runFor(150_000)
    t.like(condition(it), { status: "False", reason: "Healed" })
    t.deepEqual(history(it), ["True", "False"])
  })
}

test("speaker restarts during a split do not make the condition flap", async (t) => {
  const it = cluster(1, { addresses: [web, ip("192.0.2.11"), ip("192.0.2.12"), ip("192.0.2.13"), ip("192.0.2.14")] })
  await it.settled()
  it.cutGossip("charlie")
  await it.sim.runFor(60_000)
  const split = () =>
    [...it.api.services.values()].filter(({ conditions }) => conditions?.[splitBrainCondition.type] !== undefined)
  const before = split().length
  t.true(before > 1)
  for (const name of ["alpha", "bravo", "charlie"]) {
    it.sim.network.killProcess(name)
    await it.sim.runFor(1000)
    it.start(name)
    await it.sim.runFor(60_000)
  }
  const statuses = it.api.conditionSets.flatMap(({ services }) =>
    [...services.values()].map((one) => one.condition.status),
  )
  t.deepEqual(new Set(statuses), new Set(["True"]))
})

test("a stale report keeps an existing condition for a while, but creates none", async (t) => {
  const it = speakers(1)
  const message = 'split brain: gossip of node "delta" calls "bravo" dead'
  const uid = it.api.services.get(key)?.uid ?? ""
  it.api.reportServices({ nodeName: "delta", findings: [{ service: key, uid, reason: "GossipSplit", message }] })
  const environment = it.sim.environment("controller", { addresses: ["10.0.0.200"] })
  const system = startActorSystem({ name: "controller", environment, log: noLog })
  system.spawn({ id: "service-conditions", actor: serviceConditionsActor, config: { api: it.api } })
  await it.sim.runFor(10_000)
  t.is(condition(it), undefined)
  it.api.changeService(key, {
    conditions: { [splitBrainCondition.type]: { status: "True", reason: "GossipSplit", message } },
  })
  await it.sim.runFor(10_000)
  t.is(condition(it)?.status, "True")
  await it.sim.runFor(reportTtlMs)
  t.like(condition(it), { status: "False", reason: "Healed" })
})

test("a controller that is cut off from the reports does not call a split healed", async (t) => {
  const it = cluster(1)
  await it.sim.runFor(1_000)
  const finding = { service: key, uid: it.api.services.get(key)?.uid ?? "", message: "split" }
  it.api.reportServices({ nodeName: "delta", findings: [{ ...finding, reason: "GossipSplit" }] })
  await it.sim.runFor(1_000)
  it.api.disconnect("timeout")
  await it.sim.runFor(reportTtlMs)
  it.api.connect()
  await it.sim.runFor(10_000)
  t.deepEqual(history(it), ["True"])
  await it.sim.runFor(reportTtlMs)
  t.deepEqual(history(it), ["True", "False"])
})
