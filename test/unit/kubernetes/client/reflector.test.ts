import { gzipSync } from "node:zlib"
import test, { type ExecutionContext } from "ava"
import { serviceCollection } from "../../../../kubernetes/client/connection/collections.ts"
import { getObjectAt, asString } from "../../../../common/json.ts"
import { Reflector } from "../../../../kubernetes/client/watch/reflector.ts"
import { err, ok } from "../../../../common/result.ts"
import type { ApiClient } from "../../../../kubernetes/client/connection/api-client.ts"
import { toResponseFailure, toUnreachableFailure } from "../../../../kubernetes/client/connection/failure.ts"
import type { Time } from "../../../../kubernetes/client/connection/time.ts"
import { startInformer } from "../../../../kubernetes/client/watch/informer.ts"
import { clock } from "../../../support/kubernetes/client/clock.ts"
import {
  connectTo,
  type FakeApi,
  fakeApi,
  accelerated,
  memoryLog,
  type Request,
  status,
} from "../../../support/kubernetes/client/fake-api.ts"
import { until } from "../../../support/until.ts"

const all = serviceCollection.path
const service = (name: string, more: object = {}) => ({ metadata: { name, namespace: "shop", ...more } })
/** A list with `limit=1` only reads the current resourceVersion. */
const isList = ({ url }: Request) =>
  url.pathname === all && !url.searchParams.has("watch") && url.searchParams.get("limit") !== "1"
const isWatch = (request: Request) => request.url.searchParams.has("watch")

const idleTimeoutMs = 90_000

/**
 * Starts a reflector on a fake server, and records its events. Timers run `factor` times as fast. The idle timeout is off
 * unless `mayIdle` is set, because it would replace a watch just as a test disturbs it.
 */
async function follow(t: ExecutionContext, prepare: (api: FakeApi) => void = () => {}, factor = 100, mayIdle = false) {
  const api = await fakeApi()
  prepare(api)
  const quick = accelerated(factor)
  const time: Time = {
    ...quick,
    after: (ms, run) => (ms === idleTimeoutMs && !mayIdle ? () => {} : quick.after(ms, run)),
  }
  const cluster = await connectTo(api, { time })

  const calls: string[] = []
  const reflector = new Reflector<string>({
    cluster,
    collection: serviceCollection,
    time,
    keep: (object) => asString(getObjectAt(object, "metadata")["color"]) || "plain",
    on: {
      changed: (key, value) => calls.push(`${key} ${value ?? "gone"}`),
      listed: () => calls.push("listed"),
      restored: () => calls.push("restored"),
      connected: () => calls.push("connected"),
      disconnected: (reason) => calls.push(`lost: ${reason}`),
      missing: () => calls.push("missing"),
      unwatchable: (reason) => calls.push(`unwatchable: ${reason}`),
    },
  })

  t.teardown(async () => {
    await reflector.stop()
    await cluster.close()
    await api.close()
  })
  const changes = () => calls.filter((line) => line.startsWith("shop/"))
  const waitForWatch = () => until(() => api.watches() === 1, "one open watch")
  return { api, calls, reflector, changes, waitForWatch }
}

test("existing objects are delivered, then listed, then every change", async (t) => {
  const { api, calls, changes, waitForWatch } = await follow(t, (api) => api.put(all, service("a")))
  await waitForWatch()
  t.deepEqual(calls.slice(0, 3), ["connected", "shop/a plain", "listed"])
  api.put(all, service("b"))
  api.put(all, service("b", { color: "red" }))
  api.put(all, service("b", { color: "red", managedFields: [{}], labels: {} }))
  api.remove(all, "a")
  await until(() => changes().includes("shop/a gone"), "a gone")
  t.deepEqual(changes(), ["shop/a plain", "shop/b plain", "shop/b red", "shop/a gone"])
})

test("the watch requests bookmarks and a timeout between 5 and 10 minutes", async (t) => {
  const { api, waitForWatch } = await follow(t)
  await waitForWatch()
  const query = api.requests.find(isWatch)?.url.searchParams
  t.is(query?.get("allowWatchBookmarks"), "true")
  const seconds = Number(query?.get("timeoutSeconds"))
  t.true(seconds >= 300 && seconds <= 600, `${seconds}`)
})

test("a long list comes in pages", async (t) => {
  const { api, reflector, waitForWatch } = await follow(t, (api) => {
    for (let i = 0; i < 1201; i++) api.put(all, service(`s${i}`))
  })
  await waitForWatch()
  t.is(reflector.values.size, 1201)
  t.is(api.requests.filter(isList).length, 3)
})

test("an expired continue token causes an unpaginated relist", async (t) => {
  const { api, reflector, waitForWatch } = await follow(t, (api) => {
    for (let i = 0; i < 600; i++) api.put(all, service(`s${i}`))
    api.intercept((request) => request.url.searchParams.has("continue"), status(410, "Expired", "too old"))
  })
  await waitForWatch()
  t.is(reflector.values.size, 600)
  t.deepEqual(
    api.requests.filter(isList).map(({ url }) => url.searchParams.get("limit")),
    ["500", "500", null],
  )
})

test("after a connection reset, the watch resumes without losing events", async (t) => {
  const { api, calls, changes, waitForWatch } = await follow(t)
  await waitForWatch()
  api.endWatches(all, "reset")
  await until(
    () => calls.some((line) => line.startsWith("lost: services: the watch connection")),
    "the loss is reported",
  )
  await waitForWatch()
  api.put(all, service("after"))
  await until(() => changes().length === 1, "the change after the reset")
  t.is(api.requests.filter(isList).length, 1)
  t.is(
    calls.findLast((line) => !line.startsWith("shop/")),
    "connected",
  )
})

test("a 410 event or response causes a relist that delivers the differences", async (t) => {
  const { api, changes, waitForWatch } = await follow(t, (api) => api.put(all, service("kept")))
  await waitForWatch()
  api.putUnseen(all, service("new"))
  api.writeRaw(all, `${JSON.stringify({ type: "ERROR", object: { kind: "Status", code: 410, message: "too old" } })}\n`)
  await until(() => changes().includes("shop/new plain"), "the new one is delivered")
  await waitForWatch()

  api.intercept(isWatch, status(410, "Expired", "too old"))
  api.putUnseen(all, service("newer"))
  api.endWatches(all, "end")
  await until(() => changes().includes("shop/newer plain"), "the newer one is delivered")
  t.deepEqual(changes(), ["shop/kept plain", "shop/new plain", "shop/newer plain"])
})

test("an object that was recreated during an outage is deleted, then added", async (t) => {
  const { api, changes, waitForWatch } = await follow(t, (api) => api.put(all, service("a")))
  await waitForWatch()
  api.putUnseen(all, service("a", { uid: "another" }))
  api.intercept(isWatch, status(410, "Expired", "too old"))
  api.endWatches(all, "reset")
  await until(() => changes().length === 3, "three changes")
  t.deepEqual(changes(), ["shop/a plain", "shop/a gone", "shop/a plain"])
})

test("server errors of list and watch are reported and retried", async (t) => {
  const { calls, changes, waitForWatch } = await follow(t, (api) => {
    api.put(all, service("a"))
    api.intercept(isList, status(403, "Forbidden", 'services is forbidden: User "x" cannot list'))
    api.intercept(isList, status(500, "InternalError", "etcd is away"))
    api.intercept(isWatch, status(503, "ServiceUnavailable", "starting"))
  })
  await waitForWatch()
  await until(() => calls.length === 7, "seven lines")
  t.deepEqual(calls, [
    'lost: services: services is forbidden: User "x" cannot list',
    "lost: services: etcd is away",
    "connected",
    "shop/a plain",
    "listed",
    "lost: services: starting",
    "connected",
  ])
  t.is(changes().length, 1)
})

test("Retry-After of a 429 is respected", async (t) => {
  const startMs = performance.now()
  const { calls, waitForWatch } = await follow(
    t,
    (api) => api.intercept(isList, status(429, "TooManyRequests", "slow down", { "retry-after": "20" })),
    20,
  )
  await waitForWatch()
  t.is(calls[0], "lost: services: slow down")
  // Retry-After is 20 s, accelerated twentyfold. Without the header the delay would be 0.25 s, or 12 ms accelerated.
  t.true(performance.now() - startMs >= 1000)
})

test("a malformed watch event is reported, and the watch restarts", async (t) => {
  for (const garbage of [
    "this is no JSON\n",
    '{"type":"ADDED","object":{}}\n',
    '{"type":"NEWS","object":[]}\n',
    "[]\n",
  ]) {
    const { api, calls, changes, waitForWatch } = await follow(t)
    await waitForWatch()
    api.writeRaw(all, garbage)
    await until(() => calls.some((line) => line.includes("malformed watch event")), `an error about ${garbage}`)
    await waitForWatch()
    api.put(all, service("after"))
    await until(() => changes().length === 1, "a change after the garbage")
  }
  t.pass()
})

test("a malformed list is reported and retried", async (t) => {
  const { calls, waitForWatch } = await follow(t, (api) => {
    api.intercept(isList, (response) => response.end("<html>proxy</html>"))
    api.intercept(isList, (response) => response.end('{"kind":"Tea"}'))
  })
  await waitForWatch()
  t.regex(calls[0] ?? "", /^lost: services: .* returned invalid JSON$/)
  t.is(calls[1], "lost: services: the API server returned a malformed list")
})

test("an idle watch is restarted without an error, and a bookmark advances the resume version", async (t) => {
  const bookmark = JSON.stringify({ type: "BOOKMARK", object: { metadata: { resourceVersion: "777" } } })
  // The bookmark is sent with the headers, so that it arrives before the idle timeout on a loaded machine too.
  const sendBookmark = (api: FakeApi) =>
    api.intercept(isWatch, (response) => {
      for (let version = 100; version < 777; version++) api.putUnseen("/api/v1/nodes", { metadata: { name: "other" } })
      response.writeHead(200).write(`${bookmark}\n`)
    })
  const { api, calls } = await follow(t, sendBookmark, 300, true)
  await until(() => api.requests.filter(isWatch).length >= 2, "a second watch")
  t.is(api.requests.filter(isWatch)[1]?.url.searchParams.get("resourceVersion"), "777")
  t.deepEqual(
    calls.filter((line) => line.startsWith("lost")),
    [],
  )
})

test("watches that end at once are retried with back-off", async (t) => {
  const { api } = await follow(
    t,
    (api) => {
      for (let i = 0; i < 1000; i++) api.intercept(isWatch, (response) => void response.writeHead(200).end())
    },
    1,
  )
  const startMs = performance.now()
  await until(() => api.requests.filter(isWatch).length >= 4, "four watches")
  // After pauses of 0.25, 0.5 and 1 s, each 20 % shorter at most.
  t.true(performance.now() - startMs > 1300)
})

test("a collection counts as empty until its CRD is installed", async (t) => {
  const { calls, changes, waitForWatch } = await follow(t, (api) => {
    for (let i = 0; i < 3; i++) api.intercept(isList, status(404, "NotFound", "the server could not find it"))
    api.put(all, service("a"))
  })
  await waitForWatch()
  t.deepEqual(calls.slice(0, 3), ["connected", "listed", "missing"])
  t.deepEqual(changes(), ["shop/a plain"])
})

test("with permission to list but not to watch, the reflector polls without an error", async (t) => {
  const forbidden = status(403, "Forbidden", "services is forbidden: cannot watch")
  const { api, calls, changes, waitForWatch } = await follow(t, (api) => {
    api.put(all, service("a"))
    for (let i = 0; i < 2; i++) api.intercept(isWatch, forbidden)
  })
  await until(() => calls.includes("unwatchable: services is forbidden: cannot watch"), "reported once")
  api.putUnseen(all, service("b"))
  await until(() => changes().includes("shop/b plain"), "the change")
  // The watch is allowed now.
  await waitForWatch()
  t.deepEqual(
    calls.filter((line) => line.startsWith("lost")),
    [],
  )
})

test("a watch that a restarting API server briefly forbids is reopened soon", async (t) => {
  const forbidden = status(403, "Forbidden", "services is forbidden: clusterrole not found")
  const { api, calls, changes, waitForWatch } = await follow(t, undefined, 10)
  await waitForWatch()
  api.intercept(isWatch, forbidden)
  api.intercept(isList, forbidden)
  api.endWatches(all, "end")
  await until(() => calls.some((line) => line.startsWith("lost")), "it is forbidden")
  await waitForWatch()
  api.put(all, service("after"))
  await until(() => changes().length === 1, "the change afterwards")
  t.deepEqual(
    calls.filter((line) => line.startsWith("unwatchable")),
    [],
  )

  // The permission is revoked during the watch, so the reflector polls from then on.
  for (let i = 0; i < 2; i++) api.intercept(isWatch, forbidden)
  api.endWatches(all, "end")
  await until(() => calls.some((line) => line.startsWith("unwatchable")), "it may not watch any more")
})

test("a 404 after the first list keeps the cache", async (t) => {
  const { api, calls, changes, waitForWatch } = await follow(t, (api) => api.put(all, service("a")))
  await waitForWatch()
  api.intercept(isWatch, status(404, "NotFound", "the server could not find it"))
  api.endWatches(all, "end")
  await until(() => calls.includes("missing"), "missing is reported")
  await waitForWatch()
  t.deepEqual(changes(), ["shop/a plain"])
})

test("stopping at any moment leaves no watch open", async (t) => {
  for (const moment of ["before the list", "during the list", "while watching", "between tries"]) {
    const { api, reflector, waitForWatch } = await follow(t, (api) => {
      if (moment === "during the list") api.intercept(isList, () => {})
      if (moment === "between tries") api.intercept(isList, status(500, "InternalError", "no"))
    })
    if (moment === "while watching") await waitForWatch()
    if (moment === "during the list" || moment === "between tries")
      await until(() => api.requests.length > 0, "the list request")
    await reflector.stop()
    await until(() => api.watches() === 0, `no watch open after a stop ${moment}`)
  }
  t.pass()
})

test("a forced relist delivers changes that the watch missed", async (t) => {
  const { api, calls, reflector, changes, waitForWatch } = await follow(t, (api) => api.put(all, service("a")))
  await waitForWatch()
  api.putUnseen(all, service("b"))
  await Promise.all([reflector.relist(), reflector.relist()])
  t.deepEqual(changes(), ["shop/a plain", "shop/b plain"])
  await waitForWatch()
  api.put(all, service("c"))
  await until(() => changes().length === 3, "the next watch delivers the changes")
  t.false(calls.some((line) => line.startsWith("lost") || line === "restored"))
})

test("after a restore of etcd the lower resourceVersion is noticed, and the cache follows", async (t) => {
  const { api, calls, reflector, waitForWatch } = await follow(t, (api) => {
    for (const name of ["a", "b", "c"]) api.put(all, service(name))
  })
  await waitForWatch()
  api.restore()
  api.putUnseen(all, service("old"))
  api.endWatches(all, "end")
  await until(() => reflector.values.has("shop/old"), "the restored Service")
  t.deepEqual([...reflector.values.keys()], ["shop/old"])
  t.true(calls.includes("lost: services: the resourceVersion went back from 103 to 101"))
  t.true(calls.slice(0, calls.indexOf("shop/a gone")).includes("restored"))
})

test("after an outage the cache is relisted, because a restored etcd may have passed the old resourceVersion", async (t) => {
  const { api, calls, reflector, waitForWatch } = await follow(t, (api) => api.put(all, service("a")))
  await waitForWatch()
  api.restore()
  for (const name of ["x", "y"]) api.putUnseen(all, service(name))
  api.intercept(isWatch, (_, socket) => socket.destroy())
  api.endWatches(all, "reset")
  await until(() => reflector.values.has("shop/x"), "the restored Services")
  t.false(reflector.values.has("shop/a"))
  t.true(calls.includes("restored"))
})

test("lists are requested with gzip, and a truncated one is retried", async (t) => {
  const body = gzipSync(JSON.stringify({ metadata: { resourceVersion: "100" }, items: [service("a")] }))
  const { changes, waitForWatch } = await follow(t, (api) => {
    for (const bytes of [body.subarray(0, 30), body])
      api.intercept(
        ({ headers }) => headers["accept-encoding"] === "gzip",
        (response) => response.writeHead(200, { "content-encoding": "gzip" }).end(bytes),
      )
  })
  await waitForWatch()
  t.deepEqual(changes(), ["shop/a plain"])
})

test("a server that is down is tried every few seconds, and one that is overloaded ever more seldom", async (t) => {
  const { time, pass } = clock()
  let failure = toUnreachableFailure("connection refused")
  let lists = 0
  const request: ApiClient["request"] = async () => {
    lists++
    return err(failure)
  }
  const cluster = { request } as ApiClient
  const informer = startInformer({ cluster, collection: serviceCollection, keep: () => true, log: memoryLog(), time })
  const countLists = async (ms: number) => {
    lists = 0
    await pass(ms)
    return lists
  }
  await pass(65_000)
  failure = toResponseFailure(503, "", undefined)
  t.true((await countLists(5_000)) >= 2, "the first refusal of a server that starts is retried at once")
  failure = toResponseFailure(429, "", undefined)
  await pass(60_000)
  t.true((await countLists(60_000)) <= 2)
  await informer.stop()
})

test("a watch that is refused after the first list is a warning only if that outlasts the start", async (t) => {
  const [{ time, pass }, log] = [clock(), memoryLog()]
  const cluster = {
    request: async () => ok({ metadata: { resourceVersion: "1" }, items: [] }),
    open: async () => err(toResponseFailure(429, "storage is (re)initializing", undefined)),
  } as unknown as ApiClient
  const informer = startInformer({ cluster, collection: serviceCollection, keep: () => true, log, time })
  const listLevels = () => log.lines.map((line) => line.split(" ")[0])
  await pass(29_000)
  t.deepEqual([informer.isListed, listLevels()], [true, ["info"]])
  await pass(40_000)
  t.deepEqual(listLevels(), ["info", "warn"])
  await informer.stop()
})

for (const [name, failure] of [
  ["is unreachable", toUnreachableFailure("no answer")],
  ["answers with errors", toResponseFailure(503, "", undefined)],
] as const)
  test(`while the API server ${name}, the pauses stay below 15 s for an hour`, async (t) => {
    const pausesMs: number[] = []
    const over = Promise.withResolvers<void>()
    let nowMs = 0
    const time: Time = {
      wallMs: () => nowMs,
      monotonicMs: () => nowMs,
      random: () => 0.999,
      after(delayMs, run) {
        pausesMs.push(delayMs)
        nowMs += delayMs
        if (nowMs > 3_600_000) over.resolve()
        else setImmediate(run)
        return () => {}
      },
    }
    const cluster = { request: async () => err(failure) } as unknown as ApiClient
    const ignore = () => {}
    const on = {
      changed: ignore,
      listed: ignore,
      restored: ignore,
      connected: ignore,
      disconnected: ignore,
      missing: ignore,
      unwatchable: ignore,
    }
    const reflector = new Reflector({ cluster, collection: serviceCollection, time, keep: () => "", on })
    await over.promise
    await reflector.stop()
    t.true(Math.max(...pausesMs) < 15_000, `${Math.max(...pausesMs)} ms`)
  })
