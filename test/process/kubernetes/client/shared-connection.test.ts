// All requests to an API server share one connection, which is replaced when it fails.
import test from "ava"
import { once } from "node:events"
import type { Http2ServerResponse } from "node:http2"
import net, { type AddressInfo, type Socket } from "node:net"
import { omitUndefined } from "../../../../common/omit-undefined.ts"
import type { ApiClient } from "../../../../kubernetes/client/connection/api-client.ts"
import { createClusterApi } from "../../../../kubernetes/client/cluster-api.ts"
import { systemTime, type Time } from "../../../../kubernetes/client/connection/time.ts"
import { clock } from "../../../support/kubernetes/client/clock.ts"
import {
  certificate,
  connectTo,
  type FakeApi,
  fakeApi,
  memoryLog,
} from "../../../support/kubernetes/client/fake-api.ts"
import { until } from "../../../support/until.ts"

/** Never starts a second attempt to connect, so that a busy machine does not change the number of connections. */
const withoutHedging: Time = {
  ...systemTime,
  after: (ms, run) => (ms >= 1_000 && ms !== 9_000 ? () => {} : systemTime.after(ms, run)),
}
const trusting = (cert: string) => ({
  cluster: { "certificate-authority-data": Buffer.from(cert).toString("base64") },
})
const list = (cluster: ApiClient, signal?: AbortSignal) =>
  cluster.request(omitUndefined({ verb: "list", path: "/api/v1/services", resource: "services", signal }))

const watch = (cluster: ApiClient) =>
  cluster.open({ verb: "watch", path: "/api/v1/services", resource: "services", query: { watch: true } })

test("watches and requests at the same time share one connection", async (t) => {
  const pair = await certificate()
  const api = await fakeApi(pair)
  const cluster = await connectTo(api, { ...trusting(pair.cert), time: clock().time })
  const watches = await Promise.all(Array.from({ length: 30 }, () => watch(cluster)))
  t.true(watches.every(({ ok }) => ok))
  await until(() => api.watches() === 30, "30 watches")
  t.true((await Promise.all(Array.from({ length: 100 }, () => list(cluster)))).every(({ ok }) => ok))
  t.is(api.connections, 1)

  // The response exceeds the default HTTP/2 flow control window of 64 kB.
  const text = "x".repeat(3_000_000)
  api.putUnseen("/api/v1/services", { metadata: { name: "large" }, text })
  const large = await list(cluster)
  t.is(large.ok && (large.value as { items: { text: string }[] }).items[0]?.text.length, text.length)

  const stop = new AbortController()
  stop.abort()
  t.like(await list(cluster, stop.signal), { ok: false, error: { message: "stopped" } })
  t.true((await list(cluster)).ok)
  await cluster.close()
  await api.close()
})

test("a server that supports only HTTP/1.1 works too", async (t) => {
  const pair = await certificate()
  const api = await fakeApi({ ...pair, ALPNProtocols: ["http/1.1"] })
  const cluster = await connectTo(api, { ...trusting(pair.cert), time: clock().time })
  for (let i = 0; i < 20; i++) t.true((await list(cluster)).ok)
  // The first connection only tried to negotiate HTTP/2.
  t.true(api.connections <= 2, `${api.connections} connections`)
  await cluster.close()
  await api.close()
})

test("a request that follows a GOAWAY is repeated", async (t) => {
  const pair = await certificate()
  const api = await fakeApi(pair)
  const cluster = await connectTo(api, { ...trusting(pair.cert), time: clock().time })
  const opened = await watch(cluster)
  const write = () =>
    cluster.request({ verb: "create", path: "/api/v1/events", resource: "events", body: { metadata: { name: "a" } } })
  // Send GOAWAY with the previous request as the last one, like an API server that shuts down or has `--goaway-chance`.
  api.intercept(
    ({ method }) => method === "POST",
    (response) => {
      const { stream } = response as unknown as Http2ServerResponse
      stream.session?.goaway(0, (stream.id ?? 0) - 2)
    },
  )
  t.deepEqual(await write(), { ok: true, value: { metadata: { name: "a" } } })
  t.is(api.connections, 2)
  t.is(api.watches(), 1, "what it has taken goes on")

  // The server refuses each attempt. The client gives up after a few.
  const before = api.requests.length
  for (let i = 0; i < 10; i++)
    api.intercept(
      ({ method }) => method === "POST",
      (response) => (response as unknown as Http2ServerResponse).stream.close(7),
    )
  t.like(await write(), { ok: false, error: { kind: "unreachable" } })
  t.is(api.requests.length - before, 4)
  t.true(opened.ok)
  await cluster.close()
  await api.close()
})

interface Gate {
  readonly url: string
  readonly connections: number
  /** The number of connected clients. */
  readonly open: number
  /** The open connections carry nothing until `resume`. */
  pause(): void
  resume(): void
  /** From now on the open connections carry nothing, and stay open. */
  silence(): void
  end(): void
  close(): void
}

/** Starts a proxy between client and server that can inject network failures. */
async function gateBefore(api: FakeApi, deadBackends = 0): Promise<Gate> {
  const sockets = new Set<Socket>()
  const clients = new Set<Socket>()
  let connections = 0
  const server = net.createServer((client) => {
    connections++
    clients.add(client)
    client.on("close", () => clients.delete(client))
    if (connections <= deadBackends) return void client.on("error", () => undefined).resume()
    const onward = net.connect(Number(new URL(api.url).port), "127.0.0.1")
    for (const [from, to] of [
      [client, onward],
      [onward, client],
    ] as const) {
      sockets.add(from)
      from.on("error", () => undefined)
      from.on("close", () => to.destroy())
      from.pipe(to)
    }
  })
  server.listen(0, "127.0.0.1")
  await once(server, "listening")

  const forEachSocket = (act: (socket: Socket) => void) => {
    for (const socket of sockets) act(socket)
    sockets.clear()
  }
  return {
    url: `https://127.0.0.1:${(server.address() as AddressInfo).port}`,
    get connections() {
      return connections
    },
    get open() {
      return clients.size
    },
    pause: () => sockets.forEach((socket) => socket.pause()),
    resume: () => sockets.forEach((socket) => socket.resume()),
    silence: () => forEachSocket((socket) => void socket.unpipe().pause()),
    end: () => forEachSocket((socket) => void socket.end()),
    close: () => void server.close(),
  }
}

test("after a connection breaks or goes silent, the next request opens a new one", async (t) => {
  const pair = await certificate()
  const api = await fakeApi(pair)
  const gate = await gateBefore(api)
  const { time, pass } = clock()
  const cluster = await connectTo(gate, { ...trusting(pair.cert), time })
  const endOf = async (opened: Awaited<ReturnType<typeof watch>>) => {
    if (!opened.ok) return opened.error.message
    try {
      for await (const _ of opened.value);
      return "ended"
    } catch (error) {
      return (error as NodeJS.ErrnoException).code
    }
  }

  const broken = endOf(await watch(cluster))
  gate.end()
  t.is(await broken, "ECONNRESET")
  t.true((await list(cluster)).ok)
  t.is(gate.connections, 2)

  // Pings every 10 s detect the dead connection.
  const silent = endOf(await watch(cluster))
  gate.silence()
  await pass(51_000)
  t.is(await silent, "ETIMEDOUT")
  t.true((await list(cluster)).ok)
  t.is(gate.connections, 3)
  await cluster.close()
  gate.close()
  await api.close()
})

test("after a request without an answer the next one has a new connection", async (t) => {
  const pair = await certificate()
  const api = await fakeApi(pair)
  const gate = await gateBefore(api)
  const cluster = await connectTo(gate, { ...trusting(pair.cert), time: withoutHedging })
  const renew = (timeoutMs: number) =>
    cluster.request({ verb: "get", path: "/apis/coordination.k8s.io/v1/leases", resource: "leases", timeoutMs })
  t.true((await renew(30_000)).ok)
  gate.silence()
  t.false((await renew(200)).ok)
  t.true((await renew(9_000)).ok, "before pings could detect that the server is gone")
  t.is(gate.connections, 2)
  await cluster.close()
  gate.close()
  await api.close()
})

test("a connection whose server was slow ends with its last request", async (t) => {
  const pair = await certificate()
  const api = await fakeApi(pair)
  const gate = await gateBefore(api)
  const { time, pass } = clock()
  const cluster = await connectTo(gate, { ...trusting(pair.cert), time })
  const opened = await watch(cluster)
  gate.pause()
  await pass(21_000)
  t.true((await list(cluster)).ok, "by a new connection")
  t.is(gate.open, 2)
  gate.resume()
  api.endWatches("/api/v1/services", "end")
  if (opened.ok) for await (const _ of opened.value);
  await until(() => gate.open === 1, "the old connection is closed")
  t.true((await list(cluster)).ok)
  t.is(gate.connections, 2)
  await cluster.close()
  gate.close()
  await api.close()
})

test("a request that still waits for its connection fails at once when all are closed", async (t) => {
  const sockets: Socket[] = []
  const server = net.createServer((socket) => void sockets.push(socket.on("error", () => undefined)))
  server.listen(0, "127.0.0.1")
  await once(server, "listening")
  const { time } = clock()
  const cluster = await connectTo({ url: `https://127.0.0.1:${(server.address() as AddressInfo).port}` }, { time })
  const answer = list(cluster)
  await until(() => sockets.length === 1, "a connection")
  await cluster.close()
  t.false((await answer).ok)
  for (const socket of sockets) socket.destroy()
  server.close()
})

test("an API server that never answers the handshake does not hold up requests", async (t) => {
  const pair = await certificate()
  const api = await fakeApi(pair)
  const gate = await gateBefore(api, 1)
  const cluster = await connectTo(gate, trusting(pair.cert))
  t.true((await list(cluster, AbortSignal.timeout(20_000))).ok)
  await until(() => gate.open === 1, "the other attempts are closed")
  await cluster.close()
  gate.close()
  await api.close()
})

test("a health check moves the watches off a dead connection, without a reported outage", async (t) => {
  const pair = await certificate()
  const fake = await fakeApi(pair)
  const gate = await gateBefore(fake)
  const cluster = await connectTo(gate, { ...trusting(pair.cert), time: withoutHedging })
  const api = createClusterApi(cluster, { namespace: "metallb-system", log: memoryLog() })
  const events: unknown[] = []
  api.watch(
    { nodes: true },
    { synced() {}, node: (name) => events.push(name), connection: (isUp) => events.push(isUp) },
  )
  await until(() => fake.watches() === 1, "the watch")
  fake.put("/api/v1/nodes", { metadata: { name: "before" } })
  await until(() => events.includes("before"), "the first Node")
  gate.silence()
  fake.put("/api/v1/nodes", { metadata: { name: "after" } })
  const checks = setInterval(() => api.checkConnection(), 500)
  await until(() => events.includes("after"), "the second Node").finally(() => clearInterval(checks))
  t.deepEqual(events, [true, "before", "after"])
  await api.stop()
  await cluster.close()
  gate.close()
  await fake.close()
})

test("after a GOAWAY, a watch moves to a new connection without a warning", async (t) => {
  const pair = await certificate()
  const fake = await fakeApi(pair)
  const { time, pass } = clock()
  const cluster = await connectTo(fake, { ...trusting(pair.cert), time })
  const api = createClusterApi(cluster, { namespace: "metallb-system", log: memoryLog() })
  t.teardown(async () => {
    await api.stop()
    await cluster.close()
    await fake.close()
  })
  const states: boolean[] = []
  api.watch({ nodes: true }, { synced() {}, connection: (isUp) => states.push(isUp) })
  await until(() => fake.watches() === 1, "the watch")
  fake.intercept(
    () => true,
    (response) => {
      ;(response as unknown as Http2ServerResponse).stream.session?.goaway()
      response.end("{}")
    },
  )
  await list(cluster)
  await pass(51_000)
  await until(() => fake.requests.filter(({ url }) => url.searchParams.has("watch")).length > 1, "the next watch")
  t.deepEqual(states, [true])
})
