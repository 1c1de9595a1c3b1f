// Of a burst of Events, the first hundred are recorded individually and the rest are aggregated.
import test from "ava"
import type { NodeEvent, ServiceEvent } from "../../../../config/cluster-api.ts"
import { createEventRecorder } from "../../../../kubernetes/client/writers/events.ts"
import { createEventAggregator } from "../../../../kubernetes/client/writers/event-aggregator.ts"
import type { Time } from "../../../../kubernetes/client/connection/time.ts"
import { connectTo, fakeApi, accelerated } from "../../../support/kubernetes/client/fake-api.ts"
import { until } from "../../../support/until.ts"

const event = (i: number, more: Partial<ServiceEvent> = {}): ServiceEvent => ({
  key: `shop/web-${i}`,
  uid: `u${i}`,
  type: "Normal",
  reason: "nodeAssigned",
  message: 'announcing from node "alpha" with protocol "layer2"',
  component: "metallb-speaker",
  summaryNode: "alpha",
  ...more,
})

/** A manually advanced clock that runs timers in order. */
function setUp() {
  let nowMs = 0
  let timers: { readonly atMs: number; readonly run: () => void }[] = []
  const time: Time = {
    wallMs: () => nowMs,
    monotonicMs: () => nowMs,
    after(delayMs, run) {
      const timer = { atMs: nowMs + delayMs, run }
      timers.push(timer)
      return () => void (timers = timers.filter((entry) => entry !== timer))
    },
    random: () => 0.5,
  }
  const recorded: NodeEvent[] = []
  const aggregator = createEventAggregator(time, (entry) => recorded.push(entry))
  return {
    aggregator,
    recorded,
    pass: (ms: number) => {
      nowMs += ms
      const due = timers.filter(({ atMs }) => atMs <= nowMs)
      timers = timers.filter(({ atMs }) => atMs > nowMs)
      for (const { run } of due) run()
    },
    alone: (count: number, more: Partial<ServiceEvent> = {}, from = 0) =>
      Array.from({ length: count }, (_, i) => aggregator.shouldRecordSeparately(event(from + i, more))).filter(Boolean)
        .length,
  }
}

test("of a thousand Events, a hundred are recorded individually and the rest in one Event of the Node", (t) => {
  const { alone, recorded, pass } = setUp()
  t.is(alone(1000), 100)
  t.deepEqual(recorded, [])
  pass(1000)
  t.deepEqual(recorded, [
    {
      node: "alpha",
      type: "Normal",
      reason: "nodeAssigned",
      component: "metallb-speaker",
      message: `rate limiting omitted 900 Events with the reason nodeAssigned. The first was for Service shop/web-100: announcing from node "alpha" with protocol "layer2"`,
    },
  ])
  // After a second, ten more are allowed.
  t.is(alone(11), 10)
  pass(1000)
  t.regex(
    recorded[1]?.message ?? "",
    /^rate limiting omitted 1 Event with the reason nodeAssigned\. That Event was for Service shop\/web-10:/,
  )
  pass(60_000)
  t.is(recorded.length, 2)
  t.is(alone(101), 100)
})

test("kinds have separate limits, and Events without a node are never aggregated", (t) => {
  const { aggregator, alone } = setUp()
  t.is(alone(150), 100)
  t.is(alone(150, { reason: "takenOver" }), 100)
  t.is(alone(150, { summaryNode: "bravo" }), 100)
  const { summaryNode: _, ...single } = event(1)
  t.true(Array.from({ length: 500 }, () => aggregator.shouldRecordSeparately(single)).every(Boolean))
})

test("a stopped aggregator records nothing", (t) => {
  const { aggregator, alone, recorded, pass } = setUp()
  alone(200)
  aggregator.stop()
  pass(5000)
  t.deepEqual(recorded, [])
})

test("the aggregated Event reaches the API server on the Node", async (t) => {
  const fake = await fakeApi()
  // The clock stands still, so that the rate limit is reached however slowly the Events are recorded.
  const time: Time = { ...accelerated(100), monotonicMs: () => 0 }
  const cluster = await connectTo(fake, { time })
  const recorder = createEventRecorder(cluster, time)
  t.teardown(async () => {
    await recorder.stop()
    await cluster.close()
    await fake.close()
  })
  for (let i = 0; i < 300; i++) recorder.record(event(i))
  await until(
    () => recorder.counts().gathered > 0 && recorder.counts().written === 301 - recorder.counts().gathered,
    "all",
  )
  const sent = fake.requests.filter(({ url }) => url.pathname === "/api/v1/namespaces/default/events")
  const body = JSON.parse(sent[0]?.body ?? "{}") as Record<string, unknown>
  t.is(sent.length, 1)
  t.like(body, {
    involvedObject: { apiVersion: "v1", kind: "Node", name: "alpha", uid: "alpha" },
    reason: "nodeAssigned",
    type: "Normal",
    count: 1,
  })
  t.like(body["metadata"], { namespace: "default" })
})
