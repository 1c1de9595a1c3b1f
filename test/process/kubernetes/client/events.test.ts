import test, { type ExecutionContext } from "ava"
import type { ServiceEvent } from "../../../../config/cluster-api.ts"
import { createEventRecorder } from "../../../../kubernetes/client/writers/events.ts"
import { getObjectAt, asString } from "../../../../common/json.ts"
import type { Time } from "../../../../kubernetes/client/connection/time.ts"
import { connectTo, fakeApi, accelerated, type Request, status } from "../../../support/kubernetes/client/fake-api.ts"
import { until } from "../../../support/until.ts"

const event = (more: Partial<ServiceEvent> = {}): ServiceEvent => ({
  key: "shop/web",
  uid: "u1",
  type: "Normal",
  reason: "IPAllocated",
  message: 'Assigned IP ["192.168.1.1"]',
  component: "metallb-controller",
  ...more,
})
const isEvent = ({ url }: Request) => url.pathname.startsWith("/api/v1/namespaces/shop/events")

async function start(t: ExecutionContext) {
  const fake = await fakeApi()
  let offsetMs = 0
  const quick = accelerated(100)
  const time: Time = {
    ...quick,
    wallMs: () => Date.UTC(2026, 0, 2, 3, 4, 5, 678) + offsetMs,
    monotonicMs: () => offsetMs,
  }
  const cluster = await connectTo(fake, { time })
  const recorder = createEventRecorder(cluster, time)
  t.teardown(async () => {
    await recorder.stop()
    await cluster.close()
    await fake.close()
  })
  const sent = () => fake.requests.filter(isEvent)
  const bodies = () => sent().map(({ method, body }) => ({ method, body: JSON.parse(body) as Record<string, unknown> }))
  const settled = (written: number) => until(() => recorder.counts().written === written, `${written} written`)
  return { fake, recorder, sent, bodies, settled, pass: (ms: number) => (offsetMs += ms) }
}

test("an Event has the fields that kubectl describe shows, and a repeat raises its count", async (t) => {
  const { recorder, sent, bodies, settled, pass } = await start(t)
  recorder.record(event())
  await settled(1)

  const [created] = bodies()
  const name = asString(getObjectAt(created?.body, "metadata")["name"])
  t.regex(name, /^web\.[0-9a-f]{16}$/)
  t.is(created?.method, "POST")
  t.deepEqual(created?.body, {
    apiVersion: "v1",
    kind: "Event",
    metadata: { name, namespace: "shop" },
    involvedObject: { apiVersion: "v1", kind: "Service", namespace: "shop", name: "web", uid: "u1" },
    type: "Normal",
    reason: "IPAllocated",
    message: 'Assigned IP ["192.168.1.1"]',
    source: { component: "metallb-controller" },
    reportingComponent: "metallb-controller",
    reportingInstance: "",
    firstTimestamp: "2026-01-02T03:04:05Z",
    lastTimestamp: "2026-01-02T03:04:05Z",
    count: 1,
  })

  pass(60_000)
  recorder.record(event())
  recorder.record(event({ reason: "Other" }))
  await settled(3)
  t.deepEqual(bodies()[1], { method: "PATCH", body: { count: 2, lastTimestamp: "2026-01-02T03:05:05Z" } })
  t.is(sent()[1]?.url.pathname, `/api/v1/namespaces/shop/events/${name}`)
  t.is(sent()[1]?.headers["content-type"], "application/strategic-merge-patch+json")
  t.is(bodies()[2]?.method, "POST")
})

test("Events are limited to 25 per Service, with one more every five minutes", async (t) => {
  const { recorder, bodies, settled, pass } = await start(t)
  for (let i = 0; i < 100; i++) recorder.record(event())
  recorder.record(event({ key: "shop/other", uid: "u2" }))
  await settled(26)
  t.is(recorder.counts().suppressed, 75)
  pass(300_000)
  recorder.record(event())
  recorder.record(event())
  await settled(27)
  t.is(recorder.counts().suppressed, 76)
  // Suppressed Events are included in the count.
  t.is(bodies().at(-1)?.body["count"], 101)
  recorder.record(event())
  pass(300_000)
  recorder.record(event())
  await settled(28)
  t.is(bodies().at(-1)?.body["count"], 104)
})

test("an expired Event is recreated", async (t) => {
  const { fake, recorder, bodies, settled } = await start(t)
  recorder.record(event())
  await settled(1)
  fake.intercept(isEvent, status(404, "NotFound", "events not found"))
  recorder.record(event())
  await settled(2)
  t.deepEqual(
    bodies().map(({ method }) => method),
    ["POST", "PATCH", "POST"],
  )
  t.is(bodies()[2]?.body["count"], 2)
})

test("server errors are retried, rejections are not, and both are counted", async (t) => {
  const { fake, recorder, sent, settled } = await start(t)
  fake.intercept(isEvent, status(500, "InternalError", "etcd is away"))
  fake.intercept(isEvent, (_, socket) => socket.resetAndDestroy())
  recorder.record(event())
  await settled(1)
  t.is(sent().length, 3)
  fake.intercept(isEvent, status(403, "Forbidden", "namespace is terminating"))
  recorder.record(event({ reason: "Other" }))
  await until(() => recorder.counts().lost === 1, "one lost")
  t.is(sent().length, 4)
})

test("after a lost response, a repeated Event raises the existing count", async (t) => {
  const { fake, recorder, bodies, settled } = await start(t)
  fake.intercept(isEvent, (_, socket) => socket.resetAndDestroy())
  fake.intercept(isEvent, status(409, "AlreadyExists", "it exists already"))
  recorder.record(event())
  await settled(1)
  recorder.record(event())
  await settled(2)
  t.deepEqual(
    bodies().map(({ method, body }) => [method, body["count"]]),
    [
      ["POST", 1],
      ["POST", 1],
      ["PATCH", 1],
      ["PATCH", 2],
    ],
  )
  t.is(recorder.counts().lost, 0)
})

test("Events beyond the queue limit are dropped and counted", async (t) => {
  const { fake, recorder } = await start(t)
  fake.intercept(isEvent, () => {})
  for (let i = 0; i < 20_004 + 100; i++) recorder.record(event({ key: `shop/s${i}`, uid: `u${i}` }))
  // Each of four lanes has one Event in flight, and 20,000 are queued.
  t.is(recorder.counts().lost, 100)
})

test("an Event that repeats after an hour of silence starts a new series", async (t) => {
  const { recorder, bodies, settled, pass } = await start(t)
  for (const [index, minutes] of [0, 59, 59, 60].entries()) {
    pass(minutes * 60_000)
    recorder.record(event())
    await settled(index + 1)
  }
  t.deepEqual(
    bodies().map(({ method, body }) => [method, body["count"]]),
    [
      ["POST", 1],
      ["PATCH", 2],
      ["PATCH", 3],
      ["POST", 1],
    ],
  )
})
