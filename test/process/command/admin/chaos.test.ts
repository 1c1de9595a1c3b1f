import { once } from "node:events"
import http from "node:http"
import type { AddressInfo, Socket } from "node:net"
import test, { type ExecutionContext } from "ava"
import { listTargets } from "../../../../command/admin/chaos/run.ts"
import { scheduleKills } from "../../../../command/admin/chaos/schedule.ts"
import { startTraffic } from "../../../../command/admin/chaos/traffic.ts"
import { type ChaosRun, formatChaos, judgeChaos } from "../../../../command/admin/chaos/verdict.ts"
import type { ActorTreeNode } from "../../../../supervision/introspection.ts"
import { until } from "../../../support/until.ts"

const actor = (path: string, kind: string, thread: string, children: ActorTreeNode[] = []): ActorTreeNode => ({
  path,
  kind,
  thread,
  uid: 1,
  status: "running",
  mailbox: { length: 0, capacity: 1, refused: 0 },
  handled: 0,
  restarts: 0,
  children,
})
const services = Array.from({ length: 1_000 }, (_, i) => actor(`/s${i}`, "service", "main"))
const layer2 = actor("/layer2", "layer2", "layer2", [actor("/layer2/eth0", "interface", "layer2")])
const treeOf = (...children: ActorTreeNode[]) => new Map([["node-1", actor("/", "root", "main", children)]])

test("a seed fixes the kills, whatever the order of the tree, and many Services do not crowd out a thread", (t) => {
  const options = { seed: 7, durationMs: 90 * 60_000, intervalMs: 60_000, scope: "all" } as const
  const kills = scheduleKills(treeOf(layer2, ...services), options)
  t.deepEqual(scheduleKills(treeOf(...services.toReversed(), layer2), options), kills)
  t.notDeepEqual(scheduleKills(treeOf(layer2, ...services), { ...options, seed: 8 }), kills)
  const kinds = Map.groupBy(kills, ({ kind }) => kind)
  t.deepEqual([...kinds.keys()].toSorted(), ["interface", "layer2 thread", "service"])
  for (const all of kinds.values()) t.true(all.length > 15)
})

test("the scope threads selects only the actors that own a thread", (t) => {
  const options = { seed: 1, durationMs: 20_000, intervalMs: 1_000, scope: "threads" } as const
  const paths = scheduleKills(treeOf(layer2, ...services), options).map(({ path }) => path)
  t.deepEqual([...new Set(paths)], ["/layer2"])
  t.deepEqual(scheduleKills(treeOf(...services), options), [])
})

test("fast kills leave most of the restart limit of a daemon's root", (t) => {
  const options = { seed: 1, durationMs: 60_000, intervalMs: 100, scope: "all" } as const
  const kills = scheduleKills(treeOf(layer2, ...services), options)
  t.is(kills.length, 600)
  t.is(kills.filter(({ path }) => path !== "/layer2/eth0").length, 3)
})

test("a Service without a TCP port or an address is refused by name", (t) => {
  const service = (ports: object[], ip?: string) => ({
    metadata: { name: "web" },
    spec: { ports },
    status: { loadBalancer: { ingress: ip === undefined ? [] : [{ ip }] } },
  })
  const both = service([{ port: 53, protocol: "UDP" }, { port: 80 }, { port: 81 }], "192.0.2.1")
  t.deepEqual(listTargets(both), [{ ip: "192.0.2.1", port: 80 }])
  t.deepEqual(listTargets(both, 81), [{ ip: "192.0.2.1", port: 81 }])
  t.throws(() => listTargets(both, 53), { message: "Service default/web has no TCP port 53." })
  t.throws(() => listTargets(service([{ port: 80 }])), { message: "Service default/web has no address." })
})

const kill = { daemon: "node-1", path: "/layer2", kind: "layer2 thread", atMs: 0, outcome: "killed" } as const
const report = { ip: "192.0.2.1", port: 80, requests: 9, failed: 0, broken: 0, longestGapMs: 50, failures: [] }
const session = { node: "node-1", peer: "tor" }
const quiet: ChaosRun = {
  seed: 7,
  startMs: 0,
  kills: [kill],
  traffic: [report],
  changedServices: [],
  sessions: [{ ...session, outcome: "restarted" }],
  unrecovered: [],
}
const verdicts: readonly (readonly [Partial<ChaosRun>, number, RegExp])[] = [
  [{}, 0, /PASSED: 1 kill with --seed 7$/],
  [{ traffic: [{ ...report, failed: 2 }] }, 2, /FAILED.*\n {2}2 requests to 192\.0\.2\.1:80 failed/],
  [{ traffic: [{ ...report, broken: 1 }] }, 2, /1 connection to 192\.0\.2\.1:80 broke/],
  [{ changedServices: ["shop/web"] }, 2, /The addresses of shop\/web changed/],
  [{ sessions: [{ ...session, outcome: "lost" }] }, 2, /did not come back: node-1 to tor/],
  [{ unrecovered: ["node-1:/layer2"] }, 2, /node-1:\/layer2 did not come back/],
  [{ kills: [{ ...kill, outcome: "absent" }] }, 1, /UNKNOWN.*\n {2}No actor was killed/],
  [{ kills: [kill, { ...kill, outcome: "error", error: "timeout" }] }, 1, /Cannot kill an actor of node-1: timeout/],
  [{ servicesError: "cannot list services" }, 1, /Cannot list services/],
]
for (const [change, exitCode, text] of verdicts)
  test(`the verdict has exit code ${exitCode} and says ${text.source}`, (t) => {
    const run = { ...quiet, ...change }
    const verdict = judgeChaos(run)
    t.is(verdict.exitCode, exitCode)
    t.regex(formatChaos(run, verdict), text)
  })

async function serve(t: ExecutionContext, listener: http.RequestListener) {
  const server = http.createServer(listener).listen(0, "127.0.0.1")
  await once(server, "listening")
  t.teardown(() => server.close().closeAllConnections())
  return { ip: "127.0.0.1", port: (server.address() as AddressInfo).port }
}

test("the client counts each reset open connection and each failed new one, and repeats neither", async (t) => {
  const known = new WeakSet<object>()
  const resets = { open: 0, fresh: 0 }
  const target = await serve(t, ({ socket, headers }, response) => {
    const isFresh = headers.connection === "close"
    const isReset = isFresh ? resets.fresh < 3 : known.has(socket) && resets.open < 5
    known.add(socket)
    if (!isReset) return void response.writeHead(500).end()
    resets[isFresh ? "fresh" : "open"]++
    socket.resetAndDestroy()
  })
  const traffic = await startTraffic([target])
  await until(() => resets.open === 5 && resets.fresh === 3)
  t.like((await traffic.stop())[0], { broken: 5, failed: 3 })
})

test("many failures of new connections do not hide a later one of an open connection", async (t) => {
  const counts = { fresh: 0, open: 0 }
  const traffic = await startTraffic([{ ip: "192.0.2.1", port: 80 }], async (_target, _timeoutMs, agent) => {
    if (agent === undefined) return { isOpen: false, error: `refused ${++counts.fresh}` }
    return counts.fresh > 25 && ++counts.open === 1 ? { isOpen: true, error: "reset" } : { isOpen: true }
  })
  await until(() => counts.open > 0)
  const [report] = await traffic.stop()
  t.deepEqual(report?.failures.map(({ error }) => error).slice(19), ["refused 20", "reset"])
})

test("a server that closes each connection has no figure for broken connections", async (t) => {
  let requests = 0
  const target = await serve(t, (_, response) => response.setHeader("connection", "close").end(String(requests++)))
  const traffic = await startTraffic([target])
  await until(() => requests > 40)
  t.like((await traffic.stop())[0], { broken: undefined, failed: 0 })
})

test("the client does not start if a target does not speak HTTP", async (t) => {
  const target = await serve(t, ({ socket }) => socket.end("SSH-2.0\r\n"))
  await t.throwsAsync(startTraffic([target]), { message: /^127\.0\.0\.1:\d+ does not answer HTTP requests/ })
})

// It stops the event loop, so it runs alone.
test.serial("a busy client sends nothing on a connection that the server has closed while it was idle", async (t) => {
  const sockets = new Set<Socket>()
  let [hasClosed, requests] = [false, 0]
  const target = await serve(t, ({ socket, headers }, response) => {
    if (headers.connection !== "close") sockets.add(socket)
    if (hasClosed) requests++
    response.end()
  })
  const traffic = await startTraffic([target])
  // No request is under way yet. The timers for the first ones are due when the loop goes on.
  for (const socket of sockets) socket.destroy()
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 600)
  hasClosed = true
  await until(() => requests > 40)
  t.deepEqual(
    (await traffic.stop())[0]?.failures.filter(({ isOpen }) => isOpen),
    [],
  )
})
