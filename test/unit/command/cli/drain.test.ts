import test from "ava"
import type { DrainedService, DrainStatus } from "../../../../actors/announcer/drain-messages.ts"
import { createDrainHandler } from "../../../../daemon/drain.ts"
import { describeDrain } from "../../../../command/admin/status/drain.ts"

const service = (over: Partial<DrainedService> = {}): DrainedService => ({
  service: "default/web",
  protocol: "layer2",
  ips: ["192.0.2.10"],
  state: "announced",
  to: "bravo",
  isOnlyCandidate: false,
  ...over,
})
const statusOf = (...services: readonly DrainedService[]): DrainStatus => ({
  node: "alpha",
  command: false,
  services,
  routes: {},
  done: false,
})
const { to: _, ...lonely } = service({ isOnlyCandidate: true })

function speaker(status: DrainStatus | undefined) {
  const drained: boolean[] = []
  const handler = createDrainHandler({ status: async () => status, drain: (on) => void drained.push(on) })
  const request = (method: string, query = "", path = "/debug/drain") =>
    handler({ method, path, query: new URLSearchParams(query), isLocal: true, header: () => "", body: "" })
  return { request, drained }
}

test("GET reads the drain status, POST drains, and DELETE undrains", async (t) => {
  const status = statusOf(service())
  const { request, drained } = speaker(status)
  t.is(await request("GET", "", "/debug/other"), undefined)
  t.deepEqual(JSON.parse((await request("GET"))?.body ?? ""), status)
  t.deepEqual(drained, [])
  t.is((await request("POST"))?.status, 200)
  t.is((await request("DELETE"))?.status, 200)
  t.deepEqual(drained, [true, false])
  t.is((await request("PUT"))?.status, 405)
})

test("draining the only eligible node needs force", async (t) => {
  const { request, drained } = speaker(
    statusOf(service(), lonely, service({ service: "a/b", protocol: "bgp", isOnlyCandidate: true })),
  )
  t.like(await request("POST"), {
    status: 409,
    body: "no other node can announce default/web (layer2), a/b (bgp). Use --force to drain anyway.\n",
  })
  t.deepEqual(drained, [])
  t.is((await request("POST", "force=true"))?.status, 200)
  t.deepEqual(drained, [true])
  const many = speaker(statusOf(...Array.from({ length: 30 }, (_, i) => ({ ...lonely, service: `a/s-${i}` }))))
  t.regex((await many.request("POST"))?.body ?? "", /a\/s-4 \(layer2\) and 25 more\./)
})

test("a second drain needs no force", async (t) => {
  const { request, drained } = speaker({ ...statusOf({ ...lonely, state: "unannounced" }), command: true })
  t.is((await request("POST"))?.status, 200)
  t.deepEqual(drained, [true])
})

test("a speaker that does not respond is reported", async (t) => {
  const { request, drained } = speaker(undefined)
  t.is((await request("POST"))?.status, 503)
  t.deepEqual(drained, [])
})

test("the drain status has one line for each Service and protocol", (t) => {
  t.is(
    describeDrain({
      ...statusOf(
        service({ state: "moved", confirmed: true }),
        service({ service: "default/next", state: "moved" }),
        service({ service: "default/mail", state: "handing-over" }),
        service({
          service: "default/far",
          protocol: "bgp",
          ips: ["198.51.100.1", "2001:db8::1"],
          state: "moved",
          confirmed: false,
        }),
        { ...lonely, service: "default/lone", state: "unannounced" },
        { ...lonely, service: "default/old", state: "retained" },
      ),
      ineligibleReason: "drain-command",
      routes: { router: 1 },
    }),
    `alpha is moving its Services to other nodes: the node was drained with \`troupe drain\`
  default/web   layer2  192.0.2.10                 node bravo announces the Service
  default/next  layer2  192.0.2.10                 this node has stopped, and bravo is next
  default/mail  layer2  192.0.2.10                 the Service is moving to bravo
  default/far   bgp     198.51.100.1, 2001:db8::1  no other node was seen to announce it
  default/lone  layer2  192.0.2.10                 no node announces the Service
  default/old   layer2  192.0.2.10                 this node still announces the Service
  some Services cannot move, because other speakers do not support troupe drain
  peer router still has 1 prefixes from this node`,
  )
})
