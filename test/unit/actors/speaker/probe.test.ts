import test from "ava"
import type { ProbeReply, ProbeCommand } from "../../../../actors/probe/messages.ts"
import { endpoints, service } from "../../../support/announcer/facts.ts"
import { type Speaker, speaker } from "../../../support/speaker/harness.ts"

/** The harness's observer replies at once, with no observations. */
const requestProbe = ({ system, root }: Speaker, key: string): Promise<unknown> =>
  system.ask<ProbeCommand, ProbeReply>(
    root,
    (replyTo) => ({ kind: "run-probes", service: key, probeNames: ["ingress"], replyTo }),
    10_000,
  )

test("the probe thread runs on demand and gets only one Service", async (t) => {
  const it = await speaker()
  await it.members("alpha", "bravo", "charlie")
  await it.change((cluster) => {
    cluster.putService(service())
    cluster.putEndpoints({ ...endpoints("alpha"), endpoints: [{ addresses: ["10.244.0.1"], tcpPorts: [8080] }] })
  })
  t.deepEqual(it.observer, [])

  const first = requestProbe(it, "default/web")
  await it.quiet()
  t.is(it.observer.length, 1)
  t.like(it.observer[0]?.[0], {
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

  t.like(await requestProbe(it, "default/other"), { ok: true, value: { kind: "unknown-service" } })
  await it.pass(60_000)
  void requestProbe(it, "default/web")
  await it.quiet()
  t.is(it.observer.length, 2)
})
