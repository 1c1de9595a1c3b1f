import test from "ava"
import type { ProbeReply } from "../../../../actors/probe/messages.ts"
import { ProbeEndpoint } from "../../../../daemon/probe.ts"

const observations = { service: "default/web", node: "node-1", atMs: 0, durationMs: 1, answers: {} }

function setUp(answer: ProbeReply | undefined = { kind: "observed", observations }) {
  const calls: unknown[] = []
  let nowMs = 0
  const probe = (...args: unknown[]) => {
    calls.push(args)
    return Promise.resolve(answer)
  }
  const { handler, metrics } = bound(new ProbeEndpoint(probe, () => nowMs))
  return {
    calls,
    later: (ms: number) => void (nowMs += ms),
    post: async (query: string, method = "POST") => {
      const head = { method, path: "/debug/probe", isLocal: true, header: () => "", body: "" }
      const response = await handler({ ...head, query: new URLSearchParams(query) })
      return `${response?.status} ${response?.body.trim()}`
    },
    counts: () => {
      let counts: unknown
      const nothing = () => undefined
      metrics({ gauge: nothing, histogram: nothing, counter: (...[, , , samples]) => void (counts = [...samples]) })
      return counts
    },
  }
}
const bound = (it: ProbeEndpoint) => ({ handler: it.handler, metrics: it.metrics.bind(it) })

test("a request names a Service and probes; an invalid one gets a helpful error", async (t) => {
  const { post, calls } = setUp()
  t.is(await post("service=default/web&probes=endpoints,returnPath"), `200 ${JSON.stringify(observations)}`)
  t.deepEqual(calls, [["default/web", ["endpoints", "returnPath"], {}]])
  t.is(await post("service=192.0.2.1&probes=endpoints"), "400 service must be NAMESPACE/NAME")
  t.regex(await post("service=default/web&probes=192.0.2.1:22"), /^400 Unknown probe "192.0.2.1:22"\. Available: int/)
  t.is(await post("service=default/web&probes=endpoints", "GET"), "405 use POST")
  t.is(calls.length, 1)
  t.is(
    await setUp({ kind: "unknown-service" }).post("service=a/b&probes=ingress"),
    "404 this speaker does not announce the Service a/b",
  )
})

test("ten requests a second are answered; the others are rejected and counted", async (t) => {
  const { post, later, counts, calls } = setUp()
  for (let i = 0; i < 12; i++) await post("service=default/web&probes=endpoints")
  t.is(calls.length, 10)
  t.regex(
    await post("service=default/web&probes=endpoints"),
    /^429 this speaker accepts at most 10 probe requests per second/,
  )
  later(1_000)
  t.regex(await post("service=default/web&probes=endpoints"), /^200/)
  t.deepEqual(counts(), [
    [["answered"], 11],
    [["late"], 0],
    [["malformed"], 0],
    [["too-many"], 3],
    [["unknown-service"], 0],
  ])
})
