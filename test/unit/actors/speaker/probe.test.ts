import test from "ava"
import type { ProbeReply, ProbeCommand } from "../../../../actors/probe/messages.ts"
import { endpoints, service } from "../../../support/announcer/objects.ts"
import { type Speaker, speaker } from "../../../support/speaker/harness.ts"

/** The harness's observer replies at once, with no observations. */
const requestProbe = ({ system, root }: Speaker, key: string): Promise<unknown> =>
  system.ask<ProbeCommand, ProbeReply>(
    root,
    (replyTo) => ({ kind: "run-probes", service: key, probeNames: ["ingress"], replyTo }),
    10_000,
  )

test("the probe thread runs on demand and gets only one Service", async (t) => {
  const harness = await speaker()
  await harness.members("alpha", "bravo", "charlie")
  await harness.change((cluster) => {
    cluster.putService(service())
    cluster.putEndpoints({
      ...endpoints("alpha"),
      endpoints: [{ addresses: ["10.244.0.1"], ports: [{ name: "", protocol: "TCP", port: 8080 }], nodeName: "alpha" }],
    })
  })
  t.deepEqual(harness.observer, [])

  const first = requestProbe(harness, "default/web")
  await harness.quiet()
  t.is(harness.observer.length, 1)
  t.like(harness.observer[0]?.[0], {
    probeNames: ["ingress"],
    subject: {
      addresses: ["192.0.2.10"],
      ports: [{ protocol: "TCP", port: 80 }],
      endpoints: [{ address: "10.244.0.1", port: 8080, ready: true }],
    },
  })
  t.like(await first, {
    ok: true,
    value: { kind: "observed", observations: { service: "default/web", node: "charlie" } },
  })

  t.like(await requestProbe(harness, "default/other"), { ok: true, value: { kind: "unknown-service" } })
  await harness.pass(60_000)
  void requestProbe(harness, "default/web")
  await harness.quiet()
  t.is(harness.observer.length, 2)
})
