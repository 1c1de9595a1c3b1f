// With externalTrafficPolicy Local, a node that has just got its first Pod has no kube-proxy rules for it yet.
import test from "ava"
import { endpoints } from "../../../support/announcer/objects.ts"
import { put } from "../../../support/speaker/harness.ts"
import { cluster, web } from "../../../support/liveness/cluster.ts"

const key = "default/web-0"

test("the previous node answers without a gap until kube-proxy has had time to install its rules", async (t) => {
  const it = cluster(1)
  put(it.api, "web-0", web, { externalTrafficPolicy: "Local" })
  it.api.putEndpoints({ ...endpoints("bravo"), key })
  await it.settled()
  await it.answeredBy("bravo", 5_000)
  it.api.putEndpoints({ ...endpoints("bravo", "charlie"), key })
  const fromMs = it.sim.nowMs()
  const answers: string[] = []
  while (answers.at(-1) !== "charlie" && it.sim.nowMs() - fromMs < 10_000) {
    answers.push((await it.client.resolve(web, it.sim)).join(" and "))
    await it.sim.runFor(50)
  }
  const tookMs = it.sim.nowMs() - fromMs
  t.true(tookMs > 2_500 && tookMs < 4_000, `charlie answers after ${tookMs} ms`)
  t.deepEqual(
    answers.filter((answer) => answer === ""),
    [],
  )
})

test("a node with the only remaining Pod answers at once", async (t) => {
  const it = cluster(2)
  put(it.api, "web-0", web, { externalTrafficPolicy: "Local" })
  it.api.putEndpoints({ ...endpoints("bravo"), key })
  await it.settled()
  await it.answeredBy("bravo", 5_000)
  it.api.putEndpoints({ ...endpoints("bravo", "charlie"), key })
  await it.sim.runFor(500)
  it.api.putEndpoints({ ...endpoints("charlie"), key })
  t.true((await it.answeredBy("charlie", 5_000)) < 1_000)
})

test("a node with a new Pod answers at once if the speakers of the other Pods are gone", async (t) => {
  const it = cluster(3)
  put(it.api, "web-0", web, { externalTrafficPolicy: "Local" })
  it.api.putEndpoints({ ...endpoints("bravo"), key })
  await it.settled()
  it.api.putEndpoints({ ...endpoints("bravo", "charlie"), key })
  await it.sim.runFor(300)
  await it.shutDown("bravo")
  t.true((await it.answeredBy("charlie", 5_000)) < 200)
})

test("a Pod that moves while the standby's speaker is upgraded is served without the wait", async (t) => {
  const it = cluster(4)
  put(it.api, "web-0", web, { externalTrafficPolicy: "Local" })
  it.api.putEndpoints({ ...endpoints("bravo", "charlie"), key })
  await it.settled()
  await it.sim.settle(it.leave("bravo", true), { withinMs: 4_000 })
  await it.sim.runFor(1_500)
  it.api.putEndpoints({ ...endpoints("alpha", "bravo"), key })
  t.true((await it.answeredBy("alpha", 5_000)) < 200)
})
