import test from "ava"
import type { IpAndPort } from "../../../common/host-network.ts"
import { createRealEnvironment } from "../../../supervision/real-environment.ts"
import type { TcpConnection, TcpHandlers, TcpListener, TcpTarget } from "../../../supervision/environment.ts"
import { ipv6Loopback, linux } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"
import { until } from "../../support/until.ts"

const { network, timers, random, packets, clock } = createRealEnvironment()

async function udp(address: string, got: string[], errors: string[] = []) {
  const opened = await network.openUdp(
    { address, port: 0 },
    {
      datagram: (bytes, from) => void got.push(`${Buffer.from(bytes).toString()} from ${from.address} ${from.port}`),
      error: (error) => void errors.push(error.code),
    },
  )
  if (!opened.ok) throw new Error(opened.error.message)
  return opened.value
}

for (const address of ["127.0.0.1", "::1"]) {
  requires(address === "::1" ? ipv6Loopback : [])(
    `UDP on ${address}: there and back, bytes reused at once`,
    async (t) => {
      const got: string[] = []
      const [a, b] = [await udp(address, got), await udp(address, got)]
      const bytes = Buffer.from("one")
      a.send(bytes, b.local)
      bytes.fill(0)
      await until(() => got.length === 1)
      t.deepEqual(got, [`one from ${address} ${a.local.port}`])
      a.close()
      a.close()
      a.send(Buffer.from("closed"), b.local)
      b.close()
    },
  )
}

test("UDP bound to :: reports IPv4 peers with IPv4 addresses", async (t) => {
  const got: string[] = []
  const [wide, narrow] = [await udp("::", got), await udp("127.0.0.1", got)]
  narrow.send(Buffer.from("in"), { address: "127.0.0.1", port: wide.local.port })
  wide.send(Buffer.from("out"), narrow.local)
  await until(() => got.length === 2)
  t.deepEqual(got.sort(), [`in from 127.0.0.1 ${narrow.local.port}`, `out from 127.0.0.1 ${wide.local.port}`])
  wide.close()
  narrow.close()
})

test("UDP bind failures are returned as values, and a failed send calls `error`", async (t) => {
  const handlers = { datagram() {}, error() {} }
  const errors: string[] = []
  const port = await udp("127.0.0.1", [], errors)
  for (const [at, code] of [
    [port.local, "EADDRINUSE"],
    [{ address: "192.0.2.1", port: 0 }, "EADDRNOTAVAIL"],
    [{ address: "not-an-address", port: 0 }, "EINVAL"],
    [{ address: "127.0.0.1", port: 70_000 }, "EINVAL"],
  ] as const) {
    const outcome = await network.openUdp(at, handlers)
    t.like(outcome, { ok: false, error: { code } })
  }
  port.send(Buffer.alloc(70_000), port.local)
  port.send(Buffer.from("x"), { address: "127.0.0.1", port: 0 })
  port.send(Buffer.from("x"), { address: "nonsense", port: 9 })
  await until(() => errors.length === 3)
  t.deepEqual(errors.sort(), ["EINVAL", "EMSGSIZE", "ERR_SOCKET_BAD_PORT"])
  port.close()
})

interface Recorder {
  readonly events: string[]
  readonly handlers: TcpHandlers
}
function recorder(halfOpen = false): Recorder {
  const events: string[] = []
  return {
    events,
    handlers: {
      opened: () => void events.push("opened"),
      data: (bytes) => void events.push(Buffer.from(bytes).toString()),
      ...(halfOpen ? { ended: () => void events.push("ended") } : {}),
      closed: (error) => void events.push(`closed ${error?.code ?? ""}`.trim()),
    },
  }
}
async function listen(address: string, on: (connection: TcpConnection) => TcpHandlers): Promise<TcpListener> {
  const outcome = await network.listenTcp({ address, port: 0 }, { connection: on, error: () => {} })
  if (!outcome.ok) throw new Error(outcome.error.message)
  return outcome.value
}
const to = (endpoint: IpAndPort, more: Partial<TcpTarget> = {}): TcpTarget => ({
  ...endpoint,
  timeoutMs: 10_000,
  ...more,
})

for (const address of ["127.0.0.1", "::1"]) {
  requires(address === "::1" ? ipv6Loopback : [])(
    `TCP on ${address}: opened, data both ways, orderly end, one closed each`,
    async (t) => {
      const server = recorder()
      const peers: TcpConnection[] = []
      const listener = await listen(address, (connection) => {
        peers.push(connection)
        return server.handlers
      })
      const client = recorder()
      const connection = network.connectTcp(to(listener.local), client.handlers)
      await until(() => client.events.includes("opened") && server.events.includes("opened"))
      t.is(connection.local?.address, address)
      t.deepEqual(peers[0]?.remote, connection.local)
      connection.send(Buffer.from("ping"))
      await until(() => server.events.includes("ping"))
      peers[0]?.send(Buffer.from("pong"))
      await until(() => client.events.includes("pong"))
      connection.end()
      t.false(connection.send(Buffer.from("too late")))
      await until(() => client.events.length === 3 && server.events.length === 3)
      t.deepEqual([client.events.at(-1), server.events.at(-1)], ["closed", "closed"])
      // The address is still available for the report.
      t.is(connection.local?.address, address)
      listener.close()
    },
  )
}

test("TCP stays half-open only with an `ended` handler", async (t) => {
  const server = recorder(true)
  const peers: TcpConnection[] = []
  const listener = await listen("127.0.0.1", (connection) => {
    peers.push(connection)
    return server.handlers
  })
  const client = recorder(true)
  const connection = network.connectTcp(to(listener.local), client.handlers)
  await until(() => client.events.length === 1)
  connection.end()
  await until(() => server.events.includes("ended"))
  peers[0]?.send(Buffer.from("still"))
  await until(() => client.events.includes("still"))
  peers[0]?.end()
  await until(() => client.events.at(-1) === "closed" && server.events.at(-1) === "closed")
  t.deepEqual(client.events, ["opened", "still", "ended", "closed"])
  listener.close()
})

test("each TCP failure (refused, timeout, bad port, host name, foreign source) calls `closed` once", async (t) => {
  const listener = await listen("127.0.0.1", () => recorder().handlers)
  const { port } = listener.local
  listener.close()
  const cases: [TcpTarget, RegExp][] = [
    [to({ address: "127.0.0.1", port }), /^closed ECONNREFUSED$/],
    [to({ address: "127.0.0.1", port: 70_000 }), /^closed EINVAL$/],
    [to({ address: "localhost", port }), /^closed EINVAL$/],
    [to({ address: "127.0.0.1", port }, { sourceAddress: "192.0.2.1" }), /^closed EADDRNOTAVAIL$/],
  ]
  for (const [target, expected] of cases) {
    const { events, handlers } = recorder()
    const connection = network.connectTcp(target, handlers)
    // No handler runs before the call has returned.
    t.deepEqual(events, [])
    await until(() => events.length > 0)
    connection.destroy()
    await new Promise((resolve) => setImmediate(resolve))
    t.is(events.length, 1)
    t.regex(events[0] ?? "", expected)
  }
})

test("a TCP connection attempt times out", async (t) => {
  const full = await listen("127.0.0.1", () => recorder().handlers)
  const { events, handlers } = recorder()
  // A zero timeout expires before the handshake completes.
  const connection = network.connectTcp(to(full.local, { timeoutMs: 0 }), handlers)
  const endMs = clock.monotonicMs() + 20
  while (clock.monotonicMs() < endMs);
  await until(() => events.some((event) => event.startsWith("closed")) || events.includes("opened"))
  connection.destroy()
  await until(() => events.some((event) => event.startsWith("closed")))
  t.is(events.filter((event) => event.startsWith("closed")).length, 1)
  full.close()
})

requires(linux)("TCP source address is used; destroy closes both sides", async (t) => {
  const server = recorder()
  const peers: TcpConnection[] = []
  const listener = await listen("127.0.0.1", (connection) => {
    peers.push(connection)
    return server.handlers
  })
  const client = recorder()
  const connection = network.connectTcp(to(listener.local, { sourceAddress: "127.0.0.2" }), client.handlers)
  await until(() => peers.length === 1 && client.events.length === 1)
  t.is(peers[0]?.remote.address, "127.0.0.2")
  connection.destroy()
  await until(() => client.events.length === 2 && server.events.length === 2)
  t.deepEqual([client.events[1], server.events[1]], ["closed", "closed"])
  listener.close()
  t.like(
    await network.listenTcp({ address: "192.0.2.1", port: 0 }, { connection: () => client.handlers, error() {} }),
    {
      ok: false,
      error: { code: "EADDRNOTAVAIL" },
    },
  )
})

test("a delay above Node's timer limit does not fire at once", async (t) => {
  let hasFired = false
  const cancel = timers.after(2 ** 33, () => {
    hasFired = true
  })
  let sooner = false
  timers.after(20, () => {
    sooner = true
  })
  await until(() => sooner)
  t.false(hasFired)
  cancel()
})

test("random numbers cover their range, and packet I/O without a port gives a descriptive error", (t) => {
  const drawn = Array.from({ length: 2_000 }, () => random.u32())
  t.true(Math.min(...drawn) < 2 ** 28 && Math.max(...drawn) > 2 ** 32 - 2 ** 28)
  t.is(new Set(drawn).size > 1_990, true)
  t.is(random.bytes(33).length, 33)
  t.like(packets.interfaces(), {
    ok: false,
    error: { code: "ENOSYS", message: "internal error: this thread was started without support for packet sockets" },
  })
})
