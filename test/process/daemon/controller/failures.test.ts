import fs from "node:fs"
import os from "node:os"
import path from "node:path"
import test, { type ExecutionContext } from "ava"
import type { AllocatorMessage, AllocatorMetrics } from "../../../../actors/allocator/messages.ts"
import { controllerActor } from "../../../../actors/controller.ts"
import { createClusterApi } from "../../../../kubernetes/client/cluster-api.ts"
import { loadApiClient } from "../../../../kubernetes/client/connection/load.ts"
import { systemTime, type Time } from "../../../../kubernetes/client/connection/time.ts"
import { startEmbeddedApi } from "../../../../lab/api-server/index.ts"
import { crds } from "../../../../kubernetes/resources/definitions.ts"
import { createRealEnvironment } from "../../../../supervision/real-environment.ts"
import { createActorRef, startActorSystem } from "../../../../supervision/system.ts"
import { recordingLog } from "../../../support/supervision/harness.ts"
import { until } from "../../../support/until.ts"
import { addresses, duplicates, namespace, pool, service } from "../../../support/controller/processes.ts"

/** Runs the controller's tree with the real client and the embedded API server, all in this process. */
async function start(t: ExecutionContext, time: Time = systemTime) {
  const server = await startEmbeddedApi({ listen: [{}], definitions: crds })
  server.objects.put({ apiVersion: "v1", kind: "Namespace", metadata: { name: namespace } })
  server.objects.put(pool("p", "10.0.0.0/24"))

  const directory = fs.mkdtempSync(path.join(os.tmpdir(), "troupe-failures-"))
  const kubeconfig = path.join(directory, "config")
  fs.writeFileSync(
    kubeconfig,
    JSON.stringify({
      clusters: [{ name: "c", cluster: { server: server.url } }],
      users: [{ name: "u", user: {} }],
      contexts: [{ name: "x", context: { cluster: "c", user: "u" } }],
      "current-context": "x",
    }),
  )

  const cluster = await loadApiClient({ kubeconfig, time })
  if (!cluster.ok) throw new Error(cluster.error)
  const log = recordingLog()
  const api = createClusterApi(cluster.value, { namespace, log, time })
  const system = startActorSystem({ name: "test", environment: createRealEnvironment(), log })
  system.spawn({ id: "controller", actor: controllerActor, config: { api, namespace } })

  // Every address that each Service has had, by uid. An unchanged address appears once.
  const had = new Map<string, string[]>()
  api.watch(
    { services: true },
    {
      service(_, facts) {
        const address = facts?.ingress[0]?.ip
        if (facts === undefined || address === undefined) return
        const all = had.get(facts.uid) ?? []
        if (all.at(-1) !== address) had.set(facts.uid, [...all, address])
      },
      synced() {},
    },
  )

  const metrics = async () => {
    const response = await system.ask<AllocatorMessage, AllocatorMetrics>(
      createActorRef("/controller/allocator"),
      (replyTo) => ({ kind: "metrics", replyTo }),
      10_000,
    )
    return response.ok ? response.value : undefined
  }

  t.teardown(async () => {
    await system.stop()
    await api.stop()
    await cluster.value.close()
    await server.close()
    fs.rmSync(directory, { recursive: true })
  })

  const writes = () =>
    cluster.value
      .counters()
      .filter(({ resource }) => resource === "services/status")
      .reduce((sum, { count }) => sum + count, 0)
  const failures = () => log.lines.filter(({ message }) => message === "failed to update service")
  await until(async () => (await metrics())?.isReady === true)
  return { server, api, system, log, had, metrics, writes, failures }
}

const isStatusWrite = (method: string, at: string) => method === "PUT" && /\/services\/[^/]+\/status$/.test(at)
const served = (server: Parameters<typeof addresses>[0], count: number) => {
  const all = [...addresses(server).values()]
  return all.length === count && all.every((address) => address !== "")
}

test("allocation survives API failures, Service churn and crashing pools", async (t) => {
  // A random run of failures must not back a watch or a write off for a minute. Request timeouts keep their length.
  const time: Time = {
    ...systemTime,
    after: (ms, run) => systemTime.after(ms < 30_000 ? Math.min(ms, 2_000) : ms, run),
  }
  const { server, system, had, metrics, writes, failures } = await start(t, time)
  const applies = (_: string, at: string) =>
    failures().filter(({ fields }) => at.endsWith(`/${path.basename(String(fields["service"]))}/status`)).length < 5
  Object.assign(server.chaos, { errorRate: 0.3, delayMs: 3, applies })

  const count = 64
  for (let i = 0; i < count; i++) {
    server.objects.put(service(`s${i}`))
    if (i % 7 === 3) server.objects.delete("v1", "Service", `s${i - 2}`, "default")
    if (i % 7 === 4) server.objects.put(service(`s${i - 3}`))
    if (i % 9 === 0) void system.kill("/controller/allocator/pools/p")
    if (i % 20 === 10) server.compact()
    if (i % 20 === 10) server.closeWatches()
    await new Promise((resolve) => setTimeout(resolve, 10))
  }
  await until(() => served(server, count))

  Object.assign(server.chaos, { errorRate: 0, delayMs: 0 })
  await until(async () => (await metrics())?.pools[0]?.inUse === BigInt(count))
  t.deepEqual(duplicates(server), [])
  for (const all of had.values()) t.is(all.length, 1, all.join(" → "))
  t.true(failures().length > 0)
  for (const { fields } of failures()) t.regex(String(fields["service"]), /^default\/s\d+$/)
  // There are 73 Services. A third of the writes fail, and are retried with backoff.
  t.true(writes() < 4 * 73, `${writes()} writes`)
})

test("rejected requests are retried with back-off", async (t) => {
  const { server, writes, failures } = await start(t)
  Object.assign(server.chaos, { errorRate: 1, errors: ["internal-error"], applies: isStatusWrite })
  const startMs = performance.now()
  server.objects.put(service("web"))
  await until(() => writes() >= 5)
  // The delays are 0.2, 0.4, 0.8 and 1.6 s, each minus up to 20 %.
  t.true(performance.now() - startMs > 2_400)
  server.chaos.errorRate = 0
  await until(() => served(server, 1))
  t.deepEqual(failures().map(({ fields }) => [fields["service"], fields["error"]])[0], [
    "default/web",
    "Internal error occurred: the test API server simulated a failure",
  ])
})

test("Retry-After is respected", async (t) => {
  const { server, writes } = await start(t)
  Object.assign(server.chaos, { errorRate: 1, errors: ["too-many-requests"], applies: isStatusWrite })
  const startMs = performance.now()
  server.objects.put(service("web"))
  await until(() => writes() === 2)
  // Without Retry-After, the retry would come within 0.24 s.
  t.true(performance.now() - startMs > 950)
  server.chaos.errorRate = 0
  await until(() => served(server, 1))
})

test.serial("a write without a response is retried and applied once", async (t) => {
  const requestTimeoutMs = 30_000
  const time: Time = {
    ...systemTime,
    after: (ms, run) => systemTime.after(ms === requestTimeoutMs ? 500 : ms, run),
  }
  const { server, had, failures } = await start(t, time)
  let first = true
  Object.assign(server.chaos, {
    delayMs: 3_000,
    applies: (method: string, at: string) => isStatusWrite(method, at) && first && !(first = false),
  })
  server.objects.put(service("web"))
  await until(() => served(server, 1))
  // The first write reaches the server late, with a stale version.
  server.objects.put(service("other"))
  await until(() => served(server, 2) && had.size === 2)
  t.deepEqual([...had.values()], [["10.0.0.0"], ["10.0.0.1"]])
  // On a loaded machine, a later write can exceed the shortened timeout too.
  t.is(failures()[0]?.fields["service"], "default/web")
  for (const { fields } of failures()) t.is(fields["error"], `${server.url} did not answer within 30 s`)
})

test("a Service that is recreated between read and write gets its own address", async (t) => {
  const { server, had, writes } = await start(t)
  let uid: string | undefined
  Object.assign(server.chaos, {
    delayMs: 20,
    applies(method: string, at: string) {
      if (!isStatusWrite(method, at) || uid !== undefined) return false
      uid = server.objects.get("v1", "Service", "web", "default")?.metadata.uid
      server.objects.delete("v1", "Service", "web", "default")
      server.objects.create(service("web", { "metallb.io/loadBalancerIPs": "10.0.0.9" }))
      return true
    },
  })
  server.objects.create(service("web"))
  await until(() => addresses(server).get("web") === "10.0.0.9")
  await until(() => writes() === 2)
  t.not(uid, undefined)
  t.false(had.has(uid ?? ""))
})

test("allocation survives repeated pool crashes during assignments", async (t) => {
  const { server, system, had, metrics, writes } = await start(t)
  const count = 100
  for (let i = 0; i < count; i++) {
    server.objects.put(service(`s${i}`))
    if (i % 10 === 0) await system.kill("/controller/allocator/pools/p")
    else await new Promise((resolve) => setImmediate(resolve))
  }
  await until(() => served(server, count))
  await until(async () => (await metrics())?.pools[0]?.inUse === BigInt(count))
  t.deepEqual(duplicates(server), [])
  for (const all of had.values()) t.is(all.length, 1, all.join(" → "))
  await until(() => writes() === count)
})
