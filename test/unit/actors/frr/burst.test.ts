import test from "ava"
import { buildFrrConfiguration } from "../../../../actors/frr/neighbors.ts"
import type { ApiClient } from "../../../../kubernetes/client/connection/api-client.ts"
import type { Informer, InformerListener } from "../../../../kubernetes/client/watch/informer.ts"
import { createFrrK8sBackend } from "../../../../kubernetes/client/writers/frr-k8s.ts"
import { err, ok } from "../../../../common/result.ts"
import { clock } from "../../../support/kubernetes/client/clock.ts"
import { memoryLog } from "../../../support/kubernetes/client/fake-api.ts"
import { exampleRouter } from "../../../support/frr/examples.ts"

/** An API server that stores one object, and notifies watchers of each write. */
function started() {
  const { time, pass } = clock()
  const listeners: InformerListener<unknown>[] = []
  const writtenAtMs: number[] = []
  let object: unknown
  const request: ApiClient["request"] = async ({ verb, body }) => {
    if (verb === "create" || verb === "update") {
      object = body
      writtenAtMs.push(time.monotonicMs())
      setImmediate(() => {
        for (const listener of listeners) listener.changed?.("metallb-node-a", undefined)
      })
    }
    return object === undefined
      ? err({ kind: "refused", status: 404, reason: "NotFound", message: "not found" })
      : ok(object)
  }

  const informer = <T>(): Informer<T> => ({
    values: new Map(),
    isListed: true,
    connection: { kind: "connected" },
    isCrdMissing: false,
    listen: (listener) => void listeners.push(listener),
    relist: async () => undefined,
    stop: async () => undefined,
  })

  const cluster = { request } as unknown as ApiClient
  const host = createFrrK8sBackend("node-a", {
    cluster,
    namespace: "metallb-system",

    startInformer: informer,
    log: memoryLog(),
    time,
  })

  let services = 0
  const addService = () => {
    const prefixes = Array.from({ length: ++services }, (_, i) => `198.51.100.${i}/32`)
    host.desire(
      buildFrrConfiguration([{ ...exampleRouter, routes: [{ localPref: 0, communities: [], prefixes }] }])
        .configuration,
    )
  }
  return { addService, pass, writtenAtMs, written: () => JSON.stringify(object) }
}

test("a single change is written at once, and a burst is written when it ends or after three seconds", async (t) => {
  const { addService, pass, writtenAtMs, written } = started()
  addService()
  await pass(200)
  t.is(writtenAtMs.length, 1)
  t.true((writtenAtMs[0] ?? 0) <= 100)
  await pass(10_000)

  for (let i = 0; i < 40; i++) {
    addService()
    await pass(40)
  }
  await pass(200)
  t.is(writtenAtMs.length, 2, "1.6 seconds of changes")
  t.true(written().includes("198.51.100.40/32"))

  for (let i = 0; i < 200; i++) {
    addService()
    await pass(40)
  }
  await pass(1_000)
  t.is(writtenAtMs.length, 5, `8 seconds of changes, written at ${writtenAtMs.join(", ")} ms`)
  t.true(written().includes("198.51.100.240/32"))
})
